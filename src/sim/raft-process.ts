import { createRaftCore, type RaftCore } from '../raft/core.ts';
import type { Message } from '../raft/messages.ts';
import type { ChangeOutcome, Effect, Input, MembershipChange, RaftTimings, TransferOutcome } from '../raft/ports.ts';
import { type RaftRole, roleOf } from '../raft/role.ts';
import { step } from '../raft/step.ts';
import type { Entry, IndexedConfiguration, LogIndex, MemberId, NodeId, Term } from '../raft/types.ts';
import { RowDamaged, type StoredState } from './disk.ts';
import { hashEntryText, mix } from './hash.ts';
import type { Host } from './host.ts';
import type { ProposeOutcome, ReadOutcome, SimulatedProcess } from './process.ts';
import type { Random } from './random.ts';
import { type IncomingSnapshot, readSnapshotChunk, receiveChunk, snapshotBytes } from './snapshot-pieces.ts';
import type { StepTracer } from './trace-file.ts';

/** The services of the simulated world that a process depends on. */
export interface ProcessDeps {
  readonly timings: RaftTimings;
  readonly tickMs: number;
  readonly compactAfterEntries: number;
  readonly random: Random;
  /** Returns the host's tracer, or null if no trace is written. */
  createTracer(host: Host): StepTracer | null;
  send(host: Host, message: Message): void;
  pingPeer(host: Host, peer: MemberId): void;
  /** Reports a disk failure, which stops the process. */
  failed(host: Host): void;
  /** The state of each snapshot that any node has created, by ID. */
  readonly snapshots: Map<string, StoredState>;
  readonly observer: ProcessObserver;
}

/** The hooks through which the invariant checkers observe a process, in the order of events. */
export interface ProcessObserver {
  afterStep(host: Host, core: RaftCore): void;
  afterTurn(host: Host, core: RaftCore): void;
  onWrite(host: Host, write: Parameters<Host['disk']['write']>[0]): void;
  applied(host: Host, index: LogIndex, hash: number, data: string): void;
  onInstall(host: Host, state: StoredState): void;
  effect(host: Host, effect: Effect): void;
}

const TURN_MS_MAX = 0.2;
const APPLY_MS_MAX = 2;
const FLUSH_MS_MIN = 20;
const FLUSH_MS_MAX = 400;
const SNAPSHOT_MS_MAX = 20;
const SNAPSHOTS_KEPT = 2;
/**
 * Request IDs start at a higher base in each incarnation, as in production. A late response to an earlier incarnation
 * therefore cannot be mistaken for the response to a new request.
 */
const IDS_PER_INCARNATION = 1_000_000;

/**
 * A minimal driver for the Raft core. It executes the core's effects on the simulated disk and network, and feeds each
 * completion back as an input.
 */
export class RaftProcess implements SimulatedProcess {
  readonly core: RaftCore;
  readonly #host: Host;
  readonly #world: ProcessDeps;
  readonly #tracer: StepTracer | null;
  readonly #inputs: Input[] = [];
  #isTurnScheduled = false;
  #applied: StoredState;
  #applyThrough: LogIndex;
  #isApplyScheduled = false;
  #configurations: IndexedConfiguration[];
  #nextId: number;
  /** Counts the snapshots, so that each gets a unique ID. */
  #snapshotCount = 0;
  readonly #proposals = new Map<number, (outcome: ProposeOutcome) => void>();
  readonly #inLog = new Map<LogIndex, { readonly term: Term; readonly settle: (outcome: ProposeOutcome) => void }[]>();
  readonly #reads = new Map<number, (outcome: ReadOutcome) => void>();
  #readsReady: { readonly index: LogIndex; readonly settle: (outcome: ReadOutcome) => void }[] = [];
  readonly #changes = new Map<number, (outcome: ChangeOutcome) => void>();
  readonly #transfers = new Map<number, (outcome: TransferOutcome) => void>();
  #receiving: IncomingSnapshot | null = null;
  /** While a snapshot is being installed, nothing else may change the state or the log. */
  #installing = false;

