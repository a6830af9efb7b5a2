import { ExemptionCounter } from '../../sim/exemptions.ts';
import type { ReceivedCallback } from '../sink.ts';

/** Checks what a node with a wrong clock did with one task against the task's schedule. All times are true times. */

/** A task of the wrong-clock scenario, with its final state as the node reports it. */
export interface ObservedTask {
  readonly id: string;
  readonly kind: string;
  /** One true due time. `intervalMs` is the time between due times, or null for a one-off task. */
  readonly dueMs: number;
  readonly intervalMs: number | null;
  readonly createdAtMs: number;
  readonly isCreatedWhileWrong: boolean;
  /** How long the creation took. An interval schedule starts somewhere within this time. */
  readonly creationMs: number;
  /** The next due time that the node reported at the end. */
  readonly nextAtMs: number | null;
  readonly missed: readonly MissedRange[];
}

export interface MissedRange {
  readonly fromMs: number;
  readonly throughMs: number;
}

export interface ClockFaultTimeline {
  readonly byMs: number;
  readonly wrongMs: number;
  readonly rightMs: number;
  /** How long the node was down around the clock changes. It cannot know how much time passed then. */
  readonly downtimeMs: number;
  /** When the tasks were read at the end of the round. */
  readonly untilMs: number;
}

export interface ClockCheckResult {
  /**
   * The time from the clock correction until the task was on time again, or null if it had no due time after the
   * correction.
   */
  readonly recoveryMs: number | null;
  readonly sentWhileWrong: number;
  readonly sentAfter: number;
  readonly listed: number;
  readonly twice: number;
  readonly broken: readonly string[];
}

const RECOVERY_MS_MAX = 60_000;
/** The tolerated lateness, because the machine may be busy. */
const LATE_MS_MAX = 5_000;
const FREQUENT_MS = 120_000;

/** The next due time of a frequent task changes before it can be read, so it is not checked. */
const isFrequent = ({ intervalMs }: ObservedTask): boolean => intervalMs !== null && intervalMs < FREQUENT_MS;

const iso = (ms: number | null): string => (ms === null ? 'never' : new Date(ms).toISOString());

export function checkClockTask(
  task: ObservedTask,
  all: readonly ReceivedCallback[],
  time: ClockFaultTimeline,
  exemptions = new ExemptionCounter(),
): ClockCheckResult {
  const { kind, dueMs, createdAtMs, isCreatedWhileWrong, creationMs, missed } = task;
  const { wrongMs, rightMs, downtimeMs, untilMs } = time;
  const beganMs = createdAtMs - creationMs - (isCreatedWhileWrong ? downtimeMs : 0);
  const callbacks = all.filter(({ taskId }) => taskId === task.id);
  const receivedAtMs = new Map(callbacks.map((one) => [one.scheduledAtMs, one.receivedAtMs]));
  const after = callbacks.filter((one) => one.receivedAtMs >= rightMs);
  const broken: string[] = [];
  const twice = callbacks.length - receivedAtMs.size;
  if (twice > 0) broken.push(`${twice} times were sent twice`);
  const isListed = (ms: number): boolean => missed.some(({ fromMs, throughMs }) => fromMs <= ms && ms <= throughMs);

  const sinceMs = createdAtMs + (isCreatedWhileWrong ? downtimeMs : 0);
  const due = dueTimes(task, Math.max(sinceMs, dueMs - 1), untilMs - LATE_MS_MAX);
  const lost = due.filter((ms) => !receivedAtMs.has(ms) && !isListed(ms));
  if (lost.length > 0) broken.push(`${lost.length} due times were neither sent nor listed, from ${iso(lost[0] ?? 0)}`);
  const both = [...receivedAtMs.keys()].filter(isListed);
  if (both.length > 0)
    broken.push(`${both.length} times were sent and are listed as skipped, from ${iso(both[0] ?? 0)}`);
  const early = missed.find(({ fromMs, throughMs }) => fromMs < beganMs || throughMs > untilMs + RECOVERY_MS_MAX);
  if (early !== undefined)
    broken.push(`${iso(early.fromMs)} to ${iso(early.throughMs)} are listed, and were never due`);
  const old = after.filter(({ scheduledAtMs }) => scheduledAtMs < beganMs);
  if (old.length > 0) broken.push(`after all, it was sent for ${iso(old[0]?.scheduledAtMs ?? 0)}, before it was made`);

  const since = due.filter((ms) => ms >= rightMs);
  const late = since.filter((ms) => (receivedAtMs.get(ms) ?? Number.POSITIVE_INFINITY) > ms + LATE_MS_MAX);
  const onTime = since.find((ms) => ms > (late.at(-1) ?? 0));
  const recoveryMs = since.length === 0 ? null : (receivedAtMs.get(onTime ?? 0) ?? Number.POSITIVE_INFINITY) - rightMs;
  if (recoveryMs !== null && recoveryMs > RECOVERY_MS_MAX)
    broken.push(`it was back on time only after ${recoveryMs} ms`);

  if (!isFrequent(task)) broken.push(...checkNextDueTime(task, callbacks, time, exemptions));
  return {
    recoveryMs,
    sentWhileWrong: callbacks.filter((one) => one.receivedAtMs >= wrongMs).length - after.length,
    sentAfter: after.length,
    listed: due.filter((ms) => isListed(ms) && !receivedAtMs.has(ms)).length,
    twice,
    broken: broken.map((what) => `${kind}: ${what}`),
  };
}

