import { sleep } from '../../../../lib/base/clock.ts';
import type { InstanceId, LogIndex, Member, NodeId } from '../../../../raft/types.ts';
import { memberId, SENDER_NODE } from '../../../../raft/types.ts';
import type { OperationOutcome } from '../../../rpc/outcomes.ts';
import { NEW_MEMBER_CONTACT_TIMEOUT_MS, NEW_MEMBER_POLL_INTERVAL_MS } from '../../limits.ts';
import {
  approve,
  type ConfirmationContext,
  NO_CHANGE,
  type OperationOf,
  type OperationTable,
  type OperationValidationContext,
  type OperationValidationResult,
  type RequestField,
  refuse,
} from './definition.ts';

const NODE_ID_SCHEMA = {
  type: 'string',
  pattern: '^[a-z0-9-]{1,32}$',
  description: 'a node id: 1 to 32 of a-z, 0-9 and -',
};
const NODE_FIELD: RequestField = { schema: NODE_ID_SCHEMA, isRequired: true, usage: '<NODE>', help: 'node id' };

export const MEMBER_OPERATIONS = {
  'add-member': {
    validate(operation, { members, isAlive }) {
      const named = members.filter(({ nodeId }) => nodeId === operation.nodeId);
      const same = named.find(({ instance }) => instance === operation.instance);
      if (same === undefined && named.some(({ kind }) => kind !== 'learner') && isAlive(operation.nodeId))
        return refuse('operation_refused', `${operation.nodeId} is already a running member: remove it first`);
      if (same === undefined) return approve();
      // A member that was added as a learner may have been promoted since.
      const matchesRequest = same.kind === operation.kind || (operation.kind === 'learner' && same.kind === 'voter');
      return matchesRequest
        ? NO_CHANGE
        : refuse('operation_refused', `${operation.nodeId} is already a member, as a ${same.kind}: remove it first`);
    },
    execute: ({ nodeId, instance, kind }, replica) =>
      replica.changeMembers({
        type: 'add',
        member: { nodeId: nodeId as NodeId, instance: instance as InstanceId, kind },
      }),
    confirm: waitForContact,
    audit: ({ nodeId, kind }, inflect) => `${inflect('add', 'added')} ${nodeId} as a ${kind}`,
    request: {
      name: 'add',
      summary:
        'Add a waiting node to the cluster, as a learner, which is promoted to voter automatically, or as a sender node',
      help: 'add a node that is waiting to join',
      fields: {
        node_id: NODE_FIELD,
        instance: {
          schema: {
            type: 'string',
            minLength: 1,
            maxLength: 64,
            pattern: '^[A-Za-z0-9_-]+$',
            description: 'the id of its data directory, which the node prints while it waits',
          },
          isRequired: true,
          usage: '--instance <ID>',
          help: 'instance id of its data directory, which the node prints while it waits',
        },
        kind: {
          schema: { type: 'string', enum: ['learner', SENDER_NODE], default: 'learner' },
          usage: '--kind <KIND>',
          help: 'learner (a voter once it has caught up) or worker',
        },
      },
      toOperation: (input) => ({
        type: 'add-member',
        nodeId: String(input.node_id),
        instance: String(input.instance),
        kind: input.kind === SENDER_NODE ? SENDER_NODE : 'learner',
      }),
    },
  },

  'promote-member': {
    validate(operation, { members }) {
      const named = members.filter(({ nodeId }) => nodeId === operation.nodeId);
      if (named.length === 0) return memberNotFound(operation.nodeId, members);
      if (named.every(({ kind }) => kind === 'voter')) return NO_CHANGE;
      return named.some(({ kind }) => kind === 'learner')
        ? approve()
        : refuse('operation_refused', `${operation.nodeId} is a sender node, and sender nodes cannot be promoted`);
    },
    execute: ({ nodeId }, replica) => replica.changeMembers({ type: 'promote', nodeId: nodeId as NodeId }),
    audit: ({ nodeId }, inflect) => `${inflect('make', 'made')} ${nodeId} a voter`,
    request: {
      name: 'promote',
      summary: 'Make a learner a voter now, if it has caught up',
      help: 'make a learner a voter now, if it has caught up',
      fields: { node_id: NODE_FIELD },
      errors: ['member_not_found'],
      toOperation: (input) => ({ type: 'promote-member', nodeId: String(input.node_id) }),
    },
  },

  'remove-member': {
    validate(operation, view) {
      const { members, meta } = view;
      const named = members.filter(({ nodeId }) => nodeId === operation.nodeId);
      if (named.length === 0)
        return meta.nodes[operation.nodeId] === undefined ? memberNotFound(operation.nodeId, members) : NO_CHANGE;
      const { nodeId, acceptLostMajority } = operation;
      const problem = acceptLostMajority ? null : (checkMajority(nodeId, view) ?? checkLastSenderRemoval(nodeId, view));
      const drained = meta.drained?.includes(operation.nodeId) === true;
      return problem ?? (drained ? approve({ type: 'NodeUndrained', nodeId: operation.nodeId }) : approve());
    },
    execute: ({ nodeId }, replica) => replica.changeMembers({ type: 'remove', nodeId: nodeId as NodeId }),
    audit: ({ nodeId }, inflect) => `${inflect('remove', 'removed')} ${nodeId}`,
    request: {
      name: 'remove',
      summary: 'Remove a member; other nodes send the callbacks that it had claimed',
      help: 'remove a member; other nodes send the callbacks that it had claimed',
      fields: {
        node_id: NODE_FIELD,
        accept_lost_majority: {
          schema: {
            type: 'boolean',
            description:
              'Remove the member even if too few of the remaining voters are reachable to form a quorum, or if all other nodes are drained and no node would send callbacks.',
          },
          usage: '--accept-lost-majority',
          help: 'remove it even if too few of the remaining voters are reachable to form a quorum',
        },
      },
      errors: ['member_not_found', 'would_lose_majority', 'would_leave_no_sender'],
      toOperation: (input) => ({
        type: 'remove-member',
        nodeId: String(input.node_id),
        acceptLostMajority: input.accept_lost_majority === true,
      }),
    },
  },

  'transfer-leadership': {
    validate(operation, { members, meta, self }) {
      if (operation.to === null) return refuse('operation_refused', 'all other voters are unreachable or drained');
      if (operation.to === self) return NO_CHANGE;
      if (!members.some(({ nodeId }) => nodeId === operation.to)) return memberNotFound(operation.to, members);
      return meta.drained?.includes(operation.to) === true
        ? refuse('operation_refused', `${operation.to} is drained, so it cannot be the leader: undrain it first`)
        : approve();
    },
    async execute({ to }, replica) {
      const outcome = await replica.transferTo(to as NodeId);
      if (outcome.kind !== 'timed-out') return outcome;
      return { kind: 'refused', reason: `${to} did not become the leader in time, so this node is still the leader` };
    },
    audit: ({ to }, inflect) => `${inflect('make', 'made')} ${to ?? 'another node'} the leader`,
    request: {
      name: 'transfer',
      summary: 'Transfer leadership to the given voter, or to the most suitable one',
      help: 'transfer leadership to another node',
      fields: {
        node_id: {
          schema: NODE_ID_SCHEMA,
          usage: '[NODE]',
          help: 'the voter that should become leader (default: the most up-to-date one)',
        },
      },
      errors: ['member_not_found'],
      toOperation: ({ node_id: to }) => ({ type: 'transfer-leadership', to: to === undefined ? null : String(to) }),
    },
  },

  'drain-node': {
    validate(operation, view) {
      const { members, meta } = view;
      const named = members.filter(({ nodeId }) => nodeId === operation.nodeId);
      if (named.length === 0) return memberNotFound(operation.nodeId, members);
      if (meta.drained?.includes(operation.nodeId) === true) return NO_CHANGE;
      const problem = operation.acceptNoSender ? null : checkLastSenderDrain(operation.nodeId, view);
      return problem ?? approve({ type: 'NodeDrained', nodeId: operation.nodeId });
    },
    audit: ({ nodeId }, inflect) => `${inflect('drain', 'drained')} ${nodeId}`,
    request: {
      name: 'drain',
      summary:
        'Drain a node: it gets no new callbacks and no leadership, and finishes the callbacks that it has claimed',
      help: 'stop assigning callbacks and leadership to a node; it finishes the callbacks that it has claimed',
      fields: {
        node_id: NODE_FIELD,
        accept_no_sender: {
          schema: {
            type: 'boolean',
            description: 'Drain it even if no node would be left to send callbacks. All callbacks then wait.',
          },
          usage: '--accept-no-sender',
          help: 'drain it even if no other node is left to send callbacks',
        },
      },
      errors: ['member_not_found', 'would_leave_no_sender'],
      toOperation: (input) => ({
        type: 'drain-node',
        nodeId: String(input.node_id),
        acceptNoSender: input.accept_no_sender === true,
      }),
    },
  },

  'undrain-node': {
    validate(operation, { members, meta }) {
      const named = members.filter(({ nodeId }) => nodeId === operation.nodeId);
      if (meta.drained?.includes(operation.nodeId) === true)
        return approve({ type: 'NodeUndrained', nodeId: operation.nodeId });
      return named.length === 0 ? memberNotFound(operation.nodeId, members) : NO_CHANGE;
    },
    audit: ({ nodeId }, inflect) => `${inflect('undrain', 'undrained')} ${nodeId}`,
    request: {
      name: 'undrain',
      summary: 'Let a drained node send callbacks again',
      help: 'let a drained node send callbacks again',
      fields: { node_id: NODE_FIELD },
      errors: ['member_not_found'],
      toOperation: (input) => ({ type: 'undrain-node', nodeId: String(input.node_id) }),
    },
  },
} as const satisfies Partial<OperationTable>;

