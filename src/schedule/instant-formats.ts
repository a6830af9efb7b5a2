import { WEEKDAY_ABBREVIATIONS } from './cron/cron-fields.ts';
import { localToInstantSec } from './cron/cron-fires.ts';
import { MONTH_ABBREVIATIONS } from './format-values.ts';
import { formatLocalTime } from './preview.ts';
import { findZone } from './zones/time-zone.ts';

/** Timestamp formats of other programs, such as `2027-01-01 09:00:00+00` and `Fri, 01 Jan 2027 09:00:00 GMT`. */

const MONTHS = MONTH_ABBREVIATIONS.map((name) => name.toLowerCase());
const WEEKDAY = `(?:(?<weekday>${WEEKDAY_ABBREVIATIONS.join('|')})[a-z]*,? )?`;
const MONTH = `(?<month>${MONTHS.join('|')})[a-z]*`;
const DAY = '(?<day>\\d{1,2})';
const TIME = '(?<hour>\\d{2}):(?<minute>\\d{2})(?::(?<second>\\d{2}))?';
const OFFSET = ' ?(?<offset>Z|(?:UTC|GMT)(?![+-])|(?:UTC|GMT)?[+-]\\d{2}(?::?\\d{2})?)?';

const FORMATS: readonly RegExp[] = [
  // ISO 8601 with or without separators, and the variants that databases and Java write.
  `(?<year>\\d{4})(?<dash>-?)(?<month>\\d{2})\\k<dash>(?<day>\\d{2})[T ](?<hour>\\d{2}):?(?<minute>\\d{2})(?::?(?<second>\\d{2})(?:[.,](?<fraction>\\d{1,9}))?)?${OFFSET}(?:\\[(?<zone>[^\\]]+)\\])?`,
  // With dots, the day comes first in all countries.
  `${DAY}\\.(?<month>\\d{1,2})\\.(?<year>\\d{4}),? ${TIME}${OFFSET}`,
  // RFC 5322 and HTTP.
  `${WEEKDAY}${DAY}[ -]${MONTH}[ -](?<year>\\d{4}) ${TIME}${OFFSET}`,
  // JavaScript's Date.toString().
  `${WEEKDAY}${MONTH} ${DAY},? (?<year>\\d{4}),? ${TIME}${OFFSET}(?: \\(.*\\))?`,
  // The output of the `date` command.
  `${WEEKDAY}${MONTH} ${DAY} ${TIME}${OFFSET} (?<year>\\d{4})`,
].map((form) => new RegExp(`^${form}$`, 'i'));

/**
 * Converts a timestamp in another format to the format that schedules use. Returns null if the text is not a timestamp.
 * A timestamp without an offset gets that of `timezone`.
 */
export function normalizeInstant(text: string, timezone: string): string | null {
  // Python writes seconds with a fraction, and other programs write microseconds or nanoseconds.
  const unix = /^(\d{10})\.\d+$/.exec(text) ?? /^(\d{13})(?:\d{3}|\d{6})$/.exec(text);
  if (unix !== null) return unix[1] ?? null;
  // Fast exit for cron expressions, which are common and contain no colon.
  if (!text.includes(':') && !/^\d{8}T/i.test(text)) return null;
  const parts = FORMATS.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) return null;
  const { year, month = '', day = '', hour, minute, second = '00', fraction, weekday, offset, zone } = parts;
  const monthNumber = MONTHS.indexOf(month.toLowerCase()) + 1 || Number(month);
  const date = `${year}-${String(monthNumber).padStart(2, '0')}-${day.padStart(2, '0')}`;
  const dayOfWeek = WEEKDAY_ABBREVIATIONS[new Date(`${date}T00:00Z`).getUTCDay()];
  if (weekday !== undefined && weekday.toUpperCase() !== dayOfWeek) return null;
  const local = `${date}T${hour}:${minute}:${second}`;
  const inZone = addZoneOffset(local, zone ?? timezone);
  if (offset === undefined) return fraction === undefined ? inZone : null;
  const [, hours, minutes = '00'] = /([+-]\d{2}):?(\d{2})?$/.exec(offset) ?? [];
  const written = `${local}${hours === undefined ? 'Z' : `${hours}:${minutes}`}`;
  // If the zone and the offset contradict each other, there is no way to know which one is wrong.
  if (zone !== undefined && (inZone === null || Date.parse(inZone) !== Date.parse(written))) return null;
  return fraction === undefined ? written : written.replace(local, `${local}.${fraction}`);
}

const TIMESTAMP =
  /^(\d{4})-(\d\d?)-(\d\d?)(?:T|[ \t]+)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d*))?)?[ \t]*(?:Z|([+-])(\d\d|\d(?!\d))(?::?(\d\d))?)$/i;

/**
 * Converts an ISO 8601 or YAML timestamp, such as `2027-03-01T09:00+0530` or `2027-03-01 9:00:00.5 -5`, to RFC 3339.
 * Returns null for any other text. The offset is required: without one, YAML means UTC, but the author of a task with a
 * time zone probably means local time.
 */
export function toRfc3339(text: string): string | null {
  const match = TIMESTAMP.exec(text);
  if (match === null) return null;
  const [, year, month, day, hour, minute, second, fraction, sign, offsetHours, offsetMinutes] = match;
  const pad = (digits = ''): string => digits.padStart(2, '0');
  const time = `${pad(hour)}:${minute}:${pad(second)}${fraction ? `.${fraction.slice(0, 9)}` : ''}`;
  const offset = sign === undefined ? 'Z' : `${sign}${pad(offsetHours)}:${pad(offsetMinutes)}`;
  return `${year}-${pad(month)}-${pad(day)}T${time}${offset}`;
}

/**
 * Appends the zone's offset to a local time or date. Returns null for any other text. A time that DST skips or repeats
 * resolves to the same instant as in a cron expression.
 */
export function addZoneOffset(text: string, timezone: string): string | null {
  const [, date, minute = 'T00:00', second = ':00'] =
    /^([0-9]{4}-[0-9]{2}-[0-9]{2})(T[0-9]{2}:[0-9]{2})?(:[0-9]{2})?$/.exec(text) ?? [];
  const localSec = date === undefined ? Number.NaN : Date.parse(`${date}${minute}${second}Z`) / 1_000;
  const zone = findZone(timezone);
  if (Number.isNaN(localSec) || zone === null) return null;
  // Date.parse accepts 30 February as 2 March, and 24:00 as the next day.
  if (!new Date(localSec * 1_000).toISOString().startsWith(`${date}${minute}`)) return null;
  const atSec = localToInstantSec(zone, localSec);
  return formatLocalTime(atSec * 1_000, zone.offsetSecAt(atSec));
}
