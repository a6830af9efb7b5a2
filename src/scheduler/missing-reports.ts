import type { HeartbeatTracker } from '../delivery/heartbeat-tracker.ts';
import type { OutcomeDecider } from '../delivery/outcome-deciders.ts';
import type { StallDetector } from '../delivery/stall-detector.ts';
import type { Execution } from '../tasks/execution.ts';
import type { LogDecision } from '../tasks/log/entry.ts';
import { decideDeadlineExtension, getJobDeadlineMs } from '../tasks/runs/job.ts';
import { decideLateRenewal, decideStallGrace } from '../tasks/runs/lease.ts';
import type { Task } from '../tasks/task.ts';
import { JOB_EXTENSION_MAX_MS } from './limits.ts';
import type { UptimeTracker } from './uptime-tracker.ts';

export interface MissingReportOptions {
  readonly decideResult: OutcomeDecider;
  readonly heartbeatAgeMsOf: HeartbeatTracker['ageMsOf'];
  readonly msSinceStall: StallDetector['msSinceStall'];
  readonly uptime: UptimeTracker;
}

/** Extends or fails a job whose deadline has passed without a report. Returns null if there is nothing to decide. */
export function decideMissingReport(
  task: Task,
  execution: Execution | undefined,
  nowMs: number,
  { decideResult, heartbeatAgeMsOf, msSinceStall, uptime }: MissingReportOptions,
): LogDecision | null {
  if (execution?.state !== 'running' || task.state !== 'scheduled') return null;
  if (execution.nextAttemptAtMs === null || execution.nextAttemptAtMs > nowMs) return null;
  const { word, startedAtMs, claimedAtMs = 0 } = execution.attempts.at(-1) ?? {};
  const deadlineAtMs = (word?.atMs ?? startedAtMs ?? claimedAtMs) + getJobDeadlineMs(task.definition);
  const mayExtend = nowMs < Math.max(deadlineAtMs, uptime.graceSinceMs) + JOB_EXTENSION_MAX_MS;
  const moreTime =
    decideLateRenewal(task, execution, heartbeatAgeMsOf, nowMs) ??
    (mayExtend ? decideDeadlineExtension(task, execution, uptime.presentSinceMs, nowMs) : null) ??
    decideStallGrace(task, execution, msSinceStall, nowMs);
  return moreTime ?? decideResult(task, execution, { kind: 'silent' })[0] ?? null;
}
