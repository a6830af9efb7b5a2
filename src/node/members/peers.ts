import type { RaftCore } from '../../raft/core.ts';
import type { Message } from '../../raft/messages.ts';
import type { Input } from '../../raft/ports.ts';
import { allVoters, isSoleVoter } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import type { EntryContent } from '../../tasks/entry.ts';
import type { TaskEvent } from '../../tasks/event.ts';
import { maxPayloadWarning } from '../../transport/counts.ts';
import type { PeerBatch, Transport } from '../../transport/transport.ts';
import { NODE_LOST_MS, NOTES_WAITING_BYTES_MAX, NOTES_WAITING_MAX, SIGHTING_KNOWN_MS } from '../limits.ts';
import { batchesOf, type MeasuredNote, type PeerNote, readNote } from '../log/peer-notes.ts';
import type { ClusterTime } from '../time/cluster-time.ts';

/**
 * Sends and receives through the transport. Everything that one turn has for another node goes into as few batches as
 * possible.
 */
interface PeersOptions {
  readonly transport: Transport;
  readonly clock: ClusterTime;
  readonly take: (input: Input) => void;
  readonly noted: (from: MemberId, note: PeerNote) => void;
  readonly hailed: (said: unknown) => void;
  readonly outrun: (incarnation: number) => void;
  /** Called for what cannot be understood. It is dropped and counted. */
  readonly dropped: (from: MemberId, cause: string) => void;
}

export class Peers {
  readonly #options: PeersOptions;
  readonly #notes = new Map<MemberId, { readonly waiting: MeasuredNote[]; bytes: number }>();
  /** For each node that gets no other message: the news of how far entries are committed. */
  readonly #news = new Map<MemberId, CommitNews>();
  #flushing = false;
  #tellingNews = false;
  readonly hearing: Hearing;

  constructor(options: PeersOptions) {
    this.#options = options;
    const { transport, take } = options;
    this.hearing = new Hearing(options);
    transport.listen({
      received: (from, batch, incarnation) => this.#received(from, batch, incarnation),
      unreachable: (peer) => take({ type: 'unreachable', peer }),
      absent: (peer) => {
        this.hearing.gone(peer);
        take({ type: 'absent', peer });
      },
      onDiscovery: (said) => options.hailed(said),
      onFenced: (incarnation) => options.outrun(incarnation),
    });
  }

  /**
   * Sends messages at once, before the disk is written. Only the news of how far entries are committed waits for the
   * next message, which is a heartbeat at the latest. Sent by itself, it was a third of the messages of a creation.
   */
  sendRaft(messages: readonly Message[]): void {
    const byPeer = new Map<MemberId, Message[]>();
    for (const message of messages) {
      if (isNews(message)) {
        this.#news.set(message.to, message);
        continue;
      }
      const own = byPeer.get(message.to);
      if (own === undefined) byPeer.set(message.to, [message]);
      else own.push(message);
    }
    for (const [to, raft] of byPeer) this.#send(to, raft);
  }

