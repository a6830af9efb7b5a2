import { randomUUID } from 'node:crypto';
import type { Clock } from '../clock.ts';
import type { DiscoveryMessage } from '../raft/forming.ts';
import type { ClusterId, Incarnation, InstanceId, MemberId } from '../raft/types.ts';
import { EntryBytes, type Origin, type Packed, packBatch, packHail } from './batch-codec.ts';
import { type DropCause, noCounts, type TransportCounts, tooNarrow } from './counts.ts';
import { createSigning, packFrame, type Signing } from './frame.ts';
import { FrameConnection } from './frame-connection.ts';
import { IncomingMessages, isLater, type Place } from './incoming-messages.ts';
import { ALL_BACK_MS, HEARD_TOLD_EVERY_MS, PING_EVERY_MS, RAFT_PING_EVERY_MS, RECENT_PEERS_MAX } from './limits.ts';
import type { NatsAccess } from './nats-access.ts';
import { OtherProcess } from './other-process.ts';
import {
  EVERYONE,
  instanceOf,
  LANES,
  type Lane,
  type Names,
  nodeOf,
  subjectOfAbsence,
  subjectsFor,
  subjectTo,
  tokenOfAbsence,
} from './subjects.ts';
import type { PeerBatch, Transport, TransportListener } from './transport.ts';

/**
 * The transport over core NATS. It has two connections, one of them only for pieces of snapshots. Every message is
 * checked before it is passed on (I2).
 */
export interface NatsTransportOptions {
  readonly access: NatsAccess;
  readonly names: Names;
  readonly instance: InstanceId;
  readonly incarnation: Incarnation;
  /** Null until the cluster is founded or found. Until then only hails are sent and accepted. */
  readonly clusterId: () => ClusterId | null;
  /** XCRON_CLUSTER_SECRET. Null means that messages are not signed. */
  readonly secret: string | null;
  readonly clock: Clock;
  readonly events: NatsEvents;
}

export interface NatsEvents {
  /** `narrow` is a text if the server accepts only messages that are too short for xcron, else null. */
  connected(server: string, narrow: string | null): void;
  disconnected(why: string): void;
  /** The server's permissions forbid something. */
  refused(what: string): void;
  /** Something that was forbidden is allowed now. */
  permitted(what: string): void;
  dropped(from: MemberId, cause: string): void;
  /** Another process wanted to run as this very member, and was told of this one. */
  otherProcess(): void;
  /** Handling a message threw an error. That is a bug, and the node should not go on. */
  failed(error: Error): void;
}

export function createNatsTransport(options: NatsTransportOptions): Transport {
  return new NatsTransport(options);
}

