import { isRecord } from '../../../lib/base/is-record.ts';
import { ok } from '../../../lib/base/result.ts';
import { DAY_MS } from '../../../lib/base/time-units.ts';
import { decodeText, findUndecodable, normalizeLineEndings } from '../../../lib/text/text-encoding.ts';
import { tryParseJson } from '../../../lib/text/try-parse-json.ts';
import type { DaySpan } from '../../types.ts';
import { CALENDAR_SPANS_MAX, formatEpochDay } from '../calendar-content.ts';
import type { CalendarEntry, ParsedEntries } from './calendar-entry.ts';
import { type CalendarResult, refuseCalendar } from './calendar-error.ts';
import { parseDayList } from './day-list.ts';
import { parseICalendar } from './icalendar.ts';
import { parseJsonCalendar } from './json-calendar.ts';
import { type EventFilters, type SelectedCalendar, selectEvents } from './select-events.ts';

const BYTES_MAX = 1_024 * 1_024;
/** How many years ahead recurring events are expanded. */
const YEARS_AHEAD = 10;
/** Detects missing line breaks, which `curl -d @FILE` strips. */
const JOINED_LINES = /^BEGIN:VCALENDAR[A-Z]|\d-\d\d-\d{6}-\d\d-/;
/** A Western name loses single letters. Other scripts lose whole words, such as the label that marks a workday. */
const GARBLED_WORD = /\uFFFD(?:\P{ASCII}|[@-~]\uFFFD)/u;

/**
 * Parses a holiday calendar. The format is detected from the content: JSON, a list with one day or range per line, or
 * iCalendar (RFC 5545). An unreadable line or event rejects the entire calendar, so that no holiday is silently lost.
 * Days before 1 January of last year are dropped, and one day must be in the future, unless `keepsPast` is set.
 */
export function parseCalendar(
  bytes: Uint8Array,
  nowMs: number,
  filters: EventFilters = { include: [], exclude: [] },
  keepsPast = false,
  encoding = 'utf-8',
): CalendarResult<SelectedCalendar> {
  if (bytes.length > BYTES_MAX)
    return refuseCalendar('the calendar is larger than 1 MiB: remove the days that are in the past');
  const joined = joinSplitCharacters(bytes);
  const unicode = decodeText(joined);
  // `encoding` is for a file that is not Unicode: some HTTP libraries declare Latin-1 for every body.
  const text = normalizeLineEndings(findUndecodable(unicode, joined) === null ? unicode : decodeText(bytes, encoding));
  const result = parseText(text, nowMs, filters, keepsPast);
  // A client that decoded the file itself has already replaced the invalid bytes with U+FFFD.
  const garbledAt = text.indexOf('\uFFFD');
  if (garbledAt < 0 || text.includes('\0')) return result;
  const line = text.slice(0, garbledAt).split('\n').length;
  const warning = `line ${line} is not UTF-8, so its text is garbled: save the file as UTF-8, or set its encoding (such as gbk, windows-1251 or shift_jis) with --encoding or the charset of Content-Type`;
  if (!result.ok) return refuseCalendar(`${result.error.message}; ${warning}`);
  // The stored names in an export mark no day.
  const json = tryParseJson(text);
  const labels = isRecord(json) ? JSON.stringify({ ...json, events: null }) : text;
  if (filters.include.length + filters.exclude.length > 0 || GARBLED_WORD.test(labels)) return refuseCalendar(warning);
  return ok({ ...result.value, warnings: [warning, ...result.value.warnings] });
}

