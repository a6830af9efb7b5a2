import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { TaskRecord } from '../../../src/tasks/task.ts';
import { MOVED_ZONE, MOVED_ZONE_HOURS, type RequestSpan, type TaskOwner } from './owner.ts';

/**
 * An oracle for which due times must, may or must not be sent. It uses only a plain list of due times and the actions
 * of the client and the operator, not xcron's scheduling logic. Where events overlap in time, it allows either outcome.
 */

/** A period in which nothing was sent: all nodes were down, or an operator had paused all scheduling. */
export interface SchedulingGap {
  readonly from: RequestSpan;
  readonly to: RequestSpan;
  readonly isOutage: boolean;
}

export interface ReceivedCallback {
  readonly atMs: number;
  readonly dueAtMs: number;
}

export interface ClusterTimeline {
  readonly gaps: readonly SchedulingGap[];
  /** The times at which a leader was lost. The loss of a follower costs nothing. */
  readonly losses: readonly number[];
  readonly endedMs: number;
  /** By how much the offset of MOVED_ZONE changed, and since when. */
  readonly moved: { readonly byMs: number; readonly since: RequestSpan } | null;
}

type Expectation = 'must' | 'may' | 'never' | 'missed' | 'sent-or-listed';

const MISSED_MS = 10_000;
/** The maximum delay before a due request is sent, including a leader election. */
const SEND_DELAY_MS = 2_000;
/** All missed runs have started within this time. */
const CATCH_UP_MS = 10_000;
/** The maximum clock skew between nodes. */
const CLOCK_SKEW_MS = 50;
/** Runs may be preclaimed this long before their due time. */
const PRECLAIM_MS = 3_000;

const isBetween = (ms: number, from: number, to: number): boolean => from < ms && ms < to;

export function findViolations(
  owner: TaskOwner,
  callbacks: readonly ReceivedCallback[],
  records: readonly TaskRecord[],
  timeline: ClusterTimeline,
): readonly string[] {
  const { draft, pauses, limited } = owner;
  const violations: string[] = [];
  const dues = dueTimes(owner, timeline);
  const sent = new Set(callbacks.map(({ dueAtMs }) => dueAtMs));
  for (const { atMs, dueAtMs } of callbacks) {
    if (atMs < dueAtMs) violations.push(`${formatTime(dueAtMs)} is called ${dueAtMs - atMs} ms too early`);
    if (!dues.has(dueAtMs) && !isCarriedRun(owner, dueAtMs))
      violations.push(`${formatTime(dueAtMs)} is called, which is no due time`);
    if (atMs > dueAtMs + (draft.giveUpAfterMs ?? Number.POSITIVE_INFINITY) + SEND_DELAY_MS)
      violations.push(`${formatTime(dueAtMs)} is called at ${formatTime(atMs)}, after it expired`);
    for (const { from, to } of pauses)
      if (isBetween(atMs, from.respondedAtMs, to?.requestedAtMs ?? timeline.endedMs))
        violations.push(`${formatTime(dueAtMs)} is called at ${formatTime(atMs)}, while the task is paused`);
    for (const { from, to } of timeline.gaps)
      if (isBetween(atMs, from.respondedAtMs, to.requestedAtMs))
        violations.push(`${formatTime(dueAtMs)} is called at ${formatTime(atMs)}, in a gap`);
  }
  // The task's history records exactly when it was paused.
  for (const [index, { type, atMs: fromMs }] of records.entries()) {
    const toMs = records.slice(index).find((record) => record.type === 'TaskResumed')?.atMs;
    if (type !== 'TaskPaused' || toMs === undefined) continue;
    for (const { atMs, dueAtMs } of callbacks)
      if (isBetween(dueAtMs, fromMs, toMs) && atMs > toMs)
        violations.push(
          `${formatTime(dueAtMs)} is called at ${formatTime(atMs)}, and became due while the task was paused`,
        );
  }
  if (draft.maxRuns != null && sent.size > draft.maxRuns)
    violations.push(`it is called for ${sent.size} due times, and max_runs is ${draft.maxRuns}`);
  const counted = [...sent].filter((dueAtMs) => dueAtMs > (limited?.by.respondedAtMs ?? Infinity));
  if (limited !== null && counted.length > limited.maxRuns)
    violations.push(`it is called for ${counted.length} due times after max_runs was set to ${limited.maxRuns}`);
  const limitedAfterMs = findLimitedAfterMs(owner, callbacks);
  for (const [dueAtMs, isSure] of dues) {
    const expectation = expectationFor(dueAtMs, owner, [...dues.keys()], timeline);
    if (expectation === 'never' && sent.has(dueAtMs))
      violations.push(`${formatTime(dueAtMs)} is called, and must not be`);
    if (expectation === 'missed' && sent.has(dueAtMs))
      violations.push(`${formatTime(dueAtMs)} was missed, and is called anyway`);
    const isDone = (draft.maxRuns != null && sent.size >= draft.maxRuns) || dueAtMs > limitedAfterMs;
    if (!isSure || isDone || sent.has(dueAtMs)) continue;
    if (expectation === 'must') violations.push(`${formatTime(dueAtMs)} is not called`);
    const isListed = records.some(
      ({ by, fromMs = Number.POSITIVE_INFINITY, throughMs = 0 }) =>
        by === 'schedule' && fromMs <= dueAtMs && dueAtMs <= throughMs,
    );
    if ((expectation === 'missed' || expectation === 'sent-or-listed') && !isListed)
      violations.push(`${formatTime(dueAtMs)} was missed, and is listed nowhere`);
  }
  return violations;
}

