import { type Clock, nextTurnOf, type Timer } from '../../clock.ts';
import { unreachable } from '../../invariant.ts';
import type { RaftCore } from '../../raft/core.ts';
import { canDeferInput } from '../../raft/deferrable-input.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { Message } from '../../raft/messages.ts';
import { nextTickAtMs } from '../../raft/next-tick.ts';
import type { ChangeOutcome, Effect, Input, MembershipChange, TransferOutcome } from '../../raft/ports.ts';
import { isSoleVoter } from '../../raft/quorum.ts';
import { type RaftRole, roleOf } from '../../raft/role.ts';
import type { Incarnation, LogIndex, MemberId, NodeId, Term } from '../../raft/types.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import type { SnapshotStore } from '../../store/snapshots/snapshot-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { LogDecision } from '../../tasks/entry.ts';
import { ENTRY_VERSION, FIRST_RELEASED_ENTRY_VERSION } from '../../tasks/entry-version.ts';
import { createHistogram, FSYNC_BUCKETS_SECONDS, type RunningHistogram } from '../histogram.ts';
import { GATHERING_MS_MAX, TICK_EVERY_MS_MAX, TICK_LATE_MS, TICK_MOVED_MS, TURN_PAIRS_MAX } from '../limits.ts';
import { type AppliedEntry, Applying } from './applying.ts';
import { carryOutSnapshot, DiskWork, type LogWriter } from './disk-work.ts';
import { type OnceDeposed, ProposalQueue, type Proposer, type Settle } from './proposal-queue.ts';
import type { Tracing } from './tracing.ts';

/** This node's copy of the log and its state. `../turn.ts` shows how a turn uses it. */
export interface ReplicaListener {
  /** Takes one turn, because there is something to do (`../turn.ts`). `time` is what consensus has to know first. */
  turn(time: Input): void;
  /** A snapshot has replaced the state. The entries in it were applied elsewhere and are not reported. */
  replaced(): void;
  roleChanged(role: RaftRole, term: Term, leader: MemberId | null): void;
  /** The first entry of this leader is applied. From now on it may decide (I5). */
  termStarted(term: Term): void;
  /** An impossible message was dropped. */
  dropped(from: MemberId, cause: string): void;
  failed(error: Error): void;
}

interface ReplicaOptions {
  readonly core: RaftCore;
  readonly identity: { readonly incarnation: Incarnation };
  readonly log: LogStore;
  readonly write: LogWriter;
  readonly projection: Projection;
  readonly snapshots: SnapshotStore;
  /** They get the messages of a turn before its write begins. */
  readonly peers: () => { sendRaft(messages: readonly Message[]): void; lookFor(peer: MemberId): void };
  readonly clock: Clock;
  readonly random: () => number;
  readonly listener: ReplicaListener;
  readonly tracing: Tracing;
}

