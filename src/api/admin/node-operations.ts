import { type TObject, type TProperties, Type } from 'typebox';
import { setNewest } from '../../lib/collections/recent-map.ts';
import type { SchedulerNode } from '../../node/api.ts';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../../node/service/limits.ts';
import type { AdminOperationOutcome, ClusterOperation } from '../../tasks/cluster/operation.ts';
import type { CommandId } from '../../tasks/decide/command.ts';
import { NODE_REQUEST_CACHE_SIZE } from './limits.ts';
import {
  type AdminContext,
  type AdminErrorCode,
  type AdminInput,
  type AdminOutcome,
  adminFailure,
  adminSuccess,
  adminUnavailable,
  type CheckedOperation,
  LOG_LEVELS,
  type LogLevel,
  type ResultOf,
} from './operation.ts';
import { closedObject, enumSchema } from './schema-builders.ts';

/**
 * Admin operations that apply to a single node. They are recorded in the audit log if there is a leader. They also run
 * without a leader, because that is exactly when an operator needs to change the log level. The response says whether
 * the operation was audited.
 */

const nodeIdField = {
  node_id: Type.Optional(
    Type.String({
      pattern: '^[a-z0-9-]{1,32}$',
      description: 'the node to run the operation on; by default the one that receives the request',
    }),
  ),
};
const auditFields = {
  node_id: Type.String({ description: 'The node that executed the operation.' }),
  audited: Type.Boolean({ description: 'Whether the operation was recorded in the audit log.' }),
};

interface NodeOperationSpec<Name extends string, Output extends TProperties> {
  readonly name: Name;
  readonly summary: string;
  readonly input?: TProperties;
  /** The members of the result, in addition to `auditFields`. */
  readonly output: Output;
  readonly errors?: readonly AdminErrorCode[];
  readonly operation: (nodeId: string, input: AdminInput) => ClusterOperation;
  readonly execute: (
    input: AdminInput,
    context: AdminContext,
  ) => Promise<AdminOutcome<object & ResultOf<TObject<Output>>>>;
}

function defineNodeOperation<Name extends string, Output extends TProperties>({
  name,
  summary,
  input = {},
  output,
  errors = [],
  operation,
  execute,
}: NodeOperationSpec<Name, Output>): CheckedOperation<Name, TObject<typeof auditFields & Output>> {
  const inputSchema: TObject = closedObject({ ...nodeIdField, ...input });
  return {
    name,
    access: 'admin',
    scope: 'node',
    summary,
    input: inputSchema,
    output: closedObject({ ...auditFields, ...output }),
    errors: ['other_node', ...errors],
    async run(params, context) {
      const { nodeId, members } = context.node.status();
      if (params.node_id !== undefined && params.node_id !== nodeId) {
        const url = members.find((member) => member.nodeId === params.node_id)?.httpUrl;
        return adminFailure(
          'other_node',
          `this node is ${nodeId}: send the request to ${String(params.node_id)}${url == null ? '' : ` at ${url}`}`,
        );
      }
      return runIdempotently(context, async () => {
        const { node, requestContext: by, requestId } = context;
        const { audited, result } = await node.operateLocally(operation(nodeId, params), by, requestId, async () => {
          const result = await execute(params, context);
          return { result, end: toOperationEnd(result) };
        });
        // A node that stops ends compaction, and then closes its state without waiting for operations.
        if (!result.ok && ['draining', 'stopped'].includes(node.health().state))
          return adminUnavailable({ reason: 'stopping', retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS });
        return result.ok ? adminSuccess({ node_id: nodeId, audited, ...result.result }) : result;
      });
    },
  };
}

const toOperationEnd = (outcome: AdminOutcome): AdminOperationOutcome =>
  outcome.ok ? { kind: 'done' } : { kind: 'refused', reason: outcome.error.detail };

/**
 * The outcomes of each node's recent requests, by request id. The cluster's audit log cannot serve as this idempotency
 * cache, because one request may be broadcast to all nodes, and each must execute it.
 */
const outcomeCaches = new WeakMap<SchedulerNode, Map<CommandId, Promise<AdminOutcome>>>();

function runIdempotently({ node, requestId }: AdminContext, work: () => Promise<AdminOutcome>): Promise<AdminOutcome> {
  if (requestId === null) return work();
  const cache = outcomeCaches.getOrInsertComputed(node, () => new Map<CommandId, Promise<AdminOutcome>>());
  const cached = cache.get(requestId);
  if (cached !== undefined) return cached;
  const outcome = work();
  setNewest(cache, requestId, outcome, NODE_REQUEST_CACHE_SIZE);
  return outcome;
}

export const nodeOperations = [
  defineNodeOperation({
    name: 'snapshot',
    summary: 'Take a snapshot of the state now, and remove the log entries that no member needs any more',
    output: {},
    errors: ['compaction_refused'],
    operation: (nodeId) => ({ type: 'compact-log', nodeId }),
    async execute(_input, { node }) {
      const problem = await node.compactLog();
      return problem === null ? adminSuccess({}) : adminFailure('compaction_refused', problem);
    },
  }),
  defineNodeOperation({
    name: 'backup',
    summary: 'Write a backup of the entire state into the data directory of this node, without stopping the node',
    output: {
      file: Type.String({ description: 'The path of the backup on that node.' }),
      bytes: Type.Integer({ description: 'The size of the backup in bytes.' }),
      index: Type.Integer({ description: 'The newest log entry that it contains.' }),
      state_hash: Type.String({ description: 'The hash of the state that it contains.' }),
      made_at: Type.String({ description: 'When the backup was created.' }),
    },
    errors: ['backup_refused'],
    operation: (nodeId) => ({ type: 'back-up', nodeId }),
    async execute(_input, { node }) {
      const backup = await node.backUp();
      if (!backup.ok) return adminFailure('backup_refused', backup.error);
      const { file, bytes, index, stateHash, madeAtMs } = backup.value;
      return adminSuccess({ file, bytes, index, state_hash: stateHash, made_at: new Date(madeAtMs).toISOString() });
    },
  }),
  defineNodeOperation({
    name: 'log-level',
    summary: 'Change the log level of this node until it is restarted',
    input: { level: enumSchema(LOG_LEVELS) },
    output: {
      level: Type.String({ description: 'The new log level.' }),
      before: Type.String({ description: 'The previous log level.' }),
    },
    operation: (nodeId, { level }) => ({ type: 'set-log-level', nodeId, level: String(level) }),
    async execute({ level }, { host }) {
      const before = host.logLevel();
      host.setLogLevel(level as LogLevel);
      return adminSuccess({ level: String(level), before });
    },
  }),
  defineNodeOperation({
    name: 'trace',
    summary: 'Start or stop recording a trace of consensus on this node',
    input: { on: Type.Boolean({ description: 'True starts the recording, and false stops it.' }) },
    output: { on: Type.Boolean({ description: 'Whether tracing is now enabled on the node.' }) },
    operation: (nodeId, { on }) => ({ type: 'set-trace', nodeId, on: on === true }),
    async execute({ on }, { node }) {
      node.tracer.setEnabled(on === true);
      return adminSuccess({ on: on === true });
    },
  }),
];
