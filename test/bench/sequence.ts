/**
 * A load generator replaces this text in the body with a number that grows with each request. The number is a Unix
 * timestamp in the next year, so it serves both as an id and as a due time.
 */
export const SEQUENCE = 'SEQUENCE';

const YEAR_SECONDS = 365 * 86_400;

export const startSequence = (): number => Math.floor(Date.now() / 1_000) + YEAR_SECONDS;

export const fillSequence = (body: string, value: number): string => body.replaceAll(SEQUENCE, String(value));