export class Replica {
  readonly #options: ReplicaOptions;
  readonly #core: RaftCore;
  readonly #log: LogStore;
  readonly #listener: ReplicaListener;
  readonly #proposals: ProposalQueue;
  readonly #reads: ReadBarriers;
  readonly #changes = new PendingAsks<ChangeOutcome>();
  readonly #transfers = new PendingAsks<TransferOutcome>();
  /** Messages and completed work that wait for the next turn, in the order in which they arrived. */
  #arrived: Input[] = [];
  readonly #disk: DiskWork;
  readonly #applying: Applying;
  readonly #start: TurnStart;
  #inTurn = false;
  /** Another turn was asked for during this one, for example because something fell due. */
  #wanted = false;
  readonly ticking: Ticking;
  /** The log is about to be closed, so nothing more is done. */
  #isOver = false;
  #ended: 'stopping' | 'storage_failed' | null = null;
  readonly counters = { proposals: 0, entries: 0, turns: 0, fsyncs: 0, elections: 0 };
  readonly fsyncSeconds: RunningHistogram = createHistogram(FSYNC_BUCKETS_SECONDS);

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#core = options.core;
    this.#log = options.log;
    this.#listener = options.listener;
    this.#proposals = new ProposalQueue(() =>
      Math.max(FIRST_RELEASED_ENTRY_VERSION, Math.min(ENTRY_VERSION, featureLevelOf(this.#core.configuration))),
    );
    this.#reads = new ReadBarriers(options.identity.incarnation);
    this.#start = new TurnStart(options.clock, this.#proposals, () => {
      // Time passes between ticks, and a read must count as confirmed at the present time.
      this.#turn({ type: 'now', monotonicMs: options.clock.monotonicMs() });
    });
    this.ticking = new Ticking(options, (tick) => {
      this.#turn(tick);
      this.#proposals.look(this.#core.role.context.leader !== null, this.#core.monotonicMs);
    });
    this.#disk = new DiskWork({
      ...options,
      monotonicMs: () => this.#options.clock.monotonicMs(),
      isStateBusy: () => this.#applying.isWaiting,
      completed: (input) => this.take(input),
      wrote: (tookMs) => this.fsyncSeconds.observe(tookMs / 1_000),
      installed: ({ index }) => this.#stateReplaced(index),
      failed: (error) => this.#broken(error),
    });
    this.#applying = new Applying({
      ...options,
      proposals: this.#proposals,
      reached: (index) => this.#reads.applied(index),
      termStarted: options.listener.termStarted,
      replaced: (index) => {
        this.#stateReplaced(index);
        this.take({ type: 'applied', index });
      },
      goOn: () => this.#goOn(),
      failed: (error) => this.#broken(error),
    });
  }

  /** The first tick comes at once, because a node that is alone has nobody to wait for. */
  start(): void {
    this.ticking.tick();
  }

  /** Whether this node leads and accepts decisions. */
  get isLeading(): boolean {
    return this.#ended === null && roleOf(this.#core.role) === 'leader';
  }
  get core(): Readonly<RaftCore> {
    return this.#core;
  }
  /** The last entry that was applied to the state. */
  get appliedIndex(): LogIndex {
    return this.#applying.index;
  }
  /** Whether there are committed entries that are not applied yet. */
  get isBehind(): boolean {
    return this.#applying.isBehind;
  }

  /**
   * Runs `work`, which replaces the file of the state, and applies nothing meanwhile. If a snapshot is replacing it
   * already, `work` is not run.
   */
  whileStill = async (work: () => Promise<LogIndex>): Promise<void> =>
    this.#disk.isInstalling ? undefined : this.#applying.standStill(work);

  /** Takes a message, or the news that some work is done, for the next turn. */
  take(input: Input): void {
    if (this.#ended === 'storage_failed' || this.#isOver) return;
    this.#arrived.push(input);
    if (!canDeferInput(this.#core, input)) this.wake();
  }

  changeMembers(change: MembershipChange): Promise<ChangeOutcome> {
    if (this.#ended !== null) return Promise.resolve({ kind: 'refused', reason: 'this node has ended' });
    return this.#changes.ask((changeId) => this.take({ type: 'change-members', changeId, change }));
  }

  transferTo(to: NodeId): Promise<TransferOutcome> {
    if (this.#ended !== null) return Promise.resolve({ kind: 'refused', reason: 'this node has ended' });
    return this.#transfers.ask((transferId) => this.take({ type: 'transfer', transferId, to }));
  }

  /**
   * Puts a decision into the next turn. `settle` is called once, when its fate is known here. Only requests of clients
   * are limited here. The node's own decisions are limited by its claims, and a result that was refused would leave its
   * attempt open (I7).
   */
  propose(pair: LogDecision, settle: Settle, from: Proposer = 'node', onceDeposed: OnceDeposed = 'doubt'): void {
    if (this.#ended !== null) settle({ kind: 'refused', why: this.#ended });
    else if (from === 'client' && this.#proposals.isFull) settle({ kind: 'refused', why: 'overloaded' });
    else {
      this.#proposals.add(pair, settle, from, onceDeposed);
      // A decision that is made during a turn is mostly part of it. If not, the end of the turn finds it waiting.
      if (!this.#inTurn) this.wake();
    }
  }

  /** Resolves to true when all acknowledged writes are applied here, and to false if nobody leads. */
  readBarrier(): Promise<boolean> {
    if (this.#ended !== null) return Promise.resolve(this.showsAll);
    const ready = this.#reads.ask();
    this.wake();
    return ready;
  }

  /** The disk failed while this node was the only voter, so no other node can have acknowledged anything newer. */
  get showsAll(): boolean {
    const { voters, self, role, durableIndex } = this.#core;
    const decided = this.#ended === 'storage_failed' && isSoleVoter(voters, self) && roleOf(role) === 'leader';
    return decided && this.appliedIndex >= durableIndex;
  }

  wake(): void {
    if (this.#inTurn) this.#wanted = true;
    else this.#start.soon();
  }

  /** Accepts no more decisions. What is already in the log is still carried out. */
  stop(): void {
    if (this.#ended === null) this.#ended = 'stopping';
    this.ticking.stop();
    this.#proposals.refuseWaiting('stopping');
    this.#reads.settleAll(false);
  }

  /** Called after `stop`. Resolves when the disk is idle and every caller has an answer. */
  async end(): Promise<void> {
    this.#isOver = true;
    while (this.#ended !== 'storage_failed' && this.#disk.isWriting) await nextTurnOf(this.#options.clock);
    this.#proposals.doubtAll();
    this.#reads.settleAll(false);
    this.#changes.answerAll({ kind: 'unknown' });
    this.#transfers.answerAll({ kind: 'unknown' });
  }

  /** Resolves when everything that is committed is applied. */
  async idle(): Promise<void> {
    while (this.#ended !== 'storage_failed' && this.#applying.isBehind) await nextTurnOf(this.#options.clock);
  }

  /** Stops at once. Only the next start shows what reached the disk, so until then it counts as unknown. */
  fail(): void {
    if (this.#ended === 'storage_failed') return;
    this.#ended = 'storage_failed';
    this.ticking.stop();
    this.#proposals.doubtAll();
    this.#proposals.refuseWaiting('storage_failed');
    this.#reads.settleAll(this.showsAll);
    this.#changes.answerAll({ kind: 'unknown' });
    this.#transfers.answerAll({ kind: 'unknown' });
  }

  #turn(time: Input): void {
    if (this.#ended === 'storage_failed' || this.#isOver) return;
    this.#inTurn = true;
    try {
      this.counters.turns += 1;
      this.#listener.turn(time);
      this.ticking.turned();
    } catch (error) {
      this.#broken(error);
    } finally {
      this.#inTurn = false;
    }
    if (this.#log.checkpointDue) this.#options.clock.nextTurn(() => this.#maintain());
    this.#wakeForMore();
  }

  #wakeForMore(): void {
    if (this.#arrived.length > 0) this.wake();
    if (this.#applying.isWaiting || this.#disk.isInstalling) return;
    if (this.#wanted || this.#proposals.waiting > 0 || this.#reads.waiting > 0 || this.#applying.isBehind) {
      this.#wanted = false;
      this.wake();
    }
  }

  /** A checkpoint takes milliseconds, so it comes after the answers of this turn. */
  #maintain(): void {
    if (this.#ended !== null || !this.#log.checkpointDue) return;
    try {
      this.#log.maintain();
    } catch (error) {
      this.#broken(error);
    }
  }

  #broken(error: unknown): void {
    this.fail();
    this.#listener.failed(error instanceof Error ? error : new Error(String(error)));
  }

  /** Takes what has arrived since the turn before. */
  arrived(): readonly Input[] {
    const arrived = this.#arrived;
    this.#arrived = [];
    return arrived;
  }

  /** Whether anything may be put into the next entry. */
  get #hasRoom(): boolean {
    return !this.#applying.isPressed && !this.#disk.isInstalling;
  }
  /** Whether this turn may decide on what is due. */
  get takesDecisions(): boolean {
    return this.#ended === null && this.#hasRoom;
  }

  /** Whether this turn makes an entry. */
  get isAboutToWrite(): boolean {
    return this.isLeading && this.#hasRoom && this.#proposals.waiting > 0;
  }

  /** Makes an entry of the decisions that wait, and takes the reads that wait for the leader's word. */
  gather(nowMs: number): readonly Input[] {
    const inputs: Input[] = [];
    if (!this.#hasRoom) return inputs;
    if (this.#proposals.waiting > 0) {
      const { proposals, pairs } = this.#proposals.gather(this.#applying.timeOfEntry(nowMs));
      this.counters.proposals += pairs;
      inputs.push({ type: 'propose', proposals });
    }
    if (this.#reads.waiting > 0) inputs.push({ type: 'read', readIds: this.#reads.gather() });
    return inputs;
  }

  /** Steps the core and does what it wants, until nothing more is completed at once. */
  step(inputs: readonly Input[]): void {
    let pending = inputs;
    while (pending.length > 0) {
      const completed: Input[] = [];
      const effects = this.#options.tracing.step(this.#core, this.#applying.index, pending);
      for (const effect of effects) this.#carryOut(effect, completed);
      pending = completed;
    }
  }

  #carryOut(effect: Effect, completed: Input[]): void {
    switch (effect.type) {
      case 'send':
        this.#options.peers().sendRaft(effect.messages);
        return;
      case 'look-for':
        this.#options.peers().lookFor(effect.peer);
        return;
      case 'persist':
        this.#disk.persist(effect, completed);
        this.counters.fsyncs += 1;
        this.counters.entries += effect.entries.length;
        return;
      case 'accepted':
        for (const { proposalId, index } of effect.at) this.#proposals.accepted(proposalId, index, effect.term);
        // It may have lost its leadership in the same step.
        this.#proposals.roleIs(roleOf(this.#core.role));
        return;
      case 'refused':
        for (const proposalId of effect.proposalIds) this.#proposals.refused(proposalId);
        return;
      case 'read-ready':
        this.#reads.confirmed(effect.readIds, effect.index);
        this.#reads.applied(this.#applying.index);
        return;
      case 'read-refused':
        this.#reads.refused(effect.readIds);
        return;
      case 'role-changed':
        if (effect.role === 'candidate') this.counters.elections += 1;
        this.#proposals.roleIs(effect.role);
        this.#rememberRecovering(effect.role);
        this.#listener.roleChanged(effect.role, effect.term, effect.leader);
        return;
      case 'committed':
      case 'configuration-changed':
        // The core is asked for these when they are needed.
        return;
      case 'change-settled':
        this.#changes.answer(effect.changeId, effect.outcome);
        return;
      case 'transfer-settled':
        this.#transfers.answer(effect.transferId, effect.outcome);
        return;
      case 'make-snapshot':
      case 'read-snapshot':
      case 'write-snapshot':
        carryOutSnapshot(
          this.#options.snapshots,
          effect,
          (input) => this.take(input),
          (error) => this.#broken(error),
        );
        return;
      case 'install-snapshot':
        this.#disk.install(effect.head);
        return;
      case 'dropped':
        this.#listener.dropped(effect.from, effect.cause);
        return;
      default:
        unreachable(effect);
    }
  }

  /** Remembers on disk that the log is not whole, so that this node does not vote after a restart (known bug 30). */
  #rememberRecovering(role: RaftRole): void {
    if (role === 'recovering') this.#log.markTailLost();
    else if (this.#log.lostTail) this.#log.markRecovered();
  }

  /** Applies what is committed, as much as one turn may take, and passes on each entry that is about tasks. */
  apply(applied: (entry: AppliedEntry) => void): void {
    if (this.#disk.isInstalling) return;
    const before = this.#applying.index;
    this.#applying.apply((entry) => {
      if (this.#options.tracing.isOn) this.#options.tracing.folded(entry.index, entry.results);
      applied(entry);
    });
    const { index } = this.#applying;
    // The core is told once for all entries, because it does nothing for a single one.
    if (index > before) this.step([{ type: 'applied', index }]);
  }

  /** Answers those whose decisions are in this entry. */
  answer(entry: AppliedEntry): void {
    this.#applying.answer(entry);
  }

  /** The state is in another file now, and belongs to a later entry. */
  #stateReplaced(index: LogIndex): void {
    this.#applying.replaced(index);
    this.#reads.applied(index);
    this.#listener.replaced();
  }

  /** Applying has what it waited for. */
  #goOn(): void {
    this.#disk.goOn();
    this.#wakeForMore();
  }
}

/**
 * Decides when a turn begins. All requests that arrived together share its fsync. As long as each look at the sockets
 * brings more requests, it waits for another look: otherwise they would wait for this fsync and then for their own
 * (0022).
 */
export class TurnStart {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'nextTurn'>;
  readonly #proposals: { readonly waiting: number };
  readonly #turn: () => void;
  #isComing = false;

  constructor(
    clock: Pick<Clock, 'monotonicMs' | 'nextTurn'>,
    proposals: { readonly waiting: number },
    turn: () => void,
  ) {
    this.#clock = clock;
    this.#proposals = proposals;
    this.#turn = turn;
  }

  soon(): void {
    if (this.#isComing) return;
    this.#isComing = true;
    // A single decision does not wait for others.
    this.#afterPoll(1, this.#clock.monotonicMs() + GATHERING_MS_MAX);
  }

  #afterPoll(seen: number, untilMs: number): void {
    this.#clock.nextTurn(() => {
      const { waiting } = this.#proposals;
      if (waiting > seen && waiting < TURN_PAIRS_MAX && this.#clock.monotonicMs() < untilMs) {
        this.#afterPoll(waiting, untilMs);
        return;
      }
      this.#isComing = false;
      this.#turn();
    });
  }
}

interface TickingOptions {
  readonly core: Readonly<RaftCore>;
  readonly clock: Clock;
  readonly random: () => number;
}

const LAG_BUCKETS_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1];

/** Gives the core the time when it needs it, and not much more often. */
export class Ticking {
  /**
   * How late the ticks came, which is how long something else kept the event loop busy. A timer only for that would be
   * a sixth of the cost of an idle node.
   */
  readonly lagSeconds: RunningHistogram = createHistogram(LAG_BUCKETS_SECONDS);
  readonly #options: TickingOptions;
  readonly #take: (tick: Input) => void;
  #timer: Timer | null = null;
  #atMs = Number.POSITIVE_INFINITY;
  #tickedAtMs = 0;
  #isOver = false;

  constructor(options: TickingOptions, take: (tick: Input) => void) {
    this.#options = options;
    this.#take = take;
  }

  tick(): void {
    this.#atMs = Number.POSITIVE_INFINITY;
    const { clock, random } = this.#options;
    this.#tickedAtMs = clock.monotonicMs();
    this.#take({ type: 'tick', monotonicMs: this.#tickedAtMs, random: random() });
  }

  /**
   * Called after each turn. The core may now need the next tick sooner or later than before. A follower that hears its
   * leader should not wake up only to check that. There are always some ticks, because they measure how late the event
   * loop is.
   */
  turned(): void {
    const { core, clock } = this.#options;
    if (!core.hasTicked || this.#isOver) return;
    const atMs = Math.min(nextTickAtMs(core), this.#tickedAtMs + TICK_EVERY_MS_MAX);
    // A tick that is due is not moved. Otherwise a busy leader, with one turn after the other, would never send its
    // heartbeats.
    const isDue = this.#atMs <= clock.monotonicMs();
    if (atMs >= this.#atMs && (isDue || atMs < this.#atMs + TICK_MOVED_MS)) return;
    this.#timer?.cancel();
    this.#atMs = atMs;
    const dueAtMs = Math.max(atMs, clock.monotonicMs()) + TICK_LATE_MS;
    this.#timer = clock.setTimer(dueAtMs - clock.monotonicMs(), () => {
      this.lagSeconds.observe(Math.max(0, clock.monotonicMs() - dueAtMs) / 1_000);
      this.tick();
    });
  }

  /** Ends the ticks for good. */
  stop(): void {
    this.#timer?.cancel();
    this.#isOver = true;
  }
}

/**
 * Linearizable reads that are on their way. The leader confirms each one at an index, and it is answered when that
 * index is applied here (thesis §6.4).
 */
type Confirmed = (ready: boolean) => void;

/** The product of both is a whole number that JSON can carry exactly. */
const STARTS_TOLD_APART = 2 ** 13;
const READS_OF_A_START = 2 ** 40;

/**
 * The leader's answer to an earlier start of this node may arrive now. It must not confirm a read or a lease that was
 * asked for later (I2), so no two starts use the same ids.
 */
const firstIdOf = (incarnation: Incarnation): number => (incarnation % STARTS_TOLD_APART) * READS_OF_A_START + 1;

export class ReadBarriers {
  #asked: Confirmed[] = [];
  readonly #handed = new Map<number, Confirmed>();
  readonly #confirmed: { readonly index: LogIndex; readonly settle: Confirmed }[] = [];
  #nextId: number;

  constructor(incarnation: Incarnation) {
    this.#nextId = firstIdOf(incarnation);
  }

  get waiting(): number {
    return this.#asked.length;
  }

  ask(): Promise<boolean> {
    return new Promise((settle) => this.#asked.push(settle));
  }

  gather(): readonly number[] {
    return this.#asked.splice(0).map((settle) => {
      const id = this.#nextId++;
      this.#handed.set(id, settle);
      return id;
    });
  }

  confirmed(readIds: readonly number[], index: LogIndex): void {
    for (const readId of readIds) {
      const settle = this.#handed.get(readId);
      this.#handed.delete(readId);
      if (settle !== undefined) this.#confirmed.push({ index, settle });
    }
  }

  refused(readIds: readonly number[]): void {
    for (const readId of readIds) {
      this.#handed.get(readId)?.(false);
      this.#handed.delete(readId);
    }
  }

  applied(index: LogIndex): void {
    while (this.#confirmed[0] !== undefined && this.#confirmed[0].index <= index) this.#confirmed.shift()?.settle(true);
  }

  settleAll(ready: boolean): void {
    const all = [
      ...this.#asked.splice(0),
      ...this.#handed.values(),
      ...this.#confirmed.splice(0).map(({ settle }) => settle),
    ];
    this.#handed.clear();
    for (const settle of all) settle(ready);
  }
}

/** Questions to the core that it answers later, by their number. */
class PendingAsks<Answer> {
  readonly #asks = new Map<number, (answer: Answer) => void>();
  #nextId = 1;

  ask(begin: (id: number) => void): Promise<Answer> {
    return new Promise((settle) => {
      const id = this.#nextId++;
      this.#asks.set(id, settle);
      begin(id);
    });
  }

  answer(id: number, answer: Answer): void {
    const settle = this.#asks.get(id);
    this.#asks.delete(id);
    settle?.(answer);
  }

  answerAll(answer: Answer): void {
    const all = [...this.#asks.values()];
    this.#asks.clear();
    for (const settle of all) settle(answer);
  }
}
