import { listJsonSpellings } from '../../lib/text/json-spellings.ts';
import { SUMMARIZED_BODY_CHARS_MIN } from '../../tasks/task-summary.ts';
import { caseFoldAscii } from './rows/row-columns.ts';

/** Lists the case-folded forms that a text can have in a body. */
export const listPayloadSpellings = (text: string): readonly string[] => listJsonSpellings(caseFoldAscii(text));

/** Summaries omit a long body. It does not match where it is at hand either, so that a flush changes no result. */
export function matchesPayload(body: string | null, spellings: readonly string[]): boolean {
  if (body === null || body.length >= SUMMARIZED_BODY_CHARS_MIN) return false;
  const folded = caseFoldAscii(body);
  return spellings.some((spelling) => folded.includes(spelling));
}
