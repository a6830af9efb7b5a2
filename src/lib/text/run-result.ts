import { tryParseJson } from './try-parse-json.ts';

export const RESULT_BYTES_MAX = 16 * 1_024;

/**
 * Starts the excerpt of a succeeded attempt whose result was dropped. Failing the run instead would invite a retry of
 * finished work. The text must not change, because it is stored, and workers send it.
 */
export const RESULT_ERROR_PREFIX = 'the result was not stored: ';

/** Returns why a text cannot be stored as the result of a run, or null if it can. */
export function validateResult(text: string): string | null {
  if (new TextEncoder().encode(text).length > RESULT_BYTES_MAX)
    return `${RESULT_ERROR_PREFIX}it has more than ${RESULT_BYTES_MAX} bytes`;
  return tryParseJson(text) === undefined ? `${RESULT_ERROR_PREFIX}it is not valid JSON` : null;
}
