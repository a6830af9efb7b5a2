import { Type } from 'typebox';
import { closedObject, countSchema, nullable } from '../../../admin/schema-builders.ts';
import {
  type CalendarContent,
  decodeCalendar,
  findLastCalendarDate,
  formatDaySpan,
} from '../../../schedule/calendar-content.ts';
import { stripCalendarNamespace } from '../../../schedule/calendars.ts';
import { enumSchema } from '../../requests/task-schema.ts';
import { taskReferenceSchema } from '../../responses/schemas.ts';
import { MOVED_RUNS_DAYS, MOVED_RUNS_LISTED_MAX } from './calendar-moved-runs.ts';

/** The JSON form of a calendar, and its schemas. */

const dayList = (description: string) => Type.Array(Type.String(), { description });

export const calendarFields = {
  name: Type.String({ description: 'The name of the calendar.' }),
  namespace: nullable('string', 'The namespace whose tasks can use the calendar. Null if all tasks can use it.'),
  days: dayList('Days off such as `2027-01-01`, and ranges such as `2027-12-24/2027-12-26`.'),
  workdays: Type.Optional(dayList('Extra workdays, such as a working Saturday. Absent if there are none.')),
  events: Type.Optional(
    Type.Array(
      closedObject({
        name: Type.String({ description: 'The name in the uploaded file.' }),
        kind: enumSchema(['day_off', 'workday', 'omitted'], 'An omitted event does not affect any task.'),
        reason: Type.Optional(Type.String({ description: 'Why the event was omitted.' })),
        days: dayList('The days of all events with this name.'),
      }),
      { description: 'The named and the omitted events. Absent if there are none.' },
    ),
  ),
  last_day: Type.String({ description: 'The last day off or extra workday in the calendar.' }),
};

export const movedRunsSchema = closedObject(
  {
    count: countSchema('The runs of one task on one day count as one.'),
    items: Type.Array(
      closedObject({
        task: taskReferenceSchema,
        nominal_at: Type.String({ description: 'The nominal time of the first run of that day.' }),
        from: nullable('string', 'The due time before the change. Null if the run was skipped.'),
        to: nullable('string', 'The due time after the change. Null if the run is skipped.'),
      }),
      { description: `The earliest ${MOVED_RUNS_LISTED_MAX} of them.` },
    ),
    incomplete: Type.Optional(Type.Literal(true, { description: 'True if not all tasks could be checked.' })),
  },
  {
    description: `The runs of the next ${MOVED_RUNS_DAYS} days that the change moves, skips or restores. Absent if there are none.`,
  },
);

/** `uploaded` replaces the stored events, which may be truncated. */
export function toCalendarJson(qualifiedName: string, stored: string, uploaded?: CalendarContent['events']) {
  const { daysOff, workdays, events: storedEvents } = decodeCalendar(stored);
  const events = (uploaded ?? storedEvents).map((event) => ({ ...event, days: event.days.map(formatDaySpan) }));
  return {
    name: stripCalendarNamespace(qualifiedName),
    namespace: qualifiedName.includes('/') ? qualifiedName.slice(0, qualifiedName.indexOf('/')) : null,
    days: daysOff.map(formatDaySpan),
    ...(workdays.length === 0 ? {} : { workdays: workdays.map(formatDaySpan) }),
    ...(events.length === 0 ? {} : { events }),
    last_day: findLastCalendarDate(stored),
  };
}
