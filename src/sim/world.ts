import type { RaftCore } from '../raft/core.ts';
import type { Message } from '../raft/messages.ts';
import type { Effect, RaftInitialState } from '../raft/ports.ts';
import { quorumNeedsAllVoters } from '../raft/quorum.ts';
import { roleOf } from '../raft/role.ts';
import type { Configuration, Incarnation, InstanceId, LogIndex, MemberId, NodeId } from '../raft/types.ts';
import { createSimulatedClock } from './clock.ts';
import { type DiskPart, type DiskWrite, SimulatedDisk, type StoredState } from './disk.ts';
import { createEventQueue, type EventQueue } from './event-queue.ts';
import type { AnyHost, FaultyWorld } from './faulty-world.ts';
import { hashText } from './hash.ts';
import { Host } from './host.ts';
import { createNetwork, type Network } from './network.ts';
import { pingPeer } from './peer-ping.ts';
import { type ProcessDeps, RaftProcess } from './raft-process.ts';
import { createRandom, type Random } from './random.ts';
import { corruptChunk } from './snapshot-pieces.ts';
import { createSimulationTrace, type SimulationTrace } from './trace.ts';
import { createStepTracer, type TraceFile } from './trace-file.ts';

/**
 * The deterministic simulation of a Raft cluster: the hosts, the network between them, and the event queue that drives
 * both.
 */

export interface WorldOptions {
  readonly seed: number;
  readonly file: TraceFile | null;
  /**
   * The invariant checker. Without one, no fault may destroy a host's data, because only the checker knows which
   * members need it.
   */
  readonly checker: InvariantChecker | null;
  /** The cluster's size and timing. By default they are drawn from the seed. */
  readonly shape?: ClusterShape;
}

/** Observes what each member does, in order, and throws if an invariant is violated. */
export interface InvariantChecker {
  started(id: MemberId, start: Omit<RaftInitialState, 'self' | 'featureLevel'>): void;
  /** Called after a step, before its effects are executed. */
  checkRole(id: MemberId, core: RaftCore): void;
  /** Called after a turn. */
  checkProgress(id: MemberId, core: RaftCore): void;
  sent(message: Message): void;
  writes(id: MemberId, write: DiskWrite): void;
  becameDurable(id: MemberId, write: DiskWrite): void;
  /** The disk has lost everything after this index. */
  lost(id: MemberId, lastIndex: LogIndex): void;
  /** The disk has been rolled back to an earlier state, including the vote. */
  onRollback(id: MemberId, disk: SimulatedDisk): void;
  applied(id: MemberId, index: LogIndex, hash: number): void;
  /** A member is about to install a snapshot of this state. */
  installs(id: MemberId, state: StoredState): void;
  /** Returns all configurations that are active on some member or may become active again. */
  configurations(): Iterable<Configuration>;
}

/** The parameters of the cluster in one simulation. */
interface ClusterShape {
  readonly nodes: number;
  readonly voters: number;
  readonly tickMs: number;
  readonly compactAfterEntries: number;
}

const HEARTBEAT_MS = 20;
const ELECTION_TIMEOUT_MIN_MS = 100;
const ELECTION_TIMEOUT_MAX_MS = 200;
/** A process that exited on a disk failure is restarted after this delay. */
const RESTART_MS = 150;

export class World {
  readonly queue: EventQueue = createEventQueue();
  readonly network: Network<Message>;
  readonly hosts: readonly Host[];
  readonly trace: SimulationTrace;
  readonly shape: ClusterShape;
  /** The member removal that is in progress. No host may lose data until it finishes. */
  removing: { readonly host: Host; readonly incarnation: Incarnation } | null = null;
  clientsIdleUntilMs = 0;
  isHealed = false;
  /** A host that stays down while the others recover. */
  keptDown: Host | null = null;
  chunkCorruption: NonNullable<FaultyWorld['chunkCorruption']> | null = null;
  onChange: ((leader: AnyHost) => void) | null = null;
  onCandidate: ((candidate: AnyHost) => void) | null = null;
  onApplied: (index: LogIndex, data: string) => void = () => {};
  readonly counts = { elections: 0, messages: 0, snapshotsInstalled: 0, piecesGarbled: 0 };
  readonly #checker: InvariantChecker | null;
  readonly #diskRandom: Random;
  readonly #corruptionRandom: Random;
  readonly #cutOff = new Set<Host>();
  /**
   * The latest incarnation of each sender that each receiver has seen. The transport drops messages from older
   * incarnations.
   */
  readonly #seenIncarnations = new Map<string, Incarnation>();
  readonly #processDeps: ProcessDeps;

