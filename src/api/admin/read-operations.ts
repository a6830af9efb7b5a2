import { Type } from 'typebox';
import { toSnakeCase } from '../../lib/text/snake-case.ts';
import type { SchedulerNode } from '../../node/api.ts';
import type { ClusterStatus } from '../../node/cluster/status.ts';
import { TRACE_PAGE_RECORDS_MAX, TRACE_WATCH_MS_MAX } from '../../node/observability/limits.ts';
import { SENDER_NODE } from '../../raft/types.ts';
import { splitReceiverName } from '../../tasks/callbacks/receiver.ts';
import { toLimitJson } from '../../tasks/cluster/named-limits.ts';
import { type OperationRecord, redactForAudit } from '../../tasks/cluster/operation.ts';
import { toProblemJson } from '../../tasks/cluster/problems.ts';
import { toQuotaJson } from '../../tasks/cluster/quotas.ts';
import { toExtendedRetentionJson, toRetentionJson } from '../../tasks/retention/retention-policy.ts';
import { getLimitBytes } from '../../tasks/retention/size-limit.ts';
import {
  type StepRecord,
  TRACE_FORMAT,
  TRACE_VERSION,
  type TraceHeader,
  type TransitionRecord,
} from '../../trace/format.ts';
import { historyOperation } from './history.ts';
import { adminSuccess, defineOperation, type HostProcessControls, type ResultOf } from './operation.ts';
import {
  closedObject,
  countSchema,
  enumSchema,
  nullable,
  nullableEnum,
  optionalCount,
  optionalString,
  optionalStrings,
  timestampSchema,
} from './schema-builders.ts';

/** Admin operations that read the cluster state as the receiving node sees it. They also work without a leader. */

const emptyInput = closedObject({});

export const memberSchema = closedObject({
  node_id: Type.String({ description: 'The id of the member.' }),
  instance: Type.String({ description: 'The id of its data directory.' }),
  kind: enumSchema(['voter', 'learner', SENDER_NODE]),
  role: nullable('string', 'Its Raft role, such as `leader`. Null if this node does not know it.'),
  drained: Type.Boolean({ description: 'Whether it is drained: it gets no new callbacks.' }),
  http_url: nullable('string', 'The address at which other nodes reach it. Null if it reports none.'),
  match_index: nullable('integer', 'The index of the newest log entry that the member is known to have.'),
  lag_ms: nullable('number', 'The time since the last contact with the member, in milliseconds.'),
  alive: Type.Boolean({ description: 'Whether the member has responded recently.' }),
});

export const clusterProblemSchema = closedObject({
  kind: Type.String({ description: 'Such as `backup_failing`. Later versions can add kinds.' }),
  subject: nullable('string', 'The node, the calendar or the setting. Null if the problem names none.'),
  text: Type.String({ description: 'A description for an operator.' }),
  since: timestampSchema('When the problem was first detected.'),
});

export const clusterProblemsSchema = Type.Optional(
  Type.Array(clusterProblemSchema, {
    description: 'The cluster problems, oldest first. Absent for a scoped token.',
  }),
);

