import type { Execution } from '../../../tasks/execution.ts';
import { findFailureSpan } from '../../../tasks/health/failing-run.ts';
import { isOneTimeJob } from '../../../tasks/jobs/job-type.ts';
import { MISFIRE_AFTER_MS } from '../../../tasks/limits.ts';
import { nextPollAtMs } from '../../../tasks/occurrences/due-times.ts';
import { getEarlyRetentionMs } from '../../../tasks/retention/job-retention.ts';
import { lastPausedAtMs } from '../../../tasks/runs/preclaim.ts';
import type { Task } from '../../../tasks/task.ts';
import type { TaskKeyRef } from '../../../tasks/task-name.ts';
import type { DefinitionSummary } from '../../../tasks/task-summary.ts';
import type { ExecutionRow, MissedDueTimes, TaskLabels, TaskRow } from '../projection-protocol.ts';
import { encodeExecution, encodeTaskDefinition, encodeTaskStatus } from './rows.ts';

/**
 * The derived columns of a row, which are stored next to the serialized entity (`rows.ts`) for indexing. In-memory
 * reads use the same functions, so that memory and file give the same results.
 */

export function toTaskRow(task: Task, withDefinition: boolean): TaskRow {
  const { taskId, state, finishedAtMs, definition } = task;
  return {
    taskId,
    state,
    dueAtMs: state === 'scheduled' ? nextPollAtMs(task) : null,
    finishedAtMs,
    jobRetentionMs: getEarlyRetentionMs(task),
    status: encodeTaskStatus(task),
    definitionRow: withDefinition
      ? {
          definition: encodeTaskDefinition(task),
          labels: toTaskLabels(definition),
          isOneTimeJob: isOneTimeJob(task),
          isRecurring: task.definition.schedule.kind !== 'once',
          missed: listMissedDueTimes(task),
          deadlineMissedAtMs: lastMissedDeadlineMs(task),
        }
      : null,
  };
}

export function toExecutionRow(execution: Execution, isNew: boolean, isCompact: boolean): ExecutionRow {
  const { taskId, run, scheduledAtMs, endedAtMs } = execution;
  const sender = findOpenAttempt(execution);
  return {
    taskId,
    run,
    isNew,
    scheduledAtMs,
    state: toStateColumn(execution),
    nextAttemptAtMs: getExecutionDueAtMs(execution),
    endedAtMs,
    failure: findFailureSpan(execution),
    nodeId: sender?.nodeId ?? null,
    incarnation: sender?.incarnation ?? null,
    document: encodeExecution(execution, isCompact),
  };
}

/**
 * The time at which the leader must next act on an execution. Null if only a report from a node or the target can
 * advance it.
 */
export const getExecutionDueAtMs = ({ state, nextAttemptAtMs }: Execution): number | null =>
  state === 'waiting' || state === 'running' ? nextAttemptAtMs : null;

/** The attempt that a node is making or that the target is working on, if any. */
export const findOpenAttempt = (execution: Execution) =>
  toStateColumn(execution) === 'attempting' ? execution.attempts.at(-1) : undefined;

/**
 * The value of the `state` column. `running` and `held` are stored as `attempting`, so that one index finds all open
 * attempts.
 */
export const toStateColumn = ({ state }: Pick<Execution, 'state'>) =>
  state === 'running' || state === 'held' ? 'attempting' : state;

/** The time of the last missed success deadline in the task's history, or null. */
export const lastMissedDeadlineMs = ({ records }: Pick<Task, 'records'>): number | null =>
  records.findLast(({ type }) => type === 'SuccessMissed')?.atMs ?? null;

export function listMissedDueTimes(task: Task): readonly MissedDueTimes[] {
  const { taskId, records, nextAtMs } = task;
  const missed: MissedDueTimes[] = [];
  // A manually skipped run does not count as missed.
  for (const { type, by, atMs, fromMs, throughMs } of records)
    if (type === 'DueTimesSkipped' && by === 'schedule' && fromMs !== undefined && throughMs !== undefined)
      missed.push({ taskId, atMs, fromMs, throughMs });
  // Runs that were overdue before a pause get their record when it ends (`splitOverdue`). A one-time task is sent then.
  const atMs = task.state === 'paused' && task.definition.schedule.kind !== 'once' ? lastPausedAtMs(task) : null;
  if (atMs !== null && nextAtMs !== null && nextAtMs < atMs - MISFIRE_AFTER_MS)
    missed.push({ taskId, atMs, fromMs: nextAtMs, throughMs: atMs - MISFIRE_AFTER_MS - 1 });
  return missed;
}

export function toTaskLabels({ name, tags, namespace, key, schedule, history, after }: DefinitionSummary): TaskLabels {
  const calendars = schedule.kind === 'once' ? undefined : schedule.within?.except?.calendars;
  return {
    name,
    tags,
    ...(namespace === undefined ? {} : { namespace }),
    ...(key === undefined ? {} : { key }),
    ...(calendars === undefined ? {} : { calendars }),
    ...(history === undefined ? {} : { history }),
    ...(after === undefined ? {} : { after }),
  };
}

export const hasLabels = ({ name, tags, namespace, key, calendars, history, after }: TaskLabels): boolean =>
  name !== null || tags.length > 0 || (namespace ?? key ?? calendars ?? history ?? after) !== undefined;

/** The text that a search by name matches. The dashboard and the CLI show an unnamed task by its key. */
export const getSearchableName = ({ name, key }: TaskLabels): string | null => name ?? key ?? null;

/**
 * Keys, namespaces and calendars are stored in the `tags` table. Their encodings contain a line break, which is invalid
 * in a real tag, so they cannot collide with one.
 */
export const encodeTaskKeyAsTag = ({ namespace, key }: TaskKeyRef): string =>
  namespace === undefined ? `key\n${key}` : `key\n${namespace}\n${key}`;
export const encodeNamespaceAsTag = (namespace: string): string => `namespace\n${namespace}`;

export const encodeCalendarAsTag = (name: string): string => `calendar\n${name}`;

/** The empty key marks all tasks with `after`. */
export const encodeUpstreamAsTag = (key: string): string => `after\n${key}`;

/** Marks the tasks that have their own retention limits. */
export const OWN_RETENTION_TAG = 'history\n';

/** The task's rows in `tags`, except for that of its key (key-tags.ts). */
export function buildIndexTags({ tags, namespace, calendars = [], history, after }: TaskLabels): readonly string[] {
  if ((namespace ?? history ?? after) === undefined && calendars.length === 0) return tags;
  // A task falls back to the global calendar of that name if its namespace has none.
  const candidates = calendars.flatMap((name) => [...new Set([name, name.slice(name.indexOf('/') + 1)])]);
  return [
    ...tags,
    ...candidates.map(encodeCalendarAsTag),
    ...(after === undefined ? [] : ['', ...after].map(encodeUpstreamAsTag)),
    ...(history === undefined ? [] : [OWN_RETENTION_TAG]),
    ...(namespace === undefined ? [] : [encodeNamespaceAsTag(namespace)]),
  ];
}

/** Folds case by Unicode's default rules, independently of the locale. */
export const caseFoldName = (name: string): string => name.toLowerCase();

/** Folds the case of ASCII letters only, as SQLite does. */
export const caseFoldAscii = (text: string): string => text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