  constructor({ seed, file, checker, shape }: WorldOptions) {
    this.#checker = checker;
    this.trace = createSimulationTrace(file);
    this.#diskRandom = createRandom(seed, 'disk');
    this.#corruptionRandom = createRandom(seed, 'garbling');
    this.shape = shape ?? shapeOf(createRandom(seed, 'shape'));
    const { nodes, voters } = this.shape;
    this.network = createNetwork(nodes, this.queue, createRandom(seed, 'network'), (to, incarnation, message) =>
      this.#deliver(to, incarnation, message),
    );
    this.hosts = Array.from({ length: nodes }, (_, number) => this.#createHost(number));
    this.#processDeps = this.#createProcessDeps(seed, file);
    const first: Configuration = {
      members: this.hosts.slice(0, voters).map(({ nodeId, instance }) => ({ nodeId, instance, kind: 'voter' })),
    };
    for (const host of this.hosts.slice(0, voters)) this.#bootstrap(host, first);
  }

  startAll(): void {
    for (const host of this.hosts) this.start(host);
  }

  #createHost(number: number): Host {
    const clock = createSimulatedClock(this.queue);
    const host: Host = new Host(
      number,
      this.queue,
      clock,
      this.#createEmptyDisk(() => host),
    );
    return host;
  }

  #createEmptyDisk(host: () => Host): SimulatedDisk {
    return new SimulatedDisk(this.queue, this.#diskRandom, (write) => this.#onDurable(host(), write));
  }

