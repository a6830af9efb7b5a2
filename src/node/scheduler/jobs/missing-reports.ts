import type { Execution } from '../../../tasks/execution.ts';
import type { LogDecision } from '../../../tasks/log/entry.ts';
import { decideDeadlineExtension, getJobDeadlineMs } from '../../../tasks/runs/job.ts';
import { decideLateRenewal, decideStallGrace } from '../../../tasks/runs/lease.ts';
import type { Task } from '../../../tasks/task.ts';
import { JOB_EXTENSION_MAX_MS } from '../limits.ts';
import type { SchedulerParts } from '../parts.ts';

export const isReportOverdue = ({ state, nextAttemptAtMs }: Execution, nowMs: number): boolean =>
  state === 'running' && nextAttemptAtMs !== null && nextAttemptAtMs <= nowMs;

/**
 * Extends or fails a job whose report is overdue. The runs of a paused task are never due, so their deadlines are
 * checked when it resumes. Their reports are accepted meanwhile.
 */
export function decideMissingReport(
  task: Task,
  execution: Execution,
  nowMs: number,
  { decideResult, polls, uptime }: SchedulerParts,
): LogDecision | undefined {
  const { word, startedAtMs, claimedAtMs = 0, isPolled, status } = execution.attempts.at(-1) ?? {};
  // A report restarts the deadline, but the progress of a worker that holds a lease does not.
  const reportedAtMs = isPolled && status === null ? undefined : word?.atMs;
  const deadlineAtMs = (reportedAtMs ?? startedAtMs ?? claimedAtMs) + getJobDeadlineMs(task.definition);
  const mayExtend = nowMs < Math.max(deadlineAtMs, uptime.graceSinceMs) + JOB_EXTENSION_MAX_MS;
  const moreTime =
    decideLateRenewal(task, execution, (attempt) => polls?.heartbeats.ageMsOf(attempt), nowMs) ??
    (mayExtend ? decideDeadlineExtension(task, execution, uptime.presentSinceMs, nowMs) : null) ??
    decideStallGrace(task, execution, (leaseMs) => polls?.stalls.msSinceStall(leaseMs) ?? Infinity, nowMs);
  return moreTime ?? decideResult(task, execution, { kind: 'silent' })[0];
}
