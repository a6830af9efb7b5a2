import { type Result, refused } from '../../result.ts';
import { formatEpochDay } from '../../schedule/calendars.ts';

/** The parts that the readers of calendars share. */

export interface CalendarFault {
  /** One sentence that tells what is wrong, in which line, and what to do about it. */
  readonly message: string;
}

export type Read<T> = Result<T, CalendarFault>;

/** How many lines, days or events may be sent. Many of them can be over, or be parts of one range. */
export const ENTRIES_MAX = 5_000;
/** How much of a line or a name a message repeats. */
const CHARS_SHOWN = 60;

export const DAY_MS = 86_400_000;

export const fault = (message: string) => refused<CalendarFault>({ message });

/** Null if there is no such day. Date.parse alone would turn 30 February into 2 March. */
export function dayOf(year: string, month: string, day: string): number | null {
  const date = `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`;
  const at = Date.parse(`${date}T00:00:00Z`) / DAY_MS;
  return Number.isNaN(at) || formatEpochDay(at) !== date ? null : at;
}

export const tooMany = (what: string) =>
  fault(`the calendar has more than ${ENTRIES_MAX} ${what}: leave out the days that are over`);
export const shown = (written: string): string => written.slice(0, CHARS_SHOWN).toWellFormed();
