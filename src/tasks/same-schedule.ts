import type { IntervalSchedule, Schedule, ScheduleRestrictions } from '../schedule/types.ts';
import { inOrder } from './fields/stored-fields.ts';

/** Older versions kept intervals without a time zone. Nobody can tell which one was meant, so it counts as UTC. */
const zoneOf = ({ timezone = 'UTC' }: IntervalSchedule): string => timezone;

/**
 * An update may contain the schedule that the task already has, because people who keep tasks in files always send
 * everything. This must not cost a due time, no matter how often it happens. So an unchanged interval keeps its
 * original start. One without a time zone stays so, unless somebody asks for a zone, or for workdays, which need one.
 */
export function goOnFrom(before: Schedule, said: Schedule, isZoneAsked = false): Schedule {
  // The instant is written in place of what was asked for.
  if (before.kind === 'once' && said.kind === 'once' && before.atMs === said.atMs && said.asked === undefined)
    return before;
  if (before.kind !== 'every' || said.kind !== 'every' || before.everyMs !== said.everyMs) return said;
  // An interval that starts at a given time is counted from there.
  if (before.within?.startsAtMs !== said.within?.startsAtMs) return said;
  const { timezone: _, ...zoneless } = said;
  const staysZoneless =
    before.timezone === undefined &&
    before.format === said.format &&
    !isZoneAsked &&
    said.within?.otherwise === undefined;
  return { ...(staysZoneless ? zoneless : said), anchorMs: before.anchorMs };
}

/** Whether both schedules have the same due times. It does not matter how they are written. */
export function isSameSchedule(one: Schedule, other: Schedule): boolean {
  if (one.kind === 'cron' && other.kind === 'cron') {
    const isSameLine = one.fields === other.fields && one.timezone === other.timezone && one.dst === other.dst;
    return isSameLine && isSameWithin(one.within, other.within);
  }
  if (one.kind === 'every' && other.kind === 'every') {
    const isSameInterval =
      one.everyMs === other.everyMs && one.anchorMs === other.anchorMs && zoneOf(one) === zoneOf(other);
    return isSameInterval && isSameWithin(one.within, other.within);
  }
  return one.kind === 'once' && other.kind === 'once' && one.atMs === other.atMs;
}

/** Whether the schedules have the same runs, though maybe on other days, or with another delay. */
export function hasSameRuns(one: Schedule, other: Schedule): boolean {
  if (one.kind === 'once' || other.kind === 'once') return false;
  return isSameSchedule(withMovesOnly(one), withMovesOnly(other));
}

function withMovesOnly(schedule: Exclude<Schedule, { kind: 'once' }>): Schedule {
  const { otherwise, workdays } = schedule.within ?? {};
  const moves = otherwise === undefined ? {} : { otherwise };
  return { ...schedule, within: workdays === undefined ? moves : { ...moves, workdays } };
}

/** Whether the schedules have the same times, and differ only in the delay that jitter adds. */
export function differsInJitterOnly(one: Schedule, other: Schedule): boolean {
  if (one.kind === 'once' || other.kind === 'once' || isSameSchedule(one, other)) return false;
  return isSameSchedule(withoutJitter(one), withoutJitter(other));
}

export function withoutJitter(schedule: Exclude<Schedule, { kind: 'once' }>): Schedule {
  const { jitter: _, ...within } = schedule.within ?? {};
  return { ...schedule, within };
}

const isSameWithin = (one: ScheduleRestrictions = {}, other: ScheduleRestrictions = {}): boolean =>
  one === other || JSON.stringify(inOrder(one)) === JSON.stringify(inOrder(other));
