import { SUMMARIZED_BODY_CHARS_MIN } from '../../tasks/task-summary.ts';
import { caseFoldAscii } from './rows/row-columns.ts';

/** The characters that common JSON encoders escape, although JSON does not require it. */
const OPTIONAL_ESCAPES = [
  /[/\u0080-\uffff]/g, // PHP
  /\//g, // PHP with JSON_UNESCAPED_UNICODE
  /[\u0080-\uffff]/g, // Python, and PHP with JSON_UNESCAPED_SLASHES
  /[<>&=']/g, // Gson
  /[<>&]/g, // Go
];

const escapeCharacter = (character: string): string =>
  character === '/' ? '\\/' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * Lists the case-folded forms that a text can have in a body, which is stored as its client wrote it. The text may be a
 * piece of JSON, or the content of a string. Most texts have one form.
 */
export function listPayloadSpellings(text: string): readonly string[] {
  const folded = caseFoldAscii(text);
  const plain = [folded, JSON.stringify(folded).slice(1, -1)];
  const escaped = plain.flatMap((one) => OPTIONAL_ESCAPES.map((pattern) => one.replaceAll(pattern, escapeCharacter)));
  return [...new Set([...plain, ...escaped])];
}

/** Summaries omit a long body. It does not match where it is at hand either, so that a flush changes no result. */
export function matchesPayload(body: string | null, spellings: readonly string[]): boolean {
  if (body === null || body.length >= SUMMARIZED_BODY_CHARS_MIN) return false;
  const folded = caseFoldAscii(body);
  return spellings.some((spelling) => folded.includes(spelling));
}
