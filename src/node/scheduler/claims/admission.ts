import { hasLargeBody } from '../../../tasks/callbacks/large-bodies.ts';
import { NOT_CONNECTED_REASON } from '../../../tasks/callbacks/receiver.ts';
import type { JobPausePeriod } from '../../../tasks/cluster/job-pauses.ts';
import { OUTAGE_WAIT_MAX_MS } from '../../../tasks/limits.ts';
import { listStartedOpenRuns } from '../../../tasks/occurrences/backfill.ts';
import {
  type BacklogVerdict,
  decideBacklogWait,
  decideWaitUntilExpiry,
} from '../../../tasks/retries/backlog-policy.ts';
import {
  type ClaimContext,
  decideClaim,
  decideReplace,
  type MisfireContext,
  wasMissedInDowntime,
} from '../../../tasks/runs/claim.ts';
import { decidePolicies, type PolicyDecision } from '../../../tasks/runs/policies.ts';
import { decideRestoredRun } from '../../../tasks/runs/restored-runs.ts';
import type { CircuitBreaker } from '../breaker/circuit-breaker.ts';
import type { TargetHealthTracker } from '../breaker/target-health.ts';
import type { JobHold } from '../jobs/job-holds.ts';
import { isReportOverdue } from '../jobs/missing-reports.ts';
import type { RunningJobs } from '../jobs/running-jobs.ts';
import type { WorkerDirectory } from '../jobs/worker-directory.ts';
import type { ConcurrencyLimiter } from '../limiters/concurrency-limiter.ts';
import type { SharedLimits } from '../limiters/shared-limits.ts';
import type { SlotUsage } from '../limiters/slot-usage.ts';
import {
  CATCH_UP_CLAIMS_MAX,
  HOT_KEY_WINDOW_MS,
  RECONNECT_GRACE_MS,
  UNDECLARED_JOB_GRACE_MS,
  UNDECLARED_JOB_WAIT_MAX_MS,
} from '../limits.ts';
import { needsSlot } from '../queues/queue.ts';
import { formatLaneId, type QueueKey, type TargetQueueKey, toUncheckedKey } from '../queues/queue-key.ts';
import type { LoadedRun, RunQueues } from '../queues/run-queues.ts';
import type { UptimeTracker } from '../uptime-tracker.ts';

export type EvaluationContext = ClaimContext & MisfireContext;

/** A run that is due, with the facts about it. `key` is the queue that it comes from. */
export interface DueRun extends LoadedRun {
  /** The app whose workers run it. Null for an HTTP target. */
  readonly app: string | null;
  readonly hold: JobHold | null;
  /** A circuit breaker that is not closed. Null under a hold. */
  readonly breaker: CircuitBreaker | null;
  /** Whether the run may pass an open breaker once. */
  readonly isTrial: boolean;
  /** When the jobs of its app were last resumed. */
  readonly resumedAtMs: number;
  readonly restoredAtMs: number | undefined;
  /** The due time becomes a run that waits for upstream tasks. That needs neither its target nor a slot. */
  readonly opensRun: boolean;
  /** Only with `opensRun`. */
  readonly jobPauses?: readonly JobPausePeriod[];
}

/** What `admit` reads of the leader's state. */
export interface AdmissionView {
  readonly limiter: Pick<ConcurrencyLimiter, 'free' | 'freeForTask' | 'freeInSharedLimits' | 'blockerOf' | 'claimsOf'>;
  readonly limits: Pick<SharedLimits, 'freeInLimit'>;
  readonly usage: Pick<SlotUsage, 'admits'>;
  readonly queues: Pick<RunQueues, 'hasDue' | 'hasDueInLane' | 'hasWaitingRuns' | 'groups'>;
  readonly workers: Pick<WorkerDirectory, 'isPolling'>;
  readonly running: Pick<RunningJobs, 'findBlockingHandler'>;
  readonly health: Pick<TargetHealthTracker, 'lastSuccessAtMs'>;
  readonly uptime: Pick<UptimeTracker, 'graceSinceMs' | 'lastUpAtMs' | 'presentSinceMs'>;
  readonly hasTestClock?: boolean | undefined;
  hasReportKey(): boolean;
  slotKeyOf(due: DueRun): TargetQueueKey;
}

