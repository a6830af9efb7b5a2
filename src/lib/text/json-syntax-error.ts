/**
 * Describes a JSON syntax error. V8's message is not used, because it quotes the body, which may contain a secret
 * (invariant I11), and often has no position.
 */
export function describeJsonError(text: string): string {
  const { at, message } = findJsonSyntaxError(text);
  return `not JSON at position ${at} (${formatLineAndColumn(text, at)}): ${message}`;
}

/** The position and description of a JSON syntax error. */
export interface JsonSyntaxError {
  readonly at: number;
  /** A description that does not quote the text, because the text may hold a secret (invariant I11). */
  readonly message: string;
}

/** Common mistakes that are not valid JSON, each recognized by its first characters. */
const COMMON_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/\/[/*]|#/y, 'a comment, which JSON does not have: remove it'],
  [/[\u201c-\u201f\u2018-\u201b\xab\xbb]/y, 'a typographic quotation mark: write "'],
  [/'/y, 'a single quotation mark: write "'],
  [/`/y, 'a backtick, which chat apps add around code: remove it'],
  [
    /[\xa0\u2000-\u200f\u2028-\u202f\u205f\u2060\u3000\ufeff\v\f]/y,
    'a special space character: write an ordinary space',
  ],
  [/(?:True|False|None)\b/y, 'a Python value: write true, false or null'],
  [/(?:NaN|-?Infinity|undefined)\b/y, 'a value that JSON does not have: write null or a string'],
  [/[-+.]?[0-9]/y, 'a number in a format that JSON does not allow'],
  [/[\p{L}_$]/uy, 'a word without quotation marks'],
];

const WHITESPACE = /[ \t\r\n]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const SCALAR = /(?:-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?|true|false|null)(?![\w.+-])/y;
const UNEXPECTED_END_MESSAGE = 'the JSON ends too early: a bracket or a quotation mark is not closed';

/**
 * Locates the syntax error in text that JSON.parse rejected. Makes a single pass, handles any depth, and builds no
 * objects.
 */
export function findJsonSyntaxError(text: string): JsonSyntaxError {
  const open: ('{' | '[')[] = [];
  let at = 0;
  let expected: 'value' | 'key' | 'colon' | 'next' = 'value';
  let commaAt: number | null = null;
  let isEmpty = false;
  const skip = (pattern: RegExp): boolean => {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (found === null) return false;
    at += found[0].length;
    return true;
  };
  for (;;) {
    skip(WHITESPACE);
    const character = text[at];
    if (character === undefined) return { at, message: UNEXPECTED_END_MESSAGE };
    const container = open.at(-1);
    if (character === '}' || character === ']') {
      if (commaAt !== null) return { at: commaAt, message: 'a trailing comma: remove it' };
      const closes = container === (character === '}' ? '{' : '[');
      if (!closes || (expected !== 'next' && !isEmpty)) return { at, message: 'an unexpected closing bracket' };
      open.pop();
      at += 1;
      expected = 'next';
    } else if (expected === 'next') {
      if (container === undefined)
        return { at, message: describeUnexpectedToken(text, at, 'unexpected text after the end of the JSON') };
      if (character !== ',')
        return { at, message: describeUnexpectedToken(text, at, 'a comma is missing before this') };
      commaAt = at;
      at += 1;
      expected = container === '{' ? 'key' : 'value';
      continue;
    } else if (expected === 'colon') {
      if (character !== ':') return { at, message: 'a colon is missing here' };
      at += 1;
      expected = 'value';
    } else if (character === '"') {
      at = endOfString(text, at);
      if (text[at] !== '"') return { at, message: describeStringError(text[at]) };
      at += 1;
      expected = expected === 'key' ? 'colon' : 'next';
    } else if (expected === 'key')
      return { at, message: describeUnexpectedToken(text, at, 'a name in quotation marks is missing here') };
    else if (character === '{' || character === '[') {
      open.push(character);
      at += 1;
      expected = character === '{' ? 'key' : 'value';
      commaAt = null;
      isEmpty = true;
      continue;
    } else if (skip(SCALAR)) expected = 'next';
    else return { at, message: describeUnexpectedToken(text, at, 'a value is missing here') };
    commaAt = null;
    isEmpty = false;
  }
}

/** The position of the closing quotation mark, or of the first character that is not allowed in a string. */
function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"' && text.charCodeAt(at) >= 0x20) {
    if (text[at] !== '\\') {
      at += 1;
      continue;
    }
    ESCAPE.lastIndex = at;
    const escaped = ESCAPE.exec(text)?.[0];
    if (escaped === undefined) return at;
    at += escaped.length;
  }
  return at;
}

function describeStringError(character: string | undefined): string {
  if (character === undefined) return UNEXPECTED_END_MESSAGE;
  if (character === '\\') return 'an invalid escape: write a backslash as two, as in "C:\\\\data"';
  return 'a line break or another control character in a string: write \\n, \\t and so on';
}

function describeUnexpectedToken(text: string, at: number, fallback: string): string {
  for (const [pattern, message] of COMMON_MISTAKES) {
    pattern.lastIndex = at;
    if (pattern.test(text)) return message;
  }
  return fallback;
}

/** Formats a text offset as `line 12, column 5` (both 1-based). */
export function formatLineAndColumn(text: string, at: number): string {
  const before = text.slice(0, at).split('\n');
  return `line ${before.length}, column ${(before.at(-1)?.length ?? 0) + 1}`;
}
