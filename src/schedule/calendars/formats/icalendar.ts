import { ok } from '../../../lib/base/result.ts';
import { DAY_MS } from '../../../lib/base/time-units.ts';
import type { DaySpan } from '../../types.ts';
import type { CalendarEntry } from './calendar-entry.ts';
import { type CalendarResult, refuseCalendar, truncateForMessage } from './calendar-error.ts';
import {
  type EventComponent,
  findProperties,
  findTexts,
  type Property,
  propertyValue,
  splitEvents,
} from './content-lines.ts';
import { DAY_SEC, type DateTimeValue, localDay, parseDateTime, parseDurationSec } from './date-values.ts';
import { findMarker, stripGoogleHint } from './event-markers.ts';
import { expandRule, parseRule, passesFilters } from './recurrence.ts';

/** Parser for the all-day events of iCalendar files (RFC 5545). */

/**
 * Maximum number of days scanned to expand all recurring events of a file. A yearly holiday scans about 400 days, and a
 * rule for every weekend 4,500.
 */
const SCANNED_DAYS_MAX = 250_000;
const EVENT_DAYS_MAX = 3_653;
const HOUR_SEC = 3_600;
/** Every UTC offset is a multiple of 15 minutes. */
const OFFSET_STEP_SEC = 900;

interface Expansion {
  /** Recurring events are expanded within these days. */
  readonly window: DaySpan;
  readonly budget: { days: number };
  /** By UID, the occurrences that an event with a RECURRENCE-ID replaces. */
  readonly replaced: ReadonlyMap<string, ReadonlySet<number>>;
}

/**
 * Parses the events of a file. An unreadable event is ignored if it ended before `today`. Otherwise its entry has a
 * `problem`, which rejects the upload unless the event is excluded or omitted. An event with a time of day counts as
 * unreadable.
 */
export function parseICalendar(text: string, window: DaySpan, today: number): CalendarResult<readonly CalendarEntry[]> {
  const events = splitEvents(text);
  if (!events.ok) return events;
  const replaced = new Map<string, Set<number>>();
  for (const event of events.value) {
    const days = parseDayProperty(event, 'RECURRENCE-ID');
    for (const day of days.ok ? days.value : []) replaced.getOrInsert(uidOf(event), new Set()).add(day);
  }
  const expansion: Expansion = { window, budget: { days: SCANNED_DAYS_MAX }, replaced };
  const entries: CalendarEntry[] = [];
  for (const event of events.value) {
    const entry = readEntry(event, expansion);
    if (entry !== null && (entry.problem === undefined || !hasEnded(event, today, expansion))) entries.push(entry);
    if (expansion.budget.days < 0)
      return refuseCalendar('the calendar has too many recurring events: save them as single days');
  }
  return ok(entries);
}

const firstValue = (event: EventComponent, name: string): string =>
  findProperties(event, name).map(propertyValue)[0] ?? '';
const uidOf = (event: EventComponent): string => findTexts(event, 'UID')[0] ?? '';
const nameOf = (event: EventComponent): string => (findTexts(event, 'SUMMARY')[0] ?? '').replaceAll('\n', ' ').trim();

/** Returns null for a cancelled event. */
function readEntry(event: EventComponent, expansion: Expansion): CalendarEntry | null {
  const replacedDays = parseDayProperty(event, 'RECURRENCE-ID');
  if (replacedDays.ok && firstValue(event, 'STATUS') === 'CANCELLED') return null;
  const read = replacedDays.ok ? expandEvent(event, expansion) : replacedDays;
  const start = parseDateTime(firstValue(event, 'DTSTART'));
  const startDays = start === null ? [] : [{ fromDay: start.day, throughDay: start.day }];
  const days = read.ok ? read.value : startDays;
  const description = findTexts(event, 'DESCRIPTION')[0] ?? '';
  const categories = findTexts(event, 'CATEGORIES').flatMap((list) => list.split(',').map((one) => one.trim()));
  const texts = { name: nameOf(event), description, categories };
  const marker = findMarker(texts, days, firstValue(event, 'X-APPLE-SPECIAL-DAY'));
  const entry = { ...texts, description: stripGoogleHint(description), marker, days };
  return read.ok || (marker?.kind === 'workday' && hasOfficeHours(event))
    ? entry
    : { ...entry, problem: read.error.message };
}

