import { createHmac } from 'node:crypto';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { SIGNING_KEY_PREFIX } from '../../../../tasks/callbacks/redact-secrets.ts';
import { describeInvalidCharacter, isQuoted } from './secret-text.ts';

/** Signs callbacks according to Standard Webhooks (https://www.standardwebhooks.com). */
const HEXADECIMAL = /^[\da-f]+$/i;
const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
/** The minimum key length in Standard Webhooks. It also rejects passwords that happen to be valid base64. */
const KEY_BYTES_MIN = 24;

/** `openssl` wraps base64 after 64 characters, and `base64` after 76. */
const WRAP_WIDTHS: readonly number[] = [64, 76];

interface SignedContent {
  readonly id: string;
  readonly timestamp: string;
  readonly body: string;
}

/** The secret store returns the same array while it caches a secret, so a burst decodes its keys once. */
const keysByLines = new WeakMap<readonly string[], readonly Buffer[]>();

/**
 * Parses the lines of a secret into signing keys, or returns why it cannot sign. One long wrapped key looks like
 * several keys of 48 bytes, so the keys of both interpretations are returned, and the target verifies the one that it
 * has.
 */
export function parseSigningKeys(name: string, lines: readonly string[]): Result<readonly Buffer[], string> {
  const known = keysByLines.get(lines);
  if (known !== undefined) return ok(known);
  const keys: Buffer[] = [];
  for (const wrapped of groupWrappedLines(lines)) {
    const found = candidateKeysOf(wrapped);
    if (found.length === 0)
      return refused(`the secret "${name}" is not a valid signing key: ${describeInvalidKey(wrapped)}`);
    keys.push(...found);
  }
  keysByLines.set(lines, keys);
  return ok(keys);
}

function describeInvalidKey(lines: readonly string[]): string {
  for (const line of lines) {
    const invalid = describeInvalidCharacter(line);
    if (invalid !== null) return `it has ${invalid}`;
    if (isQuoted(line)) return 'remove the quotation marks around it';
  }
  return `each line must be base64 of at least ${KEY_BYTES_MIN} bytes, as "openssl rand -base64 32" prints it`;
}

/** Returns one signature per key, so that during a rotation the target can verify with the key that it has. */
export function signCallback({ id, timestamp, body }: SignedContent, keys: readonly Buffer[]): string {
  const signed = `${id}.${timestamp}.${body}`;
  return keys.map((key) => `v1,${createHmac('sha256', key).update(signed).digest('base64')}`).join(' ');
}

/** Groups the consecutive lines of a secret that may be one wrapped value. */
export function groupWrappedLines(lines: readonly string[]): readonly (readonly string[])[] {
  const texts: string[][] = [];
  for (const line of lines) {
    const text = texts.at(-1);
    if (text !== undefined && isContinuationLine(text, line)) text.push(line);
    else texts.push([line]);
  }
  return texts;
}

/**
 * Whether `line` may continue a wrapped value, in which all lines but the last are full. Hexadecimal digits are valid
 * base64 too, but no tool wraps them.
 */
function isContinuationLine(text: readonly string[], line: string): boolean {
  const [first = '', last = ''] = [text[0], text.at(-1)].map((one) => one?.replace(SIGNING_KEY_PREFIX, ''));
  const isFull = WRAP_WIDTHS.includes(first.length) && last.length === first.length && /^[A-Za-z0-9+/]+$/.test(last);
  const isMore = line.length <= first.length && /^[A-Za-z0-9+/]+={0,2}$/.test(line);
  return isFull && isMore && !HEXADECIMAL.test(last) && !HEXADECIMAL.test(line);
}

/** Returns the keys of every interpretation of these lines, or none if any line belongs to no key. */
function candidateKeysOf(lines: readonly string[]): readonly Buffer[] {
  const joined = decodeKey(lines);
  const last = decodeKey(lines.slice(-1));
  if (joined === null) return [];
  const keys: Buffer[] = [];
  for (const from of lines.keys()) {
    for (let end = from + 1; end <= lines.length; end += 1) {
      const key = decodeKey(lines.slice(from, end));
      // The last line may be too short for a key of its own.
      if (key !== null && (end !== lines.length - 1 || last !== null)) keys.push(key);
    }
  }
  return keys;
}

function decodeKey(lines: readonly string[]): Buffer | null {
  const text = lines.join('').replace(SIGNING_KEY_PREFIX, '');
  const key = Buffer.from(text, 'base64');
  return BASE64.test(text) && key.length >= KEY_BYTES_MIN ? key : null;
}
