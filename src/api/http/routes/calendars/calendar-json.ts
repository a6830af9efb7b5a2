import { Type } from 'typebox';
import {
  type CalendarContent,
  decodeCalendar,
  findLastCalendarDate,
  formatDaySpan,
} from '../../../../schedule/calendars/calendar-content.ts';
import { stripCalendarNamespace } from '../../../../schedule/calendars/calendars.ts';
import { closedObject, enumSchema, nullable, optionalArray, optionalString } from '../../../admin/schema-builders.ts';
import type { BodyOf } from '../../responses/checked-json.ts';

/** The JSON form of a calendar, and its schema. */

const dayList = (description: string) => Type.Array(Type.String(), { description });

export const calendarFields = {
  name: Type.String({ description: 'The name of the calendar.' }),
  namespace: nullable('string', 'The namespace whose tasks can use the calendar. Null if all tasks can use it.'),
  days: dayList('Days off such as `2027-01-01`, and ranges such as `2027-12-24/2027-12-26`.'),
  workdays: Type.Optional(dayList('Extra workdays, such as a working Saturday. Absent if there are none.')),
  events: optionalArray(
    closedObject({
      name: Type.String({ description: 'The name in the uploaded file.' }),
      kind: enumSchema(['day_off', 'workday', 'omitted'], 'An omitted event does not affect any task.'),
      reason: optionalString('Why the event was omitted.'),
      days: dayList('The days of all events with this name.'),
    }),
    { description: 'The named and the omitted events. Absent if there are none.' },
  ),
  last_day: Type.String({ description: 'The last day off or extra workday in the calendar.' }),
};

export const calendarSchema = closedObject(calendarFields);

/** `uploaded` replaces the stored events, which may be truncated. */
export function toCalendarJson(
  qualifiedName: string,
  stored: string,
  uploaded?: CalendarContent['events'],
): BodyOf<typeof calendarSchema> {
  const { daysOff, workdays, events: storedEvents } = decodeCalendar(stored);
  const events = (uploaded ?? storedEvents).map((event) => ({ ...event, days: event.days.map(formatDaySpan) }));
  return {
    name: stripCalendarNamespace(qualifiedName),
    namespace: qualifiedName.includes('/') ? qualifiedName.slice(0, qualifiedName.indexOf('/')) : null,
    days: daysOff.map(formatDaySpan),
    workdays: workdays.length === 0 ? undefined : workdays.map(formatDaySpan),
    events: events.length === 0 ? undefined : events,
    last_day: findLastCalendarDate(stored),
  };
}
