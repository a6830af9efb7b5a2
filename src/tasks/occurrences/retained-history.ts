/** What the retained runs and records of a task prove, where its ledger has no exact outcome. */

import type { Execution } from '../execution.ts';
import type { OutcomeSpan } from '../ledger/ledger-history.ts';
import type { TaskSummary } from '../task-summary.ts';

export interface TimeFacts {
  readonly task: TaskSummary;
  /** Newest first. */
  readonly runs: readonly Execution[];
  readonly spans: readonly OutcomeSpan[];
  /** The ledger may lack the outcomes before this nominal time. */
  readonly sinceMs?: number;
}

type RetainedHistory = Pick<TimeFacts, 'task' | 'runs'>;

/** Whether no later run was deleted. Dead letters outlast the runs after them. */
export function isFollowedByAllRuns({ run }: Execution, { task, runs }: RetainedHistory): boolean {
  const newest = Math.max(task.runCount, runs[0]?.run ?? 0);
  return runs[newest - run]?.run === run;
}

/** Whether every run since this due time is retained, so that it had no run unless one is among them. */
export function isRetained(dueAtMs: number, history: RetainedHistory): boolean {
  const isEarlier = ({ run, trigger, scheduledAtMs }: Execution): boolean =>
    run === 1 || (trigger === 'schedule' && scheduledAtMs < dueAtMs);
  const earlier = history.runs.find(isEarlier);
  return earlier === undefined ? history.task.runCount === 0 : isFollowedByAllRuns(earlier, history);
}

/** Returns what became of a due time without a retained scheduled run, or null if that is not proven. */
export function findIdleStatus(dueAtMs: number, history: RetainedHistory): 'missed' | 'failed' | null {
  const { createdAtMs, ledger, records } = history.task;
  // The ledger of a restored task starts before its creation. Its predecessor had the earlier times.
  const sinceMs = ledger?.sinceMs ?? Infinity;
  if (dueAtMs < sinceMs && sinceMs <= createdAtMs) return null;
  if (dueAtMs <= createdAtMs || isRetained(dueAtMs, history)) return 'missed';
  let pausedAtMs = Infinity;
  for (const { type, atMs, fromMs = Infinity, throughMs = 0, hasFailedRun } of records) {
    if (type === 'TaskPaused' || type === 'TaskPausedAsGone') pausedAtMs = atMs;
    if (type === 'TaskResumed' && pausedAtMs < dueAtMs && dueAtMs <= atMs) return 'missed';
    if (fromMs <= dueAtMs && dueAtMs <= throughMs) return hasFailedRun ? 'failed' : 'missed';
  }
  return null;
}
