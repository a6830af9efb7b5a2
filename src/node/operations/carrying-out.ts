import type { Clock } from '../../clock.ts';
import { unreachable } from '../../invariant.ts';
import type { MembershipChange, TransferOutcome } from '../../raft/ports.ts';
import { type InstanceId, type LogIndex, type MemberId, memberId, type NodeId } from '../../raft/types.ts';
import type { CommandId } from '../../tasks/command.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import { findOpenOperation } from '../../tasks/evolve.ts';
import { OPERATION_REASON_CHARS_MAX } from '../../tasks/limits.ts';
import {
  type AdminOperationOutcome,
  type ClusterOperation,
  isNodeLocalOperation,
  type OperationRecord,
} from '../../tasks/operation.ts';
import type { OperationOutcome, UnavailableReason } from '../api.ts';
import { ADDED_HEARD_LOOK_MS, ADDED_HEARD_MAX_MS } from '../limits.ts';
import type { ThroughLeader } from '../log/asking.ts';
import type { Ask } from '../log/peer-notes.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { Replica } from '../log/replica.ts';

/** Carries out an operation after it was written to the audit, if the entry alone does not do it. */
export interface CarryingOutOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /**
   * Resolves to true when no node can send claims from before `index` any more. Resolves to false if this node cannot
   * tell (I6).
   */
  readonly untilSilent: (index: LogIndex) => Promise<boolean>;
}

export const DONE: OperationOutcome = { outcome: 'done', changed: true };
export const UNKNOWN: OperationOutcome = { outcome: 'unknown' };
const refused = (message: string): OperationOutcome => ({ outcome: 'refused', code: 'operation_refused', message });

export class CarryingOut {
  readonly #options: CarryingOutOptions;

  constructor(options: CarryingOutOptions) {
    this.#options = options;
  }

  async carryOut(operation: ClusterOperation, index: LogIndex): Promise<OperationOutcome> {
    const { replica } = this.#options;
    switch (operation.type) {
      case 'add-member': {
        const { nodeId, instance, kind } = operation;
        const member = { nodeId: nodeId as NodeId, instance: instance as InstanceId, kind };
        return this.holds(operation, await this.#change({ type: 'add', member }), index);
      }
      case 'promote-member':
        return this.#change({ type: 'promote', nodeId: operation.nodeId as NodeId });
      case 'remove-member':
        return this.#change({ type: 'remove', nodeId: operation.nodeId as NodeId });
      case 'transfer-leadership':
        return ofTransfer(operation.to, await replica.transferTo(operation.to as NodeId));
      case 'pause-scheduling':
      case 'revoke-token':
        return this.holds(operation, DONE, index);
      case 'drain-node':
      case 'undrain-node':
      case 'resume-scheduling':
      case 'set-limit':
      case 'remove-limit':
      case 'set-target':
      case 'set-calendar':
      case 'remove-calendar':
      case 'create-token':
      case 'compact-log':
      case 'back-up':
      case 'set-log-level':
      case 'set-trace':
        return DONE;
      default:
        return unreachable(operation);
    }
  }

  /**
   * Waits until the operation has its full effect, even if nothing had to be changed. The first caller may still be
   * waiting, or may have asked a leader that is gone (I6).
   */
  async holds(
    operation: ClusterOperation,
    outcome: OperationOutcome,
    index: LogIndex = this.#options.replica.appliedIndex,
  ): Promise<OperationOutcome> {
    // A node takes tokens only as long as it may send callbacks, so the same wait covers both.
    if (operation.type === 'pause-scheduling' || operation.type === 'revoke-token')
      return (await this.#options.untilSilent(index)) ? outcome : UNKNOWN;
    if (operation.type === 'add-member' && outcome.outcome === 'done') {
      const { nodeId, instance } = operation;
      if (await this.#isHeard(memberId(nodeId as NodeId, instance as InstanceId))) return outcome;
      return { ...outcome, warning: notHeardInWords(nodeId) };
    }
    return outcome;
  }

  async #change(change: MembershipChange): Promise<OperationOutcome> {
    const outcome = await this.#options.replica.changeMembers(change);
    switch (outcome.kind) {
      case 'done':
        return DONE;
      case 'refused':
        return refused(outcome.reason);
      case 'unknown':
        return UNKNOWN;
    }
  }

  /**
   * A member may be added before it is started, so it does not have to answer first. If this node stops leading, it
   * cannot tell, and gives no warning.
   */
  async #isHeard(member: MemberId): Promise<boolean> {
    const { replica, clock } = this.#options;
    for (const untilMs = clock.monotonicMs() + ADDED_HEARD_MAX_MS; ; ) {
      const progress = replica.isLeading ? replica.core.leading?.peers.get(member) : undefined;
      if (progress === undefined || progress.hasResponded) return true;
      if (clock.monotonicMs() >= untilMs) return false;
      await new Promise<void>((resolve) => clock.setTimer(ADDED_HEARD_LOOK_MS, resolve));
    }
  }
}

function ofTransfer(to: string | null, outcome: TransferOutcome): OperationOutcome {
  switch (outcome.kind) {
    case 'done':
      return DONE;
    case 'refused':
      return refused(outcome.reason);
    case 'timed-out':
      return refused(`${to} did not take over in time, so this node is still the leader`);
    case 'unknown':
      return UNKNOWN;
  }
}

const notHeardInWords = (nodeId: string): string =>
  `${nodeId} is now a member, but did not answer within ${ADDED_HEARD_MAX_MS / 1_000} s. If it is already running, check its name and its instance, and that it runs with --join in this cluster and with the same NATS servers. If the name is wrong, undo this with "remove"`;

export interface OperationEndsOptions {
  readonly replica: Replica;
  readonly throughLeader: ThroughLeader;
  readonly meta: () => StateMeta;
  readonly nodeId: string;
  readonly nextAskId: () => CommandId;
}

type Recorded =
  | { readonly outcome: 'recorded' | 'unknown' }
  | { readonly outcome: 'unavailable'; readonly reason: UnavailableReason };

const ENDED_WELL: AdminOperationOutcome = { kind: 'done' };

/**
 * Writes the result of an operation to the audit. Only the node that carried it out knows the result, and the present
 * leader writes it. If it gets lost, the operation stays open in the audit, which means that nobody knows.
 */
export class OperationEnds {
  readonly #options: OperationEndsOptions;

