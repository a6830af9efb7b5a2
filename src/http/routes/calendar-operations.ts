import { Type } from 'typebox';
import type { Clock } from '../../clock.ts';
import type { ReadOutcome, SchedulerNode } from '../../node/api.ts';
import { namespaceRefusal } from '../../node/restricted-node.ts';
import { qualifyCalendarName, serializeCalendarDays, stripCalendarNamespace } from '../../schedule/calendars.ts';
import type { Calendars } from '../../schedule/types.ts';
import { CALENDAR_NAME_PATTERN, DAYS_PATTERN } from '../../tasks/fields/kinds.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { describeTaskName } from '../../tasks/task-name.ts';
import {
  type ApiError,
  apiError,
  failedOperation,
  fieldError,
  refusalError,
  unavailableError,
} from '../answers/api-error.ts';
import type { Answer, ApiContext, Operation } from '../operation.ts';
import { readCalendar } from '../requests/calendar-days.ts';

/** Calendars of days off, which tasks can name. */

const closed = { additionalProperties: false } as const;
const name = Type.String({ description: 'The name of the calendar.' });
const days = Type.Array(Type.String(), {
  description: 'Days such as `2027-01-01`, and ranges such as `2027-12-24/2027-12-26`.',
});
const calendar = {
  name,
  namespace: Type.Unsafe<string | null>({
    type: ['string', 'null'],
    description: 'The namespace whose tasks see it. Null if all tasks do.',
  }),
  days,
  last_day: Type.String({ description: 'After this day, the calendar says nothing any more.' }),
};
const params = {
  name: Type.String({
    pattern: CALENDAR_NAME_PATTERN,
    description: 'A letter, and up to 63 letters, digits, dots, hyphens and underscores.',
  }),
};

const calendarJson = (whole: string, text: string) => ({
  name: stripCalendarNamespace(whole),
  namespace: whole.includes('/') ? whole.slice(0, whole.indexOf('/')) : null,
  days: text.split(','),
  last_day: text.slice(-10),
});

/** A list shows what was acknowledged before, also on a node that is a little behind. */
async function calendarsOf(node: SchedulerNode): Promise<Calendars | ApiError> {
  const read = await node.readTask({ key: 'none' });
  return read.ok ? node.calendars().days : unavailableError(read.reason, read.retryAfterMs);
}

const isError = (read: Calendars | ApiError): read is ApiError => 'failed' in read && typeof read.failed === 'boolean';

/** Days off concern all tasks that name them, so a token for some tasks cannot change them. */
function refuseChange({ caller: { tags, namespace } }: ApiContext, named: string | undefined): ApiError | null {
  if (tags !== null) return apiError('forbidden', 'a calendar is for all tasks, and your token only reaches some');
  return namespace !== null && named === undefined ? refusalError(namespaceRefusal(namespace)) : null;
}

const FOLLOWED_LOOK_MS = 10;
const FOLLOWED_MAX_MS = 2_000;

/** The next runs move right after the change. Whoever asks for them after this answer sees the new times. */
async function untilFollowed(node: SchedulerNode, clock: Clock, whole: string): Promise<void> {
  const untilMs = clock.monotonicMs() + FOLLOWED_MAX_MS;
  while (node.calendars().changing.includes(whole) && clock.monotonicMs() < untilMs)
    await new Promise<void>((looked) => clock.setTimer(FOLLOWED_LOOK_MS, looked));
}

const setCalendar: Operation = {
  id: 'setCalendar',
  method: 'PUT',
  path: '/v1/calendars/{name}',
  params,
  summary: 'Create or replace a calendar of days off; the next runs of its tasks move at once',
  body: Type.Array(Type.String({ pattern: DAYS_PATTERN }), {
    minItems: 1,
    maxItems: 1_000,
    description:
      'Days that exist, such as `2027-01-01`, and ranges with the earlier day first, such as `2027-12-24/2027-12-26`. At least one is in the future.',
  }),
  file: {
    'text/calendar': 'An .ics file with all-day events. Repeated ones count for ten years.',
    'text/plain': 'One day or range in each line.',
  },
  success: {
    status: 200,
    description: 'The calendar as it is kept. Days before last year are left out.',
    schema: Type.Object(
      { ...calendar, changed: Type.Boolean({ description: 'False if it had these days already.' }) },
      closed,
    ),
  },
  errors: ['operation_refused', 'feature_level_too_low', 'outcome_unknown'],
  async handle({ params: { name: plain = '', namespace }, file }, context) {
    const { node, asked, clock } = context;
    const refusal = refuseName(plain) ?? refuseChange(context, namespace);
    if (refusal !== null) return refusal;
    if (file === undefined || file.length === 0)
      return apiError('body_missing', 'Send a list of days, or an .ics file, as the body.');
    const read = readCalendar(file, clock.nowMs());
    if (!read.ok) return fieldError('validation_failed', '', read.error.message);
    const whole = qualifyCalendarName(namespace, plain);
    const text = serializeCalendarDays(read.value);
    const outcome = await node.operate({ type: 'set-calendar', name: whole, days: text }, asked, null);
    if (outcome.outcome !== 'done') return failedOperation(outcome);
    await untilFollowed(node, clock, whole);
    return { status: 200, body: JSON.stringify({ ...calendarJson(whole, text), changed: outcome.changed }) };
  },
};

