import type { RaftCore } from '../../raft/core.ts';
import type { Message } from '../../raft/messages.ts';
import type { Input } from '../../raft/ports.ts';
import { allVoters, isSoleVoter } from '../../raft/quorum.ts';
import { extractNodeId, type MemberId } from '../../raft/types.ts';
import type { TaskEvent } from '../../tasks/evolve/event.ts';
import type { EntryContent } from '../../tasks/log/entry.ts';
import { getMaxPayloadWarning } from '../../transport/counts.ts';
import { readMark, shortenMark } from '../../transport/leader-mark.ts';
import type { PeerBatch, Transport } from '../../transport/transport.ts';
import type { LeaderMarks } from '../downtime/leader-marks.ts';
import type { ClusterClock } from '../replication/cluster-clock.ts';
import { PEER_STATUS_TTL_MS } from '../rpc/limits.ts';
import { parseRpcMessage, type RpcMessage, type SizedRpcMessage, splitIntoBatches } from '../rpc/messages.ts';
import { NODE_LOST_TIMEOUT_MS } from '../scheduler/limits.ts';
import type { UptimeTracker } from '../scheduler/uptime-tracker.ts';
import { RPC_OUTBOX_BYTES_MAX, RPC_OUTBOX_MESSAGES_MAX } from './limits.ts';

interface PeersOptions {
  readonly transport: Transport;
  readonly clock: ClusterClock;
  /** Called for a malformed message, which is dropped and counted. */
  readonly dropped: (from: MemberId, cause: string) => void;
}

/** The handlers of everything that arrives from other nodes. */
interface PeersListener {
  readonly take: (input: Input) => void;
  readonly onMessage: (from: MemberId, rpcMessage: RpcMessage) => void;
  readonly onDiscovery: (message: unknown) => void;
  readonly onFenced: (incarnation: number) => void;
}

/**
 * Exchanges messages with peers through the transport. One turn's output for a peer is sent in as few batches as
 * possible.
 */
export class PeerMessenger {
  readonly #options: PeersOptions;
  readonly #outbox = new Map<MemberId, { readonly waiting: SizedRpcMessage[]; bytes: number }>();
  /** The pending commit index notification for each peer that has no other message to carry it. */
  readonly #commitNotifications = new Map<MemberId, CommitNotification>();
  #isFlushScheduled = false;
  #isCommitFlushScheduled = false;
  readonly failureDetector: FailureDetector;
  /** Set once the scheduler exists. */
  uptime: Pick<UptimeTracker, 'period' | 'learn'> | null = null;
  marks: LeaderMarks | null = null;

  constructor(options: PeersOptions) {
    this.#options = options;
    this.failureDetector = new FailureDetector(options);
  }

