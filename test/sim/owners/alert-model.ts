import type { ExemptionCounter } from '../exemptions.ts';

/** Decides which alerts a task must send, may send and must not send: for `expect`, and for an hour of failures. */

export interface Expectation {
  readonly nominalMs: number;
  readonly dueMs: number;
  readonly deadlineMs: number;
  /** Runs that are due from this time until the deadline meet the expectation. */
  readonly sinceMs: number;
  /** False if the rules allow both an alert and none. */
  readonly isRequired: boolean;
  /** The deadline is a time of day, so one run meets it for all runs that share it. */
  readonly isDaily?: boolean;
  /** A dropped run, whose deadline the earlier runs of its day may not meet. */
  readonly isAlone?: boolean;
}

interface Success {
  readonly nominalMs: number;
  readonly dueMs: number;
  readonly endsAtMs: number;
}

/** How long after a deadline the node may take to send the alert. */
const ALERT_DELAY_MS = 200;

export const formatTime = (atMs: number): string => new Date(atMs).toISOString().slice(5, 23).replace('.000', '');

export class AlertModel {
  readonly #exemptions: ExemptionCounter;
  #open: Expectation[] = [];
  #successes: Success[] = [];
  /** The time of the last alert. It suppresses further alerts until a success or an update. */
  #alertedAtMs: number | null = null;
  /** The last alert was for a failed run. A success in the same millisecond may have come before or after it. */
  #wasFailure = false;

  constructor(exemptions: ExemptionCounter) {
    this.#exemptions = exemptions;
  }

  /** The times at which a deadline passes or a slow run ends. */
  listEventTimes(): readonly number[] {
    return [...this.#open.map(({ deadlineMs }) => deadlineMs), ...this.#successes.map(({ endsAtMs }) => endsAtMs)];
  }

  add(expectation: Expectation): void {
    // The node checks deadlines in the order of their runs. After a change of the time zone, `succeeded_by` can give a
    // later run an earlier deadline, and its alert then waits for the open one.
    const earlier = this.#open.filter(({ dueMs, isRequired }) => isRequired && dueMs < expectation.dueMs);
    const deadlineMs = Math.max(expectation.deadlineMs, ...earlier.map((open) => open.deadlineMs));
    if (expectation.isDaily && deadlineMs > expectation.deadlineMs)
      this.#exemptions.record('deadlinesFollowEitherZone');
    this.#open.push({ ...expectation, deadlineMs });
  }

  remove(matches: (expectation: Expectation) => boolean): void {
    this.#open = this.#open.filter((expectation) => !matches(expectation));
  }

  makeOptional(matches: (expectation: Expectation) => boolean): void {
    this.#open = this.#open.map((open) => (matches(open) ? { ...open, isRequired: false } : open));
  }

  /** After a change of the time zone, only the oldest open deadline is certain. The others may follow either zone. */
  changeDeadlines(computeDeadlineMs: (dueMs: number) => number | null): void {
    const oldestMs = Math.min(...this.#open.map(({ dueMs }) => dueMs));
    this.#open = this.#open.flatMap((open) => {
      const deadlineMs = computeDeadlineMs(open.dueMs) ?? open.deadlineMs;
      if (open.dueMs === oldestMs || deadlineMs === open.deadlineMs) return [open];
      this.#exemptions.record('deadlinesFollowEitherZone');
      return [open, { ...open, deadlineMs }].map((one) => ({ ...one, isRequired: false }));
    });
  }

  recordSuccess(success: Success): void {
    this.#successes.push(success);
  }

  /** The response to a run's request in flight will not count, because its node was lost or the run was replaced. */
  removeSuccess(nominalMs: number, nowMs: number): void {
    this.#successes = this.#successes.filter((run) => run.nominalMs !== nominalMs || run.endsAtMs <= nowMs);
  }

  recordUpdate(): void {
    this.#alertedAtMs = null;
  }