/** The earliest due time at which an added `max_runs` may have ended the task. Overdue runs count toward it too. */
function findLimitedAfterMs({ limited }: TaskOwner, callbacks: readonly ReceivedCallback[]): number {
  if (limited === null) return Infinity;
  const later = new Set(callbacks.filter(({ atMs }) => atMs >= limited.by.requestedAtMs).map(({ dueAtMs }) => dueAtMs));
  return [...later].sort((one, other) => one - other)[limited.maxRuns - 1] ?? Infinity;
}

const formatTime = (ms: number): string => new Date(ms).toISOString().slice(11, 23);

/** All due times that the task had or may have had, each mapped to whether it certainly had it. */
function dueTimes(
  { plans, draft, skipped }: TaskOwner,
  { endedMs, moved }: ClusterTimeline,
): ReadonlyMap<number, boolean> {
  const dues = new Map<number, boolean>();
  for (const [index, { schedule, since }] of plans.entries()) {
    const next = plans[index + 1]?.since;
    // Jitter may postpone a time that had already passed when the schedule was set.
    const surelyFromMs = since.respondedAtMs + (draft.jitterMs ?? 0);
    const fromMs = schedule.kind === 'once' ? schedule.atMs : since.requestedAtMs - CLOCK_SKEW_MS;
    const toMs = Math.min(endedMs, next?.respondedAtMs ?? endedMs);
    const surelyToMs = next?.requestedAtMs ?? endedMs - SEND_DELAY_MS;
    const add = (dueAtMs: number, isSure: boolean): void => {
      if (dueAtMs < fromMs || dueAtMs >= toMs) return;
      const isOfPlan = dueAtMs > surelyFromMs && dueAtMs < surelyToMs;
      dues.set(dueAtMs, (isSure && isOfPlan) || dues.get(dueAtMs) === true);
    };
    const isMoved = moved !== null && schedule.kind === 'cron' && schedule.timezone === MOVED_ZONE;
    let dueAtMs = schedulePlanner.nextFireMs(schedule, fromMs - 1 - (isMoved ? moved.byMs : 0));
    for (; dueAtMs !== null && dueAtMs < toMs; dueAtMs = schedulePlanner.nextFireMs(schedule, dueAtMs)) {
      if (!isMoved) add(dueAtMs, true);
      else {
        const { requestedAtMs, respondedAtMs } = moved.since;
        if (dueAtMs < respondedAtMs) add(dueAtMs, dueAtMs < requestedAtMs - PRECLAIM_MS);
        const isSkipped = skipped.some((skip) => skip.dueAtMs === dueAtMs);
        // Under the new zone rules, a time from before the outage may be due that was not under the old rules.
        if (dueAtMs > requestedAtMs - 2 * moved.byMs) add(dueAtMs + moved.byMs, dueAtMs > respondedAtMs && !isSkipped);
      }
    }
  }
  return dues;
}

