import type { Execution } from '../execution.ts';

/**
 * Returns the time since which a run has been failing, or null if it is not failing. A run that is waiting for a retry
 * counts as failing.
 */
export function failingSinceMs({ state, failures, attempts, endedAtMs, revivedAtMs = 0 }: Execution): number | null {
  // Failed connections and spare attempts do not count in `failures`.
  const hasFailed = failures > 0 || attempts.some((one) => one.isAway === true && (one.endedAtMs ?? 0) > revivedAtMs);
  const isFailing =
    state === 'failed' || state === 'unknown' || (hasFailed && ['waiting', 'attempting', 'running'].includes(state));
  if (!isFailing) return null;
  return attempts.find(({ result }) => result === 'failed' || result === 'lost')?.endedAtMs ?? endedAtMs;
}
