/**
 * Replaces typographic characters in a schedule with their ASCII equivalents. Expressions are often pasted from web
 * pages, chats, spreadsheets and manuals, which use other spaces, dashes, stars and quotation marks. The length stays
 * the same, so that error positions match the original text.
 */
export function normalizeScheduleText(format: string): string {
  const ascii = /^[\t\n\r -~]*$/.test(format)
    ? format
    : format.replace(NON_ASCII, toAscii).replace(INVISIBLE, toSpaces);
  return stripQuotes(ascii.replace(ESCAPED_STAR, ' ').replace(COMMENT_LINE, toSpaces));
}

const NON_ASCII = /[^\t\n\r -~]/g;
/**
 * Invisible characters (zero-width spaces, direction marks) become spaces, but only next to whitespace or at either end
 * of the text. Elsewhere they are kept, because they separate nothing.
 */
const INVISIBLE =
  /(?<=^|\s)[\xad\u200b-\u200f\u202a-\u202e\u2060-\u2069]+|[\xad\u200b-\u200f\u202a-\u202e\u2060-\u2069]+(?=\s|$)/g;
/** Markdown writes a star as `\*`. */
const ESCAPED_STAR = /(?<=^|\s)\\(?=\*)/g;

/** Jenkins allows comment lines above an expression. */
const COMMENT_LINE = /^[ \t]*#.*$/gm;

const ASCII_BY_LOOKALIKE = new Map<string, string>(
  [
    ['-', '\u2010\u2011\u2012\u2013\u2014\u2015\u2212\ufe58\ufe63'],
    ['*', '\u2217\u204e\u2731\u066d\ufe61'],
    ['/', '\u2044\u2215'],
    ['"', '\u201c\u201d\u201e\u201f\xab\xbb'],
    ["'", '\u2018\u2019\u201a\u201b\u2039\u203a'],
  ].flatMap(([plain = '', others = '']) => [...others].map((other): [string, string] => [other, plain])),
);

function toAscii(character: string): string {
  if (/\s/.test(character)) return ' ';
  const code = character.charCodeAt(0);
  // The full-width characters of Chinese, Japanese and Korean keyboards, from U+FF01 for "!" to "~".
  if (code >= 0xff01 && code <= 0xff5e) return String.fromCharCode(code - 0xfee0);
  return ASCII_BY_LOOKALIKE.get(character) ?? character;
}

const toSpaces = (text: string): string => ' '.repeat(text.length);

/**
 * Removes the quotation marks around an expression such as `"0 9 * * *"`, which was pasted from source code or a YAML
 * file.
 */
function stripQuotes(text: string): string {
  const first = text.search(/\S/);
  const last = text.trimEnd().length - 1;
  const quote = text[first] ?? '';
  if (last <= first || !['"', "'", '`'].includes(quote) || text[last] !== quote) return text;
  return `${text.slice(0, first)} ${text.slice(first + 1, last)} ${text.slice(last + 1)}`;
}
