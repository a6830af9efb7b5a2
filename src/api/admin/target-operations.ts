import { Type } from 'typebox';
import { formatTimestamp } from '../../lib/text/timestamp.ts';
import type {
  QueueStats,
  RouteWindow,
  TargetStatus,
  TargetStatusList,
  WorkerBacklog,
} from '../../node/rpc/target-status.ts';
import { WINDOWS_LISTED_MAX } from '../../node/service/target-queries.ts';
import { maskHealthCheck } from '../../tasks/notifications/masked-definition.ts';
import { JOB_HOLD_REASONS, QUEUE_KINDS, WAIT_REASONS } from '../../tasks/runs/queue-kinds.ts';
import { adminSuccess, adminUnavailable, defineOperation, type ResultOf } from './operation.ts';
import {
  closedObject,
  countSchema,
  enumSchema,
  nullable,
  nullableEnum,
  optionalCount,
  optionalEnum,
  optionalString,
  timestampSchema,
} from './schema-builders.ts';

/** Admin operations that list targets with their backlogs, and retry a target that is down. */

/** The fields that only the queues of jobs have. */
export const jobQueueFields = {
  job: optionalString('The job type of its runs.'),
  hold: optionalEnum(
    JOB_HOLD_REASONS,
    'Why its jobs are on hold. `paused`: their type or worker name is paused. `undeclared`: no connected worker declares their type.',
  ),
};

export const loweredConcurrencyField = optionalCount(
  'The slots to which xcron has lowered the default concurrency, because requests timed out in the queue of the target. Absent if it is not lowered. A concurrency that you set overrides it.',
);

export const backlogWindowsField = Type.Optional(
  Type.Array(
    closedObject({
      route: Type.String({ description: 'The origin and path.' }),
      namespace: nullable('string', 'The namespace of its tasks.'),
      size: countSchema('How many runs it allows at once.'),
      held: countSchema('How many runs it holds back.'),
    }),
    { description: `Up to ${WINDOWS_LISTED_MAX} active backlog windows, by \`held\`. Absent if there are none.` },
  ),
);

const queueSchema = closedObject({
  namespace: nullable('string', 'The namespace of its tasks. Null if they have none.'),
  limit: nullable('string', 'The limit that its tasks share. Null if they have none.'),
  kind: enumSchema(
    QUEUE_KINDS,
    '`first_attempt` and `retry` hold attempts. `unchecked` holds runs whose deadline, overlap and misfire policies are not evaluated yet. `circuit_breaker` holds runs for a target that is or was down, and jobs that are on hold.',
  ),
  slow_path: Type.Boolean({ description: 'Whether it holds runs for paths whose last request was slow.' }),
  depth: Type.Integer({ minimum: 1, description: 'The number of due runs in it.' }),
  oldest_scheduled_at: timestampSchema('When its oldest run was due.'),
  blocked_by: nullableEnum(
    WAIT_REASONS,
    'What blocks the queue. Null if it only waits for its turn. `retry_budget` throttles the retries of a failing route. In a backlog window, first attempts also wait as `retry`.',
  ),
  ...jobQueueFields,
});
const queuesSchema = Type.Array(queueSchema, { description: 'The largest queues, largest first.' });

const targetSchema = closedObject({
  target: Type.String({
    description: 'An origin, or an origin and path, such as `https://api.example/billing/*`. `*` stands for an id.',
  }),
  state: enumSchema(
    ['up', 'down', 'returning'],
    '`down`: it is unreachable, fails its health check, or gets only gateway errors and timeouts. `returning`: it has recovered, and gets the runs that have waited.',
  ),
  since: nullable('string', 'When the outage began. Null if it is up.'),
  reason: nullable('string', 'Its last status or error, such as `502` or `connect_refused`.'),
  waiting: countSchema(
    'The number of runs that are waiting behind its circuit breaker or for a retry. 0 if it is up, except in the response to a retry.',
  ),
  oldest_scheduled_at: nullable('string', 'When the oldest waiting run was due.'),
  concurrency: nullable('integer', 'The concurrency limit of the target. Null for the default.'),
  lowered_concurrency: loweredConcurrencyField,
  backlog_windows: backlogWindowsField,
  connected: Type.Optional(
    closedObject(
      {
        places: Type.Integer({ description: 'The total number of concurrency slots of the connected workers.' }),
        since: timestampSchema('The time since which a worker has been connected.'),
      },
      { description: 'The connected workers of `xcron://NAME`. Absent if there are none.' },
    ),
  ),
  worker: Type.Optional(
    closedObject(
      {
        depth: countSchema('The number of due runs that wait for this worker name, except paused jobs.'),
        oldest_scheduled_at: nullable('string', 'When the oldest of these runs was due.'),
        pollers: countSchema('The number of worker processes that poll.'),
        slots: countSchema('The total concurrency of the connected workers.'),
      },
      {
        description:
          'The backlog of `xcron://NAME` over all of its paths, whether or not a worker is connected. Absent for other targets, and in the response to a retry.',
      },
    ),
  ),
  queued: optionalCount(
    'The number of due runs in all of its queues, including `waiting`. This field and `queues` are absent in the response to a retry.',
  ),
  queues: Type.Optional(queuesSchema),
});
const healthChecksSchema = Type.Array(
  closedObject({
    prefix: Type.String({ description: 'An origin, or an origin and path. The check covers all URLs below it.' }),
    url: Type.String({ description: 'The URL of the health check.' }),
  }),
  {
    description:
      'All configured health checks, sorted by prefix. Absent if there are none, and in the response to a retry.',
  },
);
const listSchema = closedObject({
  items: Type.Array(targetSchema, {
    description: 'One entry per target: first those that are not up, by `waiting`, then the others, by `queued`.',
  }),
  overflow: Type.Optional(
    closedObject(
      {
        queued: Type.Integer({ minimum: 1, description: 'The number of due runs in all overflow queues.' }),
        queues: queuesSchema,
      },
      {
        description:
          'The queues that targets share once the number of queues has reached its limit. Absent if they are empty.',
      },
    ),
  ),
  health_checks: Type.Optional(healthChecksSchema),
  more: Type.Boolean({ description: 'Whether the list is truncated.' }),
});

