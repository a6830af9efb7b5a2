import { isRecord } from '../../lib/base/is-record.ts';
import { extractRawJson } from '../../lib/text/json-span.ts';
import { minifyJson } from '../../tasks/callbacks/callback-text.ts';
import { hasMask, maskUrlCredentials } from '../../tasks/notifications/masked-definition.ts';
import { INHERITED_SCHEDULE } from '../../tasks/upstream/upstream.ts';
import { TASK_FIELD_DEFAULTS } from './export.ts';
import type { JsonObject } from './task-files.ts';

/** The current value of a field on the node, and its value after the change. */
export interface FieldDiff {
  readonly field: string;
  readonly before: string;
  readonly after: string;
}

/**
 * Computes a detailed diff of the top-level fields that the node reported as changed. Both tasks are given as JSON
 * text. `changedValues` names the URLs and headers that differ, which a masked value does not show.
 */
export function diffTaskFields(
  changed: readonly string[],
  beforeJson: string,
  afterJson: string,
  changedValues: readonly string[] = [],
): readonly FieldDiff[] {
  const before = flattenFields(beforeJson, changed);
  const after = flattenFields(afterJson, changed);
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((field) => {
    const oldValue = before.get(field) ?? NONE;
    const newValue = after.get(field) ?? NONE;
    const isMasked = REQUEST_VALUE.test(field) && hasMask(oldValue);
    if (isMasked ? !changedValues.includes(field) : oldValue === newValue) return [];
    const shown = isMasked ? maskUrlCredentials(newValue, field !== 'callback.url') : newValue;
    // Header values are redacted, because they may contain secrets (invariant I11).
    if (!field.includes('.headers.') && shown !== oldValue)
      return [{ field, ...truncateAroundDifference(oldValue, shown) }];
    return [
      { field, before: oldValue === NONE ? NONE : '(a value)', after: newValue === NONE ? NONE : '(another value)' },
    ];
  });
}

const NONE = '-';
const REQUEST_VALUE = /^(?:callback|on_failure|on_success)\.(?:url$|headers\.)/;

/** Flattens the changed fields into a map from a dotted path, such as `callback.url`, to its value. */
function flattenFields(json: string, changed: readonly string[]): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  const add = (path: string, value: unknown): void => {
    if (isRecord(value)) for (const [name, inner] of Object.entries(value)) add(`${path}.${name}`, inner);
    // In a success rule, "0" differs from 0.
    else if (path.startsWith('success_if.') && value !== null) values.set(path, JSON.stringify(value));
    else if (Array.isArray(value)) values.set(path, value.toSorted().join(', ') || NONE);
    else if (value !== null) values.set(path, String(value));
  };
  const task = JSON.parse(json) as JsonObject;
  const { body: _, method = TASK_FIELD_DEFAULTS.method, ...request } = isRecord(task.callback) ? task.callback : {};
  const withDefaults: JsonObject = {
    ...TASK_FIELD_DEFAULTS,
    schedule: INHERITED_SCHEDULE,
    ...task,
    retry: { ...(TASK_FIELD_DEFAULTS.retry as object), ...(task.retry as object | undefined) },
    callback: { method: String(method).toUpperCase(), ...request },
  };
  for (const field of changed) add(field, withDefaults[field] ?? null);
  if (changed.includes('timeout')) add('timeout_kind', task.timeout_kind ?? (task.timeout == null ? null : 'explicit'));
  const body = extractRawJson(json, ['callback', 'body']);
  if (body !== null && changed.includes('callback')) values.set('callback.body', minifyJson(body));
  return values;
}

const SHOWN_CHARS_MAX = 60;
const CONTEXT_CHARS = 20;

/** Truncates two long strings so that their first difference remains visible. */
function truncateAroundDifference(before: string, after: string): { readonly before: string; readonly after: string } {
  let commonLength = 0;
  while (before[commonLength] !== undefined && before[commonLength] === after[commonLength]) commonLength += 1;
  const isLong = Math.max(before.length, after.length) > SHOWN_CHARS_MAX;
  const from = isLong && commonLength > CONTEXT_CHARS ? commonLength - CONTEXT_CHARS : 0;
  const truncate = (text: string): string => {
    const end = from + SHOWN_CHARS_MAX;
    return `${from > 0 ? '…' : ''}${text.slice(from, end).toWellFormed()}${text.length > end ? '…' : ''}`;
  };
  return { before: truncate(before), after: truncate(after) };
}