function parseText(
  text: string,
  nowMs: number,
  filters: EventFilters,
  keepsPast: boolean,
): CalendarResult<SelectedCalendar> {
  if (JOINED_LINES.test(text))
    return refuseCalendar('the line breaks are missing: curl keeps them with --data-binary @FILE');
  const now = new Date(nowMs);
  const window: DaySpan = {
    fromDay: Date.UTC(now.getUTCFullYear() - 1, 0, 1) / DAY_MS,
    throughDay: Date.UTC(now.getUTCFullYear() + YEARS_AHEAD, now.getUTCMonth(), now.getUTCDate()) / DAY_MS,
  };
  // UTC-12 is the last time zone in which a day ends.
  const today = Math.floor(nowMs / DAY_MS - 0.5);
  const parsed = parseEntries(text, window, today);
  if (!parsed.ok) return parsed;
  const { entries, order } = parsed.value;
  const selected = selectEvents(
    entries.map((entry) => (keepsPast ? entry : dropDaysBefore(entry, window.fromDay))),
    filters,
  );
  if (!selected.ok) return selected;
  const { daysOff, workdays, warnings } = selected.value;
  const lastDay = findLastDay([...daysOff, ...workdays]);
  if (keepsPast ? lastDay === -Infinity : lastDay < today)
    return refuseCalendar(describeMissingDays(findLastDay(entries.flatMap(({ days }) => days)), today, warnings));
  const count = Math.max(daysOff.length, workdays.length);
  const notes = order === null ? [] : [`dates were read with the ${order.first} first, as in ${order.example}`];
  if (count <= CALENDAR_SPANS_MAX) return ok({ ...selected.value, warnings: [...notes, ...warnings] });
  return refuseCalendar(
    `the calendar has ${count} separate days or ranges, and at most ${CALENDAR_SPANS_MAX} are allowed: remove the days that repeat every week, and choose the weekdays in the schedule`,
  );
}

/** RFC 5545 folds lines by bytes, so a fold can split a UTF-8 character. This moves the fold after the character. */
function joinSplitCharacters(bytes: Uint8Array): Uint8Array {
  // UTF-16 has zero bytes, and could match by chance.
  if (bytes.includes(0)) return bytes;
  const raw = Buffer.from(bytes).toString('latin1');
  return Buffer.from(raw.replace(/(?<=[\x80-\xff])(\r?\n[ \t])([\x80-\xbf]{1,3})/g, '$2$1'), 'latin1');
}

const findLastDay = (days: readonly DaySpan[]): number =>
  days.reduce((last, { throughDay }) => Math.max(last, throughDay), -Infinity);

const dropDaysBefore = (entry: CalendarEntry, firstDay: number): CalendarEntry => ({
  ...entry,
  days: entry.days
    .filter(({ throughDay }) => throughDay >= firstDay)
    .map(({ fromDay, throughDay }) => ({ fromDay: Math.max(fromDay, firstDay), throughDay })),
});

/** `lastDay` includes the omitted events. */
function describeMissingDays(lastDay: number, today: number, warnings: readonly string[]): string {
  if (lastDay === -Infinity) return 'the calendar has no days: add one, such as 2027-12-24';
  if (lastDay < today)
    return `all days of the calendar are in the past: the last one was ${formatEpochDay(lastDay)}, so send a newer calendar`;
  const cause = warnings.length === 0 ? 'each is marked as an observance, or filtered out' : warnings.join(', and ');
  return `all future events are omitted (${cause}): change the include and exclude patterns`;
}

function parseEntries(text: string, window: DaySpan, today: number): CalendarResult<ParsedEntries> {
  if (text.trim() === '') return refuseCalendar('the calendar is empty: send at least one day, such as 2027-12-24');
  if (text.includes('\0'))
    return refuseCalendar(
      'this is not a text file: unpack an archive, or save a spreadsheet as CSV. If it is text, it is not UTF-8: save it as UTF-8, or set its encoding (such as utf-16le) with --encoding or the charset of Content-Type',
    );
  if (/^\s*</.test(text))
    return refuseCalendar('this is a web page, not a calendar: download the file that it links to');
  if (/^BEGIN:V/im.test(text.replace(/\n[ \t]/g, ''))) {
    const events = parseICalendar(text.replace(/^[ \t]+/, ''), window, today);
    return events.ok ? ok({ entries: events.value, order: null }) : events;
  }
  // Detect JSON even after a comment or a Markdown code fence. The JSON error message then advises removing them.
  const first = text.split('\n').find((line) => !/^\s*(?:#|\/\/|```|$)/.test(line)) ?? '';
  return /^\s*[[{]/.test(first) ? parseJsonCalendar(text) : parseDayList(text);
}
