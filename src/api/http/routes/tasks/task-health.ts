import { Type } from 'typebox';
import { HEALTH_CANDIDATES_MAX, INCIDENTS_MAX } from '../../../../node/service/limits.ts';
import { namespaceField } from '../../../../node/service/reads/scope-rules.ts';
import { toProblemJson } from '../../../../tasks/cluster/problems.ts';
import { CAUSE_KINDS } from '../../../../tasks/health/health-states.ts';
import type { HealthCounts, Incident } from '../../../../tasks/health/incidents.ts';
import { INCIDENT_TASKS_MAX } from '../../../../tasks/limits.ts';
import type { TaskKind } from '../../../../tasks/task-kind.ts';
import { clusterProblemsSchema } from '../../../admin/read-operations.ts';
import {
  closedObject,
  countSchema,
  enumSchema,
  nullable,
  optionalBoolean,
  optionalString,
  timestampSchema,
} from '../../../admin/schema-builders.ts';
import { authorizeNamespace } from '../../auth/authorize.ts';
import { CONSISTENCY_PARAMETER, namespaceParameter, toReadOptions } from '../../requests/shared-parameters.ts';
import { unavailableError } from '../../responses/api-error.ts';
import { type BodyOf, jsonResponse } from '../../responses/checked-json.ts';
import { longRequestsSchema, missingUpstreamSchema, taskReferenceSchema } from '../../responses/schemas.ts';
import { toTaskReference, toTimestamp } from '../../responses/task-json.ts';
import { defineRoute } from '../../route.ts';

export const incidentSchema = closedObject({
  kind: enumSchema(CAUSE_KINDS, 'The cause that the tasks have in common.'),
  health: enumSchema(['overdue', 'failing', 'blocked'], 'The worst state that the cause has led to.'),
  target: nullable('string', 'The target or the worker. For a notification, only the origin of its URL.'),
  limit: nullable('string', 'The name of the limit. Null for the limit of a group.'),
  cause: nullable('string', 'The status or the error, such as `HTTP 503` or `timeout`.'),
  reason: optionalString('For `failed_runs`: the `reason` that selects their dead letters.'),
  outcome_unknown: optionalBoolean('For `failed_runs`: true if the runs have ended as `unknown`.'),
  job: optionalString('For `failed_runs` and `scheduling_paused` of jobs: the job type.'),
  error_type: optionalString('The type of the error that the handler threw.'),
  heartbeats_stopped: optionalBoolean('For `no_worker`: true if the worker of a running job has stopped polling.'),
  interrupted: optionalBoolean('For `failed_runs`: true if stopping workers have interrupted the job repeatedly.'),
  long_requests: longRequestsSchema,
  upstream: optionalString(
    'For `queued`: the key of the upstream task that blocks the tasks. `cause` is then `failed`, `missed`, `paused` or `blocked`.',
  ),
  missing_upstream: missingUpstreamSchema,
  since: timestampSchema('When the outage began, or the first task was affected.'),
  task_count: countSchema('The number of affected tasks.'),
  blocked: countSchema('How many of them are held back, but have not failed.'),
  dead_letters: countSchema('For `failed_runs`: how many of them have a dead letter as their newest failing run.'),
  queued: countSchema('The number of their runs that are held back. At most 11 are counted for one task.'),
  tasks: Type.Array(taskReferenceSchema, { description: `The first ${INCIDENT_TASKS_MAX} affected tasks.` }),
});

const HEALTH_COUNTS = {
  total: countSchema('All tasks, including finished ones, but without notification tasks.'),
  overdue: countSchema('Tasks that have not succeeded since they missed a success deadline.'),
  failing: countSchema('Tasks that have not succeeded since an attempt failed, or are interrupted repeatedly.'),
  blocked: countSchema('Tasks with a due run that is held back, or a job whose heartbeats have stopped.'),
  paused: countSchema('Paused tasks that are neither overdue nor failing.'),
  cancelled: countSchema('Cancelled tasks that are still stored.'),
  healthy: countSchema('All other tasks.'),
};

export const kindCountsSchema = closedObject({
  ...HEALTH_COUNTS,
  truncated: Type.Boolean({
    description:
      'True if some unhealthy tasks of this kind may be counted as healthy, or if the node is still indexing its tasks after an upgrade.',
  }),
});

export const healthReportSchema = closedObject({
  tasks: closedObject(HEALTH_COUNTS),
  kinds: closedObject({
    schedules: kindCountsSchema,
    one_time_jobs: kindCountsSchema,
    one_time_http: kindCountsSchema,
  }),
  incidents: Type.Array(incidentSchema, {
    description:
      'Worst first. A task that is overdue or interrupted, or whose heartbeats have stopped, can be part of several.',
  }),
  problems: clusterProblemsSchema,
  truncated: Type.Boolean({
    description: `True if there are more than ${INCIDENTS_MAX} incidents, or if the cluster has more than ${HEALTH_CANDIDATES_MAX} tasks in one of the first three states. Their counts are then lower bounds.`,
  }),
});

export const taskHealthRoute = defineRoute({
  id: 'readHealth',
  method: 'GET',
  path: '/v1/health',
  summary: 'Count the tasks by health state, and list the incidents by cause',
  query: closedObject({
    namespace: namespaceParameter('Only the tasks of this namespace, and no cluster problems.'),
    ...CONSISTENCY_PARAMETER,
  }),
  success: {
    status: 200,
    description: 'The health of the tasks that the token can see. With many tasks, the result is cached.',
    schema: healthReportSchema,
  },
  errors: [],
  async handle({ query, signal }, { node, caller }) {
    const { namespace } = query;
    const refusal = authorizeNamespace(namespace, caller);
    if (refusal !== null) return refusal;
    const read = await node.read('healthSummary', namespaceField(namespace), toReadOptions(query, signal));
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { counts, kinds, incidents, isTruncated, truncatedKinds } = read.value;
    const toKindJson = (kind: TaskKind) => ({ ...addTotal(kinds[kind]), truncated: truncatedKinds[kind] });
    return jsonResponse(healthReportSchema, {
      tasks: addTotal(counts),
      kinds: {
        schedules: toKindJson('schedule'),
        one_time_jobs: toKindJson('one_time_job'),
        one_time_http: toKindJson('one_time_http'),
      },
      incidents: incidents.map(toIncidentJson),
      truncated: isTruncated,
      problems: namespace === undefined ? node.status().problems?.map(toProblemJson) : undefined,
    });
  },
});

const addTotal = (counts: HealthCounts) => ({
  total: Object.values(counts).reduce((sum, tasks) => sum + tasks),
  ...counts,
});

const toIncidentJson = ({
  cause,
  state,
  sinceMs,
  taskCount,
  blockedCount,
  deadLetterCount,
  queued,
  tasks,
}: Incident): BodyOf<typeof incidentSchema> => ({
  kind: cause.kind,
  health: state,
  target: cause.target,
  limit: cause.limit,
  cause: cause.detail,
  reason: cause.reason,
  outcome_unknown: cause.isUnknown,
  job: cause.job,
  error_type: cause.errorType,
  heartbeats_stopped: cause.isSilent,
  interrupted: cause.isInterrupted,
  long_requests: cause.longRequests,
  upstream: cause.upstream,
  missing_upstream: cause.missingUpstream,
  since: toTimestamp(sinceMs),
  task_count: taskCount,
  blocked: blockedCount,
  dead_letters: deadLetterCount,
  queued,
  tasks: tasks.map(toTaskReference),
});
