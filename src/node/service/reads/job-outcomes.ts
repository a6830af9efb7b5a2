import type { RunRef } from '../../../store/state/positions.ts';
import type { TaskProgress } from '../../../store/state/queries/task-progress.ts';
import { pickAccessScope } from '../../../tasks/access/access-scope.ts';
import type { AccessScope } from '../../../tasks/decide/command.ts';
import type { Execution } from '../../../tasks/execution.ts';
import { isVisibleToClients } from '../../../tasks/runs/preclaim.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { defineRead, type ReadContext } from './definition.ts';

/** Only this many of a task's newest runs are examined. */
export const AWAITED_RUNS_MAX = 100;

export type JobOutcome =
  | { readonly outcome: 'succeeded'; readonly execution: Execution }
  | { readonly outcome: 'failed'; readonly task: TaskSummary; readonly execution: Execution | null }
  | { readonly outcome: 'failed'; readonly task: TaskSummary; readonly state: 'failed' | 'cancelled' | 'skipped' }
  | { readonly outcome: 'not_found' };

/** The outcome of each job, given its first run, or null if it has not ended. */
export const jobOutcomes = defineRead({
  async query({ jobs, scope = {} }: { jobs: readonly RunRef[]; scope?: AccessScope }, context: ReadContext) {
    const taskIds = jobs.map(({ taskId }) => taskId);
    const progress = await context.projection.readTaskProgress(taskIds, scope);
    return Promise.all(jobs.map((job, at) => findOutcome(job, progress[at], context)));
  },
  scope: ({ jobs }, scope, query) => query({ jobs, scope: pickAccessScope(scope) }),
});

/** The first run that succeeds has the result, because a later run with the same key can supersede a failed one. */
async function findOutcome(
  { taskId, run: firstRun }: RunRef,
  progress: TaskProgress | undefined,
  { projection, clock }: ReadContext,
): Promise<JobOutcome | null> {
  if (progress === undefined) return { outcome: 'not_found' };
  const { runCount, openRuns, finishedAtMs } = progress;
  let last: Execution | null = null;
  let isLastDeleted = false;
  for (let run = Math.max(firstRun, runCount - AWAITED_RUNS_MAX + 1); run <= runCount; run += 1) {
    if (openRuns.includes(run)) return null;
    const execution = await projection.readExecution(taskId, run);
    isLastDeleted = execution === undefined;
    if (execution?.state === 'succeeded') return { outcome: 'succeeded', execution };
    if (execution?.endedAtMs === null) return null;
    if (execution !== undefined && isVisibleToClients(execution, clock.nowMs())) last = execution;
  }
  if (finishedAtMs === null) return null;
  // The task may have been deleted or restarted while its runs were read.
  const task = await projection.readTaskSummary(taskId);
  if (task === undefined) return { outcome: 'not_found' };
  if (task.finishedAtMs !== finishedAtMs) return null;
  const isKnown = task.state === 'cancelled' || (last !== null && !isLastDeleted);
  return isKnown ? { outcome: 'failed', task, execution: last } : explainMissingRun(task, isLastDeleted);
}

function explainMissingRun(task: TaskSummary, isDeleted: boolean): JobOutcome {
  // Only the deletion of a dead letter leaves `prunedThroughRun` behind. Any other deleted run may have succeeded.
  if (isDeleted)
    return task.prunedThroughRun < task.runCount
      ? { outcome: 'failed', task, state: 'failed' }
      : { outcome: 'not_found' };
  // The job never started: it was skipped, or it was a follow-up (jobs/follow-up.ts).
  const isSkipped = task.records.some(({ type }) => type === 'DueTimesSkipped');
  return { outcome: 'failed', task, state: isSkipped ? 'skipped' : 'cancelled' };
}
