import type { ProjectionPage, RunRef } from '../../../store/state/positions.ts';
import type { MissedDueTimes } from '../../../store/state/projection-protocol.ts';
import type { DeadLetter, MissedRunsCursor, RunFailure } from '../../../store/state/queries/failures.ts';
import { isInScope, pickAccessScope } from '../../../tasks/access/access-scope.ts';
import { type Execution, hasOpenAttempt } from '../../../tasks/execution.ts';
import { isVisibleToClients } from '../../../tasks/runs/preclaim.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { defineRead, joinTasks, type PageParams, type ReadContext, type WithTask } from './definition.ts';
import { listAllRuns } from './run-list.ts';
import { listInScope, passScope, requireTaskInScope, type ScopedPageParams } from './scope-rules.ts';

export interface ExecutionWithTask {
  readonly task: TaskSummary;
  readonly execution: Execution;
}

interface TaskRunsParams extends PageParams<number> {
  readonly taskId: TaskId;
  /** Includes runs that were claimed ahead of their due time and are not due yet. */
  readonly withPreclaimed?: true;
}

type DeadLetterPage = ProjectionPage<WithTask<DeadLetter> & ExecutionWithTask, DeadLetter>;
type MissedPage = ProjectionPage<WithTask<MissedDueTimes>, MissedRunsCursor>;

/** Reads of runs. Lists are newest first. Scans are bounded, so a page may be short although it is not the last. */
export const RUN_READS = {
  execution: defineRead({
    async query({ taskId, run }: RunRef, { projection, clock }: ReadContext) {
      const execution = await projection.readExecution(taskId, run);
      return execution !== undefined && isVisibleToClients(execution, clock.nowMs()) ? execution : undefined;
    },
    scope: requireTaskInScope,
  }),

  /** The runs of a task, or undefined if the task does not exist. */
  executions: defineRead({
    async query({ taskId, after, limit, withPreclaimed }: TaskRunsParams, { projection, clock }: ReadContext) {
      const nowMs = clock.nowMs();
      if ((await projection.readTaskSummary(taskId)) === undefined) return undefined;
      const visible: Execution[] = [];
      for (let cursor = after; ;) {
        const page = await projection.listExecutions(taskId, cursor, limit);
        visible.push(...page.filter((execution) => withPreclaimed ?? isVisibleToClients(execution, nowMs)));
        if (page.length < limit || visible.length >= limit) return visible.slice(0, limit);
        cursor = page.at(-1)?.run ?? 0;
      }
    },
    scope: requireTaskInScope,
    isList: true,
  }),

  /** The runs of all tasks, or null while their index is being built. */
  allExecutions: defineRead({
    query: listAllRuns,
    scope: (params, scope, query) => query({ ...params, filter: { ...params.filter, scope: pickAccessScope(scope) } }),
  }),

  deadLetters: defineRead({
    async query(params: ScopedPageParams<DeadLetter>, context: ReadContext): Promise<DeadLetterPage> {
      const { projection } = context;
      const page = await listInScope(projection.newestDeadLetters, params, context);
      const rows = page.rows.map(async ({ row, task }) => {
        const execution = await projection.readExecution(row.taskId, row.run);
        return execution === undefined ? [] : [{ row, task, execution }];
      });
      return { ...page, rows: (await Promise.all(rows)).flat() };
    },
    scope: passScope,
    isList: true,
  }),

  /** The dead letters with their causes. */
  failures: defineRead({
    query: (params: ScopedPageParams<DeadLetter>, context: ReadContext) =>
      listInScope<DeadLetter, RunFailure>(context.projection.newestFailures, params, context),
    scope: passScope,
    isList: true,
  }),

  missed: defineRead({
    query: (params: ScopedPageParams<MissedRunsCursor>, context: ReadContext): Promise<MissedPage> =>
      listInScope(context.projection.newestMissed, params, context),
    scope: passScope,
    isList: true,
  }),

  /** The runs with an open attempt, longest-running first. `isTruncated` is true if not all were scanned. */
  running: defineRead({
    async query(_: undefined, context: ReadContext) {
      const { running, isTruncated } = await scanOpenRuns(context);
      running.sort((one, other) => startTimeOf(one) - startTimeOf(other));
      const { rows } = await joinTasks(context.projection, running, running.length);
      return { runs: rows.map(({ row, task }): ExecutionWithTask => ({ execution: row, task })), isTruncated };
    },
    async scope(params, scope, query) {
      const { runs, isTruncated } = await query(params);
      return { runs: runs.filter(({ task }) => isInScope(task, scope)), isTruncated };
    },
    isList: true,
  }),
};

/**
 * The scan for the longest-running attempts stops one page after this many open attempts, or once it has found
 * CLAIM_PAGE_SIZE running ones. `GET /v1/running` can therefore omit some of the oldest.
 */
const CLAIM_SCAN_MAX = 2_000;

const CLAIM_PAGE_SIZE = 500;

/** Scans the runs with an open attempt, and separates running ones from preclaimed ones that are not due yet. */
export async function scanOpenRuns({ projection, clock, signal }: ReadContext) {
  const nowMs = clock.nowMs();
  const running: Execution[] = [];
  const preclaimed: Execution[] = [];
  for (let after: RunRef | null = null, scanned = 0; ; scanned += CLAIM_PAGE_SIZE) {
    signal?.throwIfAborted();
    const claims: readonly RunRef[] = await projection.openClaims(after, CLAIM_PAGE_SIZE);
    const read = await Promise.all(claims.map(({ taskId, run }) => projection.readExecution(taskId, run)));
    for (const execution of read) {
      if (!hasOpenAttempt(execution) && execution?.state !== 'running') continue;
      (isVisibleToClients(execution, nowMs) ? running : preclaimed).push(execution);
    }
    after = claims.at(-1) ?? null;
    const isTruncated = scanned >= CLAIM_SCAN_MAX || running.length >= CLAIM_PAGE_SIZE;
    if (claims.length < CLAIM_PAGE_SIZE || isTruncated) return { running, preclaimed, isTruncated };
  }
}

const startTimeOf = ({ attempts, scheduledAtMs, createdAtMs }: Execution): number =>
  Math.max(attempts.at(-1)?.claimedAtMs ?? createdAtMs, scheduledAtMs);