  constructor(options: OperationEndsOptions) {
    this.#options = options;
  }

  /**
   * If this node leads, it resolves when the result is written. Otherwise the leader is told, and nobody waits for
   * that.
   */
  async report(requestId: CommandId, end: AdminOperationOutcome): Promise<void> {
    const { replica, nodeId } = this.#options;
    const said: AdminOperationOutcome =
      end.kind === 'refused' ? { ...end, reason: end.reason.slice(0, OPERATION_REASON_CHARS_MAX) } : end;
    if (replica.isLeading && (await this.#record(requestId, said, nodeId)).outcome === 'recorded') return;
    void this.#tellLeader(requestId, said);
  }

  #tellLeader(requestId: CommandId, end: AdminOperationOutcome): Promise<Recorded> {
    const { throughLeader, nextAskId, nodeId } = this.#options;
    return throughLeader.untilKnown<Recorded>({
      askId: nextAskId(),
      ask: { type: 'operation-ended', requestId, end, nodeId },
      here: () => this.#record(requestId, end, nodeId),
      read: ({ type }) => (type === 'taken' ? { outcome: 'recorded' } : null),
      unavailable: (reason) => ({ outcome: 'unavailable', reason }),
      unknown: () => ({ outcome: 'unknown' }),
    });
  }

  /** Writes the result that another node has told. Returns false if it could not be committed here. */
  async decide({ requestId, end, nodeId }: Extract<Ask, { type: 'operation-ended' }>): Promise<boolean> {
    if (!isOperationEnd(end)) throw new TypeError('the end of an operation that is none');
    return (await this.#record(requestId, end, nodeId)).outcome === 'recorded';
  }

  /**
   * A leader that removes itself stops leading when that is committed, and cannot write the result. The next leader
   * sees that the node is no member any more. It does this only if a single request can have removed the node, and when
   * the vote of that node does not count any more.
   */
  termBegun(): void {
    const { members, outgoing } = this.#options.replica.core.configuration;
    const known = new Set([...members, ...(outgoing ?? [])].map((member) => member.nodeId as string));
    for (const { requestId, nodeId } of openRemovals(this.#options.meta()))
      if (!known.has(nodeId)) void this.#record(requestId, ENDED_WELL, nodeId);
  }

  async #record(requestId: CommandId, end: AdminOperationOutcome, nodeId: string): Promise<Recorded> {
    const { replica, meta } = this.#options;
    const open = findOpenOperation(meta(), requestId);
    // The result was written before. Or the same request was sent to all nodes: then the audit has it for one of them
    // only, and that one writes the result.
    if (open === undefined || (isNodeLocalOperation(open.operation) && open.operation.nodeId !== nodeId))
      return { outcome: 'recorded' };
    const outcome = await proposed(replica, {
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

/** For each node, the last request to remove it, if that is the only open one. */
function openRemovals(meta: StateMeta): readonly { readonly requestId: CommandId; readonly nodeId: string }[] {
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

/** Checks what another node has sent. */
function isOperationEnd(value: unknown): value is AdminOperationOutcome {
  if (typeof value !== 'object' || value === null) return false;
  const { kind, reason } = value as Readonly<Record<string, unknown>>;
  if (kind === 'refused') return typeof reason === 'string' && reason.length <= OPERATION_REASON_CHARS_MAX;
  return kind === 'done' || kind === 'unknown';
}
