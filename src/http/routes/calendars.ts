import { Type } from 'typebox';
import type { Clock } from '../../clock.ts';
import type { ReadOutcome, SchedulerNode } from '../../node/api.ts';
import { serializeCalendarDays } from '../../schedule/calendar-content.ts';
import { qualifyCalendarName, stripCalendarNamespace } from '../../schedule/calendars.ts';
import type { Calendars } from '../../schedule/types.ts';
import { createMissingNamespaceRefusal } from '../../service/scoped-node.ts';
import { CALENDAR_NAME_PATTERN, DATE_OR_RANGE_PATTERN } from '../../tasks/fields/field-codecs.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { describeTaskName } from '../../tasks/task-name.ts';
import { parseCalendar } from '../calendar/parse-calendar.ts';
import { enumSchema } from '../requests/task-schema.ts';
import {
  type ApiError,
  apiError,
  fieldError,
  operationOutcomeToApiError,
  refusalToApiError,
  unavailableError,
} from '../responses/api-error.ts';
import { droppedRunsSchema } from '../responses/schemas.ts';
import type { ApiContext, ApiResponse, ApiRoute } from '../route.ts';
import { findRunsDroppedByCalendar } from './write-effects.ts';

/** /v1/calendars: calendars of excluded days that tasks can reference. */

const noAdditionalProperties = { additionalProperties: false } as const;
const name = Type.String({ description: 'The name of the calendar.' });
const days = Type.Array(Type.String(), {
  description: 'Days such as `2027-01-01`, and ranges such as `2027-12-24/2027-12-26`.',
});
const calendar = {
  name,
  namespace: Type.Unsafe<string | null>({
    type: ['string', 'null'],
    description: 'The namespace whose tasks can use the calendar. Null if all tasks can use it.',
  }),
  days,
  last_day: Type.String({ description: 'The last excluded day in the calendar.' }),
};
const params = {
  name: Type.String({
    pattern: CALENDAR_NAME_PATTERN,
    description: 'A letter, and up to 63 letters, digits, dots, hyphens and underscores.',
  }),
};

const calendarJson = (qualifiedName: string, text: string) => ({
  name: stripCalendarNamespace(qualifiedName),
  namespace: qualifiedName.includes('/') ? qualifiedName.slice(0, qualifiedName.indexOf('/')) : null,
  days: text.split(','),
  last_day: text.slice(-10),
});

/** Reads the calendars after a read barrier, so that a lagging node also returns every acknowledged change. */
async function readCalendars(node: SchedulerNode): Promise<Calendars | ApiError> {
  const read = await node.readTask({ key: 'none' });
  return read.ok ? node.calendars().days : unavailableError(read.reason, read.retryAfterMs);
}

const isError = (read: Calendars | ApiError): read is ApiError => 'failed' in read && typeof read.failed === 'boolean';

/** A calendar affects every task that references it, so a tag-scoped token may not change it. */
function authorizeChange({ caller: { tags, namespace } }: ApiContext, named: string | undefined): ApiError | null {
  if (tags !== null)
    return apiError('forbidden', 'a calendar applies to all tasks, but your token is scoped to certain tags');
  return namespace !== null && named === undefined ? refusalToApiError(createMissingNamespaceRefusal(namespace)) : null;
}

const RESCHEDULE_POLL_INTERVAL_MS = 10;
const RESCHEDULE_TIMEOUT_MS = 2_000;

/**
 * Waits until the next runs of the calendar's tasks are rescheduled, so that reads after this response see the new
 * times.
 */
async function waitForReschedule(node: SchedulerNode, clock: Clock, qualifiedName: string): Promise<void> {
  const deadlineMs = clock.monotonicMs() + RESCHEDULE_TIMEOUT_MS;
  while (node.calendars().changing.includes(qualifiedName) && clock.monotonicMs() < deadlineMs)
    await new Promise<void>((resolve) => clock.setTimer(RESCHEDULE_POLL_INTERVAL_MS, resolve));
}

