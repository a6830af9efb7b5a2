import { ok } from '../lib/base/result.ts';
import type { ScheduleToken } from './cron/cron-expression.ts';
import { quoteInput, refuseSchedule, type ScheduleParseResult } from './errors.ts';
import { daysInMonth } from './gregorian.ts';
import { addZoneOffset, normalizeInstant, toRfc3339 } from './instant-formats.ts';
import type { TextReplacement } from './types.ts';

const EXAMPLE = 'write it as 2027-03-14T07:00:00Z, or as 2027-03-14T09:00:00+02:00';

/**
 * Whether the first token can only be an instant. A cron expression has more than one token and never starts like this.
 */
export function looksLikeInstant(word: ScheduleToken, wordCount: number): boolean {
  if (/^[0-9]{4}-[0-9]{2}-/.test(word.text)) return true;
  // A time of day, such as 9:30.
  if (/^[0-9]{1,2}:/.test(word.text)) return false;
  return wordCount === 1 && /^[+-]?[0-9][0-9.:TZ+-]*$/i.test(word.text);
}

const ISO_UTC = /^[0-9]{4}-[0-9]{2}-([0-9]{2})T[0-9]{2}:[0-9]{2}:[0-9]{2}(?:\.[0-9]{3})?Z$/;

/**
 * Fast path for Unix seconds and an ISO 8601 instant in UTC; returns null for anything else. createTask uses the first
 * format and nearly all imported tasks the second, and parsing the parts one by one takes ten times as long.
 */
export function parseInstantFast(text: string): number | null {
  if (/^[0-9]{10}$/.test(text)) return Number(text) * 1_000;
  const day = ISO_UTC.exec(text)?.[1];
  if (day === undefined) return null;
  const atMs = Date.parse(text);
  // Date.parse accepts 30 February as 2 March, and 24:00 as the next day.
  return new Date(atMs).getUTCDate() === Number(day) ? atMs : null;
}

/**
 * Parses a timestamp with an offset, or returns null if it is invalid. Date.parse alone would turn
 * 30 February into 2 March.
 */
export function parseTimestamp(text: string): number | null {
  const normalized = toRfc3339(text);
  const parsed = normalized === null ? null : parseIso(normalized, 0, []);
  return parsed?.ok === true ? parsed.value : null;
}

/** Parses an instant. If it has no offset, the error suggests the offset that `timezone` has at that time. */
export function parseInstant(words: readonly ScheduleToken[], timezone: string): ScheduleParseResult<number> {
  const [word = { text: '', start: 0 }, extra] = words;
  const { text, start } = word;
  if (/^[0-9]{10}$/.test(text) && extra === undefined) return ok(Number(text) * 1_000);
  if (/^[0-9]{13}$/.test(text) && extra === undefined) return ok(Number(text));
  const joined = words.map((each) => each.text).join('T');
  const end = (words.at(-1)?.start ?? 0) + (words.at(-1)?.text.length ?? 0);
  const normalized = normalizeInstant(words.map((each) => each.text).join(' '), timezone);
  const written = addZoneOffset(joined, timezone) ?? normalized ?? (extra === undefined ? null : joined);
  const fixes = written === null || written === text ? [] : [{ start, end, text: written }];
  if (extra !== undefined) {
    const problem = 'A timestamp must not contain spaces';
    return refuse(extra.start, fixes.length > 0 ? problem : `${problem}: ${EXAMPLE}`, ...fixes);
  }
  if (/^[0-9]+$/.test(text)) {
    const message = `A number of ${text.length} digits is not a timestamp: Unix seconds have 10 digits, and Unix milliseconds have 13`;
    return refuse(start, message, ...fixes);
  }
  if (/^[0-9]{10}\./.test(text)) return refuse(start + 10, 'A Unix timestamp must not have a fraction', ...fixes);
  if (/^[0-9]{8}T/i.test(text)) return refuse(start + 4, 'A date must contain hyphens', ...fixes);
  return parseIso(text, start, fixes);
}

/** The parts in the order in which they are written, so that an error message can point at the first wrong one. */
const ISO_PARTS: readonly { readonly name: string; readonly one: string; readonly pattern: RegExp }[] = [
  { name: 'year', one: 'a year', pattern: /^[0-9]{4}/ },
  { name: 'month', one: 'a month', pattern: /^-(0[1-9]|1[0-2])/ },
  { name: 'day', one: 'a day', pattern: /^-(0[1-9]|[12][0-9]|3[01])/ },
  { name: 'hour', one: 'an hour', pattern: /^[Tt]([01][0-9]|2[0-3])/ },
  { name: 'minute', one: 'a minute', pattern: /^:[0-5][0-9]/ },
  { name: 'second', one: 'a second', pattern: /^(?::[0-5][0-9](?:\.[0-9]{1,9})?|(?!:))/ },
  { name: 'offset', one: 'an offset', pattern: /^([Zz]|[+-](?:0[0-9]|1[0-9]|2[0-3]):[0-5][0-9])$/ },
];

/** Decimals after the milliseconds are dropped, because fires are only accurate to the millisecond. */
function parseIso(text: string, start: number, fixes: readonly TextReplacement[]): ScheduleParseResult<number> {
  const found: string[] = [];
  let at = 0;
  for (const part of ISO_PARTS) {
    const match = part.pattern.exec(text.slice(at));
    if (match === null) {
      const rest = text.slice(at);
      // In `-13-01T09:00`, only the 13 is reported as an invalid month.
      const wrong = (part.name === 'offset' ? null : /^[-Tt:]?([0-9]+)/.exec(rest)?.[1]) ?? rest;
      const problem = rest === '' ? `The ${part.name} is missing` : `${quoteInput(wrong)} is not ${part.one}`;
      return refuse(start + at, fixes.length > 0 ? problem : `${problem}: ${EXAMPLE}`, ...fixes);
    }
    found.push(match[0]);
    at += match[0].length;
  }
  const [year = '', month = '', day = '', hour = '', minute = '', second = '', offset = ''] = found;
  const dayOfMonth = Number(day.slice(1));
  if (dayOfMonth > daysInMonth(Number(year), Number(month.slice(1)))) {
    const dayAt = start + year.length + month.length + 1;
    return refuse(dayAt, `There is no day ${dayOfMonth} in ${year}${month}`);
  }
  const [wholeSecond, decimals = ''] = (second || ':00').split('.');
  const time = `${hour}${minute}${wholeSecond}.${decimals.slice(0, 3).padEnd(3, '0')}${offset}`;
  const atMs = Date.parse(`${year}${month}${day}${time.toUpperCase()}`);
  const utcYear = new Date(atMs).getUTCFullYear();
  // RFC 3339 allows only four digits for the year, and instants are always shown in UTC.
  if (utcYear >= 0 && utcYear <= 9_999) return ok(atMs);
  return refuse(start, `${quoteInput(text)} is in the year ${utcYear} in UTC, but years range from 0000 to 9999`);
}

const refuse = (position: number, problem: string, ...fixes: readonly TextReplacement[]): ScheduleParseResult<never> =>
  refuseSchedule('schedule_instant', position, `${problem}.`, ...fixes);
