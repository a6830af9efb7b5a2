import type { Execution } from '../../../tasks/execution.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { RunRef } from '../positions.ts';
import type { MissedDueTimes } from '../projection-protocol.ts';
import { DOCUMENT_SQL } from '../rows/execution-parts.ts';
import { listMissedDueTimes } from '../rows/row-columns.ts';
import { defineList, FROM_EXECUTIONS, FROM_UPDATED_TASKS, prepareKeyset, RUN_KEYS } from './keyset.ts';
import { defineFileQuery } from './query.ts';

export interface DeadLetter extends RunRef {
  readonly endedAtMs: number;
}

export interface RunFailure extends DeadLetter {
  /** The outcome of the last attempt: either an HTTP status or an error. */
  readonly status: number | null;
  readonly error: string | null;
  readonly errorType: string | null;
}

export interface FailingTask {
  readonly taskId: TaskId;
  readonly sinceMs: number;
}

/**
 * A cursor into the list of missed due times, ordered by time and then by task. It is unique, because no task skips the
 * same due time twice.
 */
export type MissedRunsCursor = Pick<MissedDueTimes, 'atMs' | 'taskId' | 'fromMs'>;

export const DEAD_LETTERS = {
  from: 'executions',
  where: `state = 'failed'`,
  keys: { endedAtMs: 'ended_at', ...RUN_KEYS },
  source: FROM_EXECUTIONS,
  rowsOf: ({ taskId, run, state, endedAtMs }: Execution): DeadLetter[] =>
    state === 'failed' && endedAtMs !== null ? [{ taskId, run, endedAtMs }] : [],
};

/** For a row of `missed_deadlines` that is joined with its task. */
export const IS_OVERDUE_SQL = `state <> 'cancelled'
  AND at > coalesce(iif(json_valid(status), status ->> 'lastSuccessMs', 0), 0)`;

/** For a row of `executions`, in the full or the compact form. Quotes inside a JSON string are escaped and cannot match. */
export const IS_STOPPED_SQL = `executions.state = 'cancelled' AND instr(${DOCUMENT_SQL}, '"cancelledBy":') > 0`;

/** `isDismissed` (failing-run.ts) for a row of `failing`. The row stays, because a completed task can be scheduled again. */
const IS_DISMISSED_SQL = `EXISTS (
  SELECT 1 FROM tasks WHERE tasks.id = failing.id AND tasks.state = 'completed'
    AND NOT EXISTS (SELECT 1 FROM executions WHERE task_id = tasks.id AND state IN ('failed', 'unknown'))
    AND (EXISTS (SELECT 1 FROM executions WHERE task_id = tasks.id AND run >= failing.run AND ${IS_STOPPED_SQL})
      OR (SELECT max(run) FROM executions WHERE task_id = tasks.id) < iif(json_valid(status), status ->> 'runCount', 0)))`;

/** The queries for failed and missed runs. None of them decodes a task. */
export const FAILURE_QUERIES = {
  /** Lists the failed executions below a position, most recently ended first. */
  newestDeadLetters: defineList({ ...DEAD_LETTERS, descending: true }),

  /** Like `newestDeadLetters`, but includes the reason for each failure without loading the executions. */
  newestFailures: defineList({
    ...DEAD_LETTERS,
    descending: true,
    columns: {
      status: `${DOCUMENT_SQL} ->> '$.attempts[#-1].status'`,
      error: `${DOCUMENT_SQL} ->> '$.attempts[#-1].error'`,
      errorType: `${DOCUMENT_SQL} ->> '$.attempts[#-1].errorType'`,
    },
    rowsOf(execution: Execution): RunFailure[] {
      const { status = null, error = null, errorType = null } = execution.attempts.at(-1) ?? {};
      return DEAD_LETTERS.rowsOf(execution).map((letter) => ({ ...letter, status, error, errorType }));
    },
  }),

  /** Skipped due times of all tasks below a position, newest first. */
  newestMissed: defineList({
    from: 'missed',
    keys: { atMs: 'at', taskId: 'task_id', fromMs: 'from_at' },
    descending: true,
    columns: { throughMs: 'through_at' },
    source: FROM_UPDATED_TASKS,
    rowsOf: listMissedDueTimes,
  }),

  /**
   * Lists the tasks whose latest run has failed or is being retried. The task that began to fail most recently comes
   * first.
   */
  newestFailing: defineFileQuery('new-flush', (database) => {
    const keys = { sinceMs: 'since', taskId: 'id' };
    const where = `NOT ${IS_DISMISSED_SQL}`;
    const scan = prepareKeyset<FailingTask>(database, { from: 'failing', where, keys, descending: true });
    return (below: FailingTask | null, limit: number) => scan(below, limit).rows;
  }),

  /** Lists the newest failing tasks of each cause, with an equal share of `limit` for each. */
  sampleFailing: defineFileQuery('last-flush', (database) => {
    const nextCause = database
      .prepare<[number], number | null>('SELECT min(cause) FROM failing WHERE cause > ?')
      .pluck();
    const newest = database
      .prepare<[number, number], TaskId>(
        `SELECT CAST(id AS TEXT) FROM failing WHERE cause = ? AND NOT ${IS_DISMISSED_SQL} ORDER BY id DESC LIMIT ?`,
      )
      .pluck();
    return (limit: number): readonly TaskId[] => {
      const causes: number[] = [];
      for (let cause = nextCause.get(-1); cause != null && causes.length < limit; cause = nextCause.get(cause))
        causes.push(cause);
      return causes.flatMap((cause) => newest.all(cause, Math.floor(limit / causes.length)));
    };
  }),

  /** Returns those of the tasks that were failing at the last flush, each with its newest failing run. */
  failingOf: defineFileQuery('last-flush', (database) => {
    const failingOf = database.prepare<[string], FailingTask & RunRef>(
      `SELECT CAST(failing.id AS TEXT) AS taskId, since AS sinceMs, run
     FROM json_each(?) AS ids JOIN failing ON failing.id = ids.value`,
    );
    return (taskIds: readonly TaskId[]) => failingOf.all(`[${taskIds.join()}]`);
  }),

  /** Lists the tasks that have missed a success deadline since their last successful run began, latest miss first. */
  missedDeadlines: defineFileQuery('new-flush', (database) => {
    const missedDeadlines = database
      .prepare<[number], TaskId>(
        `SELECT CAST(id AS TEXT) FROM missed_deadlines CROSS JOIN tasks USING (id)
       WHERE ${IS_OVERDUE_SQL}
       ORDER BY at DESC LIMIT ?`,
      )
      .pluck();
    return (limit: number) => missedDeadlines.all(limit);
  }),
};
