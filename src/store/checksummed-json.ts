import { crc32 } from 'node:zlib';

/**
 * Serializes a small record (identity, guard, log base or hard state) with a checksum: 8 hex digits of CRC-32, a space,
 * and one line of JSON, so that `cat` can show it. The encoding is the same in every format version, so a newer format
 * can be distinguished from corruption.
 */
export function toChecksummedJson(record: Readonly<Record<string, unknown>>): string {
  const json = JSON.stringify(record);
  return `${formatChecksum(crc32(json))} ${json}`;
}

/**
 * Parses the output of `toChecksummedJson`, allowing trailing whitespace. Returns undefined if the checksum or the JSON
 * is invalid.
 */
export function parseChecksummedJson(text: string): Readonly<Record<string, unknown>> | undefined {
  const json = text.slice(9).trimEnd();
  if (text.slice(0, 9) !== `${formatChecksum(crc32(json))} `) return undefined;
  try {
    const value: unknown = JSON.parse(json);
    return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : undefined;
  } catch {
    return undefined;
  }
}

export const isNonNegativeInteger = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 0;

/** Checksums are written as 8 hex digits. */
export const formatChecksum = (checksum: number): string => checksum.toString(16).padStart(8, '0');

export const parseChecksum = (text: string): number | undefined =>
  /^[0-9a-f]{8}$/.test(text) ? Number.parseInt(text, 16) : undefined;