  #bootstrap(host: Host, first: Configuration): void {
    const entry = { index: 1, term: 0, kind: 'configuration', data: JSON.stringify(first) } as const;
    this.#checker?.writes(host.member, { kind: 'log', entries: [entry] });
    host.disk.bootstrap(entry);
  }

  #createProcessDeps(seed: number, file: TraceFile | null): ProcessDeps {
    const { tickMs, compactAfterEntries } = this.shape;
    const pingRandom = createRandom(seed, 'looking');
    return {
      timings: {
        heartbeatMs: HEARTBEAT_MS,
        electionTimeoutMinMs: ELECTION_TIMEOUT_MIN_MS,
        electionTimeoutMaxMs: ELECTION_TIMEOUT_MAX_MS,
      },
      tickMs,
      compactAfterEntries,
      random: createRandom(seed, 'process'),
      createTracer: ({ nodeId }) => (file === null ? null : createStepTracer(file, nodeId, () => this.queue.nowMs)),
      send: (host, message) => this.#send(host, message),
      pingPeer: (host, peer) => {
        if (!this.#cutOff.has(host)) pingPeer(this, host, peer, pingRandom);
      },
      failed: (host) => {
        this.stop(host);
        this.queue.after(RESTART_MS, () => this.start(host));
      },
      snapshots: new Map(),
      observer: {
        afterStep: (host, core) => this.#checker?.checkRole(host.member, core),
        afterTurn: (host, core) => this.#checker?.checkProgress(host.member, core),
        onWrite: (host, write) => this.#checker?.writes(host.member, write),
        applied: (host, index, hash, data) => this.#applied(host, index, hash, data),
        onInstall: (host, state) => {
          this.counts.snapshotsInstalled += 1;
          this.#checker?.installs(host.member, state);
        },
        effect: (host, effect) => this.#effect(host, effect),
      },
    };
  }

  /** Runs the next event. */
  step(): void {
    if (!this.queue.step()) throw new Error('the event queue is empty');
  }

  start(host: Host): void {
    if (host.process !== null || host === this.keptDown) return;
    const lastIndex = host.disk.dropCorruptRows();
    if (lastIndex !== null) this.#checker?.lost(host.member, lastIndex);
    const stored = host.disk.read();
    this.#checker?.started(host.member, stored);
    const started = new RaftProcess(host, this.#processDeps);
    host.process = started;
    this.note(host, 'started', host.incarnation, started.core.log.lastIndex);
    started.start();
  }

  /** Crashes a host's process. `surviving` is the number of pending writes that still reach the disk. */
  stop(host: Host, surviving = 0): void {
    if (host.process === null) return;
    host.stop();
    host.disk.crash(surviving);
    this.note(host, 'stopped', surviving, host.disk.lastIndex);
  }

  /** Partitions a host: it can neither send nor receive messages, and its pings get no reply. */
  cutOff(host: Host): void {
    if (this.#cutOff.has(host)) return;
    this.#cutOff.add(host);
    for (const [from, to] of this.#linksOf(host)) this.network.block(from, to);
    this.note(host, 'cut off', 0, 0);
  }

  connect(host: Host): void {
    if (!this.#cutOff.delete(host)) return;
    for (const [from, to] of this.#linksOf(host)) this.network.open(from, to);
    this.note(host, 'connected', 0, 0);
  }

  #linksOf({ number }: Host): readonly (readonly [from: number, to: number])[] {
    const others = this.hosts.filter((other) => other.number !== number);
    return others.flatMap((other) => [[number, other.number] as const, [other.number, number] as const]);
  }

  isCutOff(host: Host): boolean {
    return this.#cutOff.has(host);
  }

  /** Replaces the disk with an empty one, which has a new instance ID. */
  wipe(host: Host): void {
    this.stop(host);
    host.instance = nextInstance(host.instance);
    host.isOutdated = false;
    host.disk = this.#createEmptyDisk(() => host);
    this.note(host, 'wiped', 0, 0);
  }

  capturePart(host: Host, part: DiskPart): () => boolean {
    const { disk } = host;
    const restore = disk.capturePart(part);
    return () => {
      if (host.disk !== disk || !restore()) return false;
      disk.read();
      if (part !== 'state') this.#checker?.onRollback(host.member, disk);
      return true;
    };
  }

  loseTail(host: Host, count: number): void {
    const lastIndex = host.disk.loseTail(count);
    this.#checker?.lost(host.member, lastIndex);
    this.note(host, 'lost-tail', count, host.disk.lastIndex);
  }

  /** Restarts a node with an outdated data directory, as `Node` does when it is fenced. */
  fence(host: Host): void {
    if (!host.isOutdated || host.process === null) return;
    const { voters } = host.process.core;
    this.stop(host);
    host.isOutdated = false;
    if (!quorumNeedsAllVoters(voters)) host.disk.recovering(true);
    this.start(host);
  }

  logEnd(host: Host): LogIndex {
    return host.disk.lastIndex;
  }

  corruptRow(host: Host, back: number): boolean {
    return host.disk.corruptRow(back);
  }

  configurations(): Iterable<Configuration> {
    return this.#checker?.configurations() ?? [];
  }

  hostOf(nodeId: NodeId): Host | undefined {
    return this.hosts[Number(nodeId.slice(1)) - 1];
  }

  /** The current leader. If several nodes claim leadership, the one with the highest term. */
  get leader(): Host | null {
    let latest: Host | null = null;
    for (const host of this.hosts) {
      if (host.process === null || roleOf(host.process.core.role) !== 'leader') continue;
      if (latest?.process == null || latest.process.core.role.context.term < host.process.core.role.context.term) {
        latest = host;
      }
    }
    return latest;
  }

  note(host: Host | null, kind: string, a: number, b: number, more?: () => object): void {
    this.trace.note(this.queue.nowMs, host?.number ?? -1, kind, a, b, more);
  }

  #send(host: Host, message: Message): void {
    if (host.isOutdated) return;
    this.#checker?.sent(message);
    this.counts.messages += 1;
    this.note(host, message.type, message.term, hashText(message.to), () => ({ to: message.to, term: message.term }));
    const to = Number(message.to.slice(1, message.to.indexOf('/'))) - 1;
    this.network.send(host.number, to, host.incarnation, message);
    if (message.type === 'vote' && this.onCandidate !== null) {
      // The hook pauses the candidate, so it runs only after all vote requests have been sent.
      const { onCandidate } = this;
      this.onCandidate = null;
      this.queue.after(0, () => onCandidate(host));
    }
  }

  #deliver(to: number, incarnation: Incarnation | number, message: Message): void {
    const host = this.hosts[to];
    if (host === undefined || host.process === null) return;
    const key = `${host.member} ${message.from}`;
    const newest = this.#seenIncarnations.get(key) ?? 0;
    if (incarnation < newest) return;
    this.#seenIncarnations.set(key, incarnation as Incarnation);
    const receiver = host.process;
    const arrived = this.#maybeCorrupt(message);
    host.now(() => receiver.receive(arrived));
  }

  #maybeCorrupt(message: Message): Message {
    const { chunkCorruption } = this;
    if (
      chunkCorruption === null ||
      message.type !== 'snapshot-chunk' ||
      !this.#corruptionRandom.chance(chunkCorruption.share)
    )
      return message;
    this.counts.piecesGarbled += 1;
    return corruptChunk(message, chunkCorruption.where);
  }

  #onDurable(host: Host, write: DiskWrite): void {
    this.note(host, 'durable', host.disk.lastIndex, host.disk.hardState.term);
    this.#checker?.becameDurable(host.member, write);
  }

  #applied(host: Host, index: LogIndex, hash: number, data: string): void {
    this.note(host, 'applied', index, hash);
    this.#checker?.applied(host.member, index, hash);
    this.onApplied(index, data);
  }

  #interrupt(leader: Host): void {
    const { onChange } = this;
    this.onChange = null;
    onChange?.(leader);
  }

  #effect(host: Host, effect: Effect): void {
    if (effect.type === 'role-changed') {
      if (effect.role === 'leader') this.counts.elections += 1;
      this.note(host, effect.role, effect.term, hashText(effect.leader ?? ''), () => ({
        term: effect.term,
        leader: effect.leader,
      }));
    } else if (effect.type === 'dropped') {
      this.note(host, 'dropped', hashText(effect.cause), 0, () => ({ from: effect.from, cause: effect.cause }));
    } else if (effect.type === 'configuration-changed') {
      this.note(host, effect.type, effect.placed.index, 0, () => effect.placed);
      if (host === this.leader) this.#interrupt(host);
    }
  }
}

const nextInstance = (instance: InstanceId): InstanceId => `i${Number(instance.slice(1)) + 1}` as InstanceId;

function shapeOf(random: Random): ClusterShape {
  const voters = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5]);
  return {
    voters,
    nodes: Math.max(3, voters + random.below(3)),
    tickMs: random.between(5, 20),
    compactAfterEntries: random.pick([10, 40, 200, 1_000_000]),
  };
}
