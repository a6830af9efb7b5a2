import { CronExpressionParser } from 'cron-parser';
import { MONTH_NAMES } from '../format-values.ts';
import { CACHED_FIELD_ITEMS_MAX } from '../limits.ts';
import { createLruMap } from '../lru-map.ts';

/** The rules for one of the six cron fields. A five-field expression starts with the minute and fires at second 0. */
export interface CronFieldRule {
  /** The name is also an input of the `H` hash, so it must never change. */
  readonly name: 'second' | 'minute' | 'hour' | 'day-of-month' | 'month' | 'day-of-week';
  readonly min: number;
  readonly max: number;
  /**
   * The last value of an open step (`*\/n`, `a/n`, `H/n`). For the day of the week it is 6, because 7 is Sunday again.
   */
  readonly cycleMax: number;
  /** The highest value for a bare `H`. For the day of the month it is 28, so that every month has the day. */
  readonly hashMax: number;
  /** Three-letter names. The first one has the value `min`. */
  readonly names: readonly string[];
  /** Full names. They are rejected, and the error suggests the three-letter form. */
  readonly longNames: readonly string[];
  /** The singular for error messages, such as `a minute`. */
  readonly singular: string;
  readonly plural: string;
  /** Describes the valid values in error messages. */
  readonly range: string;
}

const LONG_MONTHS = MONTH_NAMES.map((name) => name.toUpperCase());
const LONG_DAYS = 'SUNDAY MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY'.split(' ');
const abbreviate = (name: string): string => name.slice(0, 3);
/** The three-letter weekday names, starting with Sunday. */
export const WEEKDAY_ABBREVIATIONS = LONG_DAYS.map(abbreviate);
const LONG_NAME = new RegExp([...LONG_MONTHS, ...LONG_DAYS].join('|'), 'gi');
/** Replaces the full names of months and weekdays, which supercronic accepts, with their first three letters. */
export const shortenNames = (text: string): string => text.replace(LONG_NAME, abbreviate);

function createNumericRule(
  name: CronFieldRule['name'],
  min: number,
  max: number,
  singular: string,
  plural: string,
): CronFieldRule {
  const range = `${plural} range from ${min} to ${max}`;
  return { name, min, max, cycleMax: max, hashMax: max, names: [], longNames: [], singular, plural, range };
}

const SECOND = createNumericRule('second', 0, 59, 'a second', 'seconds');
const MINUTE = createNumericRule('minute', 0, 59, 'a minute', 'minutes');
const HOUR = createNumericRule('hour', 0, 23, 'an hour', 'hours');
export const DAY_OF_MONTH_RULE: CronFieldRule = {
  ...createNumericRule('day-of-month', 1, 31, 'a day of the month', 'days of the month'),
  hashMax: 28,
  range: 'days of the month range from 1 to 31, and L is the last one',
};
export const MONTH_RULE: CronFieldRule = {
  ...createNumericRule('month', 1, 12, 'a month', 'months'),
  names: LONG_MONTHS.map(abbreviate),
  longNames: LONG_MONTHS,
  range: 'months range from 1 to 12, or from JAN to DEC',
};
export const DAY_OF_WEEK_RULE: CronFieldRule = {
  ...createNumericRule('day-of-week', 0, 7, 'a day of the week', 'days of the week'),
  cycleMax: 6,
  hashMax: 6,
  names: WEEKDAY_ABBREVIATIONS,
  longNames: LONG_DAYS,
  range: 'days of the week range from 0 to 7 (0 and 7 are Sunday), or from SUN to SAT',
};

export const CRON_FIELD_RULES: readonly CronFieldRule[] = [
  SECOND,
  MINUTE,
  HOUR,
  DAY_OF_MONTH_RULE,
  MONTH_RULE,
  DAY_OF_WEEK_RULE,
];

/**
 * Splits a leading `+` off the day of the week. With it, a day must match both day fields instead of either (version
 * 1.4 of the Open Cron Pattern Specification).
 */
export function splitPlus(field: string): readonly [plus: '+' | '', weekdays: string] {
  return field.startsWith('+') ? ['+', field.slice(1)] : ['', field];
}

/** A number, or one of `L`, `L-3`, `15W`, `LW`, `L-3W`, `5L` and `5#2` as text. */
export type CronValue = number | string;

/**
 * Expands a normalized field to its values, in the order written, with Sunday as 0. Days that depend on the month stay
 * text, and cron-parser expands everything else. Throws if the field is not normalized.
 */
export function expandCronField(rule: CronFieldRule, text: string): readonly CronValue[] {
  return text
    .split(',')
    .flatMap((item): readonly CronValue[] => (/[LW#]/.test(item) ? [item] : expandItem(rule, item)));
}

const expandedItems = createLruMap<string, readonly number[]>(CACHED_FIELD_ITEMS_MAX);

function expandItem(rule: CronFieldRule, item: string): readonly number[] {
  const key = `${rule.name} ${item}`;
  const cached = expandedItems.get(key);
  if (cached !== undefined) return cached;
  // cron-parser would interpret `?`, `H`, names and empty items differently from xcron.
  if (!/^(?:\*|[0-9]+(?:-[0-9]+)?)(?:\/[0-9]+)?$/.test(item)) throw new Error(`${item} is not normalized`);
  const at = CRON_FIELD_RULES.indexOf(rule);
  // Parse one item at a time, because cron-parser rejects duplicate values and drops dates that a single month lacks.
  const line = ['0', '0', '0', '1', '*', '0'].with(at, item).join(' ');
  // Without these options, cron-parser would read this process's time zone, clock and random numbers.
  const options = { tz: 'UTC', currentDate: new Date(0), hashSeed: 'none' };
  const { second, minute, hour, dayOfMonth, month, dayOfWeek } = CronExpressionParser.parse(line, options).fields;
  const numbers = [second, minute, hour, dayOfMonth, month, dayOfWeek][at]?.values.map(Number) ?? [];
  const values = rule === DAY_OF_WEEK_RULE ? normalizeSunday(numbers, item) : numbers;
  expandedItems.set(key, values);
  return values;
}

/** cron-parser expands a range such as `5-7` to 0, 5, 6 and 7, which contains Sunday twice. */
function normalizeSunday(weekdays: readonly number[], item: string): readonly number[] {
  const first = Number.parseInt(item, 10) % 7 || 0;
  return [...new Set(weekdays.filter((day) => day >= first).map((day) => day % 7))];
}