const setCalendar: ApiRoute = {
  id: 'setCalendar',
  method: 'PUT',
  path: '/v1/calendars/{name}',
  params,
  summary: 'Create or replace a holiday calendar; the tasks that use it are rescheduled immediately',
  body: Type.Array(Type.String({ pattern: DATE_OR_RANGE_PATTERN }), {
    minItems: 1,
    maxItems: 1_000,
    description:
      'Valid dates, such as `2027-01-01`, and ranges with the earlier day first, such as `2027-12-24/2027-12-26`. At least one must be in the future.',
  }),
  file: {
    'text/calendar': 'An .ics file with all-day events. Recurring events are expanded for ten years.',
    'text/plain': 'One day or range per line.',
  },
  success: {
    status: 200,
    description: 'The stored calendar. Days before last year are dropped.',
    schema: Type.Object(
      {
        ...calendar,
        changed: Type.Boolean({ description: 'False if the calendar already had these days.' }),
        dropped_runs: Type.Optional(droppedRunsSchema),
      },
      noAdditionalProperties,
    ),
  },
  errors: ['operation_refused', 'feature_level_too_low', 'outcome_unknown'],
  async handle({ params: { name: localName = '', namespace }, file }, context) {
    const { node, requestContext, clock } = context;
    const refusal = validateName(localName) ?? authorizeChange(context, namespace);
    if (refusal !== null) return refusal;
    if (file === undefined || file.length === 0)
      return apiError('body_missing', 'Send a list of days, or an .ics file, as the body.');
    const read = parseCalendar(file, clock.nowMs());
    if (!read.ok) return fieldError('validation_failed', '', read.error.message);
    const qualifiedName = qualifyCalendarName(namespace, localName);
    const text = serializeCalendarDays(read.value);
    const isSame = node.calendars().days[qualifiedName] === text;
    const effects = isSame ? {} : await findRunsDroppedByCalendar(qualifiedName, text, context);
    const outcome = await node.operate({ type: 'set-calendar', name: qualifiedName, days: text }, requestContext, null);
    if (outcome.outcome !== 'done') return operationOutcomeToApiError(outcome);
    await waitForReschedule(node, clock, qualifiedName);
    const { changed } = outcome;
    const body = { ...calendarJson(qualifiedName, text), changed, ...(changed ? effects : {}) };
    return { status: 200, body: JSON.stringify(body) };
  },
};

const validateName = (localName: string): ApiError | null =>
  new RegExp(CALENDAR_NAME_PATTERN).test(localName)
    ? null
    : fieldError(
        'validation_failed',
        '/name',
        'must begin with a letter, and have up to 63 more letters, digits, . - _',
      );

const notFound = (localName: string): ApiError =>
  apiError('calendar_not_found', `calendar ${JSON.stringify(localName)} does not exist`);

const listCalendars: ApiRoute = {
  id: 'listCalendars',
  method: 'GET',
  path: '/v1/calendars',
  summary: 'List the holiday calendars that tasks can reference',
  query: Type.Object({
    usage: Type.Optional(
      enumSchema(
        ['true'],
        '`true` adds `tasks` and `complete`. Without a namespace in the path, it also lists the calendars of every namespace that the token may read.',
      ),
    ),
  }),
  success: {
    status: 200,
    description: 'All calendars that tasks in this namespace can reference, sorted by name.',
    schema: Type.Object(
      {
        items: Type.Array(
          Type.Object(
            {
              ...calendar,
              tasks: Type.Optional(
                Type.Integer({ minimum: 0, description: 'The number of scheduled and paused tasks that use it.' }),
              ),
            },
            noAdditionalProperties,
          ),
        ),
        complete: Type.Optional(
          Type.Boolean({ description: 'False if there are too many tasks to count. `tasks` is then a lower bound.' }),
        ),
      },
      noAdditionalProperties,
    ),
  },
  errors: ['validation_failed'],
  async handle({ params, query }, { node, caller }) {
    const calendars = await readCalendars(node);
    if (isError(calendars)) return calendars;
    const inventory = query.usage === undefined ? null : await node.overview.inventory({}, 'stale');
    if (inventory?.ok === false) return unavailableError(inventory.reason, inventory.retryAfterMs);
    const namespace = params.namespace ?? (inventory === null ? null : caller.namespace);
    const listsAll = inventory !== null && namespace === null && caller.tags === null;
    const counts = new Map<string, number>();
    for (const [referenced, tasks] of inventory?.value.calendars ?? []) {
      const resolved = resolveCalendarName(calendars, referenced);
      counts.set(resolved, (counts.get(resolved) ?? 0) + tasks);
    }
    const items = Object.entries(calendars)
      .map(([qualifiedName, text]) => ({
        ...calendarJson(qualifiedName, text),
        ...(inventory === null ? {} : { tasks: counts.get(qualifiedName) ?? 0 }),
      }))
      .filter((item) => listsAll || item.namespace === null || item.namespace === namespace)
      .sort((one, other) => (one.name < other.name ? -1 : 1));
    return { status: 200, body: JSON.stringify({ items, complete: inventory?.value.isComplete }) };
  },
};

