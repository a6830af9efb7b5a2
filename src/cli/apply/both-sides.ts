import { rawJsonAt } from '../../http/requests/json-body.ts';
import { minifyJson } from '../../tasks/callback-text.ts';
import { DEFAULTS } from './export.ts';
import { type Fields, isFields } from './task-files.ts';

/** A field as it is on the node, and as it will be. */
export interface BothSides {
  readonly field: string;
  readonly before: string;
  readonly after: string;
}

/** Compares the parts of the fields that the node found to differ. Both tasks are JSON. */
export function bothSides(changed: readonly string[], beforeJson: string, afterJson: string): readonly BothSides[] {
  const [before, after] = [partsOf(beforeJson, changed), partsOf(afterJson, changed)];
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((field) => {
    const [one, other] = [before.get(field) ?? NONE, after.get(field) ?? NONE];
    if (one === other) return [];
    // Headers may hold secrets (I11).
    if (!field.includes('.headers.')) return [{ field, ...cutBoth(one, other) }];
    return [{ field, before: one === NONE ? NONE : '(a value)', after: other === NONE ? NONE : '(another value)' }];
  });
}

const NONE = '-';

/** Each part by its path, such as `callback.url`. */
function partsOf(json: string, changed: readonly string[]): ReadonlyMap<string, string> {
  const parts = new Map<string, string>();
  const add = (path: string, value: unknown): void => {
    if (isFields(value)) for (const [name, inner] of Object.entries(value)) add(`${path}.${name}`, inner);
    else if (Array.isArray(value)) parts.set(path, value.toSorted().join(', ') || NONE);
    else if (value !== null) parts.set(path, String(value));
  };
  const task = JSON.parse(json) as Fields;
  const { body: _, ...request } = isFields(task.callback) ? task.callback : {};
  const whole: Fields = {
    ...DEFAULTS,
    ...task,
    retry: { ...(DEFAULTS.retry as object), ...(task.retry as object | undefined) },
    callback: { method: DEFAULTS.method, ...request },
  };
  for (const field of changed) add(field, whole[field] ?? null);
  const body = rawJsonAt(json, ['callback', 'body']);
  if (body !== null && changed.includes('callback')) parts.set('callback.body', minifyJson(body));
  return parts;
}

const CHARS_SHOWN = 60;
const CHARS_BEFORE = 20;

/** Cuts two long texts so that the place where they begin to differ can be seen. */
function cutBoth(before: string, after: string): { readonly before: string; readonly after: string } {
  let same = 0;
  while (before[same] !== undefined && before[same] === after[same]) same += 1;
  const isLong = Math.max(before.length, after.length) > CHARS_SHOWN;
  const from = isLong && same > CHARS_BEFORE ? same - CHARS_BEFORE : 0;
  const cut = (text: string): string => {
    const end = from + CHARS_SHOWN;
    return `${from > 0 ? '…' : ''}${text.slice(from, end).toWellFormed()}${text.length > end ? '…' : ''}`;
  };
  return { before: cut(before), after: cut(after) };
}