/** Checks a task that is not due during the test unless the wrong clock makes it due early. */
function checkNextDueTime(
  task: ObservedTask,
  callbacks: readonly ReceivedCallback[],
  time: ClockFaultTimeline,
  exemptions: ExemptionCounter,
): readonly string[] {
  const { dueMs, intervalMs, nextAtMs, isCreatedWhileWrong, creationMs } = task;
  const { byMs, rightMs, untilMs } = time;
  const next = `it is due next at ${iso(nextAtMs)}`;
  const sent = `it was sent ${callbacks.length} times`;
  const times = dueTimes(task, untilMs, untilMs + 3 * (intervalMs ?? dueMs));
  const rightNextMs = times.find((ms) => callbacks.every(({ scheduledAtMs }) => scheduledAtMs !== ms)) ?? null;
  const isNext = rightNextMs === null ? nextAtMs === null : Math.abs((nextAtMs ?? 0) - rightNextMs) <= creationMs;
  if (isCreatedWhileWrong) {
    // An interval keeps the phase of the wrong clock, so its first run may come early.
    const isSoon = nextAtMs !== null && nextAtMs <= untilMs + (intervalMs ?? 0);
    if (isSoon && !isNext) exemptions.record('intervalKeepsWrongPhase');
    return [...(callbacks.length > 1 ? [sent] : []), ...(isSoon ? [] : [next])];
  }
  // For an interval, the latest missed due time is sent, as is each one that is only slightly late.
  const isSent = byMs > 0 && dueMs <= rightMs + byMs;
  return [
    ...(callbacks.length > 0 === isSent ? [] : [sent]),
    ...(isNext ? [] : [`${next} instead of ${iso(rightNextMs)}`]),
  ];
}

/** Returns the due times after `afterMs`, up to and including `throughMs`. */
function dueTimes({ dueMs, intervalMs }: ObservedTask, afterMs: number, throughMs: number): readonly number[] {
  if (intervalMs === null) return dueMs > afterMs && dueMs <= throughMs ? [dueMs] : [];
  const times: number[] = [];
  const firstMs = dueMs + Math.max(0, Math.floor((afterMs - dueMs) / intervalMs) + 1) * intervalMs;
  for (let ms = firstMs; ms <= throughMs; ms += intervalMs) times.push(ms);
  return times;
}
