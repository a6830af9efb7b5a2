import { isUtf8 } from 'node:buffer';
import { isRecord } from '../../../lib/base/is-record.ts';
import { ok, type Result } from '../../../lib/base/result.ts';
import { extractRawJson } from '../../../lib/text/json-span.ts';
import { findJsonSyntaxError } from '../../../lib/text/json-syntax-error.ts';
import type { ApiError } from '../responses/api-error.ts';
import { asksForDryRun } from './ignored-parameters.ts';
import { type JsonBody, parseJsonBody } from './json-body.ts';
import { taskCreateBodySchema } from './task-schema.ts';

/**
 * Parses bodies of the createTask API as leniently as the original xcron, which was written in Go: field names are
 * case-insensitive, and unknown fields and trailing text are ignored.
 */

/** The known field names of a request and of its `callback`. */
const FIELD_NAMES = ['type', 'format', 'callback', 'task_id'] as const;
const CALLBACK_FIELD_NAMES = ['url', 'body'] as const;

export function parseOriginalApiBody(bytes: Buffer): Result<JsonBody, ApiError> {
  const parsed = parseJsonBody(bytes);
  if (!parsed.ok) {
    const { code } = parsed.error;
    // The trailing text may be the NUL that ends a C string.
    if (code !== 'json_malformed' && !(code === 'json_not_utf8' && isUtf8(bytes))) return parsed;
  }
  const body = parsed.ok ? parsed : parseIgnoringTrailingText(bytes);
  if (!body.ok) return parsed;
  const { text, value } = body.value;
  if (hasOnlyKnownFields(value, FIELD_NAMES)) return body;
  const normalized = normalizeFields(text, value, [], FIELD_NAMES);
  return ok({ text: normalized, value: JSON.parse(normalized), ...listIgnoredFields(value) });
}

/** The fields of a task in `/v1` and of its callback. Either level has both, since `method` is often misplaced. */
const V1_FIELD_NAMES: readonly string[] = [
  ...Object.keys(taskCreateBodySchema.properties),
  ...Object.keys(taskCreateBodySchema.properties.callback.properties),
];

function listIgnoredFields(value: unknown): Pick<JsonBody, 'ignoredFields' | 'unknownCallbackFields'> {
  if (!isRecord(value)) return {};
  const given = value[findKey(value, 'callback') ?? 'callback'];
  const callback = isRecord(given) ? given : {};
  const ofCallback = listV1Fields(callback, CALLBACK_FIELD_NAMES).map((name) => `callback.${name}`);
  return {
    ignoredFields: [...listV1Fields(value, FIELD_NAMES), ...ofCallback, ...(asksForDryRun(value) ? ['dry_run'] : [])],
    unknownCallbackFields: Object.keys(callback).filter((key) => !V1_FIELD_NAMES.includes(key.toLowerCase())),
  };
}

function listV1Fields(object: object, usedNames: readonly string[]): readonly string[] {
  const names = new Set(Object.keys(object).map((key) => key.toLowerCase()));
  return V1_FIELD_NAMES.filter((name) => names.has(name) && !usedNames.includes(name));
}

/** Prefers the exact name, and otherwise takes the last key that differs from it only in letter case. */
const findKey = (object: object, name: string): string | undefined =>
  Object.hasOwn(object, name) ? name : Object.keys(object).findLast((key) => key.toLowerCase() === name);

/** Whether the object has only known field names. Almost all requests do, and need no normalization. */
const hasOnlyKnownFields = (value: unknown, names: readonly string[]): boolean =>
  !isRecord(value) ||
  Object.keys(value).every(
    (key) => names.includes(key) && (key !== 'callback' || hasOnlyKnownFields(value[key], CALLBACK_FIELD_NAMES)),
  );

function parseIgnoringTrailingText(bytes: Buffer): Result<JsonBody, ApiError> {
  const text = bytes.toString('utf8');
  return parseJsonBody(Buffer.from(text.slice(0, findJsonSyntaxError(text).at)));
}

/** Rebuilds the object at `path` with only the known field names, in lowercase. Values are copied verbatim. */
function normalizeFields(text: string, value: unknown, path: readonly string[], names: readonly string[]): string {
  if (!isRecord(value) || hasOnlyKnownFields(value, names)) return extractRawJson(text, path) ?? '';
  const members = names.flatMap((name) => {
    const actualName = findKey(value, name);
    if (actualName === undefined) return [];
    const at = [...path, actualName];
    return `${JSON.stringify(name)}:${name === 'callback' ? normalizeFields(text, value[actualName], at, CALLBACK_FIELD_NAMES) : extractRawJson(text, at)}`;
  });
  return `{${members.join(',')}}`;
}
