import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CALENDAR_EVENT_TEXT_CHARS_MAX,
  CALENDAR_EVENTS_CHARS_MAX,
  type CalendarContent,
  decodeCalendar,
  encodeCalendar,
  findLastCalendarDate,
  parseCalendarDays,
  stripCalendarEvents,
} from '../../../src/schedule/calendars/calendar-content.ts';

const DAYS = '2027-01-01,2027-12-24/2027-12-26';
const daysOff = parseCalendarDays(DAYS);

test('a calendar without workdays and events keeps the stored form of entry version 9', () => {
  const content = { daysOff, workdays: [], events: [] };
  assert.equal(encodeCalendar(content), DAYS);
  assert.deepEqual(decodeCalendar(DAYS), content);
});

test('workdays and events survive encoding, and omitted events do not extend a calendar', () => {
  const workdays = parseCalendarDays('2028-01-08');
  const content: CalendarContent = {
    daysOff,
    workdays,
    events: [
      { name: 'a;b, "c" + 春节', kind: 'day_off', days: daysOff },
      { name: '', kind: 'workday', days: workdays },
      { name: 'Groundhog Day', kind: 'omitted', reason: 'observance; US', days: parseCalendarDays('2030-02-02') },
    ],
  };
  const stored = encodeCalendar(content);
  assert.deepEqual(decodeCalendar(stored), content);
  assert.equal(stripCalendarEvents(stored), `${DAYS};2028-01-08`);
  assert.equal(findLastCalendarDate(stored), '2028-01-08');
  const onlyWorkdays = { daysOff: [], workdays, events: [] };
  assert.deepEqual(decodeCalendar(encodeCalendar(onlyWorkdays)), onlyWorkdays);
});

test('event names are bounded, and cannot contain the separators', () => {
  const event = { name: `a\t\nb${'x'.repeat(500)}`, kind: 'day_off', days: daysOff } as const;
  const stored = encodeCalendar({ daysOff, workdays: [], events: new Array(1_000).fill(event) });
  assert.ok(stored.length <= DAYS.length + 2 + CALENDAR_EVENTS_CHARS_MAX);
  const decoded = decodeCalendar(stored);
  assert.deepEqual(decoded.daysOff, daysOff);
  assert.deepEqual(decoded.events.at(-1), { ...event, name: 'a b'.padEnd(CALENDAR_EVENT_TEXT_CHARS_MAX, 'x') });
});
