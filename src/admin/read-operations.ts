import { Type } from 'typebox';
import type { ClusterStatus, SchedulerNode } from '../node/api.ts';
import { TRACE_PAGE_MAX, TRACE_WATCH_MS_MAX } from '../observability/limits.ts';
import { toLimitJson } from '../tasks/named-limits.ts';
import type { OperationRecord } from '../tasks/operation.ts';
import { TRACE_FORMAT, TRACE_VERSION, type TraceHeader } from '../trace/format.ts';
import { historyOperation } from './history.ts';
import { type AdminOperation, adminSuccess, type HostControls } from './operation.ts';

/** Admin operations that read the cluster state as the receiving node sees it. They also work without a leader. */

const noAdditionalProperties = { additionalProperties: false } as const;
const emptyInput = Type.Object({}, noAdditionalProperties);
const nullable = (type: 'string' | 'number' | 'integer', description?: string) =>
  Type.Unsafe<unknown>({ type: [type, 'null'], ...(description === undefined ? {} : { description }) });

export const memberSchema = Type.Object(
  {
    node_id: Type.String({ description: 'The id of the member.' }),
    instance: Type.String({ description: 'The id of its data directory.' }),
    kind: Type.Unsafe<string>({ type: 'string', enum: ['voter', 'learner', 'worker'] }),
    role: nullable('string', 'Its role in consensus, such as `leader`. Null if this node does not know it.'),
    drained: Type.Boolean({ description: 'Whether it is drained: it gets no new callbacks.' }),
    http_url: nullable('string', 'The address at which others reach it. Null if it reports none.'),
    match_index: nullable('integer', 'The newest entry that it is known to have.'),
    lag_ms: nullable('number', 'How long ago it was last heard, in milliseconds.'),
    alive: Type.Boolean({ description: 'Whether it was heard lately.' }),
  },
  noAdditionalProperties,
);

export const clusterStatusSchema = Type.Object(
  {
    cluster_id: Type.String({ description: 'The id that the cluster got when it was formed.' }),
    node_id: Type.String({ description: 'The node that answers.' }),
    state: Type.String({ description: 'Its state, such as `recovering` or `serving`.' }),
    ready: Type.Boolean({ description: 'Whether it takes work.' }),
    reason: nullable('string', 'Why it takes no work.'),
    warnings: Type.Optional(
      Type.Array(Type.String(), {
        description: 'Problems that an operator should know about, although the node works.',
      }),
    ),
    role: Type.String({ description: 'Its role in consensus, such as `leader`.' }),
    term: Type.Integer({ minimum: 0, description: 'The term of consensus. Each election begins a new one.' }),
    leader_id: nullable('string', 'Null while nobody leads.'),
    commit_index: Type.Integer({ minimum: 0, description: 'The newest entry that is committed.' }),
    applied_index: Type.Integer({ minimum: 0, description: 'The newest entry that this node has applied.' }),
    scheduling: Type.Unsafe<string>({ type: 'string', enum: ['running', 'paused'] }),
    limits: Type.Unsafe<Readonly<Record<string, unknown>>>({
      type: 'object',
      additionalProperties: {
        type: 'object',
        properties: { concurrency: { type: ['integer', 'null'] }, rate: { type: ['string', 'null'] } },
      },
      description: 'Limits that tasks can share, by their names.',
    }),
    members: Type.Array(memberSchema),
    join_command: nullable(
      'string',
      'Starts another node of this cluster; credentials are left out. Null if this node runs without NATS.',
    ),
  },
  noAdditionalProperties,
);

export function toClusterStatusJson(node: SchedulerNode, host: HostControls): Readonly<Record<string, unknown>> {
  const status = node.status();
  const { state, ready, reason, warnings } = node.health();
  return {
    cluster_id: status.clusterId,
    node_id: status.nodeId,
    state,
    ready,
    reason,
    ...(warnings === undefined ? {} : { warnings }),
    role: status.role,
    term: status.term,
    leader_id: status.leaderId,
    commit_index: status.commitIndex,
    applied_index: status.appliedIndex,
    scheduling: status.schedulingPaused ? 'paused' : 'running',
    limits: Object.fromEntries(Object.entries(status.limits ?? {}).map(([name, limit]) => [name, toLimitJson(limit)])),
    members: status.members.map(toMemberJson),
    join_command: host.joinCommand ?? null,
  };
}

