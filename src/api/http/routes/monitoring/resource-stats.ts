import { Type } from 'typebox';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import { PATHS_PER_TARGET_MAX } from '../../../../node/observability/path-latency.ts';
import type { RequestSummary } from '../../../../node/observability/request-histogram.ts';
import type { UsageScope } from '../../../../node/rpc/target-status.ts';
import {
  DETAILS_IN_LIST_MAX,
  HOLDERS_LISTED_MAX,
  type LimitStats,
  PATHS_LISTED_MAX,
  type PathStats,
  type ResourceBacklog,
  SLOW_PATHS_MAX,
  TARGET_STATS_MAX,
  type TargetStats,
} from '../../../../node/service/reads/resource-stats.ts';
import type { ExecutionWithTask } from '../../../../node/service/reads/run-reads.ts';
import { toLimitJson } from '../../../../tasks/cluster/named-limits.ts';
import { WAIT_REASONS } from '../../../../tasks/runs/queue-kinds.ts';
import {
  closedObject,
  countSchema,
  enumSchema,
  nullable,
  nullableEnum,
  optionalEnum,
  optionalText,
} from '../../../admin/schema-builders.ts';
import {
  backlogWindowsField,
  jobQueueFields,
  loweredConcurrencyField,
  toWindowJson,
} from '../../../admin/target-operations.ts';
import { RESOURCE_NAME_CHARS_MAX, TARGET_NAME_CHARS_MAX } from '../../limits.ts';
import { namespaceParameter } from '../../requests/shared-parameters.ts';
import { type ApiError, apiError, unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, jsonResponse } from '../../responses/checked-json.ts';
import { deadLetterSchema } from '../../responses/schemas.ts';
import { toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { type ApiContext, defineRoute } from '../../route.ts';

/** The statistics of targets and named limits. */

const text = (description: string) => Type.String({ description });

const namespaceFilter = namespaceParameter(
  'Counts only the tasks of this namespace. A token with a namespace always gets its own.',
);
const completeField = Type.Boolean({
  description: 'False if there is too much to list or count. The numbers are then lower bounds.',
});
const tasksField = countSchema('The number of scheduled and paused tasks that use it.');

const queueSchema = closedObject({
  namespace: nullable('string', 'The namespace of its tasks.'),
  target: nullable('string', 'The target of its tasks. Null for an overflow queue.'),
  limit: nullable('string', 'The limit of its tasks.'),
  depth: countSchema('The number of due runs in it.'),
  oldest_scheduled_at: text('When its oldest run was due.'),
  ...jobQueueFields,
  blocked_by: nullableEnum(WAIT_REASONS, 'What blocks the queue, as in `GET /v1/targets`.'),
});

const backlogFields = {
  queued: nullable('integer', 'The number of due runs that wait for it. Null if the leader has not reported it.'),
  oldest_scheduled_at: nullable('string', 'When the oldest of these runs was due.'),
  queues: Type.Array(queueSchema, { description: 'The largest queues, largest first.' }),
};

const toQueueJson = (queue: ResourceBacklog['queues'][number]): BodyOf<typeof queueSchema> => ({
  namespace: queue.namespace,
  target: queue.target,
  limit: queue.limit,
  depth: queue.depth,
  oldest_scheduled_at: toTimestamp(queue.oldestDueAtMs),
  blocked_by: queue.blockedBy,
  job: queue.jobType,
  hold: queue.hold,
});

const toBacklogJson = (backlog: ResourceBacklog | null) => ({
  queued: backlog?.queued ?? null,
  oldest_scheduled_at: toTimestamp(backlog?.oldestDueAtMs ?? null),
  queues: (backlog?.queues ?? []).map(toQueueJson),
});

const requestFields = {
  requests: countSchema('The number of attempts that ended in the window, on all nodes.'),
  failures: countSchema('How many of them failed.'),
  p50_ms: nullable(
    'integer',
    'The median latency, at most 9 % too high. Timeouts count, but failed connections and tasks with completion `report` do not.',
  ),
  p99_ms: nullable('integer', 'The 99th percentile of the latency.'),
  max_ms: nullable('integer', 'The highest latency.'),
};
const pathFields = {
  path: nullable(
    'string',
    `The path without its query. \`*\` stands for an id. Null for all paths after the first ${PATHS_PER_TARGET_MAX} of a target.`,
  ),
  ...requestFields,
};

const toRequestJson = ({ requests, failures, p50Ms, p99Ms, maxMs }: RequestSummary) => ({
  requests,
  failures,
  p50_ms: p50Ms,
  p99_ms: p99Ms,
  max_ms: maxMs,
});
const toPathJson = (stats: PathStats) => ({ path: stats.path, ...toRequestJson(stats) });

/** Queues and latencies are recorded per namespace, but not per tag. */
function resolveScope({ caller }: ApiContext, namespace: string | undefined): Result<UsageScope, ApiError> {
  if (caller.tags !== null)
    return refused(apiError('forbidden', 'these statistics cover all tags, but your token is scoped to certain tags'));
  if (caller.namespace !== null && caller.namespace !== (namespace ?? caller.namespace))
    return refused(apiError('forbidden', `your token is restricted to the namespace ${caller.namespace}`));
  return ok(namespace === undefined ? {} : { namespace });
}

const targetStatsSchema = closedObject({
  target: text('An origin, or a worker: `xcron://NAME`, or `xcron://NAME.NAMESPACE` in a namespace.'),
  state: nullableEnum(
    ['up', 'down', 'returning'],
    'The state as in `GET /v1/targets`. Null if the leader has not reported it.',
  ),
  outages: Type.Array(
    closedObject({
      target: text('The target itself, or one of its routes or URL prefixes.'),
      state: enumSchema(['down', 'returning']),
      since: nullable('string', 'When the outage began.'),
      reason: nullable('string', 'The last status or error.'),
    }),
    { description: 'The parts of the target that are not up.' },
  ),
  tasks: tasksField,
  ...backlogFields,
  in_flight: nullable('integer', 'The number of requests in flight. Null if the leader has not reported its queues.'),
  concurrency: nullable('integer', 'The concurrency of the target, or the total of its connected workers.'),
  lowered_concurrency: loweredConcurrencyField,
  backlog_windows: backlogWindowsField,
  connected_since: nullable('string', 'Since when a worker has been connected. Null if none is.'),
  ...requestFields,
  paths: Type.Array(closedObject(pathFields), {
    description: `The slowest paths by p99: up to ${DETAILS_IN_LIST_MAX}, or ${PATHS_LISTED_MAX} with \`target\`.`,
  }),
});

const toTargetJson = (stats: TargetStats): BodyOf<typeof targetStatsSchema> => ({
  target: stats.target,
  state: stats.state,
  outages: stats.outages.map(({ target, state, sinceMs, reason }) => ({
    target,
    state,
    since: toTimestamp(sinceMs),
    reason,
  })),
  tasks: stats.tasks,
  ...toBacklogJson(stats.backlog),
  in_flight: stats.inFlight,
  concurrency: stats.concurrency,
  lowered_concurrency: stats.loweredConcurrency,
  backlog_windows: stats.backlogWindows?.map(toWindowJson),
  connected_since: toTimestamp(stats.connectedSinceMs),
  ...toRequestJson(stats.total),
  paths: stats.paths.map(toPathJson),
});

const targetListSchema = closedObject({
  items: Type.Array(targetStatsSchema, {
    description: `Up to ${TARGET_STATS_MAX} targets: first those with outages, then by \`queued\` and \`tasks\`.`,
  }),
  slow_paths: Type.Array(closedObject({ target: text('The origin or worker.'), ...pathFields }), {
    description: `Up to ${SLOW_PATHS_MAX} paths with a p99 of a second or more, slowest first.`,
  }),
  since: text('Since when requests are counted. A node starts from zero after a restart.'),
  complete: completeField,
});

const readTargetStats = defineRoute({
  id: 'readTargetStats',
  method: 'GET',
  path: '/v1/targets/stats',
  summary: 'List all targets and workers in use, with their state, queues and latency by path',
  query: closedObject({
    namespace: namespaceFilter,
    target: optionalText(TARGET_NAME_CHARS_MAX, 'Only this origin or worker.'),
    window: optionalEnum(['hour', 'day'], 'The period of the latencies: `hour` (the default) or `day`.'),
  }),
  success: {
    status: 200,
    description: 'The statistics. A node responds even without a leader. A token that is scoped to tags gets 403.',
    schema: targetListSchema,
  },
  errors: [],
  async handle({ query: { namespace, target, window }, signal }, context) {
    const scope = resolveScope(context, namespace);
    if (!scope.ok) return scope.error;
    const read = await context.node.read(
      'targetStats',
      { ...scope.value, ...(target === undefined ? {} : { target }), window: window === 'day' ? 'day' : 'hour' },
      { consistency: 'stale', signal },
    );
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { targets, slowPaths, sinceMs, isComplete } = read.value;
    return jsonResponse(targetListSchema, {
      items: targets.map(toTargetJson),
      slow_paths: slowPaths.map((stats) => ({ target: stats.target, ...toPathJson(stats) })),
      since: toTimestamp(sinceMs),
      complete: isComplete,
    });
  },
});

const limitStatsSchema = closedObject({
  name: text('The name of the limit.'),
  concurrency: nullable('integer', 'The maximum number of concurrent runs.'),
  rate: nullable('string', 'The maximum rate, such as `10/s`.'),
  in_use: countSchema('The number of runs that hold a slot, in all namespaces.'),
  tasks: tasksField,
  ...backlogFields,
  holders: Type.Array(
    closedObject({
      task: deadLetterSchema.properties.task,
      run: countSchema('The number of the run.'),
      since: text('When the run took the slot.'),
    }),
    {
      description: `The runs that hold a slot, longest-running first: up to ${DETAILS_IN_LIST_MAX}, or ${HOLDERS_LISTED_MAX} with \`name\`.`,
    },
  ),
});

const toHolderJson = ({ task, execution: { run, attempts, scheduledAtMs } }: ExecutionWithTask) => ({
  task: toTaskReference(task),
  run,
  since: toTimestamp(Math.max(attempts.at(-1)?.claimedAtMs ?? 0, scheduledAtMs)),
});

const toLimitStatsJson = ({
  name,
  limit,
  inUse,
  tasks,
  backlog,
  holders,
}: LimitStats): BodyOf<typeof limitStatsSchema> => ({
  name,
  ...toLimitJson(limit),
  in_use: inUse,
  tasks,
  ...toBacklogJson(backlog),
  holders: holders.map(toHolderJson),
});

const limitListSchema = closedObject({ items: Type.Array(limitStatsSchema), complete: completeField });

const listLimits = defineRoute({
  id: 'listLimits',
  method: 'GET',
  path: '/v1/limits',
  summary: 'List the shared limits, with their usage, queues and the runs that hold their slots',
  query: closedObject({
    namespace: namespaceFilter,
    name: optionalText(RESOURCE_NAME_CHARS_MAX, 'Only this limit.'),
  }),
  success: {
    status: 200,
    description:
      'The limits, sorted by name. A node responds even without a leader. A token that is scoped to tags gets 403.',
    schema: limitListSchema,
  },
  errors: [],
  async handle({ query: { namespace, name }, signal }, context) {
    const scope = resolveScope(context, namespace);
    if (!scope.ok) return scope.error;
    const read = await context.node.read(
      'limitStats',
      {
        ...scope.value,
        ...(name === undefined ? {} : { limit: name }),
      },
      { consistency: 'stale', signal },
    );
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { limits, isComplete } = read.value;
    return jsonResponse(limitListSchema, { items: limits.map(toLimitStatsJson), complete: isComplete });
  },
});

export const resourceStatsRoutes = [readTargetStats, listLimits];