  /**
   * Sends a note with the next batch, at the latest after this turn. If `alone` is false, it waits for a batch that is
   * sent anyway.
   */
  sendNote(to: MemberId, note: MeasuredNote, alone = true): void {
    // To a node that cannot be reached, there may be no batch for hours. So only one such note waits.
    if (!alone && this.#notes.has(to)) return;
    const notes = this.#notes.get(to) ?? { waiting: [], bytes: 0 };
    // A question that is dropped here will be asked again (I2).
    if (notes.waiting.length >= NOTES_WAITING_MAX || notes.bytes + note.bytes > NOTES_WAITING_BYTES_MAX) return;
    notes.waiting.push(note);
    notes.bytes += note.bytes;
    this.#notes.set(to, notes);
    if (this.#flushing || !alone) return;
    this.#flushing = true;
    this.#options.clock.nextTurn(() => {
      this.#flushing = false;
      for (const peer of [...this.#notes.keys()]) this.#send(peer, []);
    });
  }

  lookFor(peer: MemberId): void {
    const { transport, clock } = this.#options;
    transport.probe(peer, { raft: [], notes: [], clockMs: clock.ownMs(), clusterMs: clock.nowMs() });
  }

  /** Others have to act on what was committed, so they are told soon. */
  tellNews(): void {
    if (this.#tellingNews) return;
    this.#tellingNews = true;
    const { clock } = this.#options;
    // The answers to clients go first. Most often the next turn has begun by then, and has taken the news along.
    clock.nextTurn(() =>
      clock.nextTurn(() => {
        this.#tellingNews = false;
        for (const peer of [...this.#news.keys()]) this.#send(peer, []);
      }),
    );
  }

  #send(to: MemberId, others: readonly Message[]): void {
    const { transport, clock, dropped } = this.#options;
    const news = this.#news.get(to);
    this.#news.delete(to);
    const raft = news === undefined || others.some((other) => carries(other, news)) ? others : [news, ...others];
    const notes = this.#notes.get(to)?.waiting ?? [];
    this.#notes.delete(to);
    for (const batch of batchesOf(raft, notes, () => dropped(to, 'a note to it that fits no message'))) {
      transport.send(to, { ...batch, clockMs: clock.ownMs(), clusterMs: clock.nowMs() });
    }
  }

  #received(from: MemberId, { raft, notes, clockMs, clusterMs }: PeerBatch, incarnation?: number): void {
    const { clock, take, noted, dropped } = this.#options;
    this.hearing.heard(from, incarnation);
    if (!clock.heard(from, clockMs, raft.some(isOfLeader) ? clusterMs : null))
      dropped(from, 'a time that no clock shows');
    if (raft.length > 0) take({ type: 'receive', messages: raft });
    for (const note of notes) {
      const read = readNote(note);
      if (read === null) dropped(from, 'a note that is none');
      else noted(from, read);
    }
  }
}

type CommitNews = Extract<Message, { readonly type: 'append' }>;
const isNews = (message: Message): message is CommitNews => message.type === 'append' && message.quiet === true;
const carries = (other: Message, { term, commitIndex }: CommitNews): boolean =>
  other.type === 'append' && other.term >= term && other.commitIndex >= commitIndex;

/**
 * A node that was restarted does not lead any more, but its followers may not know that yet. So only messages that a
 * leader sends count.
 */
const isOfLeader = ({ type }: Message): boolean => type === 'append' || type === 'heartbeat';

interface HearingOptions {
  readonly transport: Transport;
  readonly clock: { monotonicMs(): number };
}

/**
 * Remembers which nodes were heard from. A node without a leader can then say what is wrong, because each cause needs
 * something else to be done.
 */
export class Hearing {
  readonly #options: HearingOptions;
  readonly #heard = new Map<MemberId, { readonly atMs: number; readonly incarnation: number | undefined }>();
  /**
   * How many messages had been dropped when the last one was accepted. If more were dropped since, that is why none
   * arrive.
   */
  #forged: number;
  #foreign: number;
  /** Before this time, nobody can have been heard, so silence means nothing. */
  readonly #listensFromMs: number;

  constructor(options: HearingOptions) {
    this.#options = options;
    // Messages that were dropped while this node had no cluster say nothing about the one that it has now.
    ({ forged: this.#forged, foreign: this.#foreign } = options.transport.counts().dropped);
    this.#listensFromMs = options.clock.monotonicMs() + SIGHTING_KNOWN_MS;
  }

  heard(from: MemberId, incarnation?: number): void {
    const { clock, transport } = this.#options;
    const nowMs = clock.monotonicMs();
    // Keeps those first that were silent for longest, so that they can be forgotten (I10).
    this.#heard.delete(from);
    this.#heard.set(from, { atMs: nowMs, incarnation });
    const [first] = this.#heard;
    if (first !== undefined && nowMs - first[1].atMs >= SIGHTING_KNOWN_MS) this.#heard.delete(first[0]);
    ({ forged: this.#forged, foreign: this.#foreign } = transport.counts().dropped);
  }

  /** The process of that node has ended, or its connection is broken. */
  gone(peer: MemberId): void {
    this.#heard.delete(peer);
  }

  /** Which start of a node was heard last. Undefined if it was silent for long. */
  startOf(peer: MemberId): number | undefined {
    return this.#heard.get(peer)?.incarnation;
  }

  /** How many nodes are remembered, no matter when they were heard. */
  get remembered(): number {
    return this.#heard.size;
  }

  /** Problems of the connection to the others, even if there is a leader. */
  warnings({ self, voters }: Pick<RaftCore, 'self' | 'voters'>): readonly string[] {
    const { transport } = this.#options;
    if (isSoleVoter(voters, self)) return [];
    return [transport.connectionProblem(), maxPayloadWarning(transport.counts())].filter((words) => words !== null);
  }

  /** Returns the probable reason why this node has no leader, or null. */
  whyNoLeader({ self, voters }: Pick<RaftCore, 'self' | 'voters'>): string | null {
    const { transport } = this.#options;
    const trouble = transport.connectionProblem();
    if (trouble !== null) return trouble;
    const { forged, foreign } = transport.counts().dropped;
    if (forged > this.#forged) return WRONG_SECRET;
    if (foreign > this.#foreign) return OTHER_CLUSTER;
    const all = allVoters(voters);
    if (all.length === 0) return null;
    const others = all.filter((voter) => voter !== self);
    const heard = others.filter((voter) => this.isHeard(voter));
    // Nobody is missing, so they are about to elect one.
    if (heard.length > 0 && heard.length === others.length) return null;
    const needed = `${Math.floor(all.length / 2) + 1} of the voters ${all.map(nodeIdOf).join(', ')} are needed`;
    if (heard.length > 0) return `${needed}; only these answer: ${heard.map(nodeIdOf).join(', ')}`;
    return this.#options.clock.monotonicMs() < this.#listensFromMs ? needed : `${needed}, and ${NOBODY}`;
  }

  /** Whether a message of this node has arrived lately. */
  isHeard(member: MemberId): boolean {
    const atMs = this.#heard.get(member)?.atMs;
    return atMs !== undefined && this.#options.clock.monotonicMs() - atMs < SIGHTING_KNOWN_MS;
  }
}

const WRONG_SECRET =
  'messages from other nodes are refused, because they are signed with a different secret: XCRON_CLUSTER_SECRET must be the same on all nodes';
const OTHER_CLUSTER =
  'other nodes use the same cluster name, but belong to a different cluster. If they continued without this node (force-new-cluster), start it with an empty data directory and --join';
const NOBODY =
  'none of the others answers: they may be down, unreachable, or connected to another NATS server. If they continued without this node (force-new-cluster), start it with an empty data directory and --join';

export const nodeIdOf = (member: MemberId): string => member.split('/')[0] ?? '';

/**
 * Whether other nodes have to act on an entry at once: they send what is due, or are waited for until they do not send
 * any more. They hear of all else with the next message.
 */
export const isAwaited = ({ pairs, atMs }: EntryContent): boolean =>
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
      // Every node hears its leader several times until then.
      return event.scheduledAtMs - atMs > NODE_LOST_MS;
    default:
      return false;
  }
}
