import { lookAtMs } from '../../tasks/due-times.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task, TaskDefinition } from '../../tasks/task.ts';
import type { NamedByKey } from '../../tasks/task-name.ts';
import type { MissedDueTimes } from './projection.ts';
import type { ExecutionRow, Labels, TaskRow } from './projection-protocol.ts';
import { encodeExecution, encodeTaskDefinition, encodeTaskStatus } from './rows.ts';

/**
 * The columns that a row has besides the text of its entity (`rows.ts`). They are computed from the entity, for the
 * indexes of the file. Reads in memory use the same functions, so that both find the same.
 */

export function taskRow(task: Task, withDefinition: boolean): TaskRow {
  const { taskId, state, finishedAtMs, definition } = task;
  return {
    taskId,
    state,
    dueAtMs: state === 'scheduled' ? lookAtMs(task) : null,
    finishedAtMs,
    status: encodeTaskStatus(task),
    wide: withDefinition
      ? { definition: encodeTaskDefinition(task), labels: labelsOf(definition), missed: missedBy(task) }
      : null,
  };
}

export function executionRow(execution: Execution, isNew: boolean): ExecutionRow {
  const { taskId, run, endedAtMs } = execution;
  const sender = openAttemptOf(execution);
  return {
    taskId,
    run,
    isNew,
    state: stateInRow(execution),
    nextAttemptAtMs: dueAtOf(execution),
    endedAtMs,
    failingSinceMs: failingSinceMs(execution),
    nodeId: sender?.nodeId ?? null,
    incarnation: sender?.incarnation ?? null,
    document: encodeExecution(execution),
  };
}

/** When the leader has to look at an execution again. Null if only a node or the target can tell more about it. */
export const dueAtOf = ({ state, nextAttemptAtMs }: Execution): number | null =>
  state === 'waiting' || state === 'running' ? nextAttemptAtMs : null;

/** The attempt that a node is making, or that the target works on. */
export const openAttemptOf = (execution: Execution) =>
  stateInRow(execution) === 'attempting' ? execution.attempts.at(-1) : undefined;

/** One index has to find all of them, so the column does not tell them apart. */
export const stateInRow = ({ state }: Execution) => (state === 'running' || state === 'held' ? 'attempting' : state);

/** Returns since when a run is failing, or null if it is not. A run also fails while it waits for its next attempt. */
export function failingSinceMs({ state, failures, attempts, endedAtMs, revivedAtMs = 0 }: Execution): number | null {
  // Failed connections and spare attempts do not count in `failures`.
  const hasFailed = failures > 0 || attempts.some((one) => one.isAway === true && (one.endedAtMs ?? 0) > revivedAtMs);
  const isFailing =
    state === 'failed' || state === 'unknown' || (hasFailed && ['waiting', 'attempting', 'running'].includes(state));
  if (!isFailing) return null;
  return attempts.find(({ result }) => result === 'failed' || result === 'lost')?.endedAtMs ?? endedAtMs;
}

export function missedBy({ taskId, records }: Task): readonly MissedDueTimes[] {
  const missed: MissedDueTimes[] = [];
  // A run that a person skipped was not missed.
  for (const { type, by, atMs, fromMs, throughMs } of records)
    if (type === 'DueTimesSkipped' && by === 'schedule' && fromMs !== undefined && throughMs !== undefined)
      missed.push({ taskId, atMs, fromMs, throughMs });
  return missed;
}

/** Dead letters do not count as history. They have their own time limit, which is longer. */
export const countsAsHistory = (execution: Pick<Execution, 'state' | 'endedAtMs'>): boolean =>
  execution.endedAtMs !== null && execution.state !== 'failed';

export function labelsOf({ name, tags, namespace, key, schedule }: TaskDefinition): Labels {
  const calendars = schedule.kind === 'once' ? undefined : schedule.within?.except?.calendars;
  return {
    name,
    tags,
    ...(namespace === undefined ? {} : { namespace }),
    ...(key === undefined ? {} : { key }),
    ...(calendars === undefined ? {} : { calendars }),
  };
}

export const isLabelled = ({ name, tags, namespace, key, calendars }: Labels): boolean =>
  name !== null || tags.length > 0 || (namespace ?? key ?? calendars) !== undefined;

/** The text that a search by name looks at. The pages and commands show a task without a name by its key. */
export const searchedName = ({ name, key }: Labels): string | null => name ?? key ?? null;

/**
 * Keys, namespaces and calendars are stored like tags. Their texts contain a line break, which no real tag can have, so
 * they are never confused.
 */
export const tagOfKey = ({ namespace, key }: NamedByKey): string =>
  namespace === undefined ? `key\n${key}` : `key\n${namespace}\n${key}`;
export const tagOfNamespace = (namespace: string): string => `namespace\n${namespace}`;

export const tagOfCalendar = (name: string): string => `calendar\n${name}`;

export function tagsOf({ tags, namespace, key, calendars = [] }: Labels): readonly string[] {
  if ((key ?? namespace) === undefined && calendars.length === 0) return tags;
  // If its namespace has no such calendar, the task means the one outside of all.
  const meant = calendars.flatMap((name) => [...new Set([name, name.slice(name.indexOf('/') + 1)])]);
  return [
    ...tags,
    ...meant.map(tagOfCalendar),
    ...(namespace === undefined ? [] : [tagOfNamespace(namespace)]),
    ...(key === undefined ? [] : [tagOfKey({ ...(namespace === undefined ? {} : { namespace }), key })]),
  ];
}

/** Ignores upper and lower case, by Unicode's default rules and without a locale. */
export const foldName = (name: string): string => name.toLowerCase();

/** Ignores the case of ASCII letters only, as SQLite does. */
export const foldAscii = (text: string): string => text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
