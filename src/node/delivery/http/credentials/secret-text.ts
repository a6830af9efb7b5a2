import { normalizeLineEndings } from '../../../../lib/text/text-encoding.ts';

/** Normalizes the text of a secret, tolerating the artifacts of editors and of copy and paste. */
const PADDING = '[\\s\\p{Cc}\\p{Cf}]';
/** Without the lookbehind, a long run of whitespace would take quadratic time. */
const OUTER_PADDING = new RegExp(`^${PADDING}+|(?<!${PADDING})${PADDING}+$`, 'gu');
const QUOTED = /^(\p{Quotation_Mark})(.*)(\p{Quotation_Mark})$/su;

/** Splits a secret into trimmed, non-empty lines. */
export const splitSecretLines = (text: string): readonly string[] =>
  normalizeLineEndings(text)
    .split('\n')
    .map(trimLine)
    .filter((line) => line !== '');

/**
 * Strips whitespace, invisible characters and typographic quotation marks around a line. An editor must have added
 * them, because no request can contain them. ASCII quotation marks may be part of a secret, and are kept.
 */
function trimLine(line: string): string {
  const bare = line.replace(OUTER_PADDING, '');
  const [, first = '', inner = '', last = ''] = QUOTED.exec(bare) ?? [];
  return /[^ -~]/.test(first + last) ? inner.replace(OUTER_PADDING, '') : bare;
}

export const isQuoted = (line: string): boolean => /^(["'`]).*\1$/.test(line);

/**
 * Describes the first character that is invalid in a header or key, and how to fix it. Null if there is none. The
 * message does not include the secret (I11).
 */
export function describeInvalidCharacter(line: string): string | null {
  const [found] = /[^\t -~]/u.exec(line) ?? [];
  if (found === undefined) return null;
  if (found === '\uFFFD' || found === '\0') return 'characters that are not UTF-8: save it as UTF-8';
  const code = `U+${(found.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
  if (/[\s\p{Cc}\p{Cf}]/u.test(found)) return `an invisible character inside (${code}): remove it`;
  if (/\p{Quotation_Mark}/u.test(found))
    return `a typographic quotation mark inside (${code}): replace it with an ASCII quotation mark`;
  if (/\p{Dash}/u.test(found)) return `a typographic dash inside (${code}): replace it with an ASCII hyphen`;
  return 'a non-ASCII character, which is not allowed in a header or a key';
}
