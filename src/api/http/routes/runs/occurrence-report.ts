import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { Type } from 'typebox';
import type { TaskOccurrences } from '../../../../node/service/reads/occurrences.ts';
import type { ReportSums } from '../../../../store/state/queries/report-tasks.ts';
import { buildTaskReport, type OccurrenceCounts, REPORT_EXCEPTIONS_MAX } from '../../../../tasks/ledger/report.ts';
import { NOTIFICATION_TAG } from '../../../../tasks/notifications/notification-tag.ts';
import { getScheduleTimeZone } from '../../../../tasks/occurrences/schedule-zone.ts';
import { parseTaskId, type TaskId } from '../../../../tasks/task.ts';
import { TASK_KEY_CHARS_MAX } from '../../../../tasks/task-key-format.ts';
import { getTaskKind, TASK_KINDS } from '../../../../tasks/task-kind.ts';
import {
  booleanParameter,
  closedObject,
  countSchema,
  enumSchema,
  type JsonOf,
  nullableObject,
  optionalArray,
  optionalCount,
  optionalEnum,
  optionalText,
  timestampSchema,
} from '../../../admin/schema-builders.ts';
import {
  PAGE_CHARS_MAX,
  PAGE_READ_BATCH_SIZE,
  REPORT_PAGE_SPANS_MAX,
  REPORT_PAGE_STEPS_MAX,
  TAG_CHARS_MAX,
} from '../../limits.ts';
import {
  buildPageQuerySchema,
  decodeReportCursor,
  encodeReportCursor,
  parsePageQuery,
  TASK_PAGE_LIMITS,
} from '../../requests/pagination.ts';
import { parseReportPeriod, REPORT_PERIOD_PARAMETERS, type ZonedPeriod } from '../../requests/report-period.ts';
import { parseConsistency, toReadOptions } from '../../requests/shared-parameters.ts';
import { parseTaskFilter, TASK_KIND_PARAMETERS } from '../../requests/task-filter-parameters.ts';
import { backpressureError, invalidField, unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, pageResponse, stringifyAs } from '../../responses/checked-json.ts';
import { RawJson } from '../../responses/raw-json.ts';
import { pageSchema, taskReferenceSchema } from '../../responses/schemas.ts';
import { toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';

/** /v1/report: the outcomes of all occurrences in a period, for each task and day. */

const countsOnly = Type.Boolean({
  description:
    'True if the ledger kept only counts for some of these occurrences. Their times, and their distribution over days, are approximate.',
});

export const occurrenceCountsSchema = closedObject({
  due: countSchema('The number of occurrences: the sum of the next five fields.'),
  succeeded: countSchema('Occurrences whose run succeeded.'),
  failed: countSchema('Occurrences whose run failed permanently or has an unknown result.'),
  skipped: countSchema('Occurrences that a user or a rule of the task skipped.'),
  missed: countSchema('Occurrences that should have run, but did not.'),
  pending: countSchema('Occurrences that are waiting or in flight.'),
  outcomes: Type.Unsafe<Record<string, number>>({
    type: 'object',
    additionalProperties: { type: 'integer' },
    description: 'The counts by outcome, such as `paused` or `no_sender`. New outcomes may be added.',
  }),
  counts_only: countsOnly,
});

const exceptionSchema = closedObject({
  category: enumSchema(['failed', 'missed'], 'The count that includes these occurrences.'),
  outcome: Type.String({ description: 'The outcome, such as `failed` or `no_sender`.' }),
  from: timestampSchema('The first nominal time.'),
  through: timestampSchema('The last nominal time.'),
  count: countSchema('The number of occurrences.'),
  counts_only: countsOnly,
});

const taskReportSchema = closedObject({
  task: taskReferenceSchema,
  kind: enumSchema(TASK_KINDS, 'The kind of the task. A recurring job is a schedule.'),
  tasks: optionalCount('The number of one-time tasks that the item sums. `task` is the first of them.'),
  timezone: Type.String({ description: 'The time zone of the days.' }),
  from: timestampSchema('The start of the period.'),
  to: timestampSchema('The end of the period (exclusive).'),
  unknown_period: nullableObject(
    closedObject({ from: timestampSchema('Its start.'), to: timestampSchema('Its end (exclusive).') }),
    'The part of the period in which the task existed, but that its ledger does not cover. It is not counted.',
  ),
  total: occurrenceCountsSchema,
  days: optionalArray(
    closedObject({
      date: Type.String({ description: 'The day, such as `2027-03-14`.' }),
      ...occurrenceCountsSchema.properties,
    }),
    { description: 'The days that have occurrences, oldest first. Absent with `days=false`.' },
  ),
  exceptions: Type.Array(exceptionSchema, {
    description: `The newest ${REPORT_EXCEPTIONS_MAX} ranges of failed and missed occurrences, newest first.`,
  }),
  more_exceptions: countSchema('The number of ranges that are not listed.'),
});

const reportPageSchema = pageSchema(taskReportSchema);

export const occurrenceReportRoute = defineRoute({
  id: 'readReport',
  method: 'GET',
  path: '/v1/report',
  summary: 'Count the outcomes of all occurrences for each task and day; only retained tasks and jobs are covered',
  query: buildPageQuerySchema(TASK_PAGE_LIMITS, {
    ...REPORT_PERIOD_PARAMETERS,
    task_id: optionalText(19, 'The id of a task to report alone, without another filter or `cursor`.'),
    key: optionalText(TASK_KEY_CHARS_MAX, 'Tasks that have this key, or had it when they finished.'),
    tag: optionalText(
      TAG_CHARS_MAX,
      `Tasks with this tag. Notifications are only included with the tag \`${NOTIFICATION_TAG}\`.`,
    ),
    ...TASK_KIND_PARAMETERS,
    days: booleanParameter('`false` omits the days.'),
    sum: optionalEnum(
      ['uneventful', 'idle'],
      '`uneventful` sums the one-time tasks that have succeeded or have nothing due, and `idle` only the latter. An item sums jobs of one type, or HTTP tasks. Several items can have the same type.',
    ),
  }),
  success: {
    status: 200,
    description:
      'One page, with one item per task or sum. A page can be shorter than `limit` even if more tasks follow.',
    schema: reportPageSchema,
  },
  errors: ['cursor_refused', 'timezone_refused'],
  async handle({ query, signal }, { node, clock, defaults, responseBudget }) {
    const page = parsePageQuery(query, TASK_PAGE_LIMITS, decodeReportCursor);
    if (!page.ok) return page.error;
    const { limit } = page.value;
    const nowMs = Math.min(clock.nowMs(), page.value.after?.nowMs ?? Number.POSITIVE_INFINITY);
    const period = parseReportPeriod(query, nowMs);
    if (!period.ok) return period.error;
    const onlyId = query.task_id === undefined ? undefined : parseTaskId(query.task_id);
    if (onlyId === null) return invalidField('/task_id', 'must be the id of a task');
    if (onlyId !== undefined && (query.key ?? query.tag ?? query.cursor) !== undefined)
      return invalidField('/task_id', 'cannot be combined with key, tag or cursor');
    if (onlyId !== undefined && (query.recurring ?? query.one_time_jobs) !== undefined)
      return invalidField('/task_id', 'cannot be combined with recurring or one_time_jobs');
    const serialize = (occurrences: TaskOccurrences) => {
      const zoned = period.value(getScheduleTimeZone(occurrences.task.definition.schedule) ?? defaults.timezone);
      return { text: taskReportJson(occurrences, zoned, query.days !== 'false'), days: zoned.dates.length };
    };
    if (onlyId !== undefined) {
      const read = await node.read('occurrences', { taskId: onlyId }, toReadOptions(query, signal));
      if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
      const items = read.value === undefined ? [] : [new RawJson(serialize(read.value).text)];
      return pageResponse(reportPageSchema, { items }, null);
    }
    const parsed = parseTaskFilter(query);
    if (!parsed.ok) return parsed.error;
    const filter = query.tag === NOTIFICATION_TAG ? parsed.value : { ...parsed.value, without: NOTIFICATION_TAG };
    // A one-time task has no time zone of its own.
    const sums =
      query.sum === undefined ? null : { of: query.sum as ReportSums['of'], period: period.value(defaults.timezone) };
    const items: RawJson<JsonOf<typeof taskReportSchema>>[] = [];
    let chars = 0;
    let spans = 0;
    let after: TaskId | null = page.value.after?.taskId ?? null;
    try {
      for (let step = 1; ; step += 1) {
        const batchSize = Math.min(limit - items.length, PAGE_READ_BATCH_SIZE);
        const read = await node.read(
          'occurrenceList',
          { filter, after, limit: batchSize, sums, isFirstStep: step === 1 },
          { consistency: step === 1 ? parseConsistency(query) : 'stale', signal },
        );
        if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
        for (const occurrences of read.value.rows) {
          const { text, days } = serialize(occurrences);
          items.push(new RawJson(text));
          chars += text.length;
          spans += occurrences.history.spans.length + days;
          responseBudget.add(text.length);
          await yieldToEventLoop();
        }
        after = read.value.through;
        const isFull = items.length >= limit || chars >= PAGE_CHARS_MAX || spans >= REPORT_PAGE_SPANS_MAX;
        if (after === null || isFull || step === REPORT_PAGE_STEPS_MAX)
          return pageResponse(reportPageSchema, { items }, after && encodeReportCursor({ nowMs, taskId: after }));
        if (responseBudget.isFull) return backpressureError();
      }
    } finally {
      responseBudget.add(-chars);
    }
  },
});

function taskReportJson({ task, history, nowMs, tasks }: TaskOccurrences, period: ZonedPeriod, withDays: boolean) {
  const { total, days, exceptions, moreExceptions, unknown } = buildTaskReport(task, history, period, nowMs);
  return stringifyAs(taskReportSchema, {
    task: toTaskReference(task),
    kind: getTaskKind(task),
    tasks,
    timezone: period.timezone,
    from: toTimestamp(period.fromMs),
    to: toTimestamp(period.toMs),
    unknown_period: unknown && { from: toTimestamp(unknown.fromMs), to: toTimestamp(unknown.toMs) },
    total: countsJson(total),
    days: withDays
      ? days.map(({ index, counts }) => ({ date: period.dates[index] ?? '', ...countsJson(counts) }))
      : undefined,
    exceptions: exceptions.map(({ category, outcome, fromMs, throughMs, count, isApproximate = false }) => ({
      category,
      outcome,
      from: toTimestamp(fromMs),
      through: toTimestamp(throughMs),
      count,
      counts_only: isApproximate,
    })),
    more_exceptions: moreExceptions,
  });
}

const countsJson = ({ isApproximate, ...counts }: OccurrenceCounts): BodyOf<typeof occurrenceCountsSchema> => ({
  ...counts,
  counts_only: isApproximate,
});
