import { isDeepStrictEqual } from 'node:util';
import { nextFireMs } from '../../schedule/next-fire.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import type { Schedule } from '../../schedule/types.ts';
import { draftOf, qualifyCalendarNames } from '../../tasks/decide.ts';
import { decodeEntry } from '../../tasks/entry-text.ts';
import { ENTRY_VERSION } from '../../tasks/entry-version.ts';
import type { TaskCreated } from '../../tasks/event.ts';
import { restrictionsOfSchedule } from '../../tasks/fields/stored-fields.ts';
import { TASK_FIELD_ENTRIES } from '../../tasks/fields/task-fields.ts';
import { DEFAULT_RETRY } from '../../tasks/limits.ts';
import { continueSchedule } from '../../tasks/same-schedule.ts';
import { CALLBACK_METHODS, type Callback, parseTaskId, type TaskDefinition, timeOfTaskId } from '../../tasks/task.ts';

/** A new task as a damaged entry of the log tells it. Any text of it may be wrong, but it can be stored and shown. */
interface DoubtfulCreation {
  readonly created: TaskCreated;
  /** The fields that are certainly damaged, because xcron never writes such a value. They have their default value. */
  readonly wrong: readonly string[];
}

/**
 * Each pair is read by itself, so that one wrong quotation mark does not cost the others. The text of a pair cannot
 * contain these beginnings elsewhere, because quotation marks inside a text are escaped.
 */
export function creationsIn(text: string): readonly DoubtfulCreation[] {
  const written = Number(/^\{"v":(\d+),/.exec(text)?.[1] ?? ENTRY_VERSION);
  const v = Math.min(written, ENTRY_VERSION);
  const pairs = text.replace(/^.*?"pairs":\[/s, '').split(/,(?=\{"(?:created|claimed|succeeded|requires)":)/);
  return pairs.flatMap((pair, at) => {
    // The last one ends with the entry.
    const whole = at === pairs.length - 1 ? pair.replace(/\]\}$/, '') : pair;
    try {
      const decoded = decodeEntry(`{"v":${v},"atMs":0,"pairs":[${whole}]}`);
      return decoded.ok ? decoded.value.pairs.flatMap(({ events }) => events.flatMap(creationOf)) : [];
    } catch {
      return [];
    }
  });
}

function creationOf(event: { readonly type: string }): readonly DoubtfulCreation[] {
  if (event.type !== 'TaskCreated') return [];
  const { taskId, definition } = event as TaskCreated;
  if (typeof taskId !== 'string' || parseTaskId(taskId) === null) return [];
  const mended = mendDefinition(definition, taskId);
  if (mended === null) return [];
  const { schedule } = mended.definition;
  const nextAtMs = nextFireMs(schedule, timeOfTaskId(taskId)) ?? nextFireMs(schedule, 0);
  if (nextAtMs === null) return [];
  return [{ created: { type: 'TaskCreated', taskId, definition: mended.definition, nextAtMs }, wrong: mended.wrong }];
}

type Check = (value: unknown) => boolean;
const isText: Check = (value) => typeof value === 'string';
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isUrl: Check = (value) => typeof value === 'string' && /^https?:$/.test(URL.parse(value)?.protocol ?? '');
const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {};

/** Fields that may be absent become absent if they are damaged. */
const OPTIONAL: ReadonlyMap<string, Check> = new Map([
  ['namespace', isText],
  ['key', isText],
  ...TASK_FIELD_ENTRIES.flatMap(([, { member, position, isValidStored }]) =>
    typeof position === 'number' ? [[member, isValidStored] as const] : [],
  ),
]);
const REQUIRED: Readonly<Record<string, readonly [isRight: Check, usual: unknown]>> = {
  name: [(value: unknown) => value === null || isText(value), null],
  tags: [(value: unknown) => Array.isArray(value) && value.every(isText), []],
  retry: [
    (value: unknown) => ['attempts', 'backoffMs', 'backoffMaxMs'].every((field) => isCount(fieldsOf(value)[field])),
    DEFAULT_RETRY,
  ],
  ...Object.fromEntries(
    TASK_FIELD_ENTRIES.flatMap(([, { member, position, isValidStored, defaultValue }]) =>
      position === 'always' ? [[member, [isValidStored, defaultValue]]] : [],
    ),
  ),
};

/** Null if too little is left: without its URL or its schedule, it is no task. */
function mendDefinition(
  damaged: TaskDefinition,
  taskId: string,
): { readonly definition: TaskDefinition; readonly wrong: readonly string[] } | null {
  const wrong: string[] = [];
  const mended: Record<string, unknown> = {};
  for (const [field, value] of Object.entries(damaged)) {
    if (field === 'schedule' || field === 'callback' || field in REQUIRED) continue;
    if (OPTIONAL.get(field)?.(value) === true) mended[field] = value;
    else wrong.push(field);
  }
  for (const [field, [isRight, usual]] of Object.entries(REQUIRED)) {
    const value = damaged[field as keyof TaskDefinition];
    if (!isRight(value)) wrong.push(field);
    mended[field] = isRight(value) ? value : usual;
  }
  const callback = mendCallback(damaged.callback, wrong);
  const schedule = mendSchedule(damaged, taskId, wrong);
  if (callback === null || schedule === null) return null;
  return { definition: { ...mended, schedule, callback } as unknown as TaskDefinition, wrong };
}

function mendCallback({ url, method, headers, body, isText: isPlain }: Callback, wrong: string[]): Callback | null {
  if (!isUrl(url)) return null;
  const hasMethod = CALLBACK_METHODS.includes(method);
  const hasHeaders = typeof headers === 'object' && headers !== null && Object.values(headers).every(isText);
  const hasBody = body === null || isText(body);
  if (!hasMethod) wrong.push('method');
  if (!hasHeaders) wrong.push('headers');
  if (!hasBody) wrong.push('body');
  return {
    url,
    method: hasMethod ? method : 'POST',
    headers: hasHeaders ? headers : {},
    body: hasBody ? body : null,
    ...(isPlain === true ? { isText: true } : {}),
  };
}

/**
 * A schedule stands in the log as its owner wrote it, and as it was understood. Null if the text says nothing any more.
 */
function mendSchedule(definition: TaskDefinition, seed: string, wrong: string[]): Schedule | null {
  const { schedule, timezone, dst } = draftOf(definition);
  const within = qualifyCalendarNames(restrictionsOfSchedule(definition.schedule) ?? {}, definition);
  const parsed = parseSchedule(schedule, { timezone, dst, nowMs: 0, seed, within });
  if (!parsed.ok) return null;
  const { schedule: written } = definition;
  // An interval begins when its task is created.
  const read = continueSchedule(written, parsed.value);
  if (isDeepStrictEqual(JSON.parse(JSON.stringify(read)), written)) return written;
  wrong.push('schedule');
  return parsed.value;
}