/** Whether an event takes place once, within one day. Some feeds list a make-up workday with its office hours. */
function hasOfficeHours(event: EventComponent): boolean {
  const start = parseDateTime(firstValue(event, 'DTSTART'));
  const end = firstValue(event, 'DTEND');
  const isSingle = ['RRULE', 'RDATE'].every((name) => firstValue(event, name) === '');
  const isShort = (parseDurationSec(firstValue(event, 'DURATION')) ?? 0) < DAY_SEC;
  return start !== null && isSingle && isShort && (end === '' || parseDateTime(end)?.day === start.day);
}

/** Whether an unreadable event is certainly over. A mistyped date counts as the end of its year. */
function hasEnded(event: EventComponent, today: number, { window, budget }: Expansion): boolean {
  const latestDayOf = (value: string): number => {
    const [year] = /^(?:19|20)\d\d/.exec(value) ?? [];
    return parseDateTime(value)?.day ?? (year === undefined ? Infinity : Date.UTC(Number(year), 11, 31) / DAY_MS);
  };
  const valuesOf = (name: string) => findProperties(event, name).map(propertyValue);
  if (valuesOf('RECURRENCE-ID').length > 0 && /RANGE=/i.test(findProperties(event, 'RECURRENCE-ID')[0]?.text ?? ''))
    return false;
  const startDay = latestDayOf(firstValue(event, 'DTSTART') || firstValue(event, 'DTEND'));
  if (startDay >= today) return false;
  const lastOfRule = (value: string): number => {
    const [, until] = /UNTIL=([^;]*)/.exec(value) ?? [];
    if (until !== undefined) return latestDayOf(until);
    const rule = parseRule(value, startDay);
    if (rule === null || rule === 'within-days' || rule.count === Infinity) return Infinity;
    return expandRule(rule, startDay, window, budget).at(-1) ?? startDay;
  };
  const listed = [...valuesOf('RDATE'), ...valuesOf('RECURRENCE-ID')].flatMap((list) => list.split(','));
  const starts = [startDay, ...listed.map(latestDayOf), ...valuesOf('RRULE').map(lastOfRule)];
  const end = firstValue(event, 'DTEND');
  const length =
    end === '' ? (parseDurationSec(firstValue(event, 'DURATION')) ?? 0) / DAY_SEC : latestDayOf(end) - startDay;
  return starts.every((day) => day + Math.max(0, length) < today);
}

/** Describes an event for an error message, such as `"New Year" in line 12`. */
function describeEvent(event: EventComponent, { line }: { readonly line: number }): string {
  const name = nameOf(event);
  return `${name === '' ? 'the event' : `"${truncateForMessage(name)}"`} in line ${line}`;
}

const invalidPropertyError = (event: EventComponent, property: Property) =>
  refuseCalendar(
    `${describeEvent(event, property)} has ${truncateForMessage(property.text)}, which cannot be read: correct it, or exclude the event`,
  );

const timeOfDayError = (event: EventComponent, property: Property) =>
  refuseCalendar(
    `${describeEvent(event, property)} has a time of day: only all-day events are supported, so remove this event or exclude it`,
  );

/** Parses the days listed in a property such as EXDATE. */
function parseDayProperty(event: EventComponent, name: string): CalendarResult<readonly number[]> {
  const days: number[] = [];
  for (const property of findProperties(event, name)) {
    for (const value of propertyValue(property).split(',')) {
      const moment = parseDateTime(value);
      if (moment === null || /RANGE=/i.test(property.text)) return invalidPropertyError(event, property);
      if (moment.zone === 'local' && moment.second !== 0) return timeOfDayError(event, property);
      days.push(localDay(moment));
    }
  }
  return ok(days);
}

