import type { AttemptFailed, AttemptLost, ExecutionFailed } from '../evolve/event.ts';
import type { Attempt, Execution } from '../execution.ts';
import { DEFAULT_ATTEMPT_TIMEOUT_MS, FREE_LOST_ATTEMPTS_MAX, LOST_RETRY_SPREAD_MAX_MS } from '../limits.ts';
import { decideRetry, finalAttemptAtMs, type OutcomeContext } from '../retries/retry-policy.ts';
import type { Task } from '../task.ts';

/**
 * Decides on an attempt that was lost with a node in whose process its handler may run. The handler may have crashed
 * that process, so only the first losses are free. From the second on, the retry has a random delay: runs that were lost
 * with such a poison job would otherwise restart with it every time, and use up their attempts too.
 * The attempt of a worker that polls is lost only if no renewal of its lease is recorded. With an embedded handler,
 * it is lost whenever its node fails. A loss that is not free fails with `node_lost`.
 */
export function decideLostAttempt(
  task: Task,
  execution: Execution,
  context: OutcomeContext,
): AttemptLost | AttemptFailed | ExecutionFailed {
  const { nowMs, random } = context;
  const { taskId, run, state, attempts } = execution;
  const { timeoutMs = DEFAULT_ATTEMPT_TIMEOUT_MS } = task.definition;
  const { number: attempt, claimedAtMs: startedAtMs } = attempts.at(-1) as Attempt;
  const spreadMs = Math.min(timeoutMs, LOST_RETRY_SPREAD_MAX_MS, finalAttemptAtMs(task, execution) - nowMs);
  const delayMs = countEarlierLosses(execution) === 0 ? 0 : Math.max(0, Math.round(random * spreadMs));
  const failure = {
    status: null,
    error: 'node_lost',
    excerpt: 'the node exited or was unreachable during the attempt',
  };
  const measured = { taskId, run, attempt, startedAtMs, endedAtMs: nowMs, ...failure };
  if (!isNextLossFree(execution)) return decideRetry(task, execution, measured, context, delayMs);
  return state === 'running'
    ? { type: 'AttemptFailed', ...measured, nextAttemptAtMs: nowMs + delayMs, isFree: true }
    : { type: 'AttemptLost', taskId, run, attempt, nextAttemptAtMs: nowMs + delayMs };
}

export const isNextLossFree = (execution: Execution): boolean => countEarlierLosses(execution) < FREE_LOST_ATTEMPTS_MAX;

/** A preclaim that was lost before its due time was not sent, and a manual retry starts the count again. */
function countEarlierLosses({ attempts, scheduledAtMs, revivedAtMs = 0 }: Execution): number {
  const lost = attempts.filter(({ result, error }) => result === 'lost' || error === 'node_lost');
  return lost.filter(({ claimedAtMs, endedAtMs }) => claimedAtMs >= revivedAtMs && (endedAtMs ?? 0) >= scheduledAtMs)
    .length;
}
