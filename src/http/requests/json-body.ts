import { isUtf8 } from 'node:buffer';
import { ok, type Result, refused } from '../../base/result.ts';
import { decodeText, detectEncoding, UNDECODABLE_MARKER } from '../../text/text-encoding.ts';
import { JSON_MEMBERS_MAX, JSON_NESTING_MAX } from '../limits.ts';
import { type ApiError, apiError, fieldError } from '../responses/api-error.ts';
import { escapeJsonPointer } from './schema-validation.ts';

/** A parsed JSON body and its source text. Some values must be stored exactly as the client sent them. */
export interface JsonBody {
  readonly text: string;
  readonly value: unknown;
}

const BYTE_ORDER_MARK = 0xfeff;
/** The gzip magic number (RFC 1952 §2.3.1). */
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);
const GZIP_MESSAGE = 'the body is compressed with gzip: send it uncompressed';

/**
 * Parses a JSON request body. Input that cannot be decoded losslessly is rejected, because the callback body must be
 * sent exactly as the client wrote it. A byte-order mark and UTF-16, which Windows tools write, are accepted: both are
 * easy to detect and lossless. With `isBulk`, the handler checks the member count itself.
 */
export function parseJsonBody(
  bytes: Buffer,
  isBulk = false,
  membersMax = JSON_MEMBERS_MAX,
): Result<JsonBody, ApiError> {
  if (bytes.length === 0) return refused(apiError('body_missing', 'Send a JSON object as the body.'));
  const isValidUtf8 = detectEncoding(bytes) === 'utf-8' && isUtf8(bytes);
  const decoded = isValidUtf8 ? bytes.toString('utf8') : decodeText(bytes);
  if (!isValidUtf8 && decoded.includes(UNDECODABLE_MARKER)) {
    const isGzip = bytes.subarray(0, GZIP_MAGIC.length).equals(GZIP_MAGIC);
    return refused(apiError('json_not_utf8', isGzip ? GZIP_MESSAGE : describeInvalidUtf8(decoded)));
  }
  const text = decoded.charCodeAt(0) === BYTE_ORDER_MARK ? decoded.slice(1) : decoded;
  const deepAt = findExcessiveNesting(text, JSON_NESTING_MAX);
  if (deepAt !== null) {
    const detail = `at position ${deepAt} the nesting exceeds the allowed ${JSON_NESTING_MAX} levels`;
    return refused(apiError('json_too_deep', detail));
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return refused(apiError('json_malformed', describeJsonError(text)));
  }
  const oversizedPath = isBulk ? null : searchOversized(value, 'body', 1, membersMax);
  if (oversizedPath !== null) {
    const message = `must have at most ${membersMax} members`;
    return refused(fieldError('validation_failed', oversizedPath, message));
  }
  return ok({ text, value });
}

/**
 * Describes a JSON syntax error. V8's message is not used, because it quotes the body, which may contain a secret
 * (invariant I11), and often has no position.
 */
export function describeJsonError(text: string): string {
  const { at, message } = findJsonSyntaxError(text);
  return `not JSON at position ${at} (${formatLineAndColumn(text, at)}): ${message}`;
}

function describeInvalidUtf8(text: string): string {
  const location = formatLineAndColumn(text, text.indexOf(UNDECODABLE_MARKER));
  return `the body contains bytes that are not UTF-8, the first one at ${location}: save or send it as UTF-8`;
}

/**
 * The depth that the schemas validate (/callback/headers). Deeper levels, callback.body and the body of a single run
 * are never inspected.
 */
const VALIDATED_DEPTH = 3;

/**
 * Returns the path of an array or object with more members than any schema allows, or null. This runs before schema
 * validation, because reporting 80,000 invalid items individually would block the event loop for too long (invariant
 * I10).
 */
export const findOversizedContainer = (value: unknown, payloadField = 'body'): string | null =>
  searchOversized(value, payloadField, 1, JSON_MEMBERS_MAX);