  listen(listener: PeersListener): void {
    const { take, onDiscovery, onFenced } = listener;
    this.#options.transport.listen({
      received: (from, batch, incarnation) => this.#handleBatch(listener, from, batch, incarnation),
      unreachable: (peer) => take({ type: 'unreachable', peer }),
      absent: (peer) => {
        this.failureDetector.forget(peer);
        take({ type: 'absent', peer });
      },
      onDiscovery,
      onFenced,
    });
  }

  /**
   * Sends Raft messages immediately, before the disk write. Only commit index notifications are piggybacked on the next
   * message, a heartbeat at the latest. Sent separately, they made up a third of the messages of a task creation.
   */
  sendRaft(messages: readonly Message[]): void {
    const byPeer = new Map<MemberId, Message[]>();
    for (const message of messages) {
      if (isCommitNotification(message)) {
        this.#commitNotifications.set(message.to, message);
        continue;
      }
      const own = byPeer.get(message.to);
      if (own === undefined) byPeer.set(message.to, [message]);
      else own.push(message);
    }
    for (const [to, raft] of byPeer) this.#send(to, raft);
  }

  /**
   * Sends an RPC message with the next batch, after this turn at the latest. If `isUrgent` is false, the message waits
   * for a batch that is sent anyway.
   */
  sendRpc(to: MemberId, rpcMessage: SizedRpcMessage, isUrgent = true): void {
    // An unreachable peer may get no batch for hours, so only one non-urgent message is buffered.
    if (!isUrgent && this.#outbox.has(to)) return;
    const queue = this.#outbox.get(to) ?? { waiting: [], bytes: 0 };
    // The sender retries a request that is dropped here (invariant I2).
    if (queue.waiting.length >= RPC_OUTBOX_MESSAGES_MAX || queue.bytes + rpcMessage.bytes > RPC_OUTBOX_BYTES_MAX)
      return;
    queue.waiting.push(rpcMessage);
    queue.bytes += rpcMessage.bytes;
    this.#outbox.set(to, queue);
    if (this.#isFlushScheduled || !isUrgent) return;
    this.#isFlushScheduled = true;
    this.#options.clock.nextTurn(() => {
      this.#isFlushScheduled = false;
      for (const peer of [...this.#outbox.keys()]) this.#send(peer, []);
    });
  }

  /** Sends an RPC message without waiting for the end of the turn, by which the transport may be closed. */
  sendRpcNow(to: MemberId, rpcMessage: SizedRpcMessage): void {
    this.sendRpc(to, rpcMessage);
    this.#send(to, []);
  }

  lookFor(peer: MemberId): void {
    const { transport, clock } = this.#options;
    transport.probe(peer, { raft: [], notes: [], clockMs: clock.ownMs(), clusterMs: clock.nowMs() });
  }

  /** Sends the pending commit notifications soon, because peers must act on the committed entries. */
  flushCommitNotifications(): void {
    if (this.#isCommitFlushScheduled) return;
    this.#isCommitFlushScheduled = true;
    const { clock } = this.#options;
    // Client responses go first. Usually the next turn has started by then and carried the notification.
    clock.nextTurn(() =>
      clock.nextTurn(() => {
        this.#isCommitFlushScheduled = false;
        for (const peer of [...this.#commitNotifications.keys()]) this.#send(peer, []);
      }),
    );
  }

  #send(to: MemberId, others: readonly Message[]): void {
    const { transport, clock, dropped } = this.#options;
    const notification = this.#commitNotifications.get(to);
    this.#commitNotifications.delete(to);
    const raft =
      notification === undefined || others.some((other) => supersedes(other, notification))
        ? others
        : [notification, ...others];
    const notes = this.#outbox.get(to)?.waiting ?? [];
    this.#outbox.delete(to);
    for (const batch of splitIntoBatches(raft, notes, () =>
      dropped(to, 'an outgoing RPC message exceeds the maximum message size'),
    )) {
      const isForNextLeader = batch.raft.some(reachesNextLeader);
      const scheduling = isForNextLeader ? this.uptime?.period : null;
      transport.send(to, {
        ...batch,
        clockMs: clock.ownMs(),
        clusterMs: clock.nowMs(),
        ...(scheduling && { scheduling }),
        ...(isForNextLeader && { led: shortenMark(this.marks?.own ?? null, scheduling) }),
      });
    }
  }

  #handleBatch({ take, onMessage }: PeersListener, from: MemberId, batch: PeerBatch, incarnation?: number): void {
    const { clock, dropped } = this.#options;
    const { raft, notes, clockMs, clusterMs, scheduling } = batch;
    this.failureDetector.recordContact(from, incarnation);
    if (!clock.addSample(from, clockMs, raft.some(isLeaderMessage) ? clusterMs : null))
      dropped(from, 'invalid timestamp');
    if (scheduling !== undefined) this.uptime?.learn(scheduling, raft.some(isLeaderMessage));
    const led = readMark(batch);
    if (led && raft.some(isLeaderMessage)) this.marks?.onLeaderMark(led);
    else if (led) this.marks?.onVote(from, led);
    if (raft.length > 0) take({ type: 'receive', messages: raft });
    for (const rpcMessage of notes) {
      const parsed = parseRpcMessage(rpcMessage);
      if (parsed === null) dropped(from, 'malformed RPC message');
      else onMessage(from, parsed);
    }
  }
}

type CommitNotification = Extract<Message, { readonly type: 'append' }>;
const isCommitNotification = (message: Message): message is CommitNotification =>
  message.type === 'append' && message.quiet === true;
const supersedes = (other: Message, { term, commitIndex }: CommitNotification): boolean =>
  other.type === 'append' && other.term >= term && other.commitIndex >= commitIndex;

/**
 * Whether only a leader sends this message. A restarted node is no longer the leader even if its followers think so, so
 * only these messages carry a trusted cluster time.
 */
const isLeaderMessage = ({ type }: Message): boolean => type === 'append' || type === 'heartbeat';
/** Appends do not carry the scheduling period: that would add a tenth to the traffic of a creation. */
const reachesNextLeader = ({ type }: Message): boolean => type === 'heartbeat' || type === 'vote-answer';

type FailureDetectorOptions = Pick<PeersOptions, 'transport' | 'clock'>;

/**
 * Tracks the last contact with each peer. A node without a leader uses this to diagnose the cause, because each cause
 * has a different remedy.
 */
export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #lastContact = new Map<MemberId, { readonly atMs: number; readonly incarnation: number | undefined }>();
  readonly #absentAtMs = new Map<MemberId, number>();
  /**
   * The counts of forged and foreign-cluster messages that had been dropped when the last valid message arrived. An
   * increase since then explains why no valid messages arrive.
   */
  #forged: number;
  #foreign: number;
  /** The end of the startup grace period, during which silence from peers means nothing. */
  readonly #graceUntilMs: number;

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
    // Ignore messages dropped before this node had a cluster: they indicate nothing about its current one.
    ({ forged: this.#forged, foreign: this.#foreign } = options.transport.counts().dropped);
    this.#graceUntilMs = options.clock.monotonicMs() + PEER_STATUS_TTL_MS;
  }

  recordContact(from: MemberId, incarnation?: number): void {
    const { clock, transport } = this.#options;
    const nowMs = clock.monotonicMs();
    // Reinsert to keep the map ordered by last contact, so that the oldest entries can be evicted (I10).
    this.#lastContact.delete(from);
    this.#absentAtMs.delete(from);
    this.#lastContact.set(from, { atMs: nowMs, incarnation });
    const [first] = this.#lastContact;
    if (first !== undefined && nowMs - first[1].atMs >= PEER_STATUS_TTL_MS) this.#lastContact.delete(first[0]);
    ({ forged: this.#forged, foreign: this.#foreign } = transport.counts().dropped);
  }

  /** Called when the peer's process has exited or its connection is broken. */
  forget(peer: MemberId): void {
    this.#lastContact.delete(peer);
    this.#absentAtMs.set(peer, this.#options.clock.monotonicMs());
  }

  /** Whether a recent probe found no process of this peer, and no message has come from it since. */
  isAbsent(peer: MemberId): boolean {
    const atMs = this.#absentAtMs.get(peer);
    return atMs !== undefined && this.#options.clock.monotonicMs() - atMs < NODE_LOST_TIMEOUT_MS;
  }

  /** Returns the incarnation in the peer's last message, or undefined if the peer has been silent for long. */
  incarnationOf(peer: MemberId): number | undefined {
    return this.#lastContact.get(peer)?.incarnation;
  }

  /** The number of tracked peers, regardless of their last contact. */
  get trackedCount(): number {
    return this.#lastContact.size;
  }

  /** Returns the problems of the connection to the peers, even if there is a leader. */
  warnings({ self, voters }: Pick<RaftCore, 'self' | 'voters'>): readonly string[] {
    const { transport } = this.#options;
    if (isSoleVoter(voters, self)) return [];
    return [transport.connectionProblem(), getMaxPayloadWarning(transport.counts())].filter(
      (warning) => warning !== null,
    );
  }

  /** Returns the probable reason why this node has no leader, or null. */
  diagnoseNoLeader({ self, voters }: Pick<RaftCore, 'self' | 'voters'>): string | null {
    const { transport } = this.#options;
    const trouble = transport.connectionProblem();
    if (trouble !== null) return trouble;
    const { forged, foreign } = transport.counts().dropped;
    if (forged > this.#forged) return WRONG_SECRET_MESSAGE;
    if (foreign > this.#foreign) return OTHER_CLUSTER_MESSAGE;
    const all = allVoters(voters);
    if (all.length === 0) return null;
    const others = all.filter((voter) => voter !== self);
    const alive = others.filter((voter) => this.isAlive(voter));
    // All voters are reachable, so an election is imminent.
    if (alive.length > 0 && alive.length === others.length) return null;
    const needed = `${Math.floor(all.length / 2) + 1} of the voters ${all.map(extractNodeId).join(', ')} are needed`;
    if (alive.length > 0) return `${needed}; only these are reachable: ${alive.map(extractNodeId).join(', ')}`;
    return this.#options.clock.monotonicMs() < this.#graceUntilMs
      ? needed
      : `${needed}, and ${NO_PEER_REACHABLE_MESSAGE}`;
  }

  /** Whether a message from this member has arrived recently. */
  isAlive(member: MemberId): boolean {
    const atMs = this.#lastContact.get(member)?.atMs;
    return atMs !== undefined && this.#options.clock.monotonicMs() - atMs < PEER_STATUS_TTL_MS;
  }
}

const WRONG_SECRET_MESSAGE =
  'messages from other nodes are refused, because they are signed with a different secret: XCRON_CLUSTER_SECRET must be the same on all nodes';
const OTHER_CLUSTER_MESSAGE =
  'other nodes use the same cluster name, but belong to a different cluster. If they continued without this node (force-new-cluster), start it with an empty data directory and --join';
const NO_PEER_REACHABLE_MESSAGE =
  'no other voter responds: they may be down, unreachable, or connected to another NATS server. Restore them, and keep this data directory. Only if they continued without this node (force-new-cluster), start it with an empty data directory and --join';

/**
 * Whether peers must learn of an entry immediately, because they have to send due callbacks or to stop sending
 * withdrawn ones. They learn of other entries with the next message.
 */
export const isUrgentEntry = ({ pairs, atMs }: EntryContent): boolean =>
  pairs.some(({ events }) => events.some((event) => !mayWait(event, atMs)));

function mayWait(event: TaskEvent, atMs: number): boolean {
  switch (event.type) {
    case 'TaskCreated':
    case 'CommandDone':
    case 'ExecutionSucceeded':
    case 'HistoryPruned':
    case 'TaskRemoved':
    case 'IdempotencyKeysExpired':
      return true;
    case 'ExecutionClaimed':
      // Only the leader gets preclaims.
      return event.scheduledAtMs > atMs;
    default:
      return false;
  }
}
