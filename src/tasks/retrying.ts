import { givenUpAtMs } from './due-times.ts';
import type { AttemptFailed, AttemptMeasured, ExecutionFailed } from './event.ts';
import type { Attempt, Execution } from './execution.ts';
import {
  AWAY_WAIT_MAX_MS,
  AWAY_WAIT_OWN_RETRY_MS,
  BACKOFF_FACTOR,
  DEFAULT_RETRY,
  FIRST_DEFAULT_RETRY,
  LAST_CHANCE_MS,
  PACING_OFFSET_MS,
  QUICK_RETRIES,
  SPARE_ATTEMPTS,
} from './limits.ts';
import { type FailureKind, failureKindOf } from './outage.ts';
import type { RetryPolicy, Task } from './task.ts';

/**
 * Decides what a failed attempt costs, and when the next one follows.
 *
 * - A failure before the request was written is free, for as long as the run may wait for its target.
 * - Every other failure uses an attempt. Under the default policy, a gateway's "unavailable" uses a spare attempt
 *   instead, unless the application has responded on the route in the meantime.
 * - After gateway errors and timeouts, the remaining attempts are paced: spread geometrically up to the run's deadline.
 */
export interface OutcomeContext {
  readonly nowMs: number;
  /** A number in [0, 1) that spreads the retries. */
  readonly random: number;
  /** Absent until all members know of outages. */
  readonly target?: TargetView;
}

/** What the leader knows about the target, and about the route in the task's namespace. */
export interface TargetView {
  readonly unreachableSinceMs: number | null;
  /** When the application last responded on the route. */
  readonly respondedAtMs: number;
  readonly isRouteDown: boolean;
}

const isSame = (a: RetryPolicy, b: RetryPolicy): boolean =>
  a.attempts === b.attempts && a.backoffMs === b.backoffMs && a.backoffMaxMs === b.backoffMaxMs;
const isDefault = (retry: RetryPolicy): boolean => isSame(retry, DEFAULT_RETRY) || isSame(retry, FIRST_DEFAULT_RETRY);
/** Runs with the default number of attempts outlast an outage of a day, whatever their backoff is. */
export const outlastsADay = (retry: RetryPolicy): boolean =>
  retry.attempts === DEFAULT_RETRY.attempts || isDefault(retry);

/** A missed run may have been due long before this. A manual retry starts the run again. */
export const startedAtMs = ({ createdAtMs, revivedAtMs = 0 }: Execution): number => Math.max(createdAtMs, revivedAtMs);

/** Until when a run that started at this time waits for a target that has been down since `downSinceMs`. */
export function waitsUntilMs(retry: RetryPolicy, startMs: number, downSinceMs: number): number {
  if (outlastsADay(retry)) return startMs + AWAY_WAIT_MAX_MS;
  return retry.attempts === 1 ? Number.NEGATIVE_INFINITY : Math.max(startMs, downSinceMs) + AWAY_WAIT_OWN_RETRY_MS;
}

/** The time of the last attempt of a run with `give_up_after`. */
export const lastChanceMs = (task: Task, execution: Execution): number => givenUpAtMs(task, execution) - LAST_CHANCE_MS;

/** Returns the event for a failure after which another attempt may succeed. */
export function retried(
  task: Task,
  execution: Execution,
  measured: AttemptMeasured & Pick<AttemptFailed, 'isAway'>,
  context: OutcomeContext,
  waitMinMs = 0,
): AttemptFailed | ExecutionFailed {
  const { nowMs, random, target } = context;
  const kind = failureKindOf(measured);
  const backoffMs = Math.max(Math.round(ceilingMs(task.definition.retry, execution.failures) * random), waitMinMs);
  const plan =
    kind === null || target === undefined
      ? { delayMs: backoffMs, isFree: false }
      : planRetry(task, execution, { kind, startMs: measured.startedAtMs, backoffMs }, { ...context, target });
  const nextAttemptAtMs = nowMs + (plan?.delayMs ?? 0);
  const isExhausted = plan === null || (!plan.isFree && execution.failures + 1 >= task.definition.retry.attempts);
  if (isExhausted || nextAttemptAtMs >= givenUpAtMs(task, execution)) return { type: 'ExecutionFailed', ...measured };
  return { type: 'AttemptFailed', ...measured, nextAttemptAtMs, ...(plan.isFree ? { isFree: true } : {}) };
}

