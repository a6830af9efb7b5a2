import { placesOfEach, roomAtTarget } from '../../dispatch/target-places.ts';
import type { DuePosition, RunRef } from '../../store/state/projection.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { ClaimHolder } from '../../tasks/event.ts';
import { isReceiver, receiverOf } from '../../tasks/receiver.ts';
import type { TaskId } from '../../tasks/task.ts';
import { YoungMap } from '../../young-map.ts';
import {
  CLAIMS_IN_HAND_MAX,
  FAILED_LATELY_MS,
  HELD_UP_TOLD_EVERY_MS,
  HELD_UP_TOLD_MS,
  TARGET_CLAIMS_MAX,
  TARGET_LINE_MAX,
  TARGET_LINE_SHORT,
  TARGET_PARKED_MAX,
  TASK_PLACES_MIN,
} from '../limits.ts';
import { Heap, Queue } from '../queues.ts';
import { type Claim, ClaimHolders, NOBODY } from './claim-holders.ts';
import { comparePositions, keyOfPosition } from './due-index.ts';
import { LimitGates } from './limit-rates.ts';
import type { Senders } from './senders.ts';
import { hasOwnLine, isLimit, nameOfLimit, withoutLine } from './target-name.ts';

const NONE: readonly Claim[] = [];

/** How many callbacks programs take that have no address: all of a name, and those that are connected to one node. */
export interface Receiving {
  of(receiver: string): number;
  at(nodeId: string, receiver: string): number;
}
const NO_RECEIVERS: Receiving = { at: () => 0, of: () => 0 };

/**
 * Counts the open attempts of each target, and keeps what waits for room. It is not looked at again before an attempt
 * of its target ends, so a slow target costs the others nothing.
 */
export class Targets {
  readonly #targets = new Map<string, Target>();
  /** The targets that are limits. Time alone can give them room, so they are looked at in each turn. */
  readonly #limited = new Map<string, Target>();
  /** Targets that have room and something parked. */
  readonly #ready = new Set<string>();
  readonly #claims = new YoungMap<TaskId, Map<number, Claim>>();
  readonly #holders = new ClaimHolders();
  #nowMs = 0;
  /** Durations are measured with this one, because the other clock can be set. */
  #monotonicMs = 0;
  #nodes = 1;
  /** How many nodes share the places of a target, with those that are away. */
  #sharing = 1;
  #own: StateMeta['targets'];
  readonly #ahead = new Heap<{ readonly dueAtMs: number; readonly claim: Claim }>((a, b) => a.dueAtMs - b.dueAtMs);
  #parked = 0;
  readonly #heldUp: TellingHeldUp;
  readonly #limits: LimitGates;
  readonly #freed: (target: string) => void;
  readonly #receiving: Receiving;

  /**
   * `freed` is called when a place of a target is free again. `receiving` knows how many callbacks programs take that
   * have no address.
   */
  constructor(
    heldUp: (held: HeldUp) => void = () => {},
    limits: () => StateMeta['limits'] = () => undefined,
    freed: (target: string) => void = () => {},
    receiving: Receiving = NO_RECEIVERS,
  ) {
    this.#receiving = receiving;
    this.#heldUp = new TellingHeldUp(heldUp);
    this.#limits = new LimitGates(limits);
    this.#freed = freed;
  }