const toQueueJson = (queue: Omit<QueueStats, 'target'>): ResultOf<typeof queueSchema> => ({
  namespace: queue.namespace,
  limit: queue.limit,
  kind: queue.kind,
  slow_path: queue.isSlowPath,
  depth: queue.depth,
  oldest_scheduled_at: new Date(queue.oldestDueAtMs).toISOString(),
  blocked_by: queue.blockedBy,
  job: queue.jobType,
  hold: queue.hold,
});

export const toWindowJson = ({ route, namespace, size, held }: RouteWindow) => ({ route, namespace, size, held });

const toWorkerJson = ({ depth, oldestDueAtMs, pollers, slots }: WorkerBacklog) => ({
  depth,
  oldest_scheduled_at: formatTimestamp(oldestDueAtMs),
  pollers,
  slots,
});

const toTargetJson = ({ connected, worker, backlog, ...status }: TargetStatus): ResultOf<typeof targetSchema> => ({
  target: status.target,
  state: status.state,
  since: formatTimestamp(status.sinceMs),
  reason: status.reason,
  waiting: status.waiting,
  oldest_scheduled_at: formatTimestamp(status.oldestDueAtMs),
  concurrency: status.concurrency,
  lowered_concurrency: status.loweredConcurrency,
  backlog_windows: status.backlogWindows?.map(toWindowJson),
  connected: connected && { places: connected.places, since: new Date(connected.sinceMs).toISOString() },
  worker: worker && toWorkerJson(worker),
  queued: backlog?.queued,
  queues: backlog?.queues.map(toQueueJson),
});

const toTargetListJson = ({ targets, overflow, isCut }: TargetStatusList): ResultOf<typeof listSchema> => ({
  items: targets.map(toTargetJson),
  overflow: overflow && { queued: overflow.queued, queues: overflow.queues.map(toQueueJson) },
  more: isCut,
});

export const listTargetsOperation = defineOperation({
  name: 'targets',
  access: 'read',
  exposesAllTasks: true,
  scope: 'cluster',
  summary:
    'List the targets that are down, have a backlog or have a set or lowered concurrency, with their queues, and the health checks',
  input: closedObject({}),
  output: listSchema,
  async run(_input, { node }) {
    // The task read serves as a read barrier, so that a follower lists every health check that was acknowledged
    // earlier. If only the barrier fails, a possibly stale list is more useful than an error.
    const [read] = await Promise.all([node.view('targets'), node.read('barrier')]);
    if (!read.ok) return adminUnavailable(read);
    const checks = Object.entries(node.view('healthChecks')).map(([prefix, url]) => maskHealthCheck({ prefix, url }));
    return adminSuccess({ ...toTargetListJson(read.value), health_checks: checks.length === 0 ? undefined : checks });
  },
});

export const retryTargetOperation = defineOperation({
  name: 'retry-target',
  access: 'admin',
  role: 'editor',
  exposesAllTasks: true,
  scope: 'cluster',
  summary: 'Probe the targets below a URL now, and send their waiting retries with slow start',
  successDescription: 'The matching targets that are down, are recovering or have waiting retries.',
  input: closedObject({
    url: Type.String({
      minLength: 1,
      description:
        'The URL of a task, a URL prefix, or a target as it is listed. A retry still waits for a custom backoff or a `Retry-After`, and the last of the default number of attempts waits for its deadline.',
    }),
  }),
  output: listSchema,
  async run({ url }, { node }) {
    const retried = await node.retryTarget(String(url));
    return retried.ok ? adminSuccess(toTargetListJson(retried.value)) : adminUnavailable(retried);
  },
});
