import { Type } from 'typebox';
import { ok, type Result } from '../../../../lib/base/result.ts';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../../../../node/service/limits.ts';
import { originOf } from '../../../../tasks/callbacks/destination.ts';
import type { ExecutionState } from '../../../../tasks/execution.ts';
import type { ExecutionFilter } from '../../../../tasks/runs/execution-filter.ts';
import { parseTaskId } from '../../../../tasks/task.ts';
import { booleanParameter, closedObject, optionalText } from '../../../admin/schema-builders.ts';
import { TAG_CHARS_MAX } from '../../limits.ts';
import { NAMESPACE_PATTERN } from '../../namespaces.ts';
import {
  buildPageQuerySchema,
  decodeExecutionListCursor,
  EXECUTION_PAGE_LIMITS,
  encodeExecutionListCursor,
  parsePageQuery,
} from '../../requests/pagination.ts';
import {
  NAME_FILTER_PARAMETERS,
  parseTargetParameter,
  REASON_PARAMETERS,
  TARGET_PARAMETER,
} from '../../requests/run-filter-parameters.ts';
import { toReadOptions } from '../../requests/shared-parameters.ts';
import { INVALID_TIME_BOUND_MESSAGE, parseUtcBound, TIME_BOUND_CHARS_MAX } from '../../requests/time-bound.ts';
import { type ApiError, refuseField, unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, pageResponse } from '../../responses/checked-json.ts';
import { jobSummarySchema, toJobSummary } from '../../responses/job-summary.ts';
import { EXECUTION_STATES, executionSchema, pageSchema, taskReferenceSchema } from '../../responses/schemas.ts';
import { toExecutionJson, toTaskReference } from '../../responses/task-json.ts';
import { type ApiRequest, defineRoute } from '../../route.ts';

/** /v1/executions: the runs of all tasks. */

const STATE_PATTERN = `(${EXECUTION_STATES.join('|')})`;

const listedExecutionSchema = closedObject({
  ...executionSchema.properties,
  task: taskReferenceSchema,
  job: jobSummarySchema,
  target: Type.String({ description: 'Scheme, host and port of the current callback of the task.' }),
});

const executionPageSchema = pageSchema(listedExecutionSchema);

export const listAllExecutionsRoute = defineRoute({
  id: 'listAllExecutions',
  method: 'GET',
  path: '/v1/executions',
  summary: 'List the runs of all tasks, latest due time first',
  query: buildPageQuerySchema(EXECUTION_PAGE_LIMITS, {
    state: optionalText(
      100,
      `a comma-separated list of the states to include: ${EXECUTION_STATES.join(', ')}`,
      `^${STATE_PATTERN}(,${STATE_PATTERN})*$`,
    ),
    task_id: optionalText(19, 'The id of a task. Its runs are ordered by run number instead of due time.'),
    tag: optionalText(TAG_CHARS_MAX, 'Runs of tasks with this tag.'),
    ...NAME_FILTER_PARAMETERS,
    target: TARGET_PARAMETER,
    ...REASON_PARAMETERS,
    namespace: optionalText(64, 'the name of the namespace whose runs are listed', NAMESPACE_PATTERN),
    from: optionalText(
      TIME_BOUND_CHARS_MAX,
      'Runs that were due at or after this time: a duration before now such as `2h`, a date in UTC, or a timestamp.',
    ),
    to: optionalText(TIME_BOUND_CHARS_MAX, 'The end of the range of due times (exclusive), in the same forms.'),
    notifications: booleanParameter('`false` omits the runs of notification tasks.'),
  }),
  success: {
    status: 200,
    description:
      'One page. A request scans a limited number of runs, so a page can be short or empty even if more pages follow.',
    schema: executionPageSchema,
  },
  errors: ['cursor_refused'],
  async handle({ query, signal }, { node, clock }) {
    const page = parsePageQuery(query, EXECUTION_PAGE_LIMITS, decodeExecutionListCursor);
    if (!page.ok) return page.error;
    const filter = parseFilter(query, clock.nowMs());
    if (!filter.ok) return filter.error;
    const read = await node.read(
      'allExecutions',
      { filter: filter.value, ...page.value },
      toReadOptions(query, signal),
    );
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    if (read.value === null) return unavailableError('starting', UNAVAILABLE_RETRY_AFTER_MS);
    const { rows, through } = read.value;
    const runs = rows.map(({ execution }) => execution);
    const [queued, live] = await Promise.all([node.view('queueStatus', runs), node.view('withProgress', runs)]);
    const items = rows.map(
      ({ task, execution }, index): BodyOf<typeof listedExecutionSchema> => ({
        ...toExecutionJson(live[index] ?? execution, queued[index]),
        task: toTaskReference(task),
        job: toJobSummary(task, execution),
        target: originOf(task.definition) ?? task.definition.callback.url,
      }),
    );
    return pageResponse(executionPageSchema, { items }, through && encodeExecutionListCursor(through));
  },
});

function parseFilter(query: ApiRequest['query'], nowMs: number): Result<ExecutionFilter, ApiError> {
  const { tag, namespace, app, job, name, reason, error_type } = query;
  const states = query.state === undefined ? undefined : parseStates(query.state);
  const taskId = query.task_id === undefined ? undefined : parseTaskId(query.task_id);
  if (taskId === null) return refuseField('/task_id', 'must be the id of a task');
  const target = parseTargetParameter(query.target);
  if (!target.ok) return target;
  const [fromMs, toMs] = [query.from, query.to].map((text) => parseUtcBound(text, nowMs));
  if (fromMs === null) return refuseField('/from', INVALID_TIME_BOUND_MESSAGE);
  if (toMs === null) return refuseField('/to', INVALID_TIME_BOUND_MESSAGE);
  if (fromMs !== undefined && toMs !== undefined && toMs <= fromMs)
    return refuseField('/to', 'must be later than from');
  const excludesNotifications = query.notifications === 'false';
  return ok({
    states,
    taskId,
    tag,
    app,
    job,
    name,
    target: target.value,
    reason,
    error_type,
    namespace,
    fromMs,
    toMs,
    excludesNotifications,
  });
}

function parseStates(text: string): readonly ExecutionState[] {
  const names = new Set(text.split(','));
  const states = EXECUTION_STATES.filter((state) => names.has(state));
  // The API shows a preclaimed run that has become due as `attempting`.
  return names.has('attempting') ? [...states, 'held'] : states;
}
