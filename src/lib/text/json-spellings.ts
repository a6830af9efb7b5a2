/** Finds a text in JSON that is stored as its client wrote it. */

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

/** Matches a string, which may be cut off at either end of the text, or else a separator or white space. */
const STRING_OR_GAP = /(^[^"]*"(?=\s*:)|"(?:[^"\\]|\\.)*"?)|([:,])|\s+/g;

const respace = (json: string, gap: string): string =>
  json.replaceAll(
    STRING_OR_GAP,
    (_, string?: string, separator?: string) => string ?? (separator ? separator + gap : ''),
  );

/**
 * Lists the forms that a text can have. It may be a piece of JSON, which encoders write with or without a space after a
 * separator, or the content of a string. Most texts have one form.
 */
export function listJsonSpellings(text: string): readonly string[] {
  const respaced = /["[]/.test(text) ? [respace(text, ''), respace(text, ' ')] : [];
  const plain = [text, JSON.stringify(text).slice(1, -1), ...respaced];
  const escaped = plain.flatMap((one) => OPTIONAL_ESCAPES.map((pattern) => one.replaceAll(pattern, escapeCharacter)));
  return [...new Set([...plain, ...escaped])];
}

const CONTEXT_CHARS = 16;

/** Returns the first match with its surroundings, ignoring case. */
export function findJsonExcerpt(json: string, text: string): string | undefined {
  const match = new RegExp(listJsonSpellings(text).map(RegExp.escape).join('|'), 'i').exec(json);
  if (match === null) return undefined;
  const start = Math.max(0, match.index - CONTEXT_CHARS);
  const end = match.index + match[0].length + CONTEXT_CHARS;
  return `${start > 0 ? '…' : ''}${json.slice(start, end).toWellFormed()}${end < json.length ? '…' : ''}`;
}