const refuseName = (plain: string): ApiError | null =>
  new RegExp(CALENDAR_NAME_PATTERN).test(plain)
    ? null
    : fieldError(
        'validation_failed',
        '/name',
        'must begin with a letter, and have up to 63 more letters, digits, . - _',
      );

const notFound = (plain: string): ApiError =>
  apiError('calendar_not_found', `there is no calendar ${JSON.stringify(plain)}`);

const listCalendars: Operation = {
  id: 'listCalendars',
  method: 'GET',
  path: '/v1/calendars',
  summary: 'List the calendars of days off that tasks can name',
  success: {
    status: 200,
    description: 'All calendars that tasks here can name, sorted by name.',
    schema: Type.Object({ items: Type.Array(Type.Object(calendar, closed)) }, closed),
  },
  errors: ['validation_failed'],
  async handle({ params: { namespace } }, { node }) {
    const known = await calendarsOf(node);
    if (isError(known)) return known;
    const isSeen = (whole: string): boolean => !whole.includes('/') || whole.startsWith(`${namespace}/`);
    const items = Object.entries(known).flatMap(([whole, text]) => (isSeen(whole) ? [calendarJson(whole, text)] : []));
    items.sort((one, other) => (one.name < other.name ? -1 : 1));
    return { status: 200, body: JSON.stringify({ items }) };
  },
};

const readOneCalendar: Operation = {
  id: 'getCalendar',
  method: 'GET',
  path: '/v1/calendars/{name}',
  params,
  summary: 'Show the days of a calendar',
  success: { status: 200, description: 'The calendar.', schema: Type.Object(calendar, closed) },
  errors: ['calendar_not_found', 'validation_failed'],
  async handle({ params: { name: plain = '', namespace } }, { node }) {
    const known = await calendarsOf(node);
    if (isError(known)) return known;
    const whole = [qualifyCalendarName(namespace, plain), plain].find((one) => Object.hasOwn(known, one));
    const text = whole === undefined ? undefined : known[whole];
    if (whole === undefined || text === undefined) return notFound(plain);
    return { status: 200, body: JSON.stringify(calendarJson(whole, text)) };
  },
};

const removeCalendar: Operation = {
  id: 'removeCalendar',
  method: 'DELETE',
  path: '/v1/calendars/{name}',
  params,
  summary: 'Remove a calendar that no task names any more',
  success: {
    status: 200,
    description: 'It is removed.',
    schema: Type.Object({ name, removed: Type.Boolean({ description: 'Always true.' }) }, closed),
  },
  errors: ['calendar_not_found', 'validation_failed', 'operation_refused', 'feature_level_too_low', 'outcome_unknown'],
  async handle({ params: { name: plain = '', namespace } }, context): Promise<Answer | ApiError> {
    const { node, asked } = context;
    const refusal = refuseChange(context, namespace);
    if (refusal !== null) return refusal;
    const whole = qualifyCalendarName(namespace, plain);
    const known = await calendarsOf(node);
    if (isError(known)) return known;
    if (!Object.hasOwn(known, whole)) return notFound(plain);
    const used = await refuseUsed(whole, known, node);
    if (used !== null) return used;
    const outcome = await node.operate({ type: 'remove-calendar', name: whole }, asked, null);
    if (outcome.outcome !== 'done') return failedOperation(outcome);
    return { status: 200, body: JSON.stringify({ name: plain, removed: true }) };
  },
};

const LOOKED_AT = 1_000;

/** Without its calendar, a task would run on days that are meant to be off. */
async function refuseUsed(whole: string, known: Calendars, node: SchedulerNode): Promise<ApiError | null> {
  for (let after: TaskId | null = null; ; ) {
    const read: ReadOutcome<readonly Task[]> = await node.listTasks({ calendar: whole }, after, LOOKED_AT);
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    // A calendar of the same name in the namespace of a task comes first.
    const user = read.value.find(({ finishedAtMs, definition: { schedule } }) => {
      const named = schedule.kind === 'once' ? undefined : schedule.within?.except?.calendars;
      return (
        finishedAtMs === null &&
        named?.some((one) => (Object.hasOwn(known, one) ? one : stripCalendarNamespace(one)) === whole)
      );
    });
    if (user !== undefined) {
      const named = describeTaskName(user.definition.key === undefined ? user.taskId : { key: user.definition.key });
      return apiError('operation_refused', `the task with ${named} names this calendar in "except": change it first`);
    }
    if (read.value.length < LOOKED_AT) return null;
    after = read.value.at(-1)?.taskId ?? null;
  }
}

export const calendarOperations: readonly Operation[] = [setCalendar, listCalendars, readOneCalendar, removeCalendar];
