import type { Execution } from '../../../tasks/execution.ts';
import {
  earliestRetryMs,
  finalAttemptAtMs,
  isAwaitingRetry,
  mayExpediteRetry,
} from '../../../tasks/retries/retry-policy.ts';
import { isNextLossFree } from '../../../tasks/runs/lost-attempts.ts';
import type { Task } from '../../../tasks/task.ts';
import type { SchedulerParts } from '../parts.ts';
import { needsSlot } from '../queues/queue.ts';
import type { QueueKey, TargetQueueKey } from '../queues/queue-key.ts';
import type { LoadedRun } from '../queues/run-queues.ts';
import type { DueRun } from './admission.ts';

/** Decides to which queue a run goes next. Like `admit`, these functions move no run: `claimer.ts` does. */

/** What `chooseSlotQueue` reads of the leader's state. */
interface RoutingView {
  readonly router: Pick<SchedulerParts['router'], 'slotKey'>;
  readonly limiter: Pick<SchedulerParts['limiter'], 'free'>;
  readonly health: Pick<SchedulerParts['health'], 'isIdle' | 'isFailing' | 'namespaceRouteOf'>;
}

type RetryStep =
  /** The run goes on to `admit`. With `usesBudget`, it counts against the gate of its queue. */
  | { readonly kind: 'evaluate'; readonly isOnSchedule: boolean; readonly usesBudget: boolean }
  /** A success or an operator has ended its backoff. */
  | { readonly kind: 'evaluate-early' }
  /** It may be retried early, but not before `untilMs`. */
  | { readonly kind: 'too-early'; readonly untilMs: number }
  /** It belongs in the backoff queue of its route, where the retry budget applies. */
  | { readonly kind: 'back-off'; readonly isDue: boolean }
  /** Its position in the queue was out of date. */
  | { readonly kind: 'not-due' };

/** Decides whether the next attempt of a run is evaluated now. That depends on the queue that it comes from. */
export function decideRetryStep({ key, task, breaker }: DueRun, execution: Execution, nowMs: number): RetryStep {
  const hasPassedBudget = needsSlot(key) || key.kind === 'circuit_breaker' || key.kind === 'windowed';
  if (hasPassedBudget) return { kind: 'evaluate', isOnSchedule: key.lane === 'failing', usesBudget: false };
  const isDue = (execution.nextAttemptAtMs ?? Number.POSITIVE_INFINITY) <= nowMs;
  if (!isAwaitingRetry(execution))
    return isDue ? { kind: 'evaluate', isOnSchedule: false, usesBudget: false } : { kind: 'not-due' };
  if (key.kind === 'early_retry' && (isDue || mayExpediteRetry(task, execution, 'operator'))) {
    const untilMs = earliestRetryMs(task, execution);
    return untilMs > nowMs ? { kind: 'too-early', untilMs } : { kind: 'evaluate-early' };
  }
  const isDown = breaker?.state === 'down';
  if (isDue && (key.gate !== null || isDown || nowMs >= finalAttemptAtMs(task, execution)))
    return { kind: 'evaluate', isOnSchedule: true, usesBudget: !isDown };
  return { kind: 'back-off', isDue };
}

/** The lanes in order, from the one that may use all slots of a target to the slowest. */
const LANES: readonly QueueKey['lane'][] = [null, 'other paths', 'slow paths'];

/**
 * Chooses the queue in which a run waits for a slot. A waiting run only moves to a slower lane, or a backlog would
 * move each time its path changes speed.
 */
export function chooseSlotQueue(run: LoadedRun, { router, limiter, health }: RoutingView): TargetQueueKey {
  const { key: from, task, execution, isOnSchedule } = run;
  const isRetry = execution?.attempts.at(-1)?.result === 'failed';
  const routed = router.slotKey(task.definition, isRetry ? 'retry' : 'first_attempt');
  // If losing the sender would cost this run an attempt, it must not wait in that sender's local queue.
  const key = execution !== undefined && !isNextLossFree(execution) ? { ...routed, needsFreeSlot: true } : routed;
  if (isRetry ? isOnSchedule : isLikelyToFail(task, health)) return { ...key, lane: 'failing' };
  if (from.lane === 'failing') return key;
  const isFaster = from.target === key.target && LANES.indexOf(key.lane) < LANES.indexOf(from.lane);
  return isFaster && limiter.free(key) <= 0 ? { ...key, lane: from.lane } : key;
}

/**
 * Predicts a failure of the task. The slots of a named limit are scarce, so under a limit a task that has never
 * succeeded also counts as failing if its route is.
 */
function isLikelyToFail({ taskId, definition, lastSuccessMs }: Task, health: RoutingView['health']): boolean {
  if (health.isIdle) return false;
  if (health.isFailing(taskId)) return true;
  return (
    definition.limit !== undefined &&
    lastSuccessMs === undefined &&
    (health.namespaceRouteOf(definition)?.streak.count ?? 0) > 0
  );
}
