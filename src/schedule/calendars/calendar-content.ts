import { DAY_MS } from '../../lib/base/time-units.ts';
import type { DaySpan } from '../types.ts';
import { mergeDaySpans } from './days-off.ts';

/**
 * The content of a holiday calendar, and its stored form `DAYS_OFF[;WORKDAYS[;EVENTS]]`. Entry version 9 has only the
 * first part, such as `2027-01-01,2027-12-24/2027-12-26`.
 */

const EVENT_KINDS = ['day_off', 'workday', 'omitted'] as const;

/** The events of a calendar file that share a name, a kind and a reason. They do not affect scheduling. */
export interface CalendarEvent {
  readonly name: string;
  readonly kind: (typeof EVENT_KINDS)[number];
  /** Why the event was omitted, or why it is a workday. */
  readonly reason?: string;
  readonly days: readonly DaySpan[];
}

export interface CalendarContent {
  readonly daysOff: readonly DaySpan[];
  /** Days that are workdays on any weekday, unless they are also days off. */
  readonly workdays: readonly DaySpan[];
  readonly events: readonly CalendarEvent[];
}

/** The maximum number of ranges in `daysOff`, and in `workdays`. The parsers enforce it. */
export const CALENDAR_SPANS_MAX = 1_000;
/** Longer event names and reasons are truncated. */
export const CALENDAR_EVENT_TEXT_CHARS_MAX = 80;
/** The size of one calendar's stored events. A yearly event takes about 70 characters for ten years. */
export const CALENDAR_EVENTS_CHARS_MAX = 16_000;

const RADIX = 36;

export const formatEpochDay = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);
const parseEpochDay = (date: string): number => Date.parse(`${date}T00:00:00Z`) / DAY_MS;

/** Formats a single day, or an inclusive range of days. */
export const formatDaySpan = ({ fromDay, throughDay }: DaySpan): string =>
  fromDay === throughDay ? formatEpochDay(fromDay) : `${formatEpochDay(fromDay)}/${formatEpochDay(throughDay)}`;

const serializeCalendarDays = (days: readonly DaySpan[]): string => days.map(formatDaySpan).join(',');

export const parseCalendarDays = (days: string): readonly DaySpan[] =>
  splitList(days, ',').map((span) => {
    const [from = '', through = from] = span.split('/');
    return { fromDay: parseEpochDay(from), throughDay: parseEpochDay(through) };
  });

const splitList = (text: string, separator: string): readonly string[] => (text === '' ? [] : text.split(separator));

/**
 * Returns the stored form. Days are sorted and merged. Events keep their order, and those beyond
 * `CALENDAR_EVENTS_CHARS_MAX` are dropped.
 */
export function encodeCalendar({ daysOff, workdays, events }: CalendarContent): string {
  const lines: string[] = [];
  let chars = 0;
  for (const line of events.map(encodeEvent)) {
    chars += line.length + 1;
    if (chars > CALENDAR_EVENTS_CHARS_MAX) break;
    lines.push(line);
  }
  const [off = '', extra = ''] = [daysOff, workdays].map((days) => serializeCalendarDays(mergeDaySpans(days)));
  return joinParts(off, extra, lines.join('\n'));
}

export function decodeCalendar(stored: string): CalendarContent {
  const [daysOff, workdays, events] = splitParts(stored);
  return {
    daysOff: parseCalendarDays(daysOff),
    workdays: parseCalendarDays(workdays),
    events: splitList(events, '\n').map(decodeEvent),
  };
}

/** Returns the stored form without the events, which is the part that affects scheduling. */
export function stripCalendarEvents(stored: string): string {
  const [daysOff, workdays] = splitParts(stored);
  return joinParts(daysOff, workdays, '');
}

/** Returns the last day off or workday as a date. Omitted events do not count. */
export function findLastCalendarDate(stored: string): string {
  const [daysOff, workdays] = splitParts(stored);
  const lastOff = daysOff.slice(-10);
  const lastWorkday = workdays.slice(-10);
  // biome-ignore lint/complexity/useMathMinMax: these are strings.
  return lastOff > lastWorkday ? lastOff : lastWorkday;
}

function joinParts(daysOff: string, workdays: string, events: string): string {
  if (events !== '') return `${daysOff};${workdays};${events}`;
  return workdays === '' ? daysOff : `${daysOff};${workdays}`;
}

function splitParts(stored: string): readonly [daysOff: string, workdays: string, events: string] {
  const [daysOff = '', workdays = ''] = stored.split(';', 2);
  return [daysOff, workdays, stored.slice(daysOff.length + workdays.length + 2)];
}

/** Control characters become spaces, because tabs and line breaks are the separators. */
const normalizeText = (text: string): string =>
  text
    .replace(/\p{Cc}+/gu, ' ')
    .slice(0, CALENDAR_EVENT_TEXT_CHARS_MAX)
    .toWellFormed();

/** Each range is its distance from the previous range and, after a `+`, its further days, both in base 36. */
function encodeEvent({ name, kind, reason = '', days }: CalendarEvent): string {
  const spans = mergeDaySpans(days).map(({ fromDay, throughDay }, index, all) => {
    const distance = (fromDay - (all[index - 1]?.fromDay ?? 0)).toString(RADIX);
    return throughDay === fromDay ? distance : `${distance}+${(throughDay - fromDay).toString(RADIX)}`;
  });
  return [EVENT_KINDS.indexOf(kind), normalizeText(name), normalizeText(reason), spans.join(',')].join('\t');
}

function decodeEvent(line: string): CalendarEvent {
  const [kind, name = '', reason = '', spans = ''] = line.split('\t');
  let fromDay = 0;
  const days = splitList(spans, ',').map((span) => {
    const [distance = '0', furtherDays = '0'] = span.split('+');
    fromDay += Number.parseInt(distance, RADIX);
    return { fromDay, throughDay: fromDay + Number.parseInt(furtherDays, RADIX) };
  });
  return { name, kind: EVENT_KINDS[Number(kind)] ?? 'omitted', ...(reason === '' ? {} : { reason }), days };
}
