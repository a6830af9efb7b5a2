import type { WithTask } from '../../../../node/service/reads/definition.ts';
import type { MissedDueTimes } from '../../../../store/state/projection-protocol.ts';
import { matchesTarget } from '../../../../tasks/callbacks/target-filter.ts';
import { matchesNameFilter } from '../../../../tasks/jobs/name-filter.ts';
import { matchesTagFilter } from '../../../../tasks/notifications/notification-tag.ts';
import type { TaskId, TaskRecord } from '../../../../tasks/task.ts';
import { TASK_KEY_CHARS_MAX } from '../../../../tasks/task-key-format.ts';
import { booleanParameter, optionalText } from '../../../admin/schema-builders.ts';
import { EXECUTION_PAGE_ITEMS_MAX, TAG_CHARS_MAX } from '../../limits.ts';
import {
  buildPageQuerySchema,
  buildPageResponse,
  decodeMissedRunsCursor,
  EXECUTION_PAGE_LIMITS,
  encodeMissedRunsCursor,
  parsePageQuery,
} from '../../requests/pagination.ts';
import {
  NAME_FILTER_PARAMETERS,
  parseTargetParameter,
  TARGET_PARAMETER,
} from '../../requests/run-filter-parameters.ts';
import { toReadOptions } from '../../requests/shared-parameters.ts';
import { INVALID_TIME_BOUND_MESSAGE, parseUtcBound, TIME_BOUND_CHARS_MAX } from '../../requests/time-bound.ts';
import { invalidField, unavailableError } from '../../responses/api-error.ts';
import type { BodyOf } from '../../responses/checked-json.ts';
import { missedRunsSchema, pageSchema } from '../../responses/schemas.ts';
import { toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';
import { createRangeTrimmer, type MissedRange, type RangeTrimmer } from './still-missed.ts';

/** /v1/missed: the due times of all tasks that were skipped and not sent since, so that a user can backfill some of them. */

export const listMissedRoute = defineRoute({
  id: 'listMissed',
  method: 'GET',
  path: '/v1/missed',
  summary:
    'List the due times of all tasks that the misfire policy skipped and that have not been sent since, most recent first (only among the 50 events that each task keeps); a `target_down` range can include runs that failed',
  query: buildPageQuerySchema(EXECUTION_PAGE_LIMITS, {
    task_id: optionalText(19, 'The id of a task.'),
    ...NAME_FILTER_PARAMETERS,
    target: TARGET_PARAMETER,
    key: optionalText(TASK_KEY_CHARS_MAX, 'Tasks with this key.'),
    tag: optionalText(TAG_CHARS_MAX, 'Tasks with this tag.'),
    reason: optionalText(40, 'Due times that were skipped for this reason, such as `no_sender`.'),
    since: optionalText(
      TIME_BOUND_CHARS_MAX,
      'Due times that were skipped since then: a duration such as `7d`, a date in UTC, or a timestamp.',
    ),
    until: optionalText(TIME_BOUND_CHARS_MAX, 'The end of that range (exclusive), in the same forms.'),
    dead_letters: booleanParameter('`false` omits the due times that have a dead letter, as after `start_within`.'),
  }),
  success: {
    status: 200,
    description: 'One page. It can be shorter than `limit` even if more pages follow.',
    schema: pageSchema(missedRunsSchema),
  },
  errors: ['cursor_refused'],
  async handle({ query, signal }, { node, clock }) {
    const page = parsePageQuery(query, EXECUTION_PAGE_LIMITS, decodeMissedRunsCursor);
    if (!page.ok) return page.error;
    const { limit } = page.value;
    const { task_id: taskId, key, tag, reason, app, job, name } = query;
    const target = parseTargetParameter(query.target);
    if (!target.ok) return target.error;
    const sinceMs = parseUtcBound(query.since, clock.nowMs());
    if (sinceMs === null) return invalidField('/since', INVALID_TIME_BOUND_MESSAGE);
    const untilMs = parseUtcBound(query.until, clock.nowMs());
    if (untilMs === null) return invalidField('/until', INVALID_TIME_BOUND_MESSAGE);
    const end = untilMs === undefined ? null : { atMs: untilMs, taskId: '1' as TaskId, fromMs: 0 };
    const after = page.value.after ?? end;
    const read = await node.read(
      'missed',
      { after, limit: EXECUTION_PAGE_ITEMS_MAX + 1 },
      toReadOptions(query, signal),
    );
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { rows, through } = read.value;
    const recent = rows.filter(({ row }) => sinceMs === undefined || row.atMs >= sinceMs);
    const matching = recent.filter(
      (row) =>
        (taskId === undefined || row.task.taskId === taskId) &&
        matchesNameFilter(row.task.definition, { app, job, name }) &&
        (target.value === undefined || matchesTarget(target.value, row.task.definition)) &&
        (key === undefined || row.task.definition.key === key) &&
        (tag === undefined || matchesTagFilter(tag, row.task.definition.tags)) &&
        (reason === undefined || findRecord(row).reason === reason),
    );
    const resumeCursor = through === null || recent.length < rows.length ? null : encodeMissedRunsCursor(through);
    const trimmers = new Map<TaskId, RangeTrimmer>();
    const listed: ListedRange[] = [];
    for (const one of matching) {
      if (listed.length > limit) break;
      const trim =
        trimmers.get(one.task.taskId) ?? (await createRangeTrimmer(one.task, node, query.dead_letters === 'false'));
      if ('failed' in trim) {
        if (trim.code === 'task_not_found') continue;
        return trim;
      }
      trimmers.set(one.task.taskId, trim);
      const left = trim(one.row);
      if (left !== null) listed.push({ ...one, left });
    }
    return buildPageResponse(
      missedRunsSchema,
      listed,
      limit,
      missedJson,
      ({ row }) => encodeMissedRunsCursor(row),
      resumeCursor,
    );
  },
});

/** `left` is the part of the row that is still missed. */
type ListedRange = WithTask<MissedDueTimes> & { readonly left: MissedRange };

/** The overdue runs of a paused task have no record yet. */
const findRecord = ({ task, row: missed }: WithTask<MissedDueTimes>): Partial<TaskRecord> =>
  task.records.find(({ atMs, fromMs }) => atMs === missed.atMs && fromMs === missed.fromMs) ?? { reason: 'changed' };

function missedJson(row: ListedRange): BodyOf<typeof missedRunsSchema> {
  const { task, row: missed, left } = row;
  const { reason, nominalMs, hasFailedRun } = findRecord(row);
  return {
    task: toTaskReference(task),
    at: toTimestamp(missed.atMs),
    from: toTimestamp(left.fromMs),
    through: toTimestamp(left.throughMs),
    last: left.lastMs === undefined ? undefined : toTimestamp(left.lastMs),
    count: left.count,
    nominal_at: nominalMs === undefined ? undefined : toTimestamp(nominalMs),
    reason,
    has_failed_run: hasFailedRun,
  };
}