  constructor(host: Host, world: ProcessDeps) {
    this.#host = host;
    this.#world = world;
    this.#tracer = world.createTracer(host);
    this.#nextId = host.incarnation * IDS_PER_INCARNATION;
    const found = host.disk.read();
    this.core = createRaftCore({ self: host.member, featureLevel: 1, ...found }, world.timings);
    this.#applied = host.disk.state;
    this.#applyThrough = this.#applied.index;
    this.#configurations = this.#applied.configuration === null ? [] : [this.#applied.configuration];
  }

  /**
   * Starts the process's timers. This is separate from the constructor, because the host must reference the process
   * before the process schedules work.
   */
  start(): void {
    this.#tick();
    this.#scheduleFlush();
  }

  get role(): RaftRole {
    return roleOf(this.core.role);
  }

  get state(): { readonly index: LogIndex; readonly hash: number } {
    return this.#applied;
  }

  receive(message: Message): void {
    this.#enqueue({ type: 'receive', messages: [message] });
  }
  unreachable(peer: MemberId): void {
    this.#enqueue({ type: 'unreachable', peer });
  }
  absent(peer: MemberId): void {
    this.#enqueue({ type: 'absent', peer });
  }
  propose(data: string, settle: (outcome: ProposeOutcome) => void): void {
    const proposalId = this.#newId(this.#proposals, settle);
    this.#enqueue({ type: 'propose', proposals: [{ proposalId, kind: 'events', data }] });
  }
  read(settle: (outcome: ReadOutcome) => void): void {
    this.#enqueue({ type: 'read', readIds: [this.#newId(this.#reads, settle)] });
  }
  changeMembers(change: MembershipChange, settle: (outcome: ChangeOutcome) => void): void {
    this.#enqueue({ type: 'change-members', changeId: this.#newId(this.#changes, settle), change });
  }
  transfer(to: NodeId, settle: (outcome: TransferOutcome) => void): void {
    this.#enqueue({ type: 'transfer', transferId: this.#newId(this.#transfers, settle), to });
  }

  get hasPendingTransfer(): boolean {
    return this.#inputs.some(({ type }) => type === 'transfer');
  }

  #newId<T>(pending: Map<number, T>, settle: T): number {
    this.#nextId += 1;
    pending.set(this.#nextId, settle);
    return this.#nextId;
  }