/** Returns the path relative to `value`. The path is built only on failure, to keep valid requests fast. */
function searchOversized(
  value: unknown,
  payloadField: string | null,
  level: number,
  membersMax: number,
): string | null {
  if (typeof value !== 'object' || value === null) return null;
  const keys = Object.keys(value);
  if (keys.length > membersMax) return '';
  for (const key of level === VALIDATED_DEPTH ? [] : keys) {
    if (key === payloadField) continue;
    const inner: unknown = (value as Readonly<Record<string, unknown>>)[key];
    if (typeof inner !== 'object' || inner === null) continue;
    const found = searchOversized(inner, level === 1 && key === 'callback' ? 'body' : null, level + 1, membersMax);
    if (found !== null) return `/${escapeJsonPointer(key)}${found}`;
  }
  return null;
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

/**
 * The location of a value in JSON source text, used to copy the value verbatim. Parsing and reserializing would change
 * key order, duplicate keys, `1.0`, long numbers and escapes. Like JSON.parse, the scanner uses the last of duplicate
 * keys and decodes escapes in keys. It does not validate, so the text must be valid JSON. It is iterative, so deep
 * nesting cannot overflow the stack.
 */
export interface JsonSpan {
  readonly start: number;
  readonly end: number;
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const SPACE = 0x20;

/** Returns the span of the value at a path of object keys, or null if the path does not exist. */
export function findJsonSpan(text: string, path: readonly string[]): JsonSpan | null {
  let at = skipWhitespace(text, 0);
  let span: JsonSpan = { start: at, end: at };
  for (const key of path) {
    const found = memberSpan(text, at, key);
    if (found === null) return null;
    span = found;
    at = found.start;
  }
  return span;
}

export function extractRawJson(text: string, path: readonly string[]): string | null {
  const span = findJsonSpan(text, path);
  return span === null ? null : text.slice(span.start, span.end);
}

/** The exact text of each item in the array at a path; empty if there is no array. */
export function extractRawJsonItems(text: string, path: readonly string[]): string[] {
  const span = findJsonSpan(text, path);
  if (span === null || text.charCodeAt(span.start) !== OPEN_ARRAY) return [];
  const items: string[] = [];
  let at = skipWhitespace(text, span.start + 1);
  while (at < span.end - 1) {
    const end = endOfValue(text, at);
    items.push(text.slice(at, end));
    at = skipWhitespace(text, end);
    if (text.charCodeAt(at) === COMMA) at = skipWhitespace(text, at + 1);
  }
  return items;
}

/** Finds the value of an object member. The last of duplicate keys wins, as in JSON.parse. */
function memberSpan(text: string, start: number, key: string): JsonSpan | null {
  if (text.charCodeAt(start) !== OPEN_OBJECT) return null;
  let found: JsonSpan | null = null;
  let at = skipWhitespace(text, start + 1);
  while (text.charCodeAt(at) === QUOTE) {
    const keyEnd = stringEnd(text, at);
    const matches = isKey(text, at, keyEnd, key);
    at = skipWhitespace(text, keyEnd);
    // `at` is the position of the colon.
    const valueStart = skipWhitespace(text, at + 1);
    const valueEnd = endOfValue(text, valueStart);
    if (matches) found = { start: valueStart, end: valueEnd };
    at = skipWhitespace(text, valueEnd);
    if (text.charCodeAt(at) === COMMA) at = skipWhitespace(text, at + 1);
  }
  return found;
}

function isKey(text: string, start: number, end: number, key: string): boolean {
  const rawKey = text.slice(start, end);
  return rawKey.includes('\\')
    ? JSON.parse(rawKey) === key
    : rawKey.length === key.length + 2 && rawKey.startsWith(key, 1);
}

/**
 * The position after the closing quotation mark of the string that starts here, or the end of the text if it is not
 * closed.
 */
function stringEnd(text: string, start: number): number {
  let quote = text.indexOf('"', start + 1);
  while (quote !== -1 && isEscaped(text, quote)) quote = text.indexOf('"', quote + 1);
  return quote === -1 ? text.length : quote + 1;
}

function isEscaped(text: string, at: number): boolean {
  let backslashes = 0;
  while (text.charCodeAt(at - 1 - backslashes) === BACKSLASH) backslashes += 1;
  return backslashes % 2 === 1;
}

function endOfValue(text: string, start: number): number {
  const first = text.charCodeAt(start);
  if (first === QUOTE) return stringEnd(text, start);
  if (first === OPEN_OBJECT || first === OPEN_ARRAY) return endOfContainer(text, start);
  let at = start;
  while (at < text.length && !endsScalar(text.charCodeAt(at))) at += 1;
  return at;
}

const endsScalar = (code: number): boolean =>
  code === COMMA || code === CLOSE_OBJECT || code === CLOSE_ARRAY || code <= SPACE;

function endOfContainer(text: string, start: number): number {
  let depth = 0;
  let at = start;
  do {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = stringEnd(text, at);
      continue;
    }
    if (code === OPEN_OBJECT || code === OPEN_ARRAY) depth += 1;
    else if (code === CLOSE_OBJECT || code === CLOSE_ARRAY) depth -= 1;
    at += 1;
  } while (depth > 0);
  return at;
}

function skipWhitespace(text: string, from: number): number {
  let at = from;
  // JSON allows four whitespace characters, all up to U+0020, and valid JSON has no other control characters outside of
  // strings.
  while (at < text.length && text.charCodeAt(at) <= SPACE) at += 1;
  return at;
}

/**
 * Returns the position where nesting first exceeds `depthMax`, or null. The text need not be valid JSON. This runs
 * before parsing, which is slow for deeply nested input.
 */
export function findExcessiveNesting(text: string, depthMax: number): number | null {
  // Each level needs at least two characters, so a short text cannot be too deep.
  if (text.length <= depthMax * 2) return null;
  let depth = 0;
  let at = 0;
  while (at < text.length) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = stringEnd(text, at);
      continue;
    }
    if (code === OPEN_OBJECT || code === OPEN_ARRAY) {
      depth += 1;
      if (depth > depthMax) return at;
    } else if (code === CLOSE_OBJECT || code === CLOSE_ARRAY) depth -= 1;
    at += 1;
  }
  return null;
}
