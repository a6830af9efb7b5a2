import { sleep, type Timer } from '../../lib/base/clock.ts';
import { RECENTLY_ACTIVE_HEARTBEATS } from '../../raft/limits.ts';
import { allMemberIds } from '../../raft/membership.ts';
import { isRecentlyActive } from '../../raft/progress.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import {
  extractNodeId,
  type Incarnation,
  type LogIndex,
  type Member,
  type MemberId,
  type NodeId,
} from '../../raft/types.ts';
import type { NodeContext } from '../replication/node-context.ts';
import { RPC_KINDS, type SizedRpcMessage, toSizedRpcMessage } from '../rpc/messages.ts';
import {
  DRAIN_ANNOUNCE_INTERVAL_MS,
  DRAIN_PROPAGATION_MS,
  LEADERSHIP_TRANSFER_RETRY_MS,
  LEADERSHIP_TRANSFER_TIMEOUT_MS,
} from './limits.ts';

interface DrainerOptions extends Pick<NodeContext, 'meta' | 'replica' | 'clock'> {
  readonly incarnation: Incarnation;
  /** Whether this node's state is corrupt and must be fetched from another member. */
  readonly lacksState: () => boolean;
  readonly send: (to: MemberId, message: SizedRpcMessage) => void;
}

/**
 * Drains a node: a node that is shutting down, was drained by an operator, or lacks an intact state gives up leadership
 * and gets no more claims. A shutdown is announced repeatedly, because it is not persisted. An operator's drain is
 * recorded in the state.
 */
export class NodeDrainer {
  readonly #options: DrainerOptions;
  /** Peers that are shutting down, with the incarnation that announced it. Later incarnations are not affected. */
  readonly #drainingPeers = new Map<MemberId, number>();
  /**
   * The last log index in each peer's acknowledgement. If that peer is the leader, this node has no claim after that
   * index.
   */
  readonly #claimsThrough = new Map<MemberId, LogIndex>();
  /** The timer that repeats the announcement. Null until this node announces its shutdown. */
  #announcement: Timer | null = null;
  #isTransferring = false;

  constructor(options: DrainerOptions) {
    this.#options = options;
  }

  /** Whether this member must not get any more claims. */
  isDraining(member: Member): boolean {
    const id = memberIdOf(member);
    const { replica, meta } = this.#options;
    if (id === replica.core.self) return this.#announcement !== null;
    const announcedIncarnation = this.#drainingPeers.get(id);
    return announcedIncarnation !== undefined && announcedIncarnation === meta().nodes[member.nodeId]?.incarnation;
  }

  handleAnnouncement(from: MemberId, incarnation: number): void {
    const members = allMemberIds(this.#options.replica.core.configuration);
    for (const known of this.#drainingPeers.keys()) if (!members.includes(known)) this.#drainingPeers.delete(known);
    if (!members.includes(from)) return;
    this.#drainingPeers.set(from, incarnation);
    const { replica, send } = this.#options;
    send(from, toSizedRpcMessage({ kind: RPC_KINDS.drainResponse, lastIndex: replica.core.log.lastIndex }));
  }

  /** Records a peer's acknowledgement that this node is shutting down. */
  handleAck(from: MemberId, lastIndex: LogIndex): void {
    if (!this.#claimsThrough.has(from)) this.#claimsThrough.set(from, lastIndex);
  }

  /** Called after each turn. Starts a leadership transfer in the background, and retries it while one is needed. */
  poll(): void {
    if (this.#isTransferring || !this.#needsTransfer) return;
    this.#isTransferring = true;
    void this.#transferWhile(() => this.#needsTransfer).then(() => {
      this.#isTransferring = false;
    });
  }

  /** Announces this node's shutdown until `stop`. The node gets no more claims, and does not campaign. */
  announceShutdown(): void {
    this.#options.replica.enqueue({ type: 'retire' });
    this.#announce();
  }

  /** Resolves when another node is the leader, when no node is eligible, or after LEADERSHIP_TRANSFER_TIMEOUT_MS. */
  async transferLeadership(): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + LEADERSHIP_TRANSFER_TIMEOUT_MS;
    await this.#transferWhile(
      () => this.#needsTransfer && this.#candidates().length > 0 && clock.monotonicMs() < untilMs,
    );
  }

  /** Resolves when this node has applied every claim that the leader assigned before it saw the announcement. */
  async awaitClaims(signal: AbortSignal): Promise<void> {
    while (this.#isAwaitingClaims && !signal.aborted) await sleep(this.#options.clock, DRAIN_PROPAGATION_MS);
  }

  get #isAwaitingClaims(): boolean {
    const { core, appliedIndex } = this.#options.replica;
    const leader = core.role.context.leader as MemberId | null;
    if (leader === null || leader === core.self) return false;
    const throughIndex = this.#claimsThrough.get(leader);
    return throughIndex === undefined || appliedIndex < throughIndex;
  }

  stop(): void {
    this.#announcement?.cancel();
  }

  #announce(): void {
    const { replica, clock, incarnation, send } = this.#options;
    const { configuration, self } = replica.core;
    const message = toSizedRpcMessage({ kind: RPC_KINDS.drainRequest, incarnation });
    for (const member of allMemberIds(configuration)) if (member !== self) send(member, message);
    this.#announcement = clock.setTimer(DRAIN_ANNOUNCE_INTERVAL_MS, () => this.#announce());
  }

  #isDrained(nodeId: string): boolean {
    return this.#options.meta().drained?.includes(nodeId) === true;
  }

  get #needsTransfer(): boolean {
    const { replica, lacksState } = this.#options;
    if (!replica.isLeading) return false;
    return this.#announcement !== null || lacksState() || this.#isDrained(extractNodeId(replica.core.self));
  }

  /** Tries the voters, most up-to-date log first (thesis §3.10), until one takes over. */
  async #transferWhile(shouldContinue: () => boolean): Promise<void> {
    const { replica, clock } = this.#options;
    for (let attempts = 0; shouldContinue(); attempts += 1) {
      const candidates = this.#candidates();
      // If a candidate does not take over, try the next.
      const nodeId = candidates[attempts % candidates.length];
      if (nodeId !== undefined && (await replica.transferTo(nodeId)).kind === 'done') return;
      await sleep(clock, LEADERSHIP_TRANSFER_RETRY_MS);
    }
  }

  #candidates(): readonly NodeId[] {
    const { configuration, leading, self, monotonicMs, timings } = this.#options.replica.core;
    const reachable = configuration.members.flatMap((member) => {
      const progress = leading?.peers.get(memberIdOf(member));
      if (member.kind !== 'voter' || memberIdOf(member) === self || progress === undefined) return [];
      // A draining member would transfer leadership again immediately.
      if (this.isDraining(member) || this.#isDrained(member.nodeId)) return [];
      return isRecentlyActive(progress, monotonicMs, RECENTLY_ACTIVE_HEARTBEATS * timings.heartbeatMs)
        ? [{ nodeId: member.nodeId, progress }]
        : [];
    });
    return reachable.sort((a, b) => b.progress.matchIndex - a.progress.matchIndex).map(({ nodeId }) => nodeId);
  }
}
