import { parseDuration } from '../lib/text/duration.ts';

/** The maximum delay of setTimeout. A longer delay would fire immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Converts milliseconds or a duration such as `1m30s` to whole milliseconds. A negative number counts as zero. */
export function parseDurationMs(duration: number | string, subject: string): number {
  if (typeof duration === 'number' && !Number.isNaN(duration)) return Math.max(0, Math.ceil(duration));
  const ms = typeof duration === 'string' ? parseDuration(duration) : null;
  if (ms === null)
    throw new TypeError(`${subject} is ${String(duration)}; allowed: milliseconds, or a duration such as 30s or 10m`);
  return ms;
}