  /** When the next task that waits for a rate may continue, by the monotonic clock. Null if none waits for one. */
  get nextRoomAtMs(): number | null {
    if (this.#limited.size === 0) return null;
    const waiting = [...this.#limited].filter(([, { waiting }]) => waiting.size > 0);
    const atMs = waiting.flatMap(
      ([name, { open, jobs }]) => this.#limits.nextAtMs(nameOfLimit(name), open + jobs) ?? [],
    );
    return atMs.length === 0 ? null : Math.min(...atMs);
  }

  hasRate(name: string): boolean {
    return isLimit(name) && this.#limits.hasRate(nameOfLimit(name));
  }

  /** A callback of this target is about to be claimed. Those that an earlier leader claimed have taken their turn. */
  takeTurn(name: string): void {
    if (isLimit(name)) this.#limits.taken(nameOfLimit(name), this.#monotonicMs);
  }

  /** Whether this node has had no answer for the tasks of a limit for a while. */
  isFailing(name: string, nodeId: string | undefined): boolean {
    return this.#limits.isFailing(nameOfLimit(name), nodeId, this.#monotonicMs);
  }

  get open(): number {
    return this.#holders.open;
  }
  get parked(): number {
    return this.#parked;
  }

  /** Called before claims are made. It says how many nodes send, and which targets have a concurrency of their own. */
  sentBy({ there, count }: Pick<Senders, 'there' | 'count'>, own?: StateMeta['targets']): void {
    const before = this.#usualPlaces;
    const isSet = own !== this.#own;
    this.#nodes = Math.max(1, there);
    this.#sharing = count;
    this.#own = own;
    if (isSet || this.#usualPlaces > before) for (const [name, target] of this.#targets) this.#settle(name, target);
  }

  /** Programs have come or gone, so what is parked may go on. */
  placesChanged(): void {
    for (const [name, target] of this.#targets) if (isReceiver(name)) this.#settle(name, target);
  }

  /** How many requests all nodes that are there may send to a target at a time. */
  get #usualPlaces(): number {
    return this.#nodes * placesOfEach(TARGET_CLAIMS_MAX, this.#sharing);
  }
  #placesAt(name: string): number {
    const receiver = receiverOf(name);
    if (receiver !== null) return this.#receiving.of(receiver);
    const own = this.#own?.[withoutLine(name)];
    return own === undefined ? this.#usualPlaces : this.#nodes * placesOfEach(own.concurrency, this.#sharing);
  }

  /**
   * How many more claims this target may get. With `mayWait`, that includes the line at the nodes. `replaced`: a task
   * whose claims end with the new one, so they take no room.
   */
  roomOf(name: string, mayWait = true, replaced: TaskId | null = null): number {
    const target = this.#targets.get(name);
    let open = target?.open ?? 0;
    let jobs = target?.jobs ?? 0;
    const freed = replaced === null ? undefined : this.#claims.get(replaced)?.values();
    for (const { isJob } of freed ?? NONE) {
      if (isJob) jobs -= 1;
      else open -= 1;
    }
    const room = this.#roomFor(name, mayWait, Math.max(0, open));
    if (!isLimit(name)) return room;
    return Math.min(room, this.#limits.roomOf(nameOfLimit(name), Math.max(0, open) + jobs, this.#monotonicMs));
  }

  /**
   * How many more claims one task may get: half of the places that the other tasks of this target leave. Otherwise a
   * task whose requests take long would come to hold all of them. A limit is not shared out, because it is meant for
   * its tasks.
   */
  roomBesideOthers(name: string, taskId: TaskId): number {
    if (isLimit(name)) return Number.POSITIVE_INFINITY;
    let own = 0;
    for (const { target, isAhead } of this.#claims.get(taskId)?.values() ?? NONE)
      if (target === name && !isAhead) own += 1;
    const free = this.#placesOf(name) - ((this.#targets.get(name)?.open ?? 0) - own);
    return Math.max(TASK_PLACES_MIN, Math.ceil(free / 2)) - own;
  }

  /**
   * Whether a node has less than its part of this target. A node whose request has just failed has a free place at
   * once, and would get everything that does not fit elsewhere. So it has to wait a moment.
   */
  mayHave(name: string, nodeId: string, mayWait: boolean): boolean {
    const target = this.#targets.get(name);
    const receiver = receiverOf(name);
    if (receiver !== null) return this.#receiving.at(nodeId, receiver) > (target?.openAt.get(nodeId) ?? 0);
    if (target === undefined) return true;
    const failedAtMs = target.failedAtMs.get(nodeId) ?? Number.NEGATIVE_INFINITY;
    const part = Math.ceil(this.#roomFor(name, mayWait, 0) / this.#nodes);
    return (target.openAt.get(nodeId) ?? 0) < part && this.#monotonicMs - failedAtMs > FAILED_LATELY_MS;
  }

  /** The room for further claims, if the target has this many. */
  #roomFor(name: string, mayWait: boolean, open: number): number {
    // Another node may have a free program sooner.
    const hasLine = mayWait && !isReceiver(name) && (this.#targets.get(name)?.staying.size ?? 0) === 0;
    const all = this.#nodes * CLAIMS_IN_HAND_MAX;
    const places = this.#placesAt(name);
    return roomAtTarget(
      { places, open, inLine: hasOwnLine(name) ? open : null, queue: hasLine ? TARGET_LINE_MAX : 0 },
      { all, free: all - this.open, times: places / this.#usualPlaces },
    );
  }

  #placesOf(name: string): number {
    return roomAtTarget({ places: this.#placesAt(name), open: 0, inLine: hasOwnLine(name) ? 0 : null });
  }

  /**
   * With `waitsUntilMs`, the node does not send it before that time. The number of a run has a minus while it may still go
   * to another claim. `release` takes it with the minus, and without it from the claim that got it.
   */
  claim(
    target: string,
    sender: ClaimHolder,
    taskId: TaskId,
    run: number,
    waitsUntilMs: number | null = null,
    program: string | null = null,
  ): void {
    const runs = this.#runsOf(taskId);
    if (runs.has(run)) return;
    const holder = this.#holders.take(sender);
    const sinceMs = this.#monotonicMs + (waitsUntilMs === null ? 0 : waitsUntilMs - this.#nowMs);
    const isAhead = waitsUntilMs !== null;
    const claim: Claim = { target, program, holder, isAhead, isJob: false, sinceMs, sentMs: sinceMs };
    runs.set(run, claim);
    if (waitsUntilMs === null) this.#count(claim, 1);
    else this.#ahead.push({ dueAtMs: waitsUntilMs, claim });
  }

  /** Counts a run on which its target worked before this node led. */
  adoptJob(target: string, taskId: TaskId, run: number): void {
    if (!isLimit(target)) return;
    const sinceMs = this.#monotonicMs;
    const times = { sinceMs, sentMs: sinceMs };
    const job: Claim = { target, program: null, holder: NOBODY, isAhead: false, isJob: true, ...times };
    this.#runsOf(taskId).set(run, job);
    this.#countJob(job, 1);
  }

  #runsOf(taskId: TaskId): Map<number, Claim> {
    const runs = this.#claims.get(taskId) ?? new Map<number, Claim>();
    this.#claims.set(taskId, runs);
    return runs;
  }

  /**
   * Sets the present time. Claims that were made ahead and are due now count against their target, even if that makes
   * it more than full.
   */
  fallDue(nowMs: number, monotonicMs = nowMs): void {
    this.#nowMs = nowMs;
    this.#monotonicMs = monotonicMs;
    for (const [name, target] of this.#limited) this.#settle(name, target);
    for (let first = this.#ahead.first; first !== undefined && first.dueAtMs <= nowMs; first = this.#ahead.first) {
      this.#ahead.pop();
      const { claim } = first;
      if (!claim.isAhead) continue;
      claim.isAhead = false;
      this.#count(claim, 1);
    }
  }

  /**
   * The attempt has ended or was never made, so its place is free. If `nodeId` is given, only a claim of that node is
   * released: the node may have counted as lost, and then the next attempt has the place, perhaps on another node.
   * Returns the target of the claim, or null if there was none.
   */
  release(taskId: TaskId, run: number, nodeId: string | null = null, isAnswer = false): string | null {
    const runs = this.#claims.get(taskId);
    const place = run > 0 && runs?.has(run) === false ? -run : run;
    const claim = runs?.get(place);
    if (runs === undefined || claim === undefined) return null;
    if (nodeId !== null && (claim.isJob || claim.holder.nodeId !== nodeId)) return null;
    runs.delete(place);
    if (runs.size === 0) this.#claims.delete(taskId);
    if (claim.isJob) {
      this.#countJob(claim, -1);
      return claim.target;
    }
    this.#holders.letGo(claim.holder);
    if (!claim.isAhead) {
      if (nodeId !== null) this.#ended(claim, nodeId, isAnswer);
      this.#count(claim, -1);
    }
    claim.isAhead = false;
    this.#tellFreed(claim);
    return claim.target;
  }

  /** Whether so many claims of the target wait at the nodes that they need no more for a moment. */
  hasLongLine(name: string): boolean {
    return (this.#targets.get(name)?.inLine.size ?? 0) > TARGET_LINE_SHORT;
  }

  #tellFreed({ target, program }: Claim): void {
    this.#freed(target);
    if (program !== null) this.#freed(program);
  }

  /** The target works on this run from now on. That takes no place there, but a limit counts the run until it ends. */
  accept(taskId: TaskId, run: number): void {
    const runs = this.#claims.get(taskId);
    const claim = runs?.get(run) ?? runs?.get(-run);
    if (claim === undefined || claim.isJob) return;
    if (!isLimit(claim.target)) {
      this.release(taskId, run);
      return;
    }
    claim.isJob = true;
    this.#countJob(claim, 1);
    this.#holders.letGo(claim.holder);
    this.#count(claim, -1);
    this.#tellFreed(claim);
  }

  #countJob({ target: name }: Claim, jobs: number): void {
    const target = this.#at(name);
    target.jobs += jobs;
    this.#settle(name, target);
  }

  #ended({ target }: Claim, nodeId: string, isAnswer: boolean): void {
    const at = this.#at(target);
    at.movedAtMs = this.#monotonicMs;
    if (isLimit(target)) this.#limits.ended(nameOfLimit(target), nodeId, isAnswer, this.#monotonicMs);
    if (isAnswer) at.failedAtMs.delete(nodeId);
    else at.failedAtMs.set(nodeId, this.#monotonicMs);
  }

  /** A request to this target has ended and took so long, without the time that its claim waited. */
  took(name: string, tookMs: number): void {
    const target = this.#targets.get(name);
    if (target !== undefined) this.#tellHeldUp(name, tookMs, target);
  }

  #tellHeldUp(target: string, tookMs: number, { open, waiting: parked }: Target): void {
    const waiting = parked.size + Math.max(0, open - this.#placesOf(target));
    this.#heldUp.look({ target, tookMs, waiting }, this.#monotonicMs);
  }

  /** Something waits for earlier requests of its own task. Those may have been under way for long. */
  tellBehindOwnTask(target: string, taskId: TaskId, waiting: number): void {
    const sentMs = Math.min(...[...(this.#claims.get(taskId)?.values() ?? [])].map((claim) => claim.sentMs));
    this.#heldUp.look({ target, tookMs: this.#monotonicMs - sentMs, waiting }, this.#monotonicMs);
  }

  /** Tasks with a request that was under way at this time, by the monotonic clock. */
  underWaySince(ms: number): readonly TaskId[] {
    const isOld = ({ isAhead, isJob, sinceMs }: Claim): boolean => !isAhead && !isJob && sinceMs <= ms;
    return [...this.#claims].filter(([, runs]) => [...runs.values()].some(isOld)).map(([taskId]) => taskId);
  }

  /** Open claims that may be sent since a time in this span, by the monotonic clock. */
  claimsBetween(afterMs: number, throughMs: number): readonly RunRef[] {
    const found: RunRef[] = [];
    for (const [taskId, runs] of this.#claims)
      for (const [run, { sinceMs }] of runs)
        if (afterMs < sinceMs && sinceMs <= throughMs) found.push({ taskId, run: Math.abs(run) });
    return found;
  }

  /** How many claims a node has. */
  openOf(nodeId: string): number {
    return this.#holders.openOf(nodeId);
  }

  /** All starts of nodes that have claims. `holdersOf` returns the nodes that have claims of one task. */
  get holders(): readonly ClaimHolder[] {
    return this.#holders.all;
  }
  holdersOf(taskId: TaskId): readonly string[] {
    const claims = [...(this.#claims.get(taskId)?.values() ?? [])].filter(({ isJob }) => !isJob);
    return [...new Set(claims.map(({ holder }) => holder.nodeId))];
  }

  /**
   * The task was cancelled, so other nodes will not report the end of their requests. Neither will earlier starts of
   * this node.
   */
  releaseOthers(taskId: TaskId, self: ClaimHolder): void {
    for (const [run, { holder, isJob }] of [...(this.#claims.get(taskId) ?? [])]) {
      const { nodeId, incarnation, instance = self.instance } = holder;
      const isOwn = nodeId === self.nodeId && incarnation === self.incarnation && instance === self.instance;
      if (!isOwn || isJob) this.release(taskId, run);
    }
  }

  /** Whether something that is parked could go on now. */
  get hasReady(): boolean {
    return this.#ready.size > 0;
  }

  /**
   * Takes what has been parked longest at a target with room. The caller may use the place or not. The target stays
   * ready as long as it has room, so nothing is forgotten.
   */
  takeReady(): { readonly position: DuePosition; readonly rewind: DuePosition | null } | null {
    // It may have no room any more, because that also depends on all other targets.
    for (const name of this.#ready) {
      if (this.roomOf(name) > 0) return this.#takeFrom(name);
      this.#ready.delete(name);
    }
    return null;
  }

  #takeFrom(name: string): { readonly position: DuePosition; readonly rewind: DuePosition | null } {
    const target = this.#at(name);
    const position = target.first.shift() ?? target.parked.shift();
    if (position === undefined) throw new Error(`${name} is ready with nothing parked`);
    this.#parked -= 1;
    target.waiting.delete(keyOfPosition(position));
    target.staying.delete(keyOfPosition(position));
    const rewind = target.waiting.size === 0 ? target.left : null;
    if (rewind !== null) target.left = null;
    this.#settle(name, target);
    // The next call takes another target.
    if (this.#ready.delete(name) && target.waiting.size > 0) this.#ready.add(name);
    return { position, rewind };
  }

  /**
   * With `mayWait` false, it must not wait in line at a node: the task may be sent only once, and if the node is lost,
   * nobody knows whether it was.
   */
  park(name: string, position: DuePosition, isFirst = false, mayWait = true): void {
    const target = this.#at(name);
    // It keeps its place. What is due is decided when it is taken.
    if (target.waiting.has(keyOfPosition(position))) return;
    if (target.waiting.size >= TARGET_PARKED_MAX) {
      if (target.left === null || comparePositions(position, target.left) < 0) target.left = position;
      return;
    }
    (isFirst ? target.first : target.parked).push(position);
    target.waiting.add(keyOfPosition(position));
    if (!mayWait) target.staying.add(keyOfPosition(position));
    this.#parked += 1;
    // It can take an hour before the first request ends. With a rate, a claim may wait that long for its turn.
    if (target.open > 0 && !this.hasRate(name)) this.#tellHeldUp(name, this.#monotonicMs - target.movedAtMs, target);
    this.#settle(name, target);
  }

  clear(): void {
    this.#targets.clear();
    this.#limited.clear();
    this.#ready.clear();
    this.#claims.clear();
    this.#holders.clear();
    this.#ahead.clear();
    this.#limits.clear();
    this.#parked = 0;
  }

  #count(claim: Claim, claims: 1 | -1): void {
    this.#countAt(claim.target, claim, claims);
    if (claim.program !== null) this.#countAt(claim.program, claim, claims);
  }

  #countAt(name: string, claim: Claim, claims: 1 | -1): void {
    const { holder } = claim;
    const target = this.#at(name);
    if (target.open === 0) target.movedAtMs = this.#monotonicMs;
    target.open += claims;
    if (claims === -1) this.#sendNext(target, claim);
    else if (target.open > this.#placesOf(name)) {
      target.inLine.add(claim);
      claim.sentMs = Number.POSITIVE_INFINITY;
    }
    target.openAt.set(holder.nodeId, (target.openAt.get(holder.nodeId) ?? 0) + claims);
    this.#settle(name, target);
  }

  /** A claim has ended. If it had a place, the first one in line has it now. */
  #sendNext({ inLine }: Target, ended: Claim): void {
    if (inLine.delete(ended)) return;
    const [next] = inLine;
    if (next === undefined) return;
    inLine.delete(next);
    next.sentMs = this.#monotonicMs;
  }

  #settle(name: string, target: Target): void {
    if (target.waiting.size > 0 && this.roomOf(name) > 0) this.#ready.add(name);
    else this.#ready.delete(name);
    if (target.open + target.jobs !== 0 || target.waiting.size > 0 || target.left !== null) return;
    this.#targets.delete(name);
    this.#limited.delete(name);
  }

  #at(name: string): Target {
    let target = this.#targets.get(name);
    if (target === undefined) {
      target = newTarget(this.#monotonicMs);
      this.#targets.set(name, target);
      if (isLimit(name)) this.#limited.set(name, target);
    }
    return target;
  }
}

/** The knowledge of a leader about a target or a limit that has open claims, or for which something waits. */
export interface Target {
  open: number;
  /** The open claims of each node. */
  readonly openAt: Map<string, number>;
  /** Runs on which their target works. Only limits count them. */
  jobs: number;
  /** Nodes whose last request to this target had no answer, and when that was. */
  readonly failedAtMs: Map<string, number>;
  /** Runs that already had their turn but were not sent. They go first. */
  readonly first: Queue<DuePosition>;
  readonly parked: Queue<DuePosition>;
  /** Keys of all that are parked here. A task may fall due again while it is parked, but it is parked only once. */
  readonly waiting: Set<string>;
  /**
   * The waiting ones that must not wait in line at a node, see `park`. While there are any, no more is claimed than can
   * be sent at once.
   */
  readonly staying: Set<string>;
  /** Claims that wait in line at their nodes, oldest first. */
  readonly inLine: Set<Claim>;
  /** When a request to this target ended last, or the first one began. It can take as long as its task allows. */
  movedAtMs: number;
  /** The first one that did not fit in. It and all after it are read from disk again when there is room. */
  left: DuePosition | null;
}

const newTarget = (nowMs: number): Target => ({
  open: 0,
  jobs: 0,
  openAt: new Map(),
  failedAtMs: new Map(),
  first: new Queue(),
  parked: new Queue(),
  waiting: new Set(),
  staying: new Set(),
  inLine: new Set(),
  movedAtMs: nowMs,
  left: null,
});

/** A target that took long for a request while others waited for it. */
export interface HeldUp {
  readonly target: string;
  readonly tookMs: number;
  /** How many wait here and at the nodes. Those that are still on disk do not count. */
  readonly waiting: number;
}

/** Warns the operator of such targets, but not all the time. */
class TellingHeldUp {
  readonly #told: (held: HeldUp) => void;
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(told: (held: HeldUp) => void) {
    this.#told = told;
  }

  look(held: HeldUp, nowMs: number): void {
    if (held.tookMs < HELD_UP_TOLD_MS || held.waiting === 0 || nowMs - this.#toldAtMs < HELD_UP_TOLD_EVERY_MS) return;
    this.#toldAtMs = nowMs;
    this.#told(held);
  }
}