export const clusterStatusSchema = closedObject({
  cluster_id: Type.String({ description: 'The id that was assigned to the cluster at bootstrap.' }),
  node_id: Type.String({ description: 'The node that sent this response.' }),
  state: Type.String({ description: 'Its state, such as `recovering` or `serving`.' }),
  ready: Type.Boolean({ description: 'Whether the node accepts requests.' }),
  reason: nullable('string', 'Why the node does not accept requests.'),
  warnings: optionalStrings('Problems that an operator should know about, although the node works.'),
  problems: clusterProblemsSchema,
  role: Type.String({ description: 'Its Raft role, such as `leader`.' }),
  term: countSchema('The current Raft term. Each election begins a new one.'),
  leader_id: nullable('string', 'The id of the leader. Null while there is no leader.'),
  commit_index: countSchema('The newest entry that is committed.'),
  applied_index: countSchema('The newest entry that this node has applied.'),
  feature_level: optionalCount('The entry version that the cluster writes. Absent until the node has joined.'),
  feature_level_held_back_by: optionalStrings(
    'The members that keep the level from rising: they support a lower one, or have not reported theirs.',
  ),
  scheduling: enumSchema(['running', 'paused']),
  paused_jobs: Type.Optional(
    Type.Array(
      closedObject({
        app: Type.String({ description: 'The worker name.' }),
        namespace: nullable('string', 'Its namespace.'),
        job: nullable('string', 'The job type. Null if all jobs are paused.'),
      }),
      { description: 'The pauses set by `pause-jobs`. Absent if there are none.' },
    ),
  ),
  limits: Type.Unsafe<Record<string, { concurrency: number | null; rate: string | null }>>({
    type: 'object',
    additionalProperties: {
      type: 'object',
      properties: { concurrency: { type: ['integer', 'null'] }, rate: { type: ['string', 'null'] } },
    },
    description: 'Limits that tasks can share, by their names.',
  }),
  quotas: Type.Record(
    Type.String(),
    closedObject({
      tasks: nullable('integer', 'The maximum number of unfinished tasks.'),
      in_flight: nullable('integer', 'The maximum number of requests in flight.'),
    }),
    { description: 'The quotas by namespace. Null is unlimited.' },
  ),
  retention: closedObject(
    {
      runs: Type.Integer({ description: 'How many finished runs each task retains.' }),
      age: nullable('string', 'How long a finished run is retained. Null if there is no limit.'),
      dead_letters: Type.String({ description: 'How long a dead letter is retained.' }),
      finished_tasks: Type.String({ description: 'How long a completed or cancelled task is retained.' }),
      finished_jobs: optionalString(
        'How long a succeeded or cancelled job is retained. Absent if `finished_tasks` applies.',
      ),
      finished_http_tasks: optionalString('The same for a one-time HTTP task without a key.'),
      size: optionalString('The size limit as it was set: a size, `auto` or `off`.'),
      size_bytes: optionalCount('The size limit of the state. Absent if there is none.'),
      disk_limit_bytes: optionalCount(
        'The size of the state for which the disks have room, and to which `auto` deletes. Absent unless it is below `size_bytes`.',
      ),
      kept_ms: optionalCount(
        'How much finished one-time work is kept. Absent unless the size limit or the disk shortens the history.',
      ),
    },
    { description: 'The retention settings in effect.' },
  ),
  members: Type.Array(memberSchema),
  join_command: nullable(
    'string',
    'The command that starts another node of this cluster; credentials are omitted. Null if this node runs without NATS.',
  ),
  log_level: Type.String({ description: 'The lowest level that this node logs now.' }),
});

export function toClusterStatusJson(
  node: SchedulerNode,
  host: HostProcessControls,
): ResultOf<typeof clusterStatusSchema> {
  const status = node.status();
  const { state, ready, reason, warnings } = node.health();
  const pausedJobs = Object.entries(status.pausedJobs ?? {}).flatMap(([receiver, jobs]) =>
    jobs.map((job) => ({ ...splitReceiverName(receiver), job })),
  );
  return {
    cluster_id: status.clusterId,
    node_id: status.nodeId,
    state,
    ready,
    reason,
    warnings,
    problems: status.problems?.map(toProblemJson),
    role: status.role,
    term: status.term,
    leader_id: status.leaderId,
    commit_index: status.commitIndex,
    applied_index: status.appliedIndex,
    feature_level: status.featureLevel?.current,
    feature_level_held_back_by: status.featureLevel?.heldBackBy,
    scheduling: status.schedulingPaused ? 'paused' : 'running',
    paused_jobs: pausedJobs.length === 0 ? undefined : pausedJobs,
    limits: Object.fromEntries(Object.entries(status.limits ?? {}).map(([name, limit]) => [name, toLimitJson(limit)])),
    quotas: Object.fromEntries(Object.entries(status.quotas ?? {}).map(([name, quota]) => [name, toQuotaJson(quota)])),
    retention: {
      ...toRetentionJson(status.retention),
      ...toExtendedRetentionJson(status.retention),
      size_bytes: getLimitBytes(status.retention?.size),
      disk_limit_bytes: status.diskLimitBytes,
      kept_ms: status.keptHistoryMs,
    },
    members: status.members.map(toMemberJson),
    join_command: host.joinCommand ?? null,
    log_level: host.logLevel(),
  };
}

const toMemberJson = (member: ClusterStatus['members'][number]): ResultOf<typeof memberSchema> => ({
  node_id: member.nodeId,
  instance: member.instance,
  kind: member.kind,
  role: member.role,
  drained: member.drained,
  http_url: member.httpUrl,
  match_index: member.matchIndex,
  lag_ms: member.lagMs,
  alive: member.alive,
});

const statusOperation = defineOperation({
  name: 'status',
  access: 'read',
  scope: 'cluster',
  summary: 'Show the state of the cluster as this node sees it',
  input: emptyInput,
  output: clusterStatusSchema,
  run: async (_input, { node, host }) => adminSuccess(toClusterStatusJson(node, host)),
});

