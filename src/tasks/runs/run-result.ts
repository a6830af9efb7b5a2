import { RESULT_BYTES_MAX } from '../limits.ts';

/** The result of a succeeded run: JSON text from a worker or a response body, stored verbatim. */

/** The error of a run whose target succeeded with a result that cannot be stored. */
export const RESULT_INVALID_ERROR = 'result_invalid';

/** Returns why the text cannot be stored as a result, or null if it can. */
export function validateResult(text: string): string | null {
  if (new TextEncoder().encode(text).length > RESULT_BYTES_MAX)
    return `the target succeeded, but its result has more than ${RESULT_BYTES_MAX} bytes`;
  try {
    JSON.parse(text);
    return null;
  } catch {
    return 'the target succeeded, but its result is not valid JSON';
  }
}
