import type { Execution } from '../../tasks/execution.ts';
import {
  earliestRetryMs,
  finalAttemptAtMs,
  isAwaitingRetry,
  mayExpediteRetry,
} from '../../tasks/retries/retry-policy.ts';
import type { DueRun } from './admission.ts';
import type { SchedulerParts } from './parts.ts';

/**
 * Checks that the next attempt of a run is due, and that the retry budget of its route admits it. Otherwise puts the run
 * back, and returns null.
 */
export function releaseRetry(
  { position, key, task, execution, breaker }: DueRun & { readonly execution: Execution },
  { queues, retries, scanner, waits }: Pick<SchedulerParts, 'queues' | 'retries' | 'scanner' | 'waits'>,
  nowMs: number,
): Pick<DueRun, 'isOnSchedule'> | null {
  if (key.kind === 'first_attempt' || key.kind === 'retry' || key.kind === 'circuit_breaker')
    return { isOnSchedule: key.lane === 'failing' };
  const isDue = (execution.nextAttemptAtMs ?? Number.POSITIVE_INFINITY) <= nowMs;
  const isRetry = isAwaitingRetry(execution);
  if (isRetry && key.kind === 'released' && (isDue || mayExpediteRetry(task, execution, 'operator'))) {
    const earliestMs = earliestRetryMs(task, execution);
    if (earliestMs > nowMs) {
      queues.put(key, { ...position, dueAtMs: earliestMs }, 'blocked');
      return null;
    }
    waits.onReleased(position, nowMs);
    return { isOnSchedule: false };
  }
  if (isRetry) {
    const isDown = breaker?.state === 'down';
    if (isDue && (key.gate !== null || isDown || nowMs >= finalAttemptAtMs(task, execution))) {
      if (!isDown) key.gate?.take(nowMs);
      return { isOnSchedule: true };
    }
    waits.onBackoffResumed(position);
    if (retries.park(task, execution, nowMs, true)) return null;
  }
  if (isDue) return { isOnSchedule: isRetry };
  scanner.refresh(task.taskId, execution.run);
  return null;
}