const membersOperation = defineOperation({
  name: 'members',
  access: 'read',
  scope: 'cluster',
  summary: 'List the members; only the leader knows the replication progress of each one',
  input: emptyInput,
  output: closedObject({ items: Type.Array(memberSchema) }),
  run: async (_input, { node }) => adminSuccess({ items: node.status().members.map(toMemberJson) }),
});

const auditRecordSchema = closedObject({
  at: Type.String({ description: 'When the operation was requested.' }),
  by: Type.String({ description: 'Who requested it, such as `token:ci`.' }),
  request_id: Type.String({
    description: 'The id of the request. A repeated request with the same id is not executed again.',
  }),
  operation: Type.String({ description: 'The kind of the operation.' }),
  details: Type.Unsafe<Record<string, unknown>>({ type: 'object', description: 'The parameters of the operation.' }),
  outcome: nullableEnum(
    ['done', 'refused', 'unknown'],
    'Null while the operation is in progress, and also if the node that executed it was lost before the outcome was recorded.',
  ),
  reason: nullable('string', 'Why it was refused.'),
  ended_at: nullable('string', 'When its outcome was recorded.'),
});

const auditOperation = defineOperation({
  name: 'audit',
  access: 'read',
  scope: 'cluster',
  summary:
    'List the operations that were requested and their outcomes, newest first, up to the last log entry that this node has applied',
  input: emptyInput,
  output: closedObject({ items: Type.Array(auditRecordSchema) }),
  run: async (_input, { node }) => adminSuccess({ items: node.view('operations').map(toAuditRecordJson).toReversed() }),
});

function toAuditRecordJson({
  atMs,
  by,
  requestId,
  operation,
  ended,
}: OperationRecord): ResultOf<typeof auditRecordSchema> {
  const { type, ...rest } = redactForAudit(operation);
  const details = Object.entries(rest).map(([name, value]) => [toSnakeCase(name), value] as const);
  return {
    at: new Date(atMs).toISOString(),
    by,
    request_id: requestId,
    operation: type,
    details: Object.fromEntries(details),
    outcome: ended?.end.kind ?? null,
    reason: ended?.end.kind === 'refused' ? ended.end.reason : null,
    ended_at: ended === undefined ? null : new Date(ended.atMs).toISOString(),
  };
}

export const createTraceHeader = (node: SchedulerNode, nodes: readonly string[]): TraceHeader => ({
  format: TRACE_FORMAT,
  version: TRACE_VERSION,
  source: 'live',
  clusterId: node.status().clusterId,
  nodes,
  made: 'kept by a running node',
});

const readTraceOperation = defineOperation({
  name: 'read-trace',
  access: 'read',
  exposesAllTasks: true,
  scope: 'node',
  summary: 'Read the consensus trace that this node has recorded',
  input: closedObject({
    after: optionalCount('Return only the records after this number. By default, all retained records are returned.'),
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: TRACE_PAGE_RECORDS_MAX,
        description: 'The maximum number of records to return.',
      }),
    ),
    watch_ms: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: TRACE_WATCH_MS_MAX,
        description:
          'Record a trace for this long from now, if none is being recorded. Recording continues as long as a client repeats the request within that time.',
      }),
    ),
  }),
  output: closedObject({
    on: Type.Boolean({ description: 'Whether a trace is being recorded.' }),
    dropped: countSchema('The number of requested records that are no longer retained.'),
    newest: countSchema('The number of the newest record. If `items` ends before it, there are more records to read.'),
    header: Type.Unsafe<TraceHeader>({ type: 'object', description: 'The first line of a trace file.' }),
    items: Type.Array(Type.Unsafe<StepRecord | TransitionRecord>({ type: 'object' }), {
      description: 'The trace records.',
    }),
  }),
  async run({ after, limit, watch_ms: watchMs }, { node }) {
    const { tracer } = node;
    if (watchMs !== undefined) tracer.watch(Number(watchMs));
    const { lines, dropped, newest } = tracer.readAfter(Number(after ?? 0), Number(limit ?? TRACE_PAGE_RECORDS_MAX));
    return adminSuccess({
      on: tracer.isOn,
      dropped,
      newest,
      header: createTraceHeader(node, [tracer.node]),
      items: lines,
    });
  },
});

export const readOperations = [statusOperation, membersOperation, auditOperation, historyOperation, readTraceOperation];