/** A calendar in the task's namespace shadows a global calendar of the same name. */
const resolveCalendarName = (calendars: Calendars, referenced: string): string =>
  Object.hasOwn(calendars, referenced) ? referenced : stripCalendarNamespace(referenced);

const readOneCalendar: ApiRoute = {
  id: 'getCalendar',
  method: 'GET',
  path: '/v1/calendars/{name}',
  params,
  summary: 'Show the days of a calendar',
  success: { status: 200, description: 'The calendar.', schema: Type.Object(calendar, noAdditionalProperties) },
  errors: ['calendar_not_found', 'validation_failed'],
  async handle({ params: { name: localName = '', namespace } }, { node }) {
    const calendars = await readCalendars(node);
    if (isError(calendars)) return calendars;
    const qualifiedName = [qualifyCalendarName(namespace, localName), localName].find((one) =>
      Object.hasOwn(calendars, one),
    );
    const text = qualifiedName === undefined ? undefined : calendars[qualifiedName];
    if (qualifiedName === undefined || text === undefined) return notFound(localName);
    return { status: 200, body: JSON.stringify(calendarJson(qualifiedName, text)) };
  },
};

const removeCalendar: ApiRoute = {
  id: 'removeCalendar',
  method: 'DELETE',
  path: '/v1/calendars/{name}',
  params,
  summary: 'Remove a calendar that no task references',
  success: {
    status: 200,
    description: 'The calendar was removed.',
    schema: Type.Object({ name, removed: Type.Boolean({ description: 'Always true.' }) }, noAdditionalProperties),
  },
  errors: ['calendar_not_found', 'validation_failed', 'operation_refused', 'feature_level_too_low', 'outcome_unknown'],
  async handle({ params: { name: localName = '', namespace } }, context): Promise<ApiResponse | ApiError> {
    const { node, requestContext } = context;
    const refusal = authorizeChange(context, namespace);
    if (refusal !== null) return refusal;
    const qualifiedName = qualifyCalendarName(namespace, localName);
    const calendars = await readCalendars(node);
    if (isError(calendars)) return calendars;
    if (!Object.hasOwn(calendars, qualifiedName)) return notFound(localName);
    const inUseError = await checkNotInUse(qualifiedName, calendars, node);
    if (inUseError !== null) return inUseError;
    const outcome = await node.operate({ type: 'remove-calendar', name: qualifiedName }, requestContext, null);
    if (outcome.outcome !== 'done') return operationOutcomeToApiError(outcome);
    return { status: 200, body: JSON.stringify({ name: localName, removed: true }) };
  },
};

const SCAN_BATCH_SIZE = 1_000;

/**
 * Rejects the removal of a calendar that an unfinished task references. The task would otherwise run on the excluded
 * days.
 */
async function checkNotInUse(
  qualifiedName: string,
  calendars: Calendars,
  node: SchedulerNode,
): Promise<ApiError | null> {
  for (let after: TaskId | null = null; ; ) {
    const read: ReadOutcome<readonly Task[]> = await node.listTasks(
      { calendar: qualifiedName },
      after,
      SCAN_BATCH_SIZE,
    );
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const referencingTask = read.value.find(({ finishedAtMs, definition: { schedule } }) => {
      const named = schedule.kind === 'once' ? undefined : schedule.within?.except?.calendars;
      return finishedAtMs === null && named?.some((one) => resolveCalendarName(calendars, one) === qualifiedName);
    });
    if (referencingTask !== undefined) {
      const named = describeTaskName(
        referencingTask.definition.key === undefined ? referencingTask.taskId : { key: referencingTask.definition.key },
      );
      return apiError(
        'operation_refused',
        `the task with ${named} references this calendar in "except": change that task first`,
      );
    }
    if (read.value.length < SCAN_BATCH_SIZE) return null;
    after = read.value.at(-1)?.taskId ?? null;
  }
}

export const calendarRoutes: readonly ApiRoute[] = [setCalendar, listCalendars, readOneCalendar, removeCalendar];
