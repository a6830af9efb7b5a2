import { maxDaysInMonth } from '../gregorian.ts';
import { CRON_FIELD_RULES, type CronValue, expandCronField, splitPlus } from './cron-fields.ts';

/**
 * A cron expression compiled into sets that are fast to search. cron-parser expands the fields. Special days, DST
 * handling and the search are implemented here, because cron-parser 5.10 has no workdays, supports only one numbered
 * weekday, treats a star with a step as a restriction, and shifts fires by the length of a DST gap.
 */
export interface CompiledCron {
  /** The allowed seconds in ascending order, like the minutes and hours below. */
  readonly seconds: readonly number[];
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  /** Bit m is set if month m is allowed. */
  readonly months: number;
  readonly monthNumbers: readonly number[];
  readonly days: CronDaySets;
  /**
   * True if the time fields contain a wildcard or an open step, false if they name fixed times. See
   * `isWildcardSchedule`.
   */
  readonly isWildcard: boolean;
  /**
   * Returns the allowed days of a month that starts on `firstWeekday` (0 is Sunday) and has `dayCount` days. Bit d is
   * set if day d is allowed. `firstDay` is the month's first day, counted from 1970.
   */
  daysOf(firstWeekday: number, dayCount: number, firstDay: number): number;
}

/** Compiles six normalized cron fields. Returns null for fields that this version's `parseSchedule` never produces. */
export function compileCron(fields: string): CompiledCron | null {
  const [second = '', minute = '', hour = '', dayOfMonth = '', month = '', lastField = ''] = fields.split(' ');
  const [plus, dayOfWeek] = splitPlus(lastField);
  const values = expandFields([second, minute, hour, dayOfMonth, month, dayOfWeek]);
  if (values === null) return null;
  const [seconds = [], minutes = [], hours = [], dates = [], months = [], weekdays = []] = values;
  const monthNumbers = numbersOf(months);
  const days: CronDaySets = {
    dates: numbersOf(dates),
    specialDates: dates.filter((value) => typeof value === 'string').map(specialDateOf),
    weekdays: numbersOf(weekdays),
    specialWeekdays: weekdays.filter((value) => typeof value === 'string').map(specialWeekdayOf),
    bothMustMatch: plus !== '' || isStar(dayOfMonth) || isStar(dayOfWeek),
  };
  const daysByMonthShape = new Map<number, number>();
  return {
    seconds: numbersOf(seconds),
    minutes: numbersOf(minutes),
    hours: numbersOf(hours),
    months: monthNumbers.reduce((bits, month) => bits | (1 << month), 0),
    monthNumbers,
    days,
    isWildcard: isWildcardSchedule(second, minute, hour),
    daysOf(firstWeekday, dayCount) {
      const shape = firstWeekday * 32 + dayCount;
      const cached = daysByMonthShape.get(shape);
      if (cached !== undefined) return cached;
      const bits = daysOfMonth(days, firstWeekday, dayCount);
      daysByMonthShape.set(shape, bits);
      return bits;
    },
  };
}

function expandFields(fields: readonly string[]): readonly (readonly CronValue[])[] | null {
  try {
    return CRON_FIELD_RULES.map((rule, at) => expandCronField(rule, fields[at] ?? ''));
  } catch {
    return null;
  }
}

/** A field that starts with a star is not a restriction, even if it has a step (crontab(5)). */
function isStar(field: string): boolean {
  return field.startsWith('*');
}

/**
 * Whether the expression is a wildcard schedule, which follows the wall clock through DST changes. As in cronie, that
 * is the case if the hour or minute has a star: times that the clock skips do not fire, and repeated times fire twice.
 * The same rule applies to the seconds field, and an open step (`0/15`, `H/15`) counts as a star with a step. All other
 * expressions name fixed times, each of which fires exactly once.
 */
function isWildcardSchedule(...timeFields: readonly string[]): boolean {
  return timeFields.some((field) => isStar(field) || /^\d+\//.test(field));
}

export interface CronDaySets {
  readonly dates: readonly number[];
  readonly specialDates: readonly RelativeMonthDay[];
  readonly weekdays: readonly number[];
  readonly specialWeekdays: readonly NthWeekday[];
  /**
   * If one of the two day fields starts with a star, a day must match both. If both are restricted, it is enough to
   * match one of them (crontab(5)), unless the day of the week starts with `+`.
   */
  readonly bothMustMatch: boolean;
}

/** A day of the month whose date depends on the month, such as `L-3` or `15W`. */
export interface RelativeMonthDay {
  /** The day number from 1, or with `isFromEnd` the number of days before the last day, from 0. */
  readonly day: number;
  readonly isFromEnd: boolean;
  /** Selects the nearest day from Monday to Friday in the same month. */
  readonly isWorkday: boolean;
}

/** The first to fifth, or the last, occurrence of a weekday in the month. */
export interface NthWeekday {
  readonly weekday: number;
  readonly which: number | 'last';
}

function specialDateOf(text: string): RelativeMonthDay {
  return {
    day: Number(/[0-9]+/.exec(text)?.[0] ?? 0),
    isFromEnd: text.startsWith('L'),
    isWorkday: text.endsWith('W'),
  };
}

function specialWeekdayOf(text: string): NthWeekday {
  const [weekday, ordinal] = text.split('#');
  return { weekday: Number.parseInt(weekday ?? '', 10), which: ordinal === undefined ? 'last' : Number(ordinal) };
}

function daysOfMonth(days: CronDaySets, firstWeekday: number, dayCount: number): number {
  const weekdayOf = (day: number): number => (firstWeekday + day - 1) % 7;
  const dates = new Set(days.dates);
  for (const special of days.specialDates) {
    const date = special.isFromEnd ? dayCount - special.day : special.day;
    if (date >= 1 && date <= dayCount)
      dates.add(special.isWorkday ? nearestWorkday(date, weekdayOf(date), dayCount) : date);
  }
  let bits = 0;
  for (let day = 1; day <= dayCount; day += 1) {
    const weekday = weekdayOf(day);
    const isNamed = ({ weekday: named, which }: NthWeekday): boolean =>
      named === weekday && (which === 'last' ? day > dayCount - 7 : Math.ceil(day / 7) === which);
    const byDate = dates.has(day);
    const byWeekday = days.weekdays.includes(weekday) || days.specialWeekdays.some(isNamed);
    if (days.bothMustMatch ? byDate && byWeekday : byDate || byWeekday) bits |= 1 << day;
  }
  return bits;
}

/** Moves a Saturday back to Friday and a Sunday forward to Monday, unless that would leave the month. */
function nearestWorkday(date: number, weekday: number, dayCount: number): number {
  if (weekday === 6) return date === 1 ? 3 : date - 1;
  if (weekday === 0) return date === dayCount ? date - 2 : date + 1;
  return date;
}

/** Whether the expression matches any day at all. Over the years, every month starts on every weekday. */
export function matchesAnyDay(line: CompiledCron): boolean {
  for (let month = 1; month <= 12; month += 1) {
    if ((line.months & (1 << month)) === 0) continue;
    const dayCount = maxDaysInMonth(month);
    for (let weekday = 0; weekday < 7; weekday += 1) {
      // A workday near the end of February may exist only in years without a 29th.
      if (month === 2 && line.daysOf(weekday, dayCount - 1, 0) !== 0) return true;
      if (line.daysOf(weekday, dayCount, 0) !== 0) return true;
    }
  }
  return false;
}

function numbersOf(values: readonly CronValue[]): readonly number[] {
  return values.filter((value) => typeof value === 'number').sort((one, other) => one - other);
}
