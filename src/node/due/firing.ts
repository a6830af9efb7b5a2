import type { Clock } from '../../clock.ts';
import type { ConnectedPrograms } from '../../dispatch/receivers.ts';
import { invariant } from '../../invariant.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { Configuration } from '../../raft/types.ts';
import type { DuePosition, Projection, RunRef } from '../../store/state/projection.ts';
import { isHeld } from '../../tasks/ahead.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { EntryContent, PairResult } from '../../tasks/entry.ts';
import { HELD_LEVEL, LOOK_AHEAD_LEVEL } from '../../tasks/entry-version.ts';
import type { AttemptLost, ClaimHolder, ExecutionDoubted, JobAwaited, TaskEvent } from '../../tasks/event.ts';
import type { Execution } from '../../tasks/execution.ts';
import { NOT_CONNECTED, receiverOf } from '../../tasks/receiver.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import {
  AHEAD_TOGETHER_MS,
  ALONE_AHEAD_MS,
  CLAIM_BATCH,
  CLAIMING_MS,
  LOOK_AHEAD_MAX_MS,
  SEND_LEASE_OVER_MS,
} from '../limits.ts';
import type { Replica } from '../log/replica.ts';
import { Claiming, type DecidingJobs } from './claiming.ts';
import { type DueIndex, DueTimer, DueWindow } from './due-index.ts';
import type { Outages } from './outages.ts';
import type { ReceivingPlaces } from './receiving-places.ts';
import { FormerHolders, type Senders } from './senders.ts';
import { programOf } from './target-name.ts';
import { type HeldUp, type Receiving, Targets } from './targets.ts';

/**
 * Turns what is due into claims while this node leads. A claim is in the log before its request is sent (I6). Decisions
 * are based on the applied state and on the node's own claims; if the state has changed, the claim is refused when it
 * is applied (I5).
 */
interface FiringOptions extends DecidingJobs {
  readonly isAlone: () => boolean;
  readonly projection: Projection;
  readonly replica: Replica;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly self: ClaimHolder;
  /** How long before its due time a task is claimed, where that is allowed. 0 means never. */
  readonly lookAheadMs: number;
  /** Creates the list of nodes that may get claims. `openOf` tells how many a node has. */
  readonly senders: (openOf: (nodeId: string) => number) => Senders;
  readonly heldUp: (held: HeldUp) => void;
  readonly outages: Outages;
  readonly places?: Pick<ReceivingPlaces, 'at' | 'programsAt'>;
  /** Asks a target whether it is there, without sending a run. */
  readonly askTarget: (url: string) => void;
  readonly failed: (error: Error) => void;
}

export class Firing {
  readonly #projection: Projection;
  readonly #replica: Replica;
  readonly #planner: SchedulePlanner;
  readonly #clock: Clock;
  readonly #self: ClaimHolder;
  readonly #senders: Senders;
  readonly #due: DueIndex;
  readonly #window: DueWindow;
  readonly #lookAheadMs: number;
  readonly #targets: Targets;
  readonly #outages: Outages;
  readonly #receiving: Receiving;
  readonly #places: NonNullable<FiringOptions['places']>;
  readonly #askTarget: FiringOptions['askTarget'];
  readonly claiming: Claiming;
  /** Whether open claims are counted. That begins before this leader makes any. */
  #counting = false;
  #active = false;
  #firingSinceMs = 0;
  /** Since when no due time was missed, by the wall clock. A pause of all scheduling counts as an outage (0013). */
  #presentSinceMs = 0;
  readonly #former = new FormerHolders();
  /** Whether every node has as many claims as it may have, and as many claims ahead of time. */
  #noHands = false;
  #noHandsAhead = false;
  readonly #hasRoom = (target: string): boolean => this.#targets.roomOf(target) > 0;
  readonly #timer: DueTimer;