/** A pending run that jitter has delayed is due at the time of an edit, if the new schedule would overtake it. */
function isCarriedRun({ plans }: TaskOwner, dueAtMs: number): boolean {
  const index = plans.findIndex(({ since }) => since.requestedAtMs <= dueAtMs && dueAtMs <= since.respondedAtMs);
  const before = plans[index - 1]?.schedule;
  const after = plans[index]?.schedule;
  if (before === undefined || after === undefined) return false;
  const pendingMs = schedulePlanner.nextFireMs(before, dueAtMs);
  if (pendingMs === null || schedulePlanner.nominalMs(before, pendingMs) > dueAtMs) return false;
  return (schedulePlanner.nextFireMs(after, dueAtMs) ?? Infinity) <= pendingMs;
}

function isExcludedDay({ draft: { except, schedule, timezone } }: TaskOwner, atMs: number): boolean {
  const day = Math.floor((atMs - (timezone === MOVED_ZONE ? MOVED_ZONE_HOURS * 3_600_000 : 0)) / 86_400_000);
  const isOff = except?.some((off) => typeof off !== 'string' && off.fromDay <= day && day <= off.throughDay);
  return isOff === true && !schedule.endsWith('Z');
}

/** The predicate's value if it is the same at both ends of the span, otherwise null. */
function valueIfStable({ requestedAtMs, respondedAtMs }: RequestSpan, holds: (ms: number) => boolean): boolean | null {
  return holds(requestedAtMs) === holds(respondedAtMs) ? holds(requestedAtMs) : null;
}

