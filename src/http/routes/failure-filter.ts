import { Type } from 'typebox';
import type { Consistency, DeadLetter, RunFailure, SchedulerNode } from '../../node/api.ts';
import { ok, type Result, refused } from '../../result.ts';
import { DELIVERIES } from '../../tasks/fields/choices.ts';
import { matchesTagFilter } from '../../tasks/notice.ts';
import { parseTargetKeys } from '../../tasks/outage.ts';
import { effectiveCallbackUrl } from '../../tasks/receiver.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { type ApiError, fieldError, unavailableError } from '../answers/api-error.ts';
import { FAILURES_GROUPED_MAX, FAILURES_READ_AT_ONCE, NAME_CHARS_MAX, TAG_CHARS_MAX } from '../limits.ts';
import { INSTANT_IN_WORDS, readInstant } from '../requests/task-draft.ts';
import { instant, oneOf } from '../requests/task-schema.ts';

/** Finds runs that failed for good. The lists of them take the same filter as the request that retries them. */

export const FAILURE_FILTER = {
  task_id: Type.Optional(Type.String({ maxLength: 19, description: 'Runs of this task.' })),
  tag: Type.Optional(
    Type.String({ minLength: 1, maxLength: TAG_CHARS_MAX, description: 'Runs of tasks with this tag.' }),
  ),
  name: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: NAME_CHARS_MAX,
      description:
        'Runs of tasks whose name contains this text, in upper or lower case. The key stands in for a missing name.',
    }),
  ),
  target: Type.Optional(
    Type.String({ minLength: 1, maxLength: 200, description: 'Runs whose callback URL begins with this text.' }),
  ),
  reason: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 100,
      description: 'Runs whose last attempt ended with this HTTP status or error, such as `500` or `timeout`.',
    }),
  ),
  origin: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 300,
      description: 'Runs of exactly this target, as `target` in the lists names it: scheme, host and port.',
    }),
  ),
  delivery: Type.Optional(
    oneOf(
      DELIVERIES,
      'Runs of tasks with this `delivery`. `at_least_once` leaves out those that must not be sent twice.',
    ),
  ),
  from: Type.Optional(instant('Runs that failed at this instant or later.')),
  to: Type.Optional(instant('Runs that failed before this instant.')),
};

export type FailureFilter = { readonly [Field in keyof typeof FAILURE_FILTER]?: string };

/** Scheme, host and port. A program without an address has a name instead. */
export const originOf = ({ definition }: Task): string => parseTargetKeys(effectiveCallbackUrl(definition)).origin;

export function matchesTask(task: Task, { task_id, tag, name, target, origin, delivery }: FailureFilter): boolean {
  const { taskId, definition } = task;
  return (
    (task_id === undefined || taskId === task_id) &&
    (tag === undefined || matchesTagFilter(tag, definition.tags)) &&
    (name === undefined || (definition.name ?? definition.key ?? '').toLowerCase().includes(name.toLowerCase())) &&
    (target === undefined || effectiveCallbackUrl(definition).startsWith(target)) &&
    (delivery === undefined || definition.delivery === delivery) &&
    (origin === undefined || originOf(task) === origin)
  );
}

export const reasonOf = ({ status, error }: Pick<RunFailure, 'status' | 'error'>): string =>
  status === null ? (error ?? 'unknown') : String(status);

interface Range {
  readonly fromMs: number;
  /** Null if there is no end. */
  readonly below: DeadLetter | null;
}

export function readRange({ from, to }: { readonly from?: string; readonly to?: string }): Result<Range, ApiError> {
  const [fromMs, toMs] = [from, to].map((text) => (text === undefined ? undefined : readInstant(text)));
  if (fromMs === null) return refused(fieldError('validation_failed', '/from', INSTANT_IN_WORDS));
  if (toMs === null) return refused(fieldError('validation_failed', '/to', INSTANT_IN_WORDS));
  const below = toMs === undefined ? null : { endedAtMs: toMs, taskId: '1' as TaskId, run: 0 };
  return ok({ fromMs: fromMs ?? 0, below });
}

interface AskedFailures {
  readonly filter: FailureFilter;
  readonly range: Range;
  /** Where the page before ended. */
  readonly after: DeadLetter | null;
  readonly consistency: Consistency;
  /** Takes a run that matches, newest first. False if there is no room for it: the next page then begins with it. */
  readonly take: (failure: RunFailure, task: Task) => boolean;
}

/** Goes through at most FAILURES_GROUPED_MAX runs. Resolves to where the next page begins, or to null after the last run. */
export async function readFailures(
  node: SchedulerNode,
  { filter, range, after, consistency, take }: AskedFailures,
): Promise<Result<DeadLetter | null, ApiError>> {
  const tasks = new Map<TaskId, Task | null>();
  let below = after ?? range.below;
  for (let looked = 0; looked < FAILURES_GROUPED_MAX; looked += FAILURES_READ_AT_ONCE) {
    const read = await node.overview.failures(below, FAILURES_READ_AT_ONCE, consistency);
    if (!read.ok) return refused(unavailableError(read.reason, read.retryAfterMs));
    await readTasks(node, read.value, tasks);
    for (const failure of read.value) {
      if (failure.endedAtMs < range.fromMs) return ok(null);
      const task = tasks.get(failure.taskId) ?? null;
      const isWanted = filter.reason === undefined || filter.reason === reasonOf(failure);
      if (isWanted && task !== null && matchesTask(task, filter) && !take(failure, task)) return ok(below);
      below = failure;
    }
    if (read.value.length < FAILURES_READ_AT_ONCE) return ok(null);
  }
  return ok(below);
}

/** Reads each task once, however often it has failed. */
async function readTasks(
  node: SchedulerNode,
  failures: readonly RunFailure[],
  into: Map<TaskId, Task | null>,
): Promise<void> {
  const unknown = new Set(failures.map(({ taskId }) => taskId).filter((taskId) => !into.has(taskId)));
  await Promise.all(
    [...unknown].map(async (taskId) => {
      const read = await node.readTask(taskId, 'stale');
      into.set(taskId, read.ok ? (read.value ?? null) : null);
    }),
  );
}
