import { ok, type Result } from '../../result.ts';
import type { ApiError } from '../answers/api-error.ts';
import { cutAt, type JsonBody, jsonFaultIn, parseJsonBody } from './json-body.ts';

/**
 * Reads requests of the original API as its first server did, which was written in Go: it took names in any letter case,
 * and ignored fields that it did not know, and text after the JSON.
 */

/** The names of a request, and of its `callback`. */
const NAMES = ['type', 'format', 'callback', 'task_id'] as const;
const CALLBACK_NAMES = ['url', 'body'] as const;

export function parseOriginalBody(bytes: Buffer): Result<JsonBody, ApiError> {
  const parsed = parseJsonBody(bytes);
  if (!parsed.ok && parsed.error.code !== 'json_malformed') return parsed;
  const whole = parsed.ok ? parsed : withoutRest(bytes);
  if (!whole.ok) return parsed;
  const { text, value } = whole.value;
  if (hasOnly(value, NAMES)) return whole;
  const plain = withNames(text, value, [], NAMES);
  return ok({ text: plain, value: JSON.parse(plain) });
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Nearly all requests are written as the API describes them, and need not be taken apart. */
const hasOnly = (value: unknown, names: readonly string[]): boolean =>
  !isObject(value) ||
  Object.keys(value).every((key) => names.includes(key) && (key !== 'callback' || hasOnly(value[key], CALLBACK_NAMES)));

function withoutRest(bytes: Buffer): Result<JsonBody, ApiError> {
  const text = bytes.toString('utf8');
  return parseJsonBody(Buffer.from(text.slice(0, jsonFaultIn(text).at)));
}

/** The text of the object at this path with only these names, and its values as they are written. */
function withNames(text: string, value: unknown, path: readonly string[], names: readonly string[]): string {
  if (!isObject(value) || hasOnly(value, names)) return cutAt(text, path) ?? '';
  const kept = names.flatMap((name) => {
    const own = Object.hasOwn(value, name) ? name : Object.keys(value).findLast((key) => key.toLowerCase() === name);
    if (own === undefined) return [];
    const at = [...path, own];
    return `${JSON.stringify(name)}:${name === 'callback' ? withNames(text, value[own], at, CALLBACK_NAMES) : cutAt(text, at)}`;
  });
  return `{${kept.join(',')}}`;
}