const toMemberJson = (member: ClusterStatus['members'][number]): Readonly<Record<string, unknown>> => ({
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

const statusOperation: AdminOperation = {
  name: 'status',
  access: 'read',
  scope: 'cluster',
  summary: 'Show the state of the cluster as this node sees it',
  input: emptyInput,
  output: clusterStatusSchema,
  errors: [],
  run: async (_input, { node, host }) => adminSuccess(toClusterStatusJson(node, host)),
};

const membersOperation: AdminOperation = {
  name: 'members',
  access: 'read',
  scope: 'cluster',
  summary: 'List the members; only the leader knows how far each one is',
  input: emptyInput,
  output: Type.Object({ items: Type.Array(memberSchema) }, noAdditionalProperties),
  errors: [],
  run: async (_input, { node }) => adminSuccess({ items: node.status().members.map(toMemberJson) }),
};

const auditOperation: AdminOperation = {
  name: 'audit',
  access: 'read',
  scope: 'cluster',
  summary:
    'List the operations that were requested and their outcomes, newest first, as far as this node has applied the log',
  input: emptyInput,
  output: Type.Object(
    {
      items: Type.Array(
        Type.Object(
          {
            at: Type.String({ description: 'When it was requested.' }),
            by: Type.String({ description: 'Who requested it, such as `token:ci`.' }),
            request_id: Type.String({
              description: 'The id of the request. A repeated request with the same id is not carried out again.',
            }),
            operation: Type.String({ description: 'The kind of the operation.' }),
            details: Type.Unsafe<unknown>({ type: 'object', description: 'What was asked for.' }),
            outcome: Type.Unsafe<string | null>({
              type: ['string', 'null'],
              enum: ['done', 'refused', 'unknown', null],
              description:
                'Null while the operation is in progress, and also if the node that carried it out was lost, so that nobody knows.',
            }),
            reason: nullable('string', 'Why it was refused.'),
            ended_at: nullable('string', 'When its outcome was recorded.'),
          },
          noAdditionalProperties,
        ),
      ),
    },
    noAdditionalProperties,
  ),
  errors: [],
  run: async (_input, { node }) => adminSuccess({ items: node.operations().map(toAuditRecordJson).toReversed() }),
};

function toAuditRecordJson({
  atMs,
  by,
  requestId,
  operation,
  ended,
}: OperationRecord): Readonly<Record<string, unknown>> {
  const { type, ...rest } = operation;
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

const toSnakeCase = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

export const createTraceHeader = (node: SchedulerNode, nodes: readonly string[]): TraceHeader => ({
  format: TRACE_FORMAT,
  version: TRACE_VERSION,
  source: 'live',
  clusterId: node.status().clusterId,
  nodes,
  made: 'kept by a running node',
});

const readTraceOperation: AdminOperation = {
  name: 'read-trace',
  access: 'read',
  exposesAllTasks: true,
  scope: 'node',
  summary: 'Read the trace of consensus that this node has recorded',
  input: Type.Object(
    {
      after: Type.Optional(
        Type.Integer({ minimum: 0, description: 'Only lines after this one. By default all that are kept.' }),
      ),
      limit: Type.Optional(
        Type.Integer({ minimum: 1, maximum: TRACE_PAGE_MAX, description: 'How many lines to return at most.' }),
      ),
      watch_ms: Type.Optional(
        Type.Integer({
          minimum: 1,
          maximum: TRACE_WATCH_MS_MAX,
          description:
            'Record a trace for this long from now, if none is being recorded. It continues as long as somebody asks again in time.',
        }),
      ),
    },
    noAdditionalProperties,
  ),
  output: Type.Object(
    {
      on: Type.Boolean({ description: 'Whether a trace is being recorded.' }),
      dropped: Type.Integer({ minimum: 0, description: 'How many of the requested lines are no longer kept.' }),
      newest: Type.Integer({
        minimum: 0,
        description: 'The number of the newest line. If `items` ends before it, there are more lines to read.',
      }),
      header: Type.Unsafe<unknown>({ type: 'object', description: 'The first line of a trace file.' }),
      items: Type.Array(Type.Unsafe<unknown>({ type: 'object' }), { description: 'The lines.' }),
    },
    noAdditionalProperties,
  ),
  errors: [],
  async run({ after, limit, watch_ms: watchMs }, { node }) {
    const { tracer } = node;
    if (watchMs !== undefined) tracer.watch(Number(watchMs));
    const { lines, dropped, newest } = tracer.readAfter(Number(after ?? 0), Number(limit ?? TRACE_PAGE_MAX));
    return adminSuccess({
      on: tracer.isOn,
      dropped,
      newest,
      header: createTraceHeader(node, [tracer.node]),
      items: lines,
    });
  },
};

export const readOperations: readonly AdminOperation[] = [
  statusOperation,
  membersOperation,
  auditOperation,
  historyOperation,
  readTraceOperation,
];