const memberNotFound = (nodeId: string, members: readonly Member[]): OperationValidationResult =>
  refuse(
    'member_not_found',
    `${nodeId} is not a member; the members are ${members.map((member) => member.nodeId).join(', ')}`,
  );

/**
 * Chooses the next leader if the operator named none: the voter with the longest log among those that are alive and not
 * drained.
 */
export function chooseSuccessor(
  { self, members, meta, isAlive }: OperationValidationContext,
  matchIndexOf: (nodeId: string) => LogIndex,
): string | null {
  const eligible = members.filter(
    ({ nodeId, kind }) =>
      kind === 'voter' && nodeId !== self && isAlive(nodeId) && meta.drained?.includes(nodeId) !== true,
  );
  const best = eligible.toSorted((a, b) => matchIndexOf(b.nodeId) - matchIndexOf(a.nodeId))[0];
  return best?.nodeId ?? null;
}

function checkMajority(
  removed: string,
  { members, isAlive }: OperationValidationContext,
): OperationValidationResult | null {
  const remaining = members.filter(({ nodeId, kind }) => kind === 'voter' && nodeId !== removed);
  // Raft itself refuses to remove the last voter.
  const alive = remaining.filter(({ nodeId }) => isAlive(nodeId)).length;
  const needed = Math.floor(remaining.length / 2) + 1;
  if (remaining.length === 0 || alive >= needed) return null;
  return refuse(
    'would_lose_majority',
    `${remaining.length} voters would remain, and ${alive} of them are reachable, but ${needed} are needed for a quorum; use accept_lost_majority (--accept-lost-majority) to do it anyway`,
  );
}

