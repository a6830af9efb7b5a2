import { DAY_MS } from '../lib/base/time-units.ts';
import type { CompiledCron } from './cron/compiled-cron.ts';
import type { ScheduleToken } from './cron/cron-expression.ts';
import type { IntervalSchedule, Schedule } from './types.ts';
import { DAY_SEC, type Zone } from './zones/time-zone.ts';

const MONTHS = Array.from({ length: 12 }, (_, month) => month + 1);
const EVERY_DAY = { dates: [], specialDates: [], weekdays: [], specialWeekdays: [], bothMustMatch: true } as const;

/** An interval of whole days in a time zone. Like a cron expression, it keeps its local time across DST changes. */
export type DayInterval = IntervalSchedule & { readonly timezone: string };

export const isDayInterval = (schedule: Schedule): schedule is DayInterval =>
  schedule.kind === 'every' && schedule.timezone !== undefined;

/** Whether the duration was written in days or weeks. A duration of 24 hours is always exact, regardless of DST. */
export const isWrittenInDays = (words: readonly ScheduleToken[], ms: number): boolean =>
  ms % DAY_MS === 0 && words.some(({ text }) => /^[0-9]*(?:d|days?|w|weeks?)$/i.test(text));

/**
 * Compiles the interval to a cron schedule with one time on each of its days. If the interval has a start, that is its
 * first fire.
 */
export function compileDayInterval({ everyMs, anchorMs, within }: DayInterval, zone: Zone): CompiledCron {
  const anchorSec = Math.floor((within?.startsAtMs ?? anchorMs) / 1_000);
  const localSec = anchorSec + zone.offsetSecAt(anchorSec);
  const anchorDay = Math.floor(localSec / DAY_SEC);
  const second = localSec - anchorDay * DAY_SEC;
  const everyDays = everyMs / DAY_MS;
  const first = within?.startsAtMs === undefined ? 1 : 0;
  return {
    seconds: [second % 60],
    minutes: [Math.floor(second / 60) % 60],
    hours: [Math.floor(second / 3_600)],
    months: MONTHS.reduce((bits, month) => bits | (1 << month), 0),
    monthNumbers: MONTHS,
    days: EVERY_DAY,
    isWildcard: false,
    daysOf(_, dayCount, firstDay) {
      let bits = 0;
      const passed = Math.max(first, Math.ceil((firstDay - anchorDay) / everyDays));
      for (let day = anchorDay + passed * everyDays - firstDay + 1; day <= dayCount; day += everyDays) bits |= 1 << day;
      return bits;
    },
  };
}