export type Admission =
  | { readonly kind: 'claim'; readonly key: TargetQueueKey; readonly count: number }
  | ({ readonly kind: 'decide' } & PolicyDecision)
  /** The task has too many open runs to open another. The end of a run queues its due time again. */
  | { readonly kind: 'wait-for-runs' }
  /** These two decisions need randomness, so the caller makes them. */
  | { readonly kind: 'report-overdue' | 'needs-report-key' }
  /** The run waits at the gate of this hold or breaker, and is evaluated again at `untilMs`. */
  | { readonly kind: 'wait-at-gate'; readonly gateOwner: JobHold | CircuitBreaker; readonly untilMs: number }
  /** The job's group is full. `untilMs` is when the job expires. */
  | { readonly kind: 'park'; readonly key: QueueKey; readonly untilMs: number }
  /** The run lacks a slot, comes after others, or has to wait for the handler of an earlier attempt. */
  | { readonly kind: 'wait'; readonly key: QueueKey; readonly cause: 'no_slot' | 'order' | 'handler' };

/** `passesGate` is set if the run counts against its circuit breaker's gate, as a trial or in slow start. */
type GatedAdmission = Admission & { readonly passesGate?: boolean };

/**
 * Evaluates a due run: decides whether it is claimed, waits or ends. Checks its hold and its circuit breaker, then the
 * policies of its task, and then the slots. `claimer.ts` executes the result.
 */
export function admit(due: DueRun, view: AdmissionView, context: EvaluationContext): GatedAdmission {
  const { task, execution, hold, breaker } = due;
  if (hold !== null) {
    const verdict = decideHold(due, hold, view, context);
    if (verdict.kind === 'ends') return { ...verdict, kind: 'decide' };
    if (verdict.kind === 'waits') return { kind: 'wait-at-gate', gateOwner: hold, untilMs: verdict.untilMs };
  }
  if (breaker === null) return applyPolicies(due, view, context);
  if (wasMissedInDowntime(task, execution, toMisfireContext(due, context), view.uptime.lastUpAtMs)) {
    // The policies apply as if the target were up. `overlap` does not, because the outage may yet end the earlier run.
    const { awaySinceMs: _, ...withoutOutage } = context;
    const decided = checkPolicies(due, withoutOutage, false);
    if (decided !== null) return decided;
  }
  const isLeavingGate = due.key.gate === breaker.gate;
  if (breaker.state !== 'down' && !isLeavingGate) return applyPolicies(due, view, context);
  const hasNoWorker = breaker.reason === NOT_CONNECTED_REASON;
  // The workers may have returned during downtime (I16). A test clock skips time, which is not downtime.
  const graceUntilMs = view.hasTestClock ? 0 : view.uptime.graceSinceMs + RECONNECT_GRACE_MS;
  const verdict = decideBacklogWait(task, execution, {
    ...context,
    awaySinceMs: Math.max(breaker.sinceMs, due.resumedAtMs),
    waitsUntilMs: Math.max(due.resumedAtMs + OUTAGE_WAIT_MAX_MS, graceUntilMs),
    downReason: breaker.reason,
    hasNoWorker,
  });
  if (verdict.kind === 'ends') return { ...verdict, kind: 'decide' };
  if (verdict.kind === 'waits' && !isLeavingGate && (!due.isTrial || hasNoWorker))
    return { kind: 'wait-at-gate', gateOwner: breaker, untilMs: verdict.untilMs };
  return { ...applyPolicies(due, view, context), passesGate: isLeavingGate };
}