  constructor(options: FiringOptions) {
    this.#projection = options.projection;
    this.#replica = options.replica;
    this.#planner = options.planner;
    this.#clock = options.clock;
    this.#self = options.self;
    const { places = NO_PLACES } = options;
    this.#places = places;
    // A node that gets no claims does not count, even if programs are connected to it.
    this.#receiving = {
      at: (nodeId, receiver) => places.at(nodeId, receiver),
      of: (receiver) => this.#senders.nodeIds.reduce((sum, nodeId) => sum + places.at(nodeId, receiver), 0),
    };
    this.#targets = new Targets(
      options.heldUp,
      () => options.projection.entities.meta().limits,
      (target) => this.claiming.goOn(target),
      this.#receiving,
    );
    this.#outages = options.outages;
    this.#askTarget = options.askTarget;
    this.#senders = options.senders((nodeId) => this.#targets.openOf(nodeId));
    this.#lookAheadMs = options.lookAheadMs;
    invariant(options.lookAheadMs <= LOOK_AHEAD_MAX_MS, 'I10', `a look-ahead of ${options.lookAheadMs} ms`);
    this.#window = new DueWindow({
      ...options,
      isWanted: (position) => !this.claiming.isDeciding(position),
      filled: () => {
        this.#arm();
        this.#replica.wake();
      },
    });
    this.#due = this.#window.index;
    this.claiming = new Claiming({
      ...options,
      senders: this.#senders,
      targets: this.#targets,
      window: this.#window,
      receiving: this.#receiving,
    });
    this.#timer = new DueTimer(options.clock, {
      look: () => {
        this.#replica.wake();
        this.#arm();
      },
      overslept: (nowMs) => {
        this.#presentSinceMs = nowMs;
      },
    });
  }

  get claimsInHand(): number {
    return this.#targets.open;
  }
  get parked(): number {
    return this.#targets.parked + this.claiming.behindOwnTask;
  }
  get dueInMemory(): number {
    return this.#due.size;
  }
  /** Whether something is due that could go on now, or has a claim that has not ended. */
  get isBusy(): boolean {
    if (this.#window.isReading || this.claiming.isBusy || this.#targets.open > 0) return true;
    return !this.#noHands && (this.#nextAtMs ?? Number.POSITIVE_INFINITY) <= this.#clock.nowMs();
  }

  get senders(): Senders {
    return this.#senders;
  }
  /** How many nodes send to one target at the same time. Claims ahead of time go to other nodes than the leader. */
  get sharing(): number {
    const { count } = this.#senders;
    return this.#aheadMs === 0 || this.#active ? count : Math.max(1, count - 1);
  }
  /** All starts of nodes that have claims. */
  get holders(): readonly ClaimHolder[] {
    return this.#targets.holders;
  }
  /**
   * Returns which nodes had claims of a task when it was changed. It has to be called right after the change was
   * applied. A node that counts as lost may still send until its lease ends. A leader does not know about the time
   * before it led, and returns null then.
   */
  holdersOf(taskId: TaskId | null): readonly string[] | null {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#active || taskId === null || this.#firingSinceMs > nowMs - SEND_LEASE_OVER_MS) return null;
    return [...this.#former.of(taskId, nowMs)].filter((nodeId) => nodeId !== this.#self.nodeId);
  }

  /** See `Targets`. Null until the claims of earlier leaders are counted. */
  claimsBetween(afterMs: number, throughMs: number): readonly RunRef[] | null {
    return this.#active ? this.#targets.claimsBetween(afterMs, throughMs) : null;
  }

  /** The programs without an address that get callbacks now. */
  get programs(): ConnectedPrograms {
    return this.#places.programsAt(this.#senders.nodeIds);
  }

  /** Programs have come or gone. What waits for them may go on. */
  placesChanged(): void {
    if (!this.#active) return;
    for (const { name, reason } of this.#outages.away)
      if (reason === NOT_CONNECTED && this.#receiving.of(receiverOf(name) ?? '') > 0)
        this.#outages.asked(name, true, this.#clock.nowMs());
    this.#targets.placesChanged();
    this.#arm();
  }

  /** From now on, claims that end are subtracted. `adopt` has to add those that are open already. */
  count(): void {
    this.#counting = true;
  }

  /** Counts a claim that another node already has when this one begins to lead. */
  adopt(task: Task, execution: Execution): void {
    if (!this.#counting) return;
    const holder = execution.attempts.at(-1);
    if (holder === undefined) return;
    this.#targets.fallDue(this.#clock.nowMs(), this.#clock.monotonicMs());
    const target = this.claiming.targetOf(task);
    if (execution.state === 'running') {
      this.#targets.adoptJob(target, task.taskId, execution.run);
      return;
    }
    const waitsUntilMs = isHeld(execution) ? execution.scheduledAtMs : null;
    this.#targets.claim(target, holder, task.taskId, execution.run, waitsUntilMs, programOf(task.definition));
  }

  /** This node leads, and the claims of earlier starts are settled. */
  begin(): void {
    this.#active = true;
    this.#presentSinceMs = this.#clock.nowMs();
    this.#firingSinceMs = this.#clock.monotonicMs();
    this.#outages.begin(this.#projection.entities.meta().outages ?? [], this.#clock.nowMs());
    this.#window.open();
    this.#arm();
  }

  end(): void {
    this.#counting = false;
    this.#active = false;
    this.#timer.stop();
    this.#window.close();
    this.#targets.clear();
    this.#outages.end();
    this.#former.clear();
    this.claiming.clear();
  }

  /** The state was damaged and is whole again. The damage may have hidden due times, so they are read again. */
  stateMended(): void {
    this.#window.readAnew();
  }

  /** Adds claims to the entry of this turn. */
  gather(nowMs: number): void {
    // While another node is about to take over, the log accepts nothing. What is due stays here, in case that fails.
    if (!this.#active || this.#replica.core.transfer !== null) return;
    this.#timer.notice(nowMs);
    this.#senders.look();
    this.#targets.fallDue(nowMs, this.#clock.monotonicMs());
    if (this.#targets.parked > 0 || (this.#nextAtMs ?? Number.POSITIVE_INFINITY) <= nowMs)
      this.#targets.sentBy(this.#senders, this.#projection.entities.meta().targets);
    this.#lookAtOutages(nowMs);
    const looked = this.#claimDue(nowMs);
    // Runs that are due now come before later ones.
    if (looked < CLAIM_BATCH) this.#claimAhead(nowMs, CLAIM_BATCH - looked);
    this.#window.fill(nowMs);
    // A run that waits for its target is not claimed, so no claim sets the timer for the next one.
    if (!this.#outages.isQuiet) this.#arm();
  }

  #lookAtOutages(nowMs: number): void {
    // A retry would wait for its time. Its target is away now, so it waits for that instead.
    for (const position of this.#outages.takeFallen())
      this.#due.put({ ...position, dueAtMs: Math.min(position.dueAtMs, nowMs) });
    const left = this.#outages.takeLeft();
    if (left !== null) this.#due.rewindTo(left);
    for (let url = this.#outages.takeToAsk(); url !== null; url = this.#outages.takeToAsk()) this.#askTarget(url);
  }

  #claimDue(nowMs: number): number {
    this.#noHands = false;
    const level = featureLevelOf(this.#replica.core.configuration);
    const sinceMs = this.#clock.monotonicMs();
    let looked = 0;
    while (looked < CLAIM_BATCH) {
      // After an outage, tasks with many missed due times take longer to decide on. The rest then waits for the next
      // turn.
      if (this.#clock.monotonicMs() - sinceMs > CLAIMING_MS) {
        this.#replica.wake();
        looked = CLAIM_BATCH;
        break;
      }
      // An idle node has a turn with every tick and message. It should not look for senders then.
      const isBack = (this.#outages.nextAtMs(nowMs) ?? Number.POSITIVE_INFINITY) <= nowMs;
      if (!this.#targets.hasReady && !isBack && !this.#due.isDue(nowMs)) break;
      const sender = this.#senders.next();
      this.#noHands = sender === null;
      if (sender === null) break;
      const position = this.#takeParked() ?? (isBack ? this.#outages.take(nowMs) : null) ?? this.#due.take(nowMs);
      if (position === null) break;
      const { parked } = this.#targets;
      if (!this.#window.isAbsent(position))
        this.claiming.decide(position, {
          nowMs,
          presentSinceMs: this.#presentSinceMs,
          aheadMs: 0,
          planner: this.#planner,
          sender,
          level,
        });
      // Parking costs little and writes nothing. Tasks of other targets may stand behind thousands that are parked.
      if (this.#targets.parked <= parked) looked += 1;
    }
    this.#window.bringIn();
    return looked;
  }

  /** Claims runs before they are due. The others are claimed when they are due. */
  #claimAhead(nowMs: number, lookMax: number): void {
    const aheadMs = this.#aheadMs;
    if (aheadMs === 0) {
      this.#due.stopLookingAhead();
      return;
    }
    // A node that had too many claims may have fewer by now.
    if (!this.#noHandsAhead && (this.#nextAtMs ?? Number.POSITIVE_INFINITY) > nowMs) return;
    for (const position of this.#window.leftAhead.takeReady(this.#hasRoom)) this.#due.lookAgain(position);
    for (let looked = 0; ; looked += 1) {
      const sender = this.#senders.nextAhead();
      this.#noHandsAhead = sender === null;
      if (sender === null) break;
      if (looked === lookMax) {
        this.#replica.wake();
        break;
      }
      const position = this.#due.lookAhead(nowMs + aheadMs);
      if (position === null) break;
      if (this.#window.isAbsent(position)) this.#due.remove(position.taskId, 0);
      else if (this.claiming.decideAhead(position, { nowMs, aheadMs, planner: this.#planner, sender }))
        this.#senders.hadTurn(sender);
    }
    this.#window.bringIn();
  }

  /** A node alone has nobody to hand claims to, but one write for many runs costs it less than one for each. */
  get #aheadMs(): number {
    if (this.#lookAheadMs === 0) return 0;
    if (!mayLookAhead(this.#replica.core.configuration, this.#projection.entities.meta())) return 0;
    if (this.#senders.count !== 1) return this.#lookAheadMs;
    // Older entries cannot say that a held run has begun.
    const isKnown = featureLevelOf(this.#replica.core.configuration) >= HELD_LEVEL;
    return isKnown ? Math.min(this.#lookAheadMs, ALONE_AHEAD_MS) : 0;
  }

  #takeParked(): DuePosition | null {
    const taken = this.#targets.takeReady();
    if (taken === null) return null;
    if (taken.rewind !== null) this.#due.rewindTo(taken.rewind);
    return taken.position;
  }

  /** The request of this attempt has ended, or was never sent. Its place at the target is free now. */
  ended(taskId: TaskId, run: number, isAnswer: boolean, nodeId: string = this.#self.nodeId): void {
    if (!this.#counting) return;
    const target = this.#targets.release(taskId, run, nodeId, isAnswer);
    // A long line needs no turn of its own. The results of its requests bring one soon, and that fills it up.
    if (target === null || this.#targets.hasLongLine(target)) return;
    this.#noHands = false;
    this.#noHandsAhead = false;
    this.#arm();
  }

  applied(content: EntryContent, results: readonly PairResult[]): void {
    this.claiming.applied(content, results);
    if (!this.#counting) return;
    this.#former.nextEntry();
    this.#noHands = false;
    this.#noHandsAhead = false;
    for (const [at, pair] of content.pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      for (const event of pair.events) this.#follow(event);
    }
    this.#arm();
  }

  #follow(event: TaskEvent): void {
    if (mayHaveLostItsNode(event))
      this.#former.lost(event.taskId, this.#targets.holdersOf(event.taskId), this.#clock.monotonicMs());
    switch (event.type) {
      case 'TaskCreated':
        this.#due.put({ dueAtMs: event.nextAtMs, taskId: event.taskId, run: 0 });
        return;
      case 'TaskUpdated':
      case 'TaskPaused':
        this.#former.changed(event.taskId, this.#targets.holdersOf(event.taskId));
        this.#window.refreshTask(event.taskId);
        // Its runs may have waited for another target.
        if (!this.#outages.isQuiet) this.#window.refreshOpenRuns(event.taskId);
        return;
      case 'ExecutionClaimed':
      case 'DueTimeHurried':
      case 'DueTimesSkipped':
        this.#window.refreshTask(event.taskId);
        return;
      case 'RunsReplaced':
        for (const run of event.runs) this.#window.refreshRun(event.taskId, run);
        return;
      case 'TaskReplanned':
        this.#window.refreshTask(event.taskId);
        for (const run of event.setRight?.runs ?? []) this.#window.refreshRun(event.taskId, run);
        return;
      case 'TaskResumed':
        this.#window.refreshTask(event.taskId);
        this.#window.refreshOpenRuns(event.taskId);
        return;
      case 'TaskCancelled':
        this.#former.changed(event.taskId, this.#targets.holdersOf(event.taskId));
        this.#targets.releaseOthers(event.taskId, this.#self);
        this.#due.remove(event.taskId, 0);
        return;
      case 'AttemptClaimed':
        // If it is the first run of a backfill, another one may be next.
        if (event.attempt === 1) this.#window.refreshTask(event.taskId);
        return;
      case 'ExecutionsWithdrawn':
        this.#former.changed(event.taskId, this.#targets.holdersOf(event.taskId));
        for (const run of event.runs) {
          this.#targets.release(event.taskId, run);
          this.#due.remove(event.taskId, run);
        }
        this.#window.refreshTask(event.taskId);
        return;
      case 'TaskRemoved':
        this.#due.remove(event.taskId, 0);
        return;
      case 'SchedulingResumed':
        this.#presentSinceMs = this.#clock.nowMs();
        return;
      case 'RunPutOff':
        if (event.run === undefined) this.#window.refreshTask(event.taskId);
        else this.#window.refreshRun(event.taskId, event.run);
        return;
      case 'ExecutionRequested':
      case 'ExecutionRevived':
        this.#window.refreshRun(event.taskId, event.run);
        return;
      case 'JobAwaited':
        this.#targets.accept(event.taskId, event.run);
        this.#window.refreshRun(event.taskId, event.run);
        return;
      case 'AttemptFailed':
      case 'AttemptLost':
      case 'AttemptWithheld':
        this.#targets.release(event.taskId, event.run);
        this.#due.put({ dueAtMs: event.nextAttemptAtMs, taskId: event.taskId, run: event.run });
        return;
      case 'ExecutionSucceeded':
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
        this.#targets.release(event.taskId, event.run);
        // The task may have waited because too many of its executions were open.
        this.#window.refreshTask(event.taskId);
        return;
      default:
        return;
    }
  }

  /** When a limit, or a target that was away, lets the next waiting task continue, by the wall clock. */
  get nextRoomAtMs(): number | null {
    const atMs = this.#targets.parked === 0 ? null : this.#targets.nextRoomAtMs;
    const nowMs = this.#clock.nowMs();
    const ofLimitMs = atMs === null ? null : Math.ceil(atMs - this.#clock.monotonicMs() + nowMs);
    return earlier(ofLimitMs, this.#outages.nextAtMs(nowMs));
  }

  /** When there is something to decide next. */
  get #nextAtMs(): number | null {
    if (this.#targets.hasReady || this.#outages.hasFallen) return Number.NEGATIVE_INFINITY;
    const dueAtMs = earlier(this.#due.nextDueAtMs, this.nextRoomAtMs);
    const aheadMs = this.#aheadMs;
    if (aheadMs === 0 || this.#noHandsAhead) return dueAtMs;
    if (this.#window.leftAhead.hasReady(this.#hasRoom)) return Number.NEGATIVE_INFINITY;
    const aheadAtMs = this.#due.nextAheadAtMs;
    return aheadAtMs === null
      ? dueAtMs
      : Math.min(dueAtMs ?? aheadAtMs, aheadAtMs - aheadMs + Math.min(aheadMs, AHEAD_TOGETHER_MS));
  }

  /**
   * If all nodes have as many claims as they may have, there is nothing to wait for: the end of the next attempt sets
   * the timer again.
   */
  #arm(): void {
    if (this.#timer.set(this.#active && !this.#noHands ? this.#nextAtMs : null)) this.#replica.wake();
  }
}

const NO_PLACES = { at: () => 0, programsAt: () => ({}) };

/** The node of such an attempt may still send it, until its lease ends. */
const mayHaveLostItsNode = (event: TaskEvent): event is AttemptLost | ExecutionDoubted | JobAwaited =>
  event.type === 'AttemptLost' ||
  event.type === 'ExecutionDoubted' ||
  (event.type === 'JobAwaited' && event.accepted === undefined);

const earlier = (one: number | null, other: number | null): number | null =>
  one === null || other === null ? (one ?? other) : Math.min(one, other);

/**
 * Whether runs may be claimed before they are due. A node of an older version would show them as under way before their
 * time. After clocks were set back, tasks are corrected first: if clocks are set back again meanwhile, a run that was
 * claimed ahead in between would look like one that was due by the first wrong clock, and would leave at once.
 */
const mayLookAhead = (configuration: Configuration, { setBack }: StateMeta): boolean =>
  featureLevelOf(configuration) >= LOOK_AHEAD_LEVEL && setBack?.isOver !== false;