/** Null if the run has reached its deadline. */
function planRetry(
  task: Task,
  execution: Execution,
  { kind, startMs, backoffMs }: { readonly kind: FailureKind; readonly startMs: number; readonly backoffMs: number },
  { nowMs, random, target }: Required<OutcomeContext>,
): { readonly delayMs: number; readonly isFree: boolean } | null {
  const { retry } = task.definition;
  const streak = streakOf(execution, kind, nowMs);
  const downSinceMs = Math.min(streak.sinceMs, (kind === 'unreachable' ? target.unreachableSinceMs : null) ?? nowMs);
  const endMs = waitsUntilMs(retry, startedAtMs(execution), downSinceMs);
  const leftMs = Math.min(endMs, lastChanceMs(task, execution)) - nowMs;
  if (isDefault(retry) && startMs >= endMs) return null;
  if (kind === 'unreachable') {
    if (nowMs >= endMs) return { delayMs: backoffMs, isFree: false };
    // The circuit breaker holds the retry. The growing delay only matters if connections succeed for others.
    const delayMs = Math.round(ceilingMs(DEFAULT_RETRY, streak.unreachable) * random);
    return { delayMs: Math.max(0, Math.min(delayMs, leftMs)), isFree: true };
  }
  const isSilent = target.respondedAtMs < (previousStartMs(execution) ?? Number.POSITIVE_INFINITY);
  const spares = kind === 'unavailable' && isDefault(retry) && isSilent ? SPARE_ATTEMPTS - sparesUsed(execution) : 0;
  const isFree = spares > 0;
  const attempts = retry.attempts - execution.failures - (isFree ? 0 : 1);
  const left = attempts > 1 && isFree ? attempts + spares - 1 : attempts;
  // A run with its own number of attempts is only paced through an outage, not when it fails alone.
  if (leftMs <= 0 || (!outlastsADay(retry) && !target.isRouteDown)) return { delayMs: backoffMs, isFree };
  const minimumMs = isDefault(retry) ? 0 : backoffMs;
  if (left <= 1) return { delayMs: Math.max(leftMs, minimumMs), isFree };
  if (streak.reached < QUICK_RETRIES)
    return { delayMs: isDefault(retry) ? Math.round(ceilingMs(retry, streak.reached) * random) : backoffMs, isFree };
  const ageMs = nowMs - streak.sinceMs + PACING_OFFSET_MS;
  const pacedMs = ageMs * ((1 + leftMs / ageMs) ** ((0.5 + random) / left) - 1);
  return { delayMs: Math.max(Math.round(pacedMs), minimumMs), isFree };
}

/** The limit of exponential backoff with full jitter. */
const ceilingMs = (retry: RetryPolicy, failuresBefore: number): number =>
  Math.min(retry.backoffMaxMs, retry.backoffMs * BACKOFF_FACTOR ** Math.max(0, Math.min(failuresBefore, 40)));

/** The failed attempts since the run started, newest first. */
const failedAttempts = (execution: Execution): readonly Attempt[] =>
  execution.attempts
    .filter(({ result, endedAtMs }) => result === 'failed' && (endedAtMs ?? 0) > (execution.revivedAtMs ?? 0))
    .reverse();

/**
 * Counts the failures of the target that the run has had in a row. `sinceMs` is when they began to be like `kind`:
 * before or after the request was written.
 */
function streakOf(execution: Execution, kind: FailureKind, nowMs: number) {
  const streak = { reached: 0, unreachable: 0, sinceMs: nowMs };
  let isAlike = true;
  for (const attempt of failedAttempts(execution)) {
    const earlier = failureKindOf(attempt);
    if (earlier === null) return streak;
    isAlike &&= (earlier === 'unreachable') === (kind === 'unreachable');
    if (isAlike) streak.sinceMs = Math.min(streak.sinceMs, attempt.endedAtMs ?? nowMs);
    streak[earlier === 'unreachable' ? 'unreachable' : 'reached'] += 1;
  }
  // Older attempts are not kept.
  const [oldest] = execution.attempts;
  const isCut = oldest !== undefined && oldest.number > 1 && oldest.claimedAtMs >= (execution.revivedAtMs ?? 0);
  return isAlike && isCut ? { ...streak, sinceMs: Math.min(streak.sinceMs, startedAtMs(execution)) } : streak;
}

/** An upper bound: earlier attempts that did not count, less those that are known not to have reached the target. */
function sparesUsed({ attempts, failures, revivedAtMs = 0 }: Execution): number {
  const before = attempts.findLast(({ claimedAtMs }) => claimedAtMs < revivedAtMs)?.number ?? 0;
  const unsent = attempts.filter(
    (attempt) => attempt.number > before && (attempt.result === 'withheld' || failureKindOf(attempt) === 'unreachable'),
  );
  return (attempts.at(-1)?.number ?? 1) - 1 - before - failures - unsent.length;
}

/** When the request before the last one began. */
export const previousStartMs = ({ attempts }: Execution): number | undefined =>
  attempts.slice(0, -1).findLast(({ result }) => result === 'failed')?.claimedAtMs;

/** Whether the run has failed and waits for the time of its next attempt. */
export function isAwaitingRetry(execution: Execution): boolean {
  const last = execution.attempts.at(-1);
  return (
    execution.state === 'waiting' && last?.result === 'failed' && (last.endedAtMs ?? 0) > (execution.revivedAtMs ?? 0)
  );
}

/** Whether the run is past its quick retries, or could not reach its target at all. */
export function isPaced(execution: Execution): boolean {
  const [last] = failedAttempts(execution);
  const kind = last === undefined ? null : failureKindOf(last);
  return kind !== null && (kind === 'unreachable' || streakOf(execution, kind, 0).reached > QUICK_RETRIES);
}

/** Whether a waiting retry may be sent before its time. */
export function mayWake({ definition: { retry } }: Task, execution: Execution, by: 'success' | 'operator'): boolean {
  const [last] = failedAttempts(execution);
  if (last === undefined) return false;
  const kind = failureKindOf(last);
  // Such a response may have named a time in `Retry-After`.
  if (kind === null) return by === 'operator' && last.status !== 429 && last.status !== 503;
  // The last attempt is kept for the deadline, so that no shorter outage costs the run.
  if (kind !== 'unreachable' && outlastsADay(retry) && execution.failures + 1 >= retry.attempts) return false;
  return by === 'operator' || !isDefault(retry) || isPaced(execution);
}

/** The earliest time for a woken retry. An explicit backoff is never cut short, whatever its jitter was. */
export function earliestRetryMs({ definition: { retry } }: Task, execution: Execution): number {
  const [last] = failedAttempts(execution);
  if (last === undefined || isDefault(retry) || failureKindOf(last) === 'unreachable') return 0;
  return Math.min(execution.nextAttemptAtMs ?? 0, (last.endedAtMs ?? 0) + ceilingMs(retry, execution.failures - 1));
}
