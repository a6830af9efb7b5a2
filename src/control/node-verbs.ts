import { type TObject, type TProperties, type TSchema, Type } from 'typebox';
import type { SchedulerNode } from '../node/api.ts';
import type { CommandId } from '../tasks/command.ts';
import type { AdminOperationOutcome, ClusterOperation } from '../tasks/operation.ts';
import { NODE_REQUESTS_KEPT } from './limits.ts';
import {
  type ControlContext,
  type ControlErrorCode,
  done,
  failed,
  LOG_LEVELS,
  type LogLevel,
  type Verb,
  type VerbInput,
  type VerbOutcome,
} from './verb.ts';

/**
 * Operations on a single node. They are recorded in the audit log if there is a leader. Without a leader
 * they are carried out all the same, because that is when somebody wants to change the log level. The answer
 * tells whether it was recorded.
 */

const closed = { additionalProperties: false } as const;
const target = {
  node_id: Type.Optional(
    Type.String({
      pattern: '^[a-z0-9-]{1,32}$',
      description: 'the node that is meant; by default the one that receives the request',
    }),
  ),
};
const audited = {
  node_id: Type.String({ description: 'The node that has carried it out.' }),
  audited: Type.Boolean({ description: 'Whether the audit has recorded it.' }),
};

interface NodeVerb {
  readonly name: string;
  readonly summary: string;
  readonly input?: TProperties;
  readonly output?: Readonly<Record<string, TSchema>>;
  readonly errors?: readonly ControlErrorCode[];
  readonly operation: (nodeId: string, input: VerbInput) => ClusterOperation;
  readonly carryOut: (input: VerbInput, context: ControlContext) => Promise<VerbOutcome>;
}

function nodeVerb({ name, summary, input = {}, output = {}, errors = [], operation, carryOut }: NodeVerb): Verb {
  const inputSchema: TObject = Type.Object({ ...target, ...input }, closed);
  return {
    name,
    access: 'admin',
    about: 'node',
    summary,
    input: inputSchema,
    output: Type.Object({ ...audited, ...output }, closed),
    errors: ['other_node', ...errors],
    async run(asked, context) {
      const { nodeId, members } = context.node.status();
      if (asked.node_id !== undefined && asked.node_id !== nodeId) {
        const url = members.find((member) => member.nodeId === asked.node_id)?.httpUrl;
        return failed(
          'other_node',
          `this is ${nodeId}: ask ${String(asked.node_id)}${url == null ? '' : ` at ${url}`}`,
        );
      }
      return once(context, async () => {
        const { node, asked: by, requestId } = context;
        const { audited, result } = await node.operateLocally(operation(nodeId, asked), by, requestId, async () => {
          const result = await carryOut(asked, context);
          return { result, end: endOf(result) };
        });
        return result.ok ? done({ node_id: nodeId, audited, ...result.result }) : result;
      });
    },
  };
}

const endOf = (outcome: VerbOutcome): AdminOperationOutcome =>
  outcome.ok ? { kind: 'done' } : { kind: 'refused', reason: outcome.error.detail };

/**
 * The recent requests of each node and their outcomes, by request id. The cluster's audit log cannot be used for this,
 * because one request may be sent to all nodes, and each has to carry it out.
 */
const askedOf = new WeakMap<SchedulerNode, Map<CommandId, Promise<VerbOutcome>>>();

function once({ node, requestId }: ControlContext, work: () => Promise<VerbOutcome>): Promise<VerbOutcome> {
  if (requestId === null) return work();
  const asked = askedOf.get(node) ?? new Map<CommandId, Promise<VerbOutcome>>();
  askedOf.set(node, asked);
  const before = asked.get(requestId);
  if (before !== undefined) return before;
  const outcome = work();
  asked.set(requestId, outcome);
  for (const oldest of asked.keys()) {
    if (asked.size <= NODE_REQUESTS_KEPT) break;
    asked.delete(oldest);
  }
  return outcome;
}

export const nodeVerbs: readonly Verb[] = [
  nodeVerb({
    name: 'snapshot',
    summary: 'Save a copy of the state now, and remove the log entries that no member needs any more',
    errors: ['compaction_refused'],
    operation: (nodeId) => ({ type: 'compact-log', nodeId }),
    async carryOut(_input, { node }) {
      const problem = await node.compactLog();
      return problem === null ? done({}) : failed('compaction_refused', problem);
    },
  }),
  nodeVerb({
    name: 'backup',
    summary: 'Write a backup of the whole state into the data directory of this node, while it runs',
    output: {
      file: Type.String({ description: 'The path of the backup on that node.' }),
      bytes: Type.Integer({ description: 'Its size.' }),
      index: Type.Integer({ description: 'The newest log entry that it contains.' }),
      state_hash: Type.String({ description: 'The hash of the state that it contains.' }),
      made_at: Type.String({ description: 'When it was made.' }),
    },
    errors: ['backup_refused'],
    operation: (nodeId) => ({ type: 'back-up', nodeId }),
    async carryOut(_input, { node }) {
      const made = await node.backUp();
      if (!made.ok) return failed('backup_refused', made.error);
      const { file, bytes, index, stateHash, madeAtMs } = made.value;
      return done({ file, bytes, index, state_hash: stateHash, made_at: new Date(madeAtMs).toISOString() });
    },
  }),
  nodeVerb({
    name: 'log-level',
    summary: 'Change the log level of this node until it is restarted',
    input: { level: Type.Unsafe<LogLevel>({ type: 'string', enum: [...LOG_LEVELS] }) },
    output: {
      level: Type.String({ description: 'The level from now on.' }),
      before: Type.String({ description: 'The level until now.' }),
    },
    operation: (nodeId, { level }) => ({ type: 'set-log-level', nodeId, level: String(level) }),
    async carryOut({ level }, { host }) {
      const before = host.logLevel();
      host.setLogLevel(level as LogLevel);
      return done({ level, before });
    },
  }),
  nodeVerb({
    name: 'trace',
    summary: 'Start or stop recording a trace of consensus on this node',
    input: { on: Type.Boolean({ description: 'True starts the recording, and false stops it.' }) },
    output: { on: Type.Boolean({ description: 'Whether the node records from now on.' }) },
    operation: (nodeId, { on }) => ({ type: 'set-trace', nodeId, on: on === true }),
    async carryOut({ on }, { node }) {
      node.tracer.setEnabled(on === true);
      return done({ on });
    },
  }),
];
