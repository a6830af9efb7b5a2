import { Type } from 'typebox';
import type { ExecutionWithTask } from '../../../../node/service/reads/run-reads.ts';
import { NOTIFICATION_TAG } from '../../../../tasks/notifications/notification-tag.ts';
import type { QueuedStatus } from '../../../../tasks/runs/waits.ts';
import {
  booleanParameter,
  closedObject,
  countSchema,
  optionalText,
  timestampSchema,
} from '../../../admin/schema-builders.ts';
import { buildCountParameterSchema, EXECUTION_PAGE_LIMITS } from '../../requests/pagination.ts';
import { CONSISTENCY_PARAMETER, consistencyQuerySchema, toReadOptions } from '../../requests/shared-parameters.ts';
import { unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, jsonResponse } from '../../responses/checked-json.ts';
import { deadLetterSchema } from '../../responses/schemas.ts';
import { toExecutionJson, toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';

/** Routes for the overview: running executions, and the forecast for the next 24 hours. */

const runningSchema = closedObject({
  items: Type.Array(deadLetterSchema),
  more: Type.Boolean({ description: 'Whether more runs than these are in progress.' }),
  running_count: countSchema('How many runs are in flight or executing at their target. Covers all scanned runs.'),
  queued_count: Type.Unsafe<number | null>({
    type: ['integer', 'null'],
    minimum: 0,
    description:
      'How many due runs are queued, on a node or on the leader. Only those on a node are listed. Null if the leader cannot be reached, and for a token that is restricted to tags.',
  }),
});

const listRunning = defineRoute({
  id: 'listRunning',
  method: 'GET',
  path: '/v1/running',
  summary: 'List the in-progress runs of all tasks, longest-running first',
  query: closedObject({
    limit: buildCountParameterSchema(
      EXECUTION_PAGE_LIMITS.max,
      `the maximum number of runs to list; the default is ${EXECUTION_PAGE_LIMITS.defaultSize}`,
    ),
    namespace: optionalText(64, 'Only the runs of this namespace.'),
    notifications: booleanParameter(
      '`false` omits the runs of notification tasks, except from the count of runs that are queued on the leader.',
    ),
    ...CONSISTENCY_PARAMETER,
  }),
  success: {
    status: 200,
    description: 'Runs that are in progress, oldest first.',
    schema: runningSchema,
  },
  errors: [],
  async handle({ query, signal }, { node }) {
    const limit = Number(query.limit ?? EXECUTION_PAGE_LIMITS.defaultSize);
    const read = await node.read('running', undefined, toReadOptions(query, signal));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { namespace, notifications } = query;
    const runs = read.value.runs.filter(
      ({ task: { definition } }) =>
        (namespace === undefined || definition.namespace === namespace) &&
        !(notifications === 'false' && definition.tags.includes(NOTIFICATION_TAG)),
    );
    const executions = runs.map(({ execution }) => execution);
    const [queued, live, depth] = await Promise.all([
      node.view('queueStatus', executions),
      node.view('withProgress', executions.slice(0, limit)),
      node.view('queueDepth', namespace),
    ]);
    const running = queued.filter((status) => status === null).length;
    const items = runs
      .slice(0, limit)
      .map(({ task, execution }, index) =>
        toRunWithTaskJson({ task, execution: live[index] ?? execution }, queued[index]),
      );
    return jsonResponse(runningSchema, {
      items,
      more: read.value.isTruncated || runs.length > limit,
      running_count: running,
      queued_count: depth === null ? null : depth + runs.length - running,
    });
  },
});

export function toRunWithTaskJson(
  { task, execution }: ExecutionWithTask,
  queued: QueuedStatus | null = null,
): BodyOf<typeof deadLetterSchema> {
  return { task: toTaskReference(task), execution: toExecutionJson(execution, queued) };
}

const forecastSchema = closedObject({
  from: timestampSchema('The first minute.'),
  minutes: Type.Array(countSchema('Runs in this minute.'), {
    description: 'One number for each minute of the next 24 hours; the first one includes overdue runs.',
  }),
  complete: Type.Boolean({
    description:
      'False if there are too many tasks: for the tasks that are due later, only the next run is then counted.',
  }),
});

const readForecast = defineRoute({
  id: 'readForecast',
  method: 'GET',
  path: '/v1/schedule/forecast',
  coversAllTasks: true,
  summary: 'Read how many runs of all tasks are due in each minute of the next 24 hours',
  query: consistencyQuerySchema,
  success: {
    status: 200,
    description: 'Numbers of runs. They are recomputed at most every 2 seconds.',
    schema: forecastSchema,
  },
  errors: [],
  async handle({ query, signal }, { node }) {
    const read = await node.read('forecast', undefined, toReadOptions(query, signal));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { fromMs, minutes, isComplete } = read.value;
    return jsonResponse(forecastSchema, { from: toTimestamp(fromMs), minutes, complete: isComplete });
  },
});

export const overviewRoutes = [listRunning, readForecast];