function expandEvent(
  event: EventComponent,
  { window, budget, replaced }: Expansion,
): CalendarResult<readonly DaySpan[]> {
  const [start] = findProperties(event, 'DTSTART');
  if (start === undefined)
    return refuseCalendar(`${describeEvent(event, event)} has no DTSTART: add one, or exclude the event`);
  const from = parseDateTime(propertyValue(start));
  if (from === null) return invalidPropertyError(event, start);
  const canBeMidnight = from.zone === 'UTC' ? from.second % OFFSET_STEP_SEC === 0 : from.second === 0;
  if (!canBeMidnight) return timeOfDayError(event, start);
  const length = eventLengthDays(event, start, from);
  if (!length.ok) return length;
  const added = parseDayProperty(event, 'RDATE');
  const excepted = parseDayProperty(event, 'EXDATE');
  if (!added.ok) return added;
  if (!excepted.ok) return excepted;
  const [exceptedRule] = findProperties(event, 'EXRULE');
  if (exceptedRule !== undefined) return invalidPropertyError(event, exceptedRule);
  const startDay = localDay(from);
  const days = new Set([startDay, ...added.value]);
  for (const property of findProperties(event, 'RRULE')) {
    const rule = parseRule(propertyValue(property), startDay);
    if (rule === null) return invalidPropertyError(event, property);
    if (rule === 'within-days') return timeOfDayError(event, property);
    // With a start in UTC, the filters of a rule name either the local day or the UTC day before it.
    const shift = passesFilters(rule, startDay) ? 0 : startDay - from.day;
    const range = { ...window, fromDay: window.fromDay - length.value - shift };
    for (const day of expandRule({ ...rule, untilDay: rule.untilDay - shift }, startDay - shift, range, budget))
      days.add(day + shift);
  }
  for (const day of excepted.value) days.delete(day);
  const others = firstValue(event, 'RECURRENCE-ID') === '' ? replaced.get(uidOf(event)) : undefined;
  const remaining = [...days].filter((day) => others?.has(day) !== true);
  return ok(remaining.map((fromDay) => ({ fromDay, throughDay: fromDay + length.value - 1 })));
}

/** Returns the length of an event in days. */
function eventLengthDays(event: EventComponent, start: Property, from: DateTimeValue): CalendarResult<number> {
  const [end = findProperties(event, 'DURATION')[0]] = findProperties(event, 'DTEND');
  // Without an end, a date lasts one day and a date-time has no duration.
  if (end === undefined) return from.zone === null ? ok(1) : timeOfDayError(event, start);
  const value = propertyValue(end);
  const through = parseDateTime(value);
  const seconds =
    through === null ? parseDurationSec(value) : (through.day - from.day) * DAY_SEC + through.second - from.second;
  if (seconds === null) return invalidPropertyError(event, end);
  if (seconds < 0) return refuseCalendar(`${describeEvent(event, end)} ends before it begins: correct its days`);
  // Some generators use the last day itself as the end, and others its last minute or second.
  if (from.zone === null && seconds === 0) return ok(1);
  // A start without a time makes the event all-day, even if its end is an instant of the same day.
  if (from.zone === null && through?.day === from.day) return ok(1);
  const days = Math.round(seconds / DAY_SEC);
  if (days > EVENT_DAYS_MAX)
    return refuseCalendar(`${describeEvent(event, end)} lasts more than ten years: correct its end`);
  // In UTC, local days that include a clock change are an hour shorter or longer.
  const isWhole = (from.zone === 'UTC' ? [0, -HOUR_SEC, HOUR_SEC] : [0]).some((changeSec) => {
    const missingSec = days * DAY_SEC + changeSec - seconds;
    return missingSec >= 0 && missingSec <= 60;
  });
  return days > 0 && isWhole ? ok(days) : timeOfDayError(event, end);
}