class NatsTransport implements Transport {
  readonly #options: NatsTransportOptions;
  readonly #signing: Signing;
  readonly #counts: TransportCounts = noCounts();
  readonly #connections: Readonly<Record<Lane, FrameConnection>>;
  readonly #numbers: Record<Lane, number> = { raft: 0, bulk: 0 };
  readonly #incoming: Readonly<Record<Lane, IncomingMessages>>;
  readonly #entryBytes = new EntryBytes();
  readonly #recentPeers: Readonly<Record<Lane, Set<MemberId>>> = { raft: new Set(), bulk: new Set() };
  #listener: TransportListener | null = null;
  #forgetting = false;
  #connectedTimes = 0;
  #connectedAtMs = 0;
  /** The peer that was looked for last, and the token of the answer. */
  #lookingFor: { readonly peer: MemberId; readonly token: string } | null = null;
  readonly #otherProcess: OtherProcess;
  #heardToldAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: NatsTransportOptions) {
    this.#options = options;
    this.#signing = createSigning(options.secret);
    const judging = { ...options, signing: this.#signing };
    this.#incoming = { raft: new IncomingMessages(judging), bulk: new IncomingMessages(judging) };
    this.#otherProcess = new OtherProcess({
      clock: options.clock,
      say: (said, token) => this.#say(options.names.nodeId, said, token),
      met: () => options.events.otherProcess(),
    });
    this.#connections = { raft: this.#connect('raft'), bulk: this.#connect('bulk') };
  }

  listen(listener: TransportListener): void {
    this.#listener = listener;
  }

  send(to: MemberId, batch: PeerBatch): void {
    const chunks = batch.raft.filter(({ type }) => type === 'snapshot-chunk');
    if (chunks.length < batch.raft.length || chunks.length === 0) {
      const rest = chunks.length === 0 ? batch : { ...batch, raft: batch.raft.filter((one) => !chunks.includes(one)) };
      this.#sendBatch('raft', to, rest);
    }
    for (const chunk of chunks) this.#sendBatch('bulk', to, { ...batch, raft: [chunk], notes: [] });
  }

  lookFor(peer: MemberId, batch: PeerBatch): void {
    const { clock } = this.#options;
    // After an outage of the NATS server, nodes reconnect at different moments. So at first a missing peer
    // does not mean that it is gone.
    const mayAllBeBack = clock.monotonicMs() - this.#connectedAtMs >= ALL_BACK_MS;
    this.#lookingFor = mayAllBeBack ? { peer, token: randomUUID() } : null;
    this.#sendBatch('raft', peer, batch, this.#lookingFor?.token);
  }

  hail(hail: DiscoveryMessage): void {
    this.#publish('raft', EVERYONE, (origin) => packHail(origin, hail));
  }

  isTaken(): Promise<boolean> {
    return this.#otherProcess.isThere();
  }

  handedOver(): Promise<void> | null {
    return this.#connections.raft.leaving;
  }

  counts(): TransportCounts {
    this.#counts.messageBytesMax = this.#connections.raft.messageBytesMax;
    return this.#counts;
  }

  trouble(): string | null {
    return this.#connections.raft.trouble ?? this.#connections.bulk.trouble;
  }

  async close(): Promise<void> {
    this.#listener = null;
    await Promise.all(LANES.map((lane) => this.#connections[lane].close()));
  }

  #connect(lane: Lane): FrameConnection {
    const { access, names, clock, events } = this.#options;
    const isFirst = lane === 'raft';
    return new FrameConnection({
      access,
      name: `xcron ${names.cluster}/${names.nodeId}${isFirst ? '' : ` ${lane}`}`,
      pingEveryMs: isFirst ? RAFT_PING_EVERY_MS : PING_EVERY_MS,
      clock,
      subjects: [subjectsFor(names, lane, names.nodeId), ...(isFirst ? [subjectsFor(names, lane, EVERYONE)] : [])],
      take: (subject, data) => this.#take(lane, subject, data),
      connected: (server) => {
        if (!isFirst) return;
        this.#connectedTimes += 1;
        this.#connectedAtMs = clock.monotonicMs();
        if (this.#connectedTimes > 1) this.#counts.reconnects += 1;
        events.connected(server, tooNarrow(this.counts()));
        this.#otherProcess.ask();
      },
      disconnected: (why) => {
        for (const peer of this.#recentPeers[lane]) this.#listener?.unreachable(peer);
        this.#recentPeers[lane].clear();
        if (isFirst) events.disconnected(why);
      },
      refused: events.refused,
      permitted: events.permitted,
      failed: events.failed,
    });
  }

  /** Sends a note to one node. It has the form of a hail, so older versions ignore it. */
  #say(to: string, said: object, token?: string): void {
    const { names, instance } = this.#options;
    if (!this.#connections.raft.isConnected) return;
    this.#publish('raft', to, (origin) => packHail(origin, { nodeId: names.nodeId, instance, ...said }), token);
  }

  /**
   * Answers a member whose message is older than one that came before it. If the member did not send that newer one,
   * another process runs under its name.
   */
  #tellHeard(to: MemberId, last: Place): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#heardToldAtMs < HEARD_TOLD_EVERY_MS) return;
    this.#heardToldAtMs = nowMs;
    this.#say(nodeOf(to), { heard: { instance: instanceOf(to), ...last } });
  }

  #sendBatch(lane: Lane, to: MemberId, batch: PeerBatch, absenceToken?: string): void {
    this.#forgetEntriesAfterTurn();
    const pack = (origin: Origin): Packed => packBatch(origin, instanceOf(to), batch, this.#entryBytes);
    const isSent = this.#publish(lane, nodeOf(to), pack, absenceToken);
    if (!isSent) this.#listener?.unreachable(to);
    else if (this.#recentPeers[lane].size < RECENT_PEERS_MAX) this.#recentPeers[lane].add(to);
  }

  /** With a token, the server says so if nobody listens there. */
  #publish(lane: Lane, to: string, pack: (origin: Origin) => Packed, absenceToken?: string): boolean {
    const { names, instance, incarnation, clusterId } = this.#options;
    // Without a connection the client would discard the message, so it is not even packed.
    if (!this.#connections[lane].isConnected) {
      this.#counts.lost.disconnected += 1;
      return false;
    }
    this.#numbers[lane] += 1;
    const { headJson, blobs } = pack({ clusterId: clusterId(), instance, incarnation, number: this.#numbers[lane] });
    const subject = subjectTo(names, lane, to);
    const frame = packFrame(subject, headJson, blobs, this.#signing);
    const answerTo = absenceToken === undefined ? undefined : subjectOfAbsence(names, lane, absenceToken);
    const notSent = this.#connections[lane].publish(subject, frame, answerTo);
    if (notSent !== null) {
      this.#counts.lost[notSent] += 1;
      return false;
    }
    this.#counts.sentMessages += 1;
    this.#counts.sentBytes += frame.length;
    return true;
  }

  #forgetEntriesAfterTurn(): void {
    if (this.#forgetting) return;
    this.#forgetting = true;
    queueMicrotask(() => {
      this.#forgetting = false;
      this.#entryBytes.forget();
    });
  }

  #take(lane: Lane, subject: string, data: Uint8Array): void {
    const token = tokenOfAbsence(subject);
    if (token !== null) {
      if (data.length > 0) return;
      this.#otherProcess.nobodyListens(token);
      // Answers to earlier questions are ignored.
      if (token !== this.#lookingFor?.token) return;
      const { peer } = this.#lookingFor;
      this.#lookingFor = null;
      this.#listener?.absent(peer);
      return;
    }
    this.#counts.receivedMessages += 1;
    this.#counts.receivedBytes += data.length;
    const message = this.#incoming[lane].judge(subject, data);
    switch (message.kind) {
      case 'batch':
        this.#listener?.received(message.from, message.batch, message.incarnation);
        return;
      case 'hail':
        this.#listener?.hailed(message.said);
        return;
      case 'other-process':
        this.#otherProcess.heard(message.said);
        return;
      case 'heard': {
        const own = { incarnation: this.#options.incarnation, number: this.#numbers.raft };
        if (isLater(message.last, own)) this.#listener?.outrun?.(message.last.incarnation);
        return;
      }
      case 'dropped':
        if (message.newer !== undefined && lane === 'raft') this.#tellHeard(message.from, message.newer);
        this.#counts.dropped[message.cause] += 1;
        this.#options.events.dropped(message.from, DROPPED_BECAUSE[message.cause]);
    }
  }
}

const DROPPED_BECAUSE: Readonly<Record<DropCause, string>> = {
  garbled:
    'a message that was damaged on its way, or that comes from a node with a cluster secret while this node has none',
  forged: 'a message that is not signed with the secret of this cluster',
  foreign: 'a message from another cluster',
  misaddressed: 'a message to an earlier instance of this node',
  stale: 'a message that came twice, late, or from an earlier start of its sender',
};
