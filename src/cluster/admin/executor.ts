import type { Clock } from '../../base/clock.ts';
import { unreachable } from '../../base/invariant.ts';
import type { MembershipChange, TransferOutcome } from '../../raft/ports.ts';
import { type InstanceId, type LogIndex, type MemberId, memberId, type NodeId } from '../../raft/types.ts';
import { proposeAsync } from '../../replication/proposal-queue.ts';
import type { Replica } from '../../replication/replica.ts';
import type { LeaderForwarder } from '../../rpc/leader-rpc.ts';
import { RPC_COMMITTED, type RpcRequest } from '../../rpc/messages.ts';
import type { OperationOutcome, UnavailableReason } from '../../rpc/outcomes.ts';
import {
  type AdminOperationOutcome,
  type ClusterOperation,
  isNodeLocalOperation,
  type OperationRecord,
} from '../../tasks/cluster/operation.ts';
import type { CommandId } from '../../tasks/decide/command.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { findOpenOperation } from '../../tasks/evolve/evolve-cluster.ts';
import { OPERATION_REASON_CHARS_MAX } from '../../tasks/limits.ts';
import { NEW_MEMBER_CONTACT_TIMEOUT_MS, NEW_MEMBER_POLL_INTERVAL_MS } from '../limits.ts';

export interface AdminExecutorOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /**
   * Resolves to true when no node can still send a callback that was claimed before log index `index`, or to false if
   * this node cannot determine that (invariant I6).
   */
  readonly waitForSenders: (index: LogIndex) => Promise<boolean>;
}

export const OPERATION_DONE: OperationOutcome = { outcome: 'done', changed: true };
export const OPERATION_UNKNOWN: OperationOutcome = { outcome: 'unknown' };
const refused = (message: string): OperationOutcome => ({ outcome: 'refused', code: 'operation_refused', message });

/**
 * Executes an admin operation after it has been recorded in the audit log, if applying that entry is not sufficient.
 */
export class AdminExecutor {
  readonly #options: AdminExecutorOptions;

  constructor(options: AdminExecutorOptions) {
    this.#options = options;
  }