/** Lists the nodes that can be assigned claims. */
const listSenders = ({ members, meta, isAlive }: OperationValidationContext): readonly string[] =>
  members
    .filter(({ nodeId, kind }) => kind !== 'learner' && isAlive(nodeId) && meta.drained?.includes(nodeId) !== true)
    .map(({ nodeId }) => nodeId);

function checkLastSenderRemoval(removed: string, view: OperationValidationContext): OperationValidationResult | null {
  const { drained = [] } = view.meta;
  const [last, ...others] = listSenders(view);
  if (drained.length === 0 || last !== removed || others.length > 0) return null;
  return refuse(
    'would_leave_no_sender',
    `no other node could send callbacks, because all others are drained or unreachable; undrain one of ${drained.join(', ')} first`,
  );
}

function checkLastSenderDrain(drained: string, view: OperationValidationContext): OperationValidationResult | null {
  if (listSenders(view).some((nodeId) => nodeId !== drained)) return null;
  return refuse(
    'would_leave_no_sender',
    'all other nodes are unreachable or drained, so no node could send callbacks; use accept_no_sender (--accept-no-sender) to do it anyway',
  );
}

/**
 * Waits briefly for a new member to respond. A member may be added before it starts, so silence only causes a
 * warning. If this node loses leadership, it cannot check and gives no warning.
 */
async function waitForContact(
  outcome: OperationOutcome,
  { replica, clock }: ConfirmationContext,
  { nodeId, instance }: OperationOf<'add-member'>,
): Promise<OperationOutcome> {
  if (outcome.outcome !== 'done') return outcome;
  const member = memberId(nodeId as NodeId, instance as InstanceId);
  for (const untilMs = clock.monotonicMs() + NEW_MEMBER_CONTACT_TIMEOUT_MS; ;) {
    const progress = replica.isLeading ? replica.core.leading?.peers.get(member) : undefined;
    if (progress === undefined || progress.hasResponded) return outcome;
    if (clock.monotonicMs() >= untilMs) return { ...outcome, warning: formatNoContactWarning(nodeId) };
    await sleep(clock, NEW_MEMBER_POLL_INTERVAL_MS);
  }
}

const formatNoContactWarning = (nodeId: string): string =>
  `${nodeId} is now a member, but did not respond within ${NEW_MEMBER_CONTACT_TIMEOUT_MS / 1_000} s. If it is already running, check its name and its instance, and that it runs with --join in this cluster and with the same NATS servers. If the name is wrong, undo this with "remove"`;
