import type { OverlapPolicy } from '../../../src/tasks/fields/choices.ts';
import { formatTime } from '../owners/alert-model.ts';
import { PERIOD_MS, type SeenAttempt, type SeenTask, START_MS } from './threshold-world.ts';

/** Checks the alerts of a task with `alert_after` against what its target has seen. It reads no state of the nodes. */

/** How long after the last due time of the threshold an alert may come: two checks, and a failover. */
const ALERT_DELAY_MAX_MS = 80_000;
/** An attempt this close to a failover or to an alert may or may not have been recorded. */
const UNCERTAIN_MS = 10_000;

export interface ThresholdHistory extends SeenTask {
  readonly alertAfter: number;
  readonly overlap: OverlapPolicy;
  readonly failoversMs: readonly number[];
  readonly endMs: number;
}

export function checkThreshold(seen: ThresholdHistory): readonly string[] {
  const history = seen.overlap === 'replace' ? { ...seen, attempts: seen.attempts.map(endAtNextDueTime) } : seen;
  return [...findEarlyAlerts(history), ...findSilentFailures(history), ...findMisorderedNotifications(history)];
}

/** `replace` closes a request that is open at the next due time, which counts as a failure (docs/alerts.md). */
function endAtNextDueTime(attempt: SeenAttempt): SeenAttempt {
  const nextDueMs = START_MS + (dueAt(attempt.startedAtMs) + 1) * PERIOD_MS;
  return attempt.endedAtMs > nextDueMs ? { ...attempt, endedAtMs: nextDueMs, isSuccess: false } : attempt;
}

/** The number of the last due time at or before this time. */
const dueAt = (atMs: number): number => Math.floor((atMs - START_MS) / PERIOD_MS);

const isRecorded = ({ failoversMs }: ThresholdHistory, { startedAtMs, endedAtMs }: SeenAttempt): boolean =>
  failoversMs.every((atMs) => atMs < startedAtMs - UNCERTAIN_MS || atMs > endedAtMs + UNCERTAIN_MS);

const listAlertsMs = ({ notifications }: ThresholdHistory): readonly number[] =>
  [...notifications.values()].filter(({ type }) => type === 'execution.failed').map(({ atMs }) => atMs);

function findEarlyAlerts(history: ThresholdHistory): readonly string[] {
  const { attempts, alertAfter } = history;
  const isEarly = (atMs: number): boolean => {
    const successes = attempts.filter(
      (attempt) => attempt.isSuccess && attempt.endedAtMs < atMs - UNCERTAIN_MS && isRecorded(history, attempt),
    );
    const resetAtMs = Math.max(0, ...successes.map(({ endedAtMs }) => endedAtMs));
    const failures = attempts.filter(
      ({ isSuccess, endedAtMs }) => !isSuccess && endedAtMs >= resetAtMs && endedAtMs <= atMs,
    );
    const [first] = failures;
    if (first === undefined) return true;
    const mayStillSucceed = attempts.some(
      ({ due, endedAtMs }) => due === dueAt(atMs) && endedAtMs > atMs + UNCERTAIN_MS,
    );
    const dueTimes = 1 + dueAt(atMs) - dueAt(first.endedAtMs) - (mayStillSucceed ? 1 : 0);
    return Math.max(dueTimes, new Set(failures.map(({ due }) => due)).size) < alertAfter;
  };
  return listAlertsMs(history)
    .filter(isEarly)
    .map((atMs) => `early alert at ${formatTime(atMs)}`);
}

function findSilentFailures(history: ThresholdHistory): readonly string[] {
  const { attempts, alertAfter, endMs } = history;
  const successes = attempts.filter(({ isSuccess }) => isSuccess);
  const isSilent = ({ endedAtMs: failedAtMs }: SeenAttempt): boolean => {
    const deadlineMs = START_MS + (dueAt(failedAtMs) + alertAfter - 1) * PERIOD_MS + ALERT_DELAY_MAX_MS;
    if (deadlineMs > endMs) return false;
    if (successes.some(({ startedAtMs, endedAtMs }) => endedAtMs >= failedAtMs && startedAtMs <= deadlineMs))
      return false;
    // An earlier alert stands for this failure too, unless a success has come between them.
    const earlier = successes.filter((success) => success.endedAtMs < failedAtMs && isRecorded(history, success));
    const resetAtMs = Math.max(0, ...earlier.map(({ endedAtMs }) => endedAtMs));
    return !listAlertsMs(history).some((atMs) => atMs >= resetAtMs && atMs <= deadlineMs);
  };
  const silent = attempts.find((attempt) => !attempt.isSuccess && isRecorded(history, attempt) && isSilent(attempt));
  return silent === undefined ? [] : [`missing alert for the failure at ${formatTime(silent.endedAtMs)}`];
}

/** Alerts and recoveries alternate, and an alert comes first. */
function findMisorderedNotifications({ notifications }: ThresholdHistory): readonly string[] {
  const misordered = [...notifications.values()].find(
    ({ type }, at) => type !== (at % 2 === 0 ? 'execution.failed' : 'execution.recovered'),
  );
  return misordered === undefined ? [] : [`unexpected ${misordered.type} at ${formatTime(misordered.atMs)}`];
}
