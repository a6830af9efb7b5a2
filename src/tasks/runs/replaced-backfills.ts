/**
 * With `overlap: replace`, a due time cuts off no request of a backfill, which would leave that time unsent. It waits for
 * the response. If the run would then wait for another attempt, it becomes a dead letter instead, so that it holds the
 * schedule no longer (U12).
 */

import type { Execution } from '../execution.ts';
import type { Task } from '../task.ts';
import type { ClaimContext } from './claim.ts';
import { failUnsentRun, type RunEndDecision } from './unsent-runs.ts';

/** Returns the open runs that must end before the next scheduled run starts. */
export const listAwaitedBackfillRuns = ({ definition }: Task, open: readonly Execution[]): readonly Execution[] =>
  definition.overlap === 'replace' ? open.filter((run) => run.trigger === 'backfill' && run.attempts.length > 0) : [];

/** Returns null while the request is in flight. */
export const failReplacedBackfillRun = (task: Task, run: Execution, context: ClaimContext): RunEndDecision | null =>
  failUnsentRun(task, run, context, {
    error: 'given_up',
    detail: 'the next scheduled run has replaced this run of a backfill before its retry',
  });