  /** Compares the alerts of a short step, which ends at `nowMs`, with the deadlines that have passed. */
  check(
    alerts: readonly { readonly atMs: number; readonly reason: string }[],
    fromMs: number,
    nowMs: number,
    hasUnknownDeadline: boolean,
  ) {
    const cutoffMs = alerts.length > 0 ? nowMs : nowMs - ALERT_DELAY_MS;
    const passed = this.#open.filter(({ deadlineMs }) => deadlineMs <= cutoffMs);
    const metDailyMs = passed.filter((open) => open.isDaily && this.#isMet(open)).map(({ deadlineMs }) => deadlineMs);
    const unmet = passed.filter((open) => !this.#isMet(open));
    this.remove(({ deadlineMs }) => deadlineMs <= cutoffMs);
    // A success counts if it ended at least `afterMs` after the last alert was sent.
    const isSuppressed = (atMs: number, afterMs: number): boolean =>
      this.#alertedAtMs !== null &&
      !this.#successes.some(({ endsAtMs }) => endsAtMs >= (this.#alertedAtMs ?? 0) + afterMs && endsAtMs <= atMs);
    const violations: string[] = [];
    const required = unmet.find(({ isRequired, deadlineMs }) => isRequired && !metDailyMs.includes(deadlineMs));
    if (required !== undefined && alerts.length === 0 && !isSuppressed(fromMs, this.#wasFailure ? 1 : 0))
      violations.push(
        `missing alert for ${formatTime(required.nominalMs)} at ${formatTime(required.deadlineMs)}, checked at ${formatTime(nowMs)}`,
      );
    // In a burst of runs, a success between two failures can end before the first alert is sent.
    for (const { atMs, reason } of alerts) {
      const hasNoCause = reason === 'not_in_time' && unmet.length === 0;
      if (reason === 'not_in_time' && !hasNoCause && unmet.every(({ isAlone }) => isAlone))
        this.#exemptions.record('droppedRunAlertsAlone');
      if (hasNoCause && !this.#exemptions.excuse('revisedRunHasUnknownDeadline', hasUnknownDeadline))
        violations.push(`false alert at ${formatTime(atMs)}`);
      else if (isSuppressed(atMs, alerts.length > 1 ? -ALERT_DELAY_MS : 0))
        violations.push(`duplicate alert at ${formatTime(atMs)}`);
      this.#alertedAtMs = atMs;
      this.#wasFailure = reason !== 'not_in_time';
    }
    return violations;
  }

  #isMet({ nominalMs, sinceMs, deadlineMs }: Expectation): boolean {
    return this.#successes.some(
      (run) => run.endsAtMs <= deadlineMs && (run.nominalMs === nominalMs || run.dueMs >= sinceMs),
    );
  }
}

const HOUR_MS = 3_600_000;

interface FailurePeriod {
  /** When the first attempt began that did not succeed. */
  readonly sinceMs: number;
  /** When the hour starts at the latest: the end of that attempt. */
  readonly countedFromMs: number;
  /** How long after the hour the alert may come. */
  readonly delayMaxMs: number;
}

/** Checks that a recurring task that never succeeds alerts exactly once. Only a failed run may alert within the hour. */
export function checkFailureAlerts(
  alerts: readonly { readonly atMs: number; readonly isRetrying: boolean }[],
  { sinceMs, countedFromMs, delayMaxMs }: FailurePeriod,
): readonly string[] {
  const [first, second] = alerts;
  if (first === undefined) return [`missing alert for the failures since ${formatTime(sinceMs)}`];
  if (second !== undefined) return [`duplicate alert at ${formatTime(second.atMs)}`];
  if (first.isRetrying && first.atMs < sinceMs + HOUR_MS) return [`early alert at ${formatTime(first.atMs)}`];
  return first.atMs > countedFromMs + HOUR_MS + delayMaxMs ? [`late alert at ${formatTime(first.atMs)}`] : [];
}