/** Applies the time limits of a hold. A job that is already running passes, because its lease can still expire. */
function decideHold(due: DueRun, hold: JobHold, view: AdmissionView, context: EvaluationContext): BacklogVerdict {
  const { task, execution } = due;
  if (hold.reason === 'paused') return decideWaitUntilExpiry(task, execution, context);
  // The maximum wait counts from the last success, so an old backlog does not fail as soon as its workers leave.
  const waitingSinceMs = Math.max(due.resumedAtMs, view.health.lastSuccessAtMs(task.definition));
  const dueAtMs = (execution === undefined ? task.nextAtMs : execution.nextAttemptAtMs) ?? context.nowMs;
  const latestMs = Math.max(dueAtMs + UNDECLARED_JOB_WAIT_MAX_MS, view.uptime.graceSinceMs + RECONNECT_GRACE_MS);
  const graceUntilMs = Math.min(hold.sinceMs + UNDECLARED_JOB_GRACE_MS, latestMs);
  return decideBacklogWait(task, execution, {
    ...context,
    awaySinceMs: hold.sinceMs,
    hasNoWorker: true,
    undeclaredJob: task.definition.name ?? '',
    waitsUntilMs: Math.max(waitingSinceMs + OUTAGE_WAIT_MAX_MS, graceUntilMs),
  });
}

/** A one-time job that was paused is no misfire, even if the leader has changed during the pause. */
const toMisfireContext = ({ task, position, resumedAtMs }: DueRun, context: EvaluationContext): EvaluationContext =>
  task.definition.schedule.kind === 'once' && position.dueAtMs < resumedAtMs
    ? { ...context, schedulingSinceMs: 0 }
    : context;

/** Skips, expires or postpones the run if its task says so. */
function checkPolicies(due: DueRun, context: EvaluationContext, hasUnfinishedRun: boolean): Admission | null {
  const { task, execution } = due;
  if (execution !== undefined && isReportOverdue(execution, context.nowMs)) return { kind: 'report-overdue' };
  const decided = decidePolicies(task, execution, toMisfireContext(due, context), hasUnfinishedRun);
  return decided && { ...decided, kind: 'decide' };
}

function applyPolicies(due: DueRun, view: AdmissionView, context: EvaluationContext): Admission {
  const { task, app } = due;
  const hasUnfinishedRun =
    task.definition.overlap === 'skip' &&
    (listStartedOpenRuns(task).length > 0 || view.running.findBlockingHandler(task, null) !== undefined);
  const decided = checkPolicies(due, context, hasUnfinishedRun);
  if (decided !== null) return decided;
  if (due.opensRun) {
    const opened = decideClaim(task, context);
    return opened.ok ? { kind: 'decide', decision: opened.value.decision } : { kind: 'wait-for-runs' };
  }
  if (due.restoredAtMs !== undefined && task.definition.delivery === 'at_most_once') {
    // The restore came before this leader's election, even if it ran with a clock that was ahead.
    const restoredAtMs = Math.min(due.restoredAtMs, view.uptime.presentSinceMs);
    const ended = decideRestoredRun(task, due.execution, restoredAtMs, context);
    if (ended !== null) return { ...ended, kind: 'decide' };
  }
  // The report key signs the tokens of `completion: report`, and the leases of workers that poll.
  const usesKey = task.definition.completion !== undefined || (app !== null && view.workers.isPolling(app));
  return usesKey && !view.hasReportKey() ? { kind: 'needs-report-key' } : findSlot(due, view, context);
}

