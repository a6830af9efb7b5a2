import { type Result, refused } from '../../../lib/base/result.ts';
import { DAY_MS } from '../../../lib/base/time-units.ts';
import { formatEpochDay } from '../calendar-content.ts';

/** Error types and helpers shared by the calendar parsers. */

export interface CalendarError {
  /** One sentence that states the problem, its line and the fix. */
  readonly message: string;
}

export type CalendarResult<T> = Result<T, CalendarError>;

/** Maximum number of lines, days or events in the input. Many of them can be in the past, or belong to one range. */
export const CALENDAR_ENTRIES_MAX = 5_000;
/** Maximum length of a line or name quoted in an error message. */
const ERROR_EXCERPT_CHARS_MAX = 60;

export const refuseCalendar = (message: string) => refused<CalendarError>({ message });

/**
 * Returns the date as days since the epoch, or null if it does not exist. Date.parse alone would turn 30 February into
 * 2 March.
 */
export function toEpochDay(year: string, month: string, day: string): number | null {
  const date = `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`;
  const at = Date.parse(`${date}T00:00:00Z`) / DAY_MS;
  return Number.isNaN(at) || formatEpochDay(at) !== date ? null : at;
}

export const refuseTooManyEntries = (what: string) =>
  refuseCalendar(`the calendar has more than ${CALENDAR_ENTRIES_MAX} ${what}: remove the days that are in the past`);
export const truncateForMessage = (text: string): string => text.slice(0, ERROR_EXCERPT_CHARS_MAX).toWellFormed();

const PROBLEMS_LISTED_MAX = 50;

/** Reports all unreadable events or lines in one error. */
export function refuseAll(problems: readonly string[], what: 'events' | 'lines') {
  if (problems.length === 1) return refuseCalendar(problems.join());
  const listed = problems.slice(0, PROBLEMS_LISTED_MAX).map((problem, index) => `(${index + 1}) ${problem}`);
  const more = problems.length > listed.length ? `; and ${problems.length - listed.length} more` : '';
  return refuseCalendar(`${problems.length} ${what} cannot be read: ${listed.join('; ')}${more}`);
}
