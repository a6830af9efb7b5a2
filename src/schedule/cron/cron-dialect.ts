import { ok } from '../../lib/base/result.ts';
import { quoteInput, refuseSchedule, type ScheduleParseResult } from '../errors.ts';
import { toConsecutiveRanges } from '../format-values.ts';
import { type NormalizedCron, normalizeCron, type ScheduleToken } from './cron-expression.ts';
import { DAY_OF_WEEK_RULE, expandCronField, splitPlus, WEEKDAY_ABBREVIATIONS } from './cron-fields.ts';

/**
 * Recognises the cron dialects of other schedulers. The same six fields can have different meanings:
 *
 * - crontab with seconds: second minute hour day month weekday, where Sunday is 0 or 7.
 * - Quartz: the same fields, optionally followed by a year. Exactly one of the two day fields is `?`. Weekdays count
 *   from 1, which is Sunday.
 * - EventBridge: minute hour day month weekday year, with `?` and weekdays as in Quartz.
 *
 * Sources: the class comment of CronExpression in Quartz, and "Cron expressions" in the Amazon EventBridge user guide.
 *
 * An unambiguous expression is parsed with its only meaning. An ambiguous one is rejected, and the error suggests an
 * expression for each meaning.
 */

interface ParsedCron extends NormalizedCron {
  /** The year field, or null if it is absent or matches every year. */
  readonly year: ScheduleToken | null;
}

interface Interpretation {
  /** Five fields, or six if the first one is the seconds field. */
  readonly words: readonly ScheduleToken[];
  readonly year: ScheduleToken | null;
  /** A weekday field with numbers that do not exist if Sunday is 1. */
  readonly invalidWeekday?: ScheduleToken;
}

/**
 * Parses a cron expression in any supported dialect. `isEventBridge` is true if it is written as `cron(0 9 ? * MON *)`.
 */
export function parseCronDialect(
  words: readonly ScheduleToken[],
  end: number,
  seed: string,
  isEventBridge = false,
): ScheduleParseResult<ParsedCron> {
  const offset = findTrailingOffset(words, end, seed);
  if (offset !== null)
    return refuseSchedule('schedule_field', offset.start, `${quoteInput(offset.text)} could be a UTC offset.`);
  const [interpretation = { words, year: null }, other] = isEventBridge
    ? interpretCronCall(words)
    : interpretationsOf(words);
  const parsed = validateInterpretation(interpretation, end, seed);
  if (other === undefined) return parsed;
  const parsedOther = validateInterpretation(other, end, seed);
  if (!parsed.ok || !parsedOther.ok) return parsed.ok || !parsedOther.ok ? parsed : parsedOther;
  const [weekdays = '', otherWeekdays = ''] = [parsed, parsedOther].map(({ value }) =>
    formatWeekdayNames(value.fields.slice(value.fields.lastIndexOf(' ') + 1)),
  );
  if (weekdays === otherWeekdays) return parsed;
  return refuseAmbiguousWeekdays(interpretation.words.at(-1), weekdays, otherWeekdays);
}

const DAY_OF_MONTH_AT = 3;
const DAY_OF_WEEK_AT = 5;
const YEAR = /^(?:\*|[12][0-9]{3}(?:[-,/][0-9,/-]*)?)$/;

/**
 * `0 9 * * * +2` is valid with six fields, but its author more likely means five fields and a UTC offset. So a number
 * after `+` counts as a weekday only if the first five fields are no expression.
 */
function findTrailingOffset(words: readonly ScheduleToken[], end: number, seed: string): ScheduleToken | null {
  const last = words[DAY_OF_WEEK_AT];
  if (words.length !== 6 || last === undefined || !/^\+[0-9]+$/.test(last.text)) return null;
  return normalizeCron(words.slice(0, 5), end, seed).ok ? last : null;
}

