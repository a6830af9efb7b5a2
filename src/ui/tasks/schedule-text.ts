import { SCHEDULE_CHARS_MAX } from '../../schedule/limits.ts';

/** The few checks of a schedule string that the dashboard needs. Only the node parses a schedule fully. */

/**
 * Returns an error if a schedule exceeds the maximum length, or null. The check runs in the browser, because a very
 * long schedule would exceed the URL length limit and never reach the node.
 */
export function validateScheduleLength(schedule: string): string | null {
  const { length } = schedule.trim();
  if (length <= SCHEDULE_CHARS_MAX) return null;
  return `A schedule may have at most ${SCHEDULE_CHARS_MAX} characters; this one has ${length}.`;
}

/** Whether a schedule depends on the time zone. Intervals and one-off timestamps do not. */
export const dependsOnZone = (schedule: string): boolean => !/^\s*(@every\s|\d{4}-|\d{10}(\d{3})?\s*$)/.test(schedule);

/** Returns the time of a one-off schedule, or null for any other schedule. */
export function parseOneOffScheduleMs(schedule: string): number | null {
  if (/^[0-9]{10}$/.test(schedule)) return Number(schedule) * 1_000;
  if (/^[0-9]{13}$/.test(schedule)) return Number(schedule);
  const ms = /^[0-9]{4}-/.test(schedule) ? Date.parse(schedule) : Number.NaN;
  return Number.isNaN(ms) ? null : ms;
}

const TEN_MINUTES_MS = 10 * 60_000;

/** Returns a one-off schedule ten minutes from now. */
export const scheduleInTenMinutes = (nowMs: number): string =>
  new Date(nowMs + TEN_MINUTES_MS).toISOString().replace(/\.\d+Z$/, 'Z');

/**
 * Moves a one-off schedule that has passed to ten minutes from now, because the node would reject a duplicate of such a
 * task.
 */
export function rescheduleIfPast(schedule: string, nowMs: number): string {
  const atMs = parseOneOffScheduleMs(schedule);
  return atMs === null || atMs > nowMs ? schedule : scheduleInTenMinutes(nowMs);
}