  async execute(operation: ClusterOperation, index: LogIndex): Promise<OperationOutcome> {
    const { replica } = this.#options;
    switch (operation.type) {
      case 'add-member': {
        const { nodeId, instance, kind } = operation;
        const member = { nodeId: nodeId as NodeId, instance: instance as InstanceId, kind };
        return this.waitForEffect(operation, await this.#changeMembers({ type: 'add', member }), index);
      }
      case 'promote-member':
        return this.#changeMembers({ type: 'promote', nodeId: operation.nodeId as NodeId });
      case 'remove-member':
        return this.#changeMembers({ type: 'remove', nodeId: operation.nodeId as NodeId });
      case 'transfer-leadership':
        return fromTransferOutcome(operation.to, await replica.transferTo(operation.to as NodeId));
      case 'pause-scheduling':
      case 'revoke-token':
        return this.waitForEffect(operation, OPERATION_DONE, index);
      case 'drain-node':
      case 'undrain-node':
      case 'resume-scheduling':
      case 'set-limit':
      case 'remove-limit':
      case 'set-retention':
      case 'set-quota':
      case 'set-target':
      case 'set-calendar':
      case 'remove-calendar':
      case 'create-token':
      case 'compact-log':
      case 'back-up':
      case 'set-log-level':
      case 'set-trace':
        return OPERATION_DONE;
      default:
        return unreachable(operation);
    }
  }

  /**
   * Waits until the operation has taken full effect, even if this request was a no-op: an earlier, identical request
   * may still be waiting for the effect, or its leader may have failed (invariant I6).
   */
  async waitForEffect(
    operation: ClusterOperation,
    outcome: OperationOutcome,
    index: LogIndex = this.#options.replica.appliedIndex,
  ): Promise<OperationOutcome> {
    // A node accepts tokens only while it holds the send lease, so the same wait covers both operations.
    if (operation.type === 'pause-scheduling' || operation.type === 'revoke-token')
      return (await this.#options.waitForSenders(index)) ? outcome : OPERATION_UNKNOWN;
    if (operation.type === 'add-member' && outcome.outcome === 'done') {
      const { nodeId, instance } = operation;
      if (await this.#waitForContact(memberId(nodeId as NodeId, instance as InstanceId))) return outcome;
      return { ...outcome, warning: formatNoContactWarning(nodeId) };
    }
    return outcome;
  }

  async #changeMembers(changeMembers: MembershipChange): Promise<OperationOutcome> {
    const outcome = await this.#options.replica.changeMembers(changeMembers);
    switch (outcome.kind) {
      case 'done':
        return OPERATION_DONE;
      case 'refused':
        return refused(outcome.reason);
      case 'unknown':
        return OPERATION_UNKNOWN;
    }
  }

  /**
   * Waits briefly for a new member to respond. A member may be added before it starts, so silence only causes a
   * warning. If this node loses leadership, it cannot check and gives no warning.
   */
  async #waitForContact(member: MemberId): Promise<boolean> {
    const { replica, clock } = this.#options;
    for (const untilMs = clock.monotonicMs() + NEW_MEMBER_CONTACT_TIMEOUT_MS; ; ) {
      const progress = replica.isLeading ? replica.core.leading?.peers.get(member) : undefined;
      if (progress === undefined || progress.hasResponded) return true;
      if (clock.monotonicMs() >= untilMs) return false;
      await new Promise<void>((resolve) => clock.setTimer(NEW_MEMBER_POLL_INTERVAL_MS, resolve));
    }
  }
}

function fromTransferOutcome(to: string | null, outcome: TransferOutcome): OperationOutcome {
  switch (outcome.kind) {
    case 'done':
      return OPERATION_DONE;
    case 'refused':
      return refused(outcome.reason);
    case 'timed-out':
      return refused(`${to} did not become the leader in time, so this node is still the leader`);
    case 'unknown':
      return OPERATION_UNKNOWN;
  }
}

const formatNoContactWarning = (nodeId: string): string =>
  `${nodeId} is now a member, but did not respond within ${NEW_MEMBER_CONTACT_TIMEOUT_MS / 1_000} s. If it is already running, check its name and its instance, and that it runs with --join in this cluster and with the same NATS servers. If the name is wrong, undo this with "remove"`;

export interface OperationResultRecorderOptions {
  readonly replica: Replica;
  readonly leaderForwarder: LeaderForwarder;
  readonly meta: () => StateMeta;
  readonly nodeId: string;
  readonly nextRpcId: () => CommandId;
}

type RecordOutcome =
  | { readonly outcome: 'recorded' | 'unknown' }
  | { readonly outcome: 'unavailable'; readonly reason: UnavailableReason };

const DONE_RESULT: AdminOperationOutcome = { kind: 'done' };

/**
 * Records the result of an admin operation in the audit log. Only the executing node knows the result, and the current
 * leader writes it. If the result is lost, the operation stays open in the audit log, which means that its outcome is
 * unknown.
 */
export class OperationResultRecorder {
  readonly #options: OperationResultRecorderOptions;

  constructor(options: OperationResultRecorderOptions) {
    this.#options = options;
  }