/** Returns the possible interpretations of an expression. There are none if the number of fields fits no dialect. */
function interpretationsOf(words: readonly ScheduleToken[]): readonly Interpretation[] {
  const questionMarks = words.flatMap(({ text }, index) => (text === '?' ? [index] : []));
  const hasQuestionMarkAt = (...indexes: readonly number[]): boolean =>
    questionMarks.length === 1 && indexes.includes(questionMarks[0] ?? -1);
  const last = words.at(-1)?.text ?? '';
  if (words.length === 6) {
    if (/^[12][0-9]{3}/.test(last) || (hasQuestionMarkAt(2, 4) && YEAR.test(last)))
      return [interpretAsEventBridge(words)];
    const line = { words, year: null };
    return hasQuestionMarkAt(DAY_OF_MONTH_AT, DAY_OF_WEEK_AT) ? [line, convertQuartzWeekdays(line)] : [line];
  }
  if (words.length !== 7 || !YEAR.test(last)) return [];
  const line = { words: words.slice(0, 6), year: yearOf(words) };
  const quartz = convertQuartzWeekdays(line);
  return hasQuestionMarkAt(DAY_OF_MONTH_AT, DAY_OF_WEEK_AT) ? [quartz] : [line, quartz];
}

const interpretAsEventBridge = (words: readonly ScheduleToken[]): Interpretation =>
  convertQuartzWeekdays({ words: words.slice(0, 5), year: yearOf(words) });

/**
 * An expression such as `cron(0 9 * * 1-5)` has no year field, so its weekdays may follow either EventBridge or
 * crontab.
 */
function interpretCronCall(words: readonly ScheduleToken[]): readonly Interpretation[] {
  if (words.length === 6) return [interpretAsEventBridge(words)];
  const line = { words, year: null };
  return words.length === 5 ? [line, convertQuartzWeekdays(line)] : [];
}

function yearOf(words: readonly ScheduleToken[]): ScheduleToken | null {
  const year = words.at(-1);
  return year === undefined || year.text === '*' ? null : year;
}

/**
 * Replaces Quartz weekday numbers with names, which mean the same in every dialect. A lone `L` means Saturday, the last
 * day of the week.
 */
function convertQuartzWeekdays({ words, year }: Interpretation): Interpretation {
  const word = words.at(-1) ?? { text: '', start: 0 };
  const parts = word.text.split(',').map((item) => /^([^/#]*)(.*)$/s.exec(item) ?? [item, item, '']);
  if (parts.some(([, days = '']) => /0|8|9|[1-9][0-9]/.test(days))) return { words, year, invalidWeekday: word };
  const named = parts.map(([, days = '', rest = '']) => {
    const byName = days.replace(/[1-7]/g, (day) => WEEKDAY_ABBREVIATIONS[Number(day) - 1] ?? day);
    // Quartz does not allow `L` in a list.
    return `${/^L$/i.test(word.text) ? 'SAT' : byName}${rest}`;
  });
  return { words: [...words.slice(0, -1), { ...word, text: named.join(',') }], year };
}

function validateInterpretation(
  { words, year, invalidWeekday }: Interpretation,
  end: number,
  seed: string,
): ScheduleParseResult<ParsedCron> {
  if (invalidWeekday !== undefined) {
    const message = `${quoteInput(invalidWeekday.text)} is not a day of the week: in this cron dialect, days range from 1 (Sunday) to 7, or from SUN to SAT.`;
    return refuseSchedule('schedule_field', invalidWeekday.start, message);
  }
  const checked = normalizeCron(words, end, seed);
  return checked.ok ? ok({ ...checked.value, year }) : checked;
}

/** Formats a weekday field with names, such as `MON-FRI`, `FRIL` or `FRI#2`. */
function formatWeekdayNames(field: string): string {
  const [plus, weekdays] = splitPlus(field);
  const values = expandCronField(DAY_OF_WEEK_RULE, weekdays);
  const named = (day: number): string => WEEKDAY_ABBREVIATIONS[day] ?? '';
  const days = values.filter((value) => typeof value === 'number').sort((one, other) => one - other);
  const runs = toConsecutiveRanges(days).map(([first, last]) =>
    first === last ? named(first) : `${named(first)}-${named(last)}`,
  );
  const others = values.filter((value) => typeof value === 'string').sort();
  const items = [...runs, ...others.map((value) => value.replace(/^[0-9]/, (day) => named(Number(day))))];
  return `${plus}${items.join(',')}`;
}

function refuseAmbiguousWeekdays(
  word: ScheduleToken | undefined,
  cronDays: string,
  quartzDays: string,
): ScheduleParseResult<never> {
  const { text, start } = word ?? { text: '', start: 0 };
  const message = `${quoteInput(text)} is ${quartzDays} in Quartz, where Sunday is 1, and ${cronDays} in cron, where Monday is 1.`;
  const end = start + text.length;
  const fixes = [quartzDays, cronDays].map((days) => ({ start, end, text: days }));
  return refuseSchedule('schedule_field', start, message, ...fixes);
}