function expectationFor(
  dueAtMs: number,
  owner: TaskOwner,
  dues: readonly number[],
  { gaps, losses, endedMs }: ClusterTimeline,
): Expectation {
  const { draft, pauses, skipped, plans } = owner;
  const skip = skipped.find((one) => one.dueAtMs === dueAtMs);
  if (skip !== undefined) return skip.by.respondedAtMs < dueAtMs ? 'never' : 'may';
  for (const { from, to } of pauses) {
    if (isBetween(dueAtMs, from.respondedAtMs, to?.requestedAtMs ?? endedMs)) return 'never';
    // The request may have been in flight, or may still be sent afterwards.
    if (isBetween(dueAtMs, from.requestedAtMs - SEND_DELAY_MS, to?.respondedAtMs ?? endedMs)) return 'may';
  }
  const { misfire, overlap, delivery, limit } = draft;
  const maxRuns = draft.maxRuns ?? owner.limited?.maxRuns;
  // Other tasks may take all slots of the limit, and then the misfire policy decides.
  const isUnconstrained =
    limit == null &&
    (maxRuns === undefined || draft.giveUpAfterMs == null) &&
    (overlap === 'allow' || (owner.responseTimeMs < 500 && maxRuns === undefined));
  // A run that would start too late expires instead.
  const isGuaranteed = isUnconstrained && draft.giveUpAfterMs == null;
  for (const gap of gaps) {
    const { from, to } = gap;
    const caughtUpMs = to.respondedAtMs + CATCH_UP_MS;
    // Excluded days started before the missed runs were sent, and this run is queued behind those.
    if (isBetween(dueAtMs, to.requestedAtMs, caughtUpMs) && isExcludedDay(owner, caughtUpMs)) return 'may';
    if (!isBetween(dueAtMs, from.requestedAtMs - SEND_DELAY_MS, to.respondedAtMs)) continue;
    const overlapsGap = ({ requestedAtMs, respondedAtMs }: RequestSpan): boolean =>
      requestedAtMs < to.respondedAtMs + SEND_DELAY_MS && respondedAtMs > from.requestedAtMs - PRECLAIM_MS;
    const changes = [
      ...plans.map(({ since }) => since),
      ...pauses.map((one) => ({
        requestedAtMs: one.from.requestedAtMs,
        respondedAtMs: one.to?.respondedAtMs ?? endedMs,
      })),
    ].filter(overlapsGap);
    if (changes.length > 0) {
      // A pause or a change decides instead of the misfire policy, but must not hide a run that was overdue before it.
      const wasOverdue = changes.every(({ requestedAtMs }) => dueAtMs < requestedAtMs - MISSED_MS);
      // The history gets its record when the pause ends.
      const isOver = pauses.every((one) => one.to != null) && !isExcludedDay(owner, caughtUpMs);
      // The next run can replace the latest missed one before it is sent, which is no miss.
      const mayBeReplaced =
        overlap === 'replace' && !dues.some((ms) => ms > dueAtMs && ms < to.requestedAtMs - MISSED_MS);
      return wasOverdue && isOver && isGuaranteed && !mayBeReplaced && dueAtMs > from.respondedAtMs + PRECLAIM_MS
        ? 'sent-or-listed'
        : 'may';
    }
    const isSure = dueAtMs > from.respondedAtMs;
    const backAt = { requestedAtMs: to.requestedAtMs, respondedAtMs: caughtUpMs };
    // A run missed before excluded days waits until they end, which is long after the simulation.
    const isOff = valueIfStable(backAt, (ms) => isExcludedDay(owner, ms));
    if (dueAtMs > to.respondedAtMs - MISSED_MS)
      return isSure && isGuaranteed && isOff === false && overlap === 'allow' ? 'must' : 'may';
    if (!isSure || dueAtMs > to.requestedAtMs - MISSED_MS) return 'may';
    if (misfire === 'skip') return 'missed';
    const hasEnded = valueIfStable(backAt, (ms) => ms > (draft.endsAtMs ?? Number.POSITIVE_INFINITY));
    if (isOff === null || hasEnded === null) return 'may';
    if (isOff || hasEnded) {
      if (dueAtMs < from.respondedAtMs + PRECLAIM_MS) return 'may';
      return draft.endsAtMs == null ? 'never' : 'missed';
    }
    // A node may have preclaimed the run, and it is unknown whether it was sent.
    if (dueAtMs < from.respondedAtMs + PRECLAIM_MS || overlap !== 'allow') return 'may';
    const later = dues.filter((ms) => ms > dueAtMs && ms < to.respondedAtMs - MISSED_MS);
    const doubtful = later.filter((ms) => ms > to.requestedAtMs - MISSED_MS);
    const kept = misfire === 'all' ? (draft.misfireMax ?? 100) : 1;
    if (later.length < kept) return isGuaranteed ? 'must' : 'may';
    return later.length - doubtful.length < kept ? 'may' : 'missed';
  }
  const wasLost = losses.some((atMs) =>
    isBetween(dueAtMs, atMs - SEND_DELAY_MS - owner.responseTimeMs, atMs + SEND_DELAY_MS),
  );
  // The run may have been skipped because the previous one is being resent.
  if (wasLost && overlap !== 'allow') return 'may';
  // The leader may have failed between the claim and the request.
  if (delivery === 'at_most_once' && losses.some((atMs) => Math.abs(atMs - dueAtMs) <= CLOCK_SKEW_MS)) return 'may';
  // After a schedule change, the previous run may have started just before.
  const isBusy =
    overlap !== 'allow' && dues.some((ms) => isBetween(ms, dueAtMs - owner.responseTimeMs - CLOCK_SKEW_MS, dueAtMs));
  return isUnconstrained && !isBusy ? 'must' : 'may';
}
