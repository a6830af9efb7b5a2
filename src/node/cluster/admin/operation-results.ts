import {
  type AdminOperationOutcome,
  isNodeLocalOperation,
  type OperationRecord,
} from '../../../tasks/cluster/operation.ts';
import type { CommandId } from '../../../tasks/decide/command.ts';
import type { StateMeta } from '../../../tasks/entities.ts';
import { findOpenOperation } from '../../../tasks/evolve/evolve-cluster.ts';
import { OPERATION_REASON_CHARS_MAX } from '../../../tasks/limits.ts';
import type { NodeContext } from '../../replication/node-context.ts';
import { proposeAsync } from '../../replication/proposal-queue.ts';
import type { LeaderForwarder } from '../../rpc/leader-rpc.ts';
import { RPC_COMMITTED, type RpcRequest } from '../../rpc/messages.ts';
import type { UnavailableReason } from '../../rpc/outcomes.ts';

export interface OperationResultRecorderOptions extends Pick<NodeContext, 'replica' | 'meta' | 'nextRpcId'> {
  readonly leaderForwarder: LeaderForwarder;
  readonly nodeId: string;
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