  /**
   * On the leader, resolves when the result is written. On other nodes, sends the result to the leader in the
   * background.
   */
  async report(requestId: CommandId, end: AdminOperationOutcome): Promise<void> {
    const { replica, nodeId } = this.#options;
    const truncated: AdminOperationOutcome =
      end.kind === 'refused' ? { ...end, reason: end.reason.slice(0, OPERATION_REASON_CHARS_MAX) } : end;
    if (replica.isLeading && (await this.#record(requestId, truncated, nodeId)).outcome === 'recorded') return;
    void this.#sendToLeader(requestId, truncated);
  }

  #sendToLeader(requestId: CommandId, end: AdminOperationOutcome): Promise<RecordOutcome> {
    const { leaderForwarder, nextRpcId, nodeId } = this.#options;
    return leaderForwarder.execute<RecordOutcome>({
      rpcId: nextRpcId(),
      body: { type: 'operation-ended', requestId, end, nodeId },
      runLocally: () => this.#record(requestId, end, nodeId),
      parseResponse: ({ type }) => (type === RPC_COMMITTED ? { outcome: 'recorded' } : null),
      unavailable: (reason) => ({ outcome: 'unavailable', reason }),
      unknown: () => ({ outcome: 'unknown' }),
    });
  }

  /** Records a result reported by another node. Returns false if this node could not commit it. */
  async decide({ requestId, end, nodeId }: Extract<RpcRequest, { type: 'operation-ended' }>): Promise<boolean> {
    if (!isOperationEnd(end)) throw new TypeError('malformed admin operation result');
    return (await this.#record(requestId, end, nodeId)).outcome === 'recorded';
  }

  /**
   * Completes open removals. A leader that removes itself steps down at the commit and cannot record the result, so the
   * next leader does. It does so only if exactly one request can have removed the node, and the node's vote no longer
   * counts.
   */
  onTermStarted(): void {
    const { members, outgoing } = this.#options.replica.core.configuration;
    const known = new Set([...members, ...(outgoing ?? [])].map((member) => member.nodeId as string));
    for (const { requestId, nodeId } of findOpenRemovals(this.#options.meta()))
      if (!known.has(nodeId)) void this.#record(requestId, DONE_RESULT, nodeId);
  }

  async #record(requestId: CommandId, end: AdminOperationOutcome, nodeId: string): Promise<RecordOutcome> {
    const { replica, meta } = this.#options;
    const open = findOpenOperation(meta(), requestId);
    // Either the result is already recorded, or the same node-local request was sent to all nodes. The audit log then
    // lists the request for only one node, and that node records the result.
    if (open === undefined || (isNodeLocalOperation(open.operation) && open.operation.nodeId !== nodeId))
      return { outcome: 'recorded' };
    const outcome = await proposeAsync(replica, {
      requires: [{ type: 'operation-open', requestId }],
      events: [{ type: 'OperationEnded', requestId, operation: open.operation, end }],
      by: `node:${nodeId}`,
    });
    switch (outcome.kind) {
      case 'applied':
      case 'not-applied':
        return { outcome: 'recorded' };
      case 'refused':
        return { outcome: 'unavailable', reason: outcome.why === 'too_large' ? 'overloaded' : outcome.why };
      case 'unknown':
        return { outcome: 'unknown' };
    }
  }
}

/** Returns the last removal request for each node, if it is the only open one for that node. */
function findOpenRemovals(meta: StateMeta): readonly { readonly requestId: CommandId; readonly nodeId: string }[] {
  const last = new Map<string, OperationRecord>();
  const open = new Map<string, number>();
  for (const record of meta.operations ?? []) {
    if (record.operation.type !== 'remove-member') continue;
    const { nodeId } = record.operation;
    last.set(nodeId, record);
    if (record.ended === undefined) open.set(nodeId, (open.get(nodeId) ?? 0) + 1);
  }
  return [...last].flatMap(([nodeId, { requestId, ended }]) =>
    ended === undefined && open.get(nodeId) === 1 ? [{ requestId, nodeId }] : [],
  );
}

/** Validates an operation result received from another node. */
function isOperationEnd(value: unknown): value is AdminOperationOutcome {
  if (typeof value !== 'object' || value === null) return false;
  const { kind, reason } = value as Readonly<Record<string, unknown>>;
  if (kind === 'refused') return typeof reason === 'string' && reason.length <= OPERATION_REASON_CHARS_MAX;
  return kind === 'done' || kind === 'unknown';
}