  #tick(): void {
    const { clock } = this.#host;
    this.#host.timer(clock.worldMs(this.#world.tickMs), () => this.#tick());
    this.#enqueue({ type: 'tick', monotonicMs: clock.monotonicMs(), random: this.#world.random.next() });
  }

  /** Queues an input, and schedules a turn if none is pending. All inputs of a turn are handled in one step. */
  #enqueue(input: Input): void {
    this.#inputs.push(input);
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    this.#host.schedule(this.#world.random.next() * TURN_MS_MAX, () => {
      this.#isTurnScheduled = false;
      this.#turn(this.#inputs.splice(0));
    });
  }

  #turn(inputs: readonly Input[]): void {
    const { observer } = this.#world;
    const incarnation = this.#host.incarnation;
    const effects = this.#guardRead(
      () => this.#tracer?.step(this.core, this.#applied.index, inputs) ?? step(this.core, inputs),
    );
    if (effects === null) return;
    observer.afterStep(this.#host, this.core);
    for (const effect of effects) {
      observer.effect(this.#host, effect);
      this.#execute(effect);
      if (incarnation !== this.#host.incarnation) return;
    }
    observer.afterTurn(this.#host, this.core);
    this.#compact();
  }

  /** Runs a disk read. Returns null if a row is corrupt, in which case the process has been stopped. */
  #guardRead<T>(read: () => T): T | null {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof RowDamaged)) throw error;
      this.#world.failed(this.#host);
      return null;
    }
  }

  #execute(effect: Effect): void {
    switch (effect.type) {
      case 'send':
        for (const message of effect.messages) this.#world.send(this.#host, message);
        return;
      case 'persist': {
        const { persistId, hardState, entries } = effect;
        const write = { kind: 'log', entries, ...(hardState === undefined ? {} : { hardState }) } as const;
        this.#world.observer.onWrite(this.#host, write);
        const done = (): void => this.#host.now(() => this.#enqueue({ type: 'persisted', persistId }));
        if (!this.#host.disk.write(write, done)) this.#world.failed(this.#host);
        return;
      }
      case 'accepted':
        for (const { proposalId, index } of effect.at) this.#accepted(proposalId, index, effect.term);
        return;
      case 'refused':
        for (const id of effect.proposalIds) takePending(this.#proposals, id)?.({ kind: 'refused' });
        return;
      case 'committed':
        this.#applyThrough = effect.index;
        this.#scheduleApply();
        return;
      case 'read-ready':
        for (const id of effect.readIds) {
          const settle = takePending(this.#reads, id);
          if (settle !== undefined) this.#readsReady.push({ index: effect.index, settle });
        }
        this.#serveReads();
        return;
      case 'read-refused':
        for (const id of effect.readIds) takePending(this.#reads, id)?.({ kind: 'refused' });
        return;
      case 'look-for':
        this.#world.pingPeer(this.#host, effect.peer);
        return;
      case 'change-settled':
        takePending(this.#changes, effect.changeId)?.(effect.outcome);
        return;
      case 'transfer-settled':
        takePending(this.#transfers, effect.transferId)?.(effect.outcome);
        return;
      case 'make-snapshot':
        this.#host.schedule(this.#world.random.next() * SNAPSHOT_MS_MAX, () => this.#makeSnapshot());
        return;
      case 'read-snapshot': {
        const { type: _, maxBytes, ...request } = effect;
        const held = this.#host.disk.snapshots.some(({ snapshotId }) => snapshotId === effect.snapshotId);
        const piece = held ? readSnapshotChunk(effect.snapshotId, effect.offset, maxBytes) : null;
        this.#host.schedule(this.#world.random.next(), () =>
          this.#enqueue({ type: 'snapshot-read', ...request, piece }),
        );
        return;
      }
      case 'write-snapshot': {
        this.#receiving = receiveChunk(this.#receiving, effect);
        const { snapshotId, offset } = this.#receiving;
        this.#host.schedule(this.#world.random.next(), () =>
          this.#enqueue({ type: 'snapshot-written', snapshotId, offset }),
        );
        return;
      }
      case 'install-snapshot':
        this.#install(effect);
        return;
      case 'role-changed':
        this.#host.disk.recovering(effect.role === 'recovering');
        return;
      case 'configuration-changed':
      case 'dropped':
        return;
    }
  }

  #accepted(proposalId: number, index: LogIndex, term: Term): void {
    const settle = takePending(this.#proposals, proposalId);
    if (settle !== undefined) this.#inLog.set(index, [...(this.#inLog.get(index) ?? []), { term, settle }]);
  }

  #scheduleApply(): void {
    if (this.#isApplyScheduled) return;
    this.#isApplyScheduled = true;
    this.#host.schedule(this.#world.random.next() * APPLY_MS_MAX, () => {
      this.#isApplyScheduled = false;
      this.#apply();
    });
  }

  #apply(): void {
    if (this.#installing) return;
    const before = this.#applied.index;
    while (this.#applied.index < this.#applyThrough) {
      const index = this.#applied.index + 1;
      const entry = this.#guardRead(() => this.#host.disk.entryAt(index));
      if (entry === null) return;
      this.#applyNext(index, entry);
    }
    if (this.#applied.index === before) return;
    this.#enqueue({ type: 'applied', index: this.#applied.index });
    this.#serveReads();
  }

  #applyNext(index: LogIndex, entry: Entry | undefined): void {
    if (entry === undefined) throw new Error(`entry ${index} is committed and not on this disk`);
    if (entry.kind === 'configuration') this.#configurations.push({ index, configuration: JSON.parse(entry.data) });
    const hash = mix(mix(this.#applied.hash, index), hashEntryText(entry.data));
    this.#applied = { index, term: entry.term, hash, configuration: this.#configurations.at(-1) ?? null };
    this.#world.observer.applied(this.#host, index, hash, entry.data);
    for (const { term, settle } of takePending(this.#inLog, index) ?? []) {
      settle(term === entry.term ? { kind: 'committed', index, data: entry.data } : { kind: 'refused' });
    }
  }

  #serveReads(): void {
    if (this.#readsReady.length === 0) return;
    const { index, hash } = this.#applied;
    const waiting = this.#readsReady;
    this.#readsReady = waiting.filter((read) => read.index > index);
    for (const read of waiting) if (read.index <= index) read.settle({ kind: 'read', index, hash });
  }

  #scheduleFlush(): void {
    this.#host.schedule(this.#world.random.between(FLUSH_MS_MIN, FLUSH_MS_MAX), () => {
      if (!this.#installing) this.#host.disk.flush(this.#applied);
      this.#scheduleFlush();
    });
  }

  /** Compacts the log, but only up to entries that are in the durable state and that the core knows are applied. */
  #compact(): void {
    const { disk } = this.#host;
    if (disk.entries.length < this.#world.compactAfterEntries) return;
    const index = Math.min(disk.state.index, this.core.appliedIndex) - this.#world.random.below(4);
    if (index <= disk.base.index || disk.pendingWrites > 0 || this.#installing) return;
    const term = disk.termAt(index);
    if (term === undefined) return;
    const configuration = this.#configurations.findLast((placed) => placed.index <= index) ?? null;
    disk.compact({ index, term, hash: 0, configuration });
    this.#enqueue({ type: 'compacted', index, term });
  }

  #makeSnapshot(): void {
    const { disk } = this.#host;
    const { index, term } = disk.state;
    if (index < disk.base.index || index === 0) {
      this.#enqueue({ type: 'snapshot-made', head: null });
      return;
    }
    this.#snapshotCount += 1;
    const snapshotId = `${this.#host.member}-${this.#host.incarnation}-${index}-${this.#snapshotCount}`;
    this.#world.snapshots.set(snapshotId, disk.state);
    disk.snapshots = [...disk.snapshots.slice(1 - SNAPSHOTS_KEPT), { snapshotId, state: disk.state }];
    this.#enqueue({ type: 'snapshot-made', head: { snapshotId, index, term, bytes: snapshotBytes(snapshotId) } });
  }

  #install({ head }: Extract<Effect, { type: 'install-snapshot' }>): void {
    const { snapshotId } = head;
    const made = this.#world.snapshots.get(snapshotId);
    if (made === undefined) throw new Error(`no node created snapshot ${snapshotId}`);
    const state = { ...made, hash: made.hash + (this.#receiving?.corruption ?? 0) };
    this.#receiving = null;
    // A snapshot contains the hash of its state, which is verified before anything is replaced.
    if (state.hash !== made.hash) {
      this.#host.schedule(this.#world.random.next(), () => this.#enqueue({ type: 'snapshot-refused', snapshotId }));
      return;
    }
    this.#world.observer.onInstall(this.#host, state);
    this.#installing = true;
    const done = (): void => this.#host.now(() => this.#installed(snapshotId, state));
    if (!this.#host.disk.write({ kind: 'install', head, state }, done)) this.#world.failed(this.#host);
  }

  #installed(snapshotId: string, state: StoredState): void {
    this.#installing = false;
    this.#applied = state;
    this.#applyThrough = state.index;
    this.#configurations = state.configuration === null ? [] : [state.configuration];
    // Whether the snapshot includes the proposals at these indexes is unknown, so they are never settled.
    for (const index of this.#inLog.keys()) if (index <= state.index) this.#inLog.delete(index);
    this.#enqueue({ type: 'snapshot-installed', snapshotId });
    this.#serveReads();
  }
}

function takePending<T>(pending: Map<number, T>, id: number): T | undefined {
  const found = pending.get(id);
  pending.delete(id);
  return found;
}