function findSlot(due: DueRun, view: AdmissionView, context: EvaluationContext): Admission {
  const { limiter } = view;
  const { task, execution } = due;
  const { taskId, definition } = task;
  const key = avoidPrefetch(due, view.slotKeyOf(due), view, context.nowMs);
  const mayReplace = definition.overlap === 'replace' && execution === undefined;
  // A worker that polls only offers the slot of the replaced run after it has been told to stop that run.
  const replacesLease =
    mayReplace && task.openRuns.length > 0 && key.app !== null && view.workers.isPolling(key.app, key.jobType);
  const isReplacing = replacesLease || (mayReplace && limiter.claimsOf(taskId).length > 0);
  const free = replacesLease ? limiter.freeInSharedLimits(key, taskId) : limiter.free(key, isReplacing ? taskId : null);
  if (view.running.findBlockingHandler(task, due.position.run) !== undefined)
    return { kind: 'wait', key: toUncheckedKey(key), cause: 'handler' };
  // The replaced run keeps the last slot of its limit until its handler has returned (Q11).
  if (replacesLease && free > 0 && view.limits.freeInLimit(key, 0) <= 0)
    return { kind: 'decide', decision: decideReplace(task) };
  const isLimited = definition.groupConcurrency !== undefined;
  const freeInGroup = isLimited ? view.queues.groups.free(key, definition) : Number.POSITIVE_INFINITY;
  if (freeInGroup <= 0) return decideInFullGroup(due, key, isReplacing, context);
  // With any other `overlap`, that policy decides what happens while an earlier run is in flight.
  const freeForTask = definition.overlap === 'allow' ? limiter.freeForTask(key, taskId) : Number.POSITIVE_INFINITY;
  if (freeForTask <= 0) return { kind: 'wait', key: { ...key, taskId }, cause: 'no_slot' };
  if (free <= 0) {
    // In its normal queue, a replacing run would wait for the slot that it is about to free (Q5).
    const freesItsSlot = isReplacing && limiter.blockerOf(key) !== 'rate_limit';
    return { kind: 'wait', key: freesItsSlot ? toUncheckedKey(key) : key, cause: 'no_slot' };
  }
  const hasQueuedForSlot = needsSlot(due.key) || isReplacing;
  if (!hasQueuedForSlot && (areOthersWaiting(due, key, view) || !view.usage.admits(key.namespace, 'backlog')))
    return { kind: 'wait', key, cause: 'order' };
  // During an outage, each run passes the circuit breaker on its own.
  const isSingle = key.needsFreeSlot || context.awaySinceMs !== undefined;
  return { kind: 'claim', key, count: isSingle ? 1 : Math.min(free, freeForTask, freeInGroup, CATCH_UP_CLAIMS_MAX) };
}

function decideInFullGroup(due: DueRun, key: QueueKey, isReplacing: boolean, context: EvaluationContext): Admission {
  const { task, execution } = due;
  // The run to be replaced may be the one that fills the group (Q5).
  if (isReplacing && listStartedOpenRuns(task).length > 0) return { kind: 'decide', decision: decideReplace(task) };
  const verdict = decideWaitUntilExpiry(task, execution, context);
  if (verdict.kind === 'ends') return { ...verdict, kind: 'decide' };
  return { kind: 'park', key, untilMs: verdict.kind === 'waits' ? verdict.untilMs : Number.POSITIVE_INFINITY };
}

/** No run overtakes waiting ones (Q9). A job's own queue counts only if the job has a group, which may not be next. */
function areOthersWaiting({ task, key: from }: DueRun, key: TargetQueueKey, { queues }: AdmissionView): boolean {
  const hasChosen = task.definition.group === undefined || from.app === null;
  if (key.app !== null) return queues.hasWaitingRuns(key.app, hasChosen ? from : undefined);
  return key.jobType === null ? queues.hasDue(key) : queues.hasDueInLane(formatLaneId(key));
}

/**
 * Makes two kinds of jobs wait for a free slot, once they are first in their queue. If its key is written often, each
 * update would withdraw a job's prefetched claim, so it would never run (J1). A large body would stay in memory.
 */
function avoidPrefetch({ task, key: from }: DueRun, key: TargetQueueKey, view: AdmissionView, nowMs: number) {
  const isHot = key.jobType !== null && task.version > 1 && nowMs - task.updatedAtMs < HOT_KEY_WINDOW_MS;
  const isFirst = (): boolean => needsSlot(from) || !view.queues.hasDue(key);
  return (isHot || hasLargeBody(task)) && isFirst() ? { ...key, needsFreeSlot: true } : key;
}
