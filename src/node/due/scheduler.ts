import type { Clock } from '../../clock.ts';
import type { ConnectedWorkers } from '../../dispatch/receivers.ts';
import type { Sender } from '../../dispatch/sender.ts';
import { PathSpeeds } from '../../dispatch/target-places.ts';
import { invariant } from '../../invariant.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import type { Configuration } from '../../raft/types.ts';
import type { Projection, RunRef } from '../../store/state/projection.ts';
import { isPreclaimed } from '../../tasks/ahead.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { ApplyResult, EntryContent } from '../../tasks/entry.ts';
import { LOOK_AHEAD_LEVEL, PRECLAIM_STATE_LEVEL } from '../../tasks/entry-version.ts';
import type { AttemptLost, ClaimHolder, ExecutionDoubted, JobAwaited, TaskEvent } from '../../tasks/event.ts';
import type { Execution } from '../../tasks/execution.ts';
import { OPEN_RUNS_MAX } from '../../tasks/limits.ts';
import { isReceiverUrl, receiverNameOf } from '../../tasks/receiver.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import {
  AHEAD_TOGETHER_MS,
  ALONE_AHEAD_MS,
  CLAIM_BATCH,
  CLAIMING_MS,
  LOOK_AHEAD_MAX_MS,
  QUEUE_LIMITS,
  type QueueLimits,
  SEND_LEASE_OVER_MS,
} from '../limits.ts';
import type { Replica } from '../log/replica.ts';
import { resultOf } from './attempt-result.ts';
import { Claimer, type DecidingJobs } from './claimer.ts';
import { DueScanner } from './due-scanner.ts';
import { DueTimer } from './due-timer.ts';
import { Limiter, type WorkerSlots } from './limiter.ts';
import { Prober } from './prober.ts';
import { hasSlots, type QueueKey, QueueRouter } from './queue-key.ts';
import type { WaitReason } from './queue-kinds.ts';
import { collectStats, type QueueStats, type RunLocation } from './queue-stats.ts';
import type { ReceivingPlaces } from './receiving-places.ts';
import { RetryQueues } from './retry-queues.ts';
import { Route } from './route.ts';
import { type Priority, RunQueues } from './run-queues.ts';
import { FormerHolders, type Senders } from './senders.ts';
import type { TargetHealth } from './target-health.ts';
import type { TrackedTarget } from './tracked-target.ts';

/**
 * The scheduler turns due runs into claims while this node leads. A claim is in the log before its request is sent
 * (I6). If the state has changed since the decision, the claim is rejected when it is applied (I5).
 *
 *   state --DueScanner--> RunQueues --head of a queue--> Claimer --claim--> log
 *                             ^                             |
 *                             '---------- must wait --------'        Limiter: counts claims, wakes queues
 *
 * Every run that is due by the scanner's horizon is in a queue: one per namespace, target, named limit, lane and kind
 * (`queue-key.ts`). A queue that has no slot or rate token is blocked as a whole and costs nothing until it is woken,
 * so a backlog delays only the runs behind it. Queues hold positions, and rows are loaded only near their heads. They
 * live in the leader's memory: the next leader finds the same runs with its own scan.
 *
 * Invariants:
 * - Q1: No cursor of the scan moves back. An election, a repair, or a clock that was set back restarts the scan.
 * - Q2: A run is in at most one queue. An entry is a hint: the state and the log's preconditions decide.
 * - Q3: A run never leaves its queue because its rows are not in memory.
 * - Q4: Whatever blocks a queue wakes it. The limiter wakes a pool that frees a slot, a circuit breaker or a retry
 *   budget wakes its gate or names a time, and named limits that block a queue are polled in each turn.
 * - Q5: A decision that frees a slot never waits for that slot.
 * - Q6: A run that cannot start goes to a queue that is blocked, or is postponed. So no turn spins.
 * - Q7: The number of queues is bounded.
 */
interface SchedulerOptions extends DecidingJobs {
  readonly isAlone: () => boolean;
  readonly projection: Projection;
  readonly replica: Replica;
  readonly planner: SchedulePlanner;
  readonly clock: Clock;
  readonly self: ClaimHolder;
  /** How long before its due time a task is claimed, where that is allowed. 0 means never. */
  readonly lookAheadMs: number;
  readonly queueLimits?: QueueLimits;
  /** Creates the list of nodes that may get claims. `openOf` returns how many a node has. */
  readonly senders: (openOf: (nodeId: string) => number) => Senders;
  readonly health: TargetHealth;
  readonly sender: Pick<Sender, 'send' | 'connect'>;
  readonly places?: Pick<ReceivingPlaces, 'at' | 'programsAt'>;
  readonly failed: (error: Error) => void;
}

export class Scheduler {
  readonly #projection: Projection;
  readonly #replica: Replica;
  readonly #planner: SchedulePlanner;
  readonly #clock: Clock;
  readonly #self: ClaimHolder;
  readonly #lookAheadMs: number;
  readonly #senders: Senders;
  readonly #scanner: DueScanner;
  readonly #queues: RunQueues;
  readonly #router: QueueRouter;
  readonly #limiter: Limiter;
  readonly #speeds = new PathSpeeds();
  readonly #health: TargetHealth;
  readonly #prober: Prober;
  readonly retries: RetryQueues;
  readonly #workers: WorkerSlots;
  readonly #places: NonNullable<SchedulerOptions['places']>;
  readonly claimer: Claimer;
  /** Whether open claims are counted. That begins before this leader makes any. */
  #counting = false;
  #active = false;
  #activeSinceMs = 0;
  #turnAtMs = 0;
  /** Since when no due time was missed, by the wall clock. A pause of all scheduling counts as downtime (0013). */
  #presentSinceMs = 0;
  /** When a due run last found no node that gets claims, by the wall clock. */
  #noSenderAtMs = 0;
  readonly #former = new FormerHolders();
  /** Whether no node takes another claim, and whether none takes one ahead of time. */
  #areSendersFull = false;
  #isAheadFull = false;
  readonly #timer: DueTimer;

  constructor(options: SchedulerOptions) {
    const { clock, projection, places = NO_PLACES, queueLimits = QUEUE_LIMITS } = options;
    invariant(options.lookAheadMs <= LOOK_AHEAD_MAX_MS, 'I10', `a look-ahead of ${options.lookAheadMs} ms`);
    this.#projection = projection;
    this.#replica = options.replica;
    this.#planner = options.planner;
    this.#clock = clock;
    this.#self = options.self;
    this.#lookAheadMs = options.lookAheadMs;
    this.#places = places;
    this.#health = options.health;
    this.#prober = new Prober({
      ...options,
      onResult: (breaker, failure) => {
        this.#health.onProbed(breaker, failure, clock.nowMs());
        this.#arm();
      },
    });
    // A node that gets no claims does not count, even if workers are connected to it.
    this.#workers = {
      at: (nodeId, worker) => places.at(nodeId, worker),
      of: (worker) => this.#senders.nodeIds.reduce((sum, nodeId) => sum + places.at(nodeId, worker), 0),
    };
    this.#router = new QueueRouter(this.#speeds, () => clock.monotonicMs());
    this.#limiter = new Limiter({
      limits: () => projection.entities.meta().limits,
      workers: this.#workers,
      needsFreeSlot: (pool) => this.#queues.needsFreeSlot(pool),
      onSlotFreed: (pool) => this.#queues.wake(pool),
    });
    this.#queues = new RunQueues(
      {
        blockerOf: (key) => this.#blockerOf(key),
        priorityOf: (key, isOnTime) => this.#priorityOf(key, isOnTime),
        admits: (namespace, priority) => this.#limiter.admits(namespace, priority),
        reservedPerSecond: () => this.#limiter.reservedPerSecond,
        hasSlotAhead: (key) => !hasSlots(key) || this.#limiter.freeAhead(key) > 0,
        isLoaded: (position) => this.#scanner.isLoaded(position),
        load: (positions, done) => this.#scanner.load(positions, done),
      },
      queueLimits.queuesMax,
    );
    this.#senders = options.senders((nodeId) => this.#limiter.openOf(nodeId));
    this.retries = new RetryQueues({ ...options, queues: this.#queues });
    const shared = { ...options, queues: this.#queues, router: this.#router, retries: this.retries };
    this.#scanner = new DueScanner({
      ...shared,
      pageSize: queueLimits.pageSize,
      isDeciding: (position) => this.claimer.isDeciding(position),
      onRead: () => {
        this.#arm();
        this.#replica.wake();
      },
    });
    this.claimer = new Claimer({
      ...shared,
      senders: this.#senders,
      limiter: this.#limiter,
      scanner: this.#scanner,
      speeds: this.#speeds,
      blockerOf: (key) => this.#blockerOf(key),
      workers: this.#workers,
    });
    this.#timer = new DueTimer(clock, {
      poll: () => {
        this.#replica.wake();
        this.#arm();
      },
      onStall: (nowMs) => {
        this.#presentSinceMs = nowMs;
      },
    });
  }

  #blockerOf(key: QueueKey): WaitReason | null {
    const { gate } = key;
    if (gate !== null) return gate.opensAtMs(this.#turnAtMs) <= this.#turnAtMs ? null : gate.reason;
    if (key.kind === 'unchecked' || key.kind === 'released') return null;
    if (!hasSlots(key)) return this.#limiter.limitBlocker(key);
    // Without a connected worker, the runs move on to its circuit breaker.
    const worker = receiverNameOf(key.target);
    return worker !== null && this.#workers.of(worker) === 0 ? null : this.#limiter.blockerOf(key);
  }

  #priorityOf(key: QueueKey, isOnTime: boolean): Priority {
    if (!hasSlots(key)) return isOnTime ? 'on_time' : 'below_share';
    const share = this.#limiter.shareOf(key);
    if (share !== 'few') return share;
    const isResponsive = key.lane === null && this.#speeds.isResponsive(key.target, this.#clock.monotonicMs());
    if (isResponsive) return isOnTime ? 'responsive' : 'catching_up';
    return isOnTime ? 'on_time' : 'below_share';
  }

  /** Returns where a run waits, and why. Null if it does not: it is in flight, finished, or past the horizon. */
  locate(taskId: TaskId, run: number): RunLocation | null {
    const queued = this.#queues.find(taskId, run);
    if (queued === null) return null;
    const { key, position } = queued;
    if (position.dueAtMs > this.#clock.nowMs()) return { state: 'not_due', queue: key };
    return {
      state: 'queued',
      queue: key,
      blockedBy: this.#hasSender ? this.#queues.blockerOf(taskId, run) : 'no_sender',
    };
  }

  queueStats(): readonly QueueStats[] {
    if (!this.#active) return [];
    const queues = [...this.#queues.list(this.#clock.nowMs()), ...this.#limiter.listQueuedAtSenders()];
    return collectStats(queues, this.#hasSender);
  }
  /** The earliest due time of a queued run. It may be in the future. */
  get oldestQueuedAtMs(): number | null {
    const atSenders = this.#limiter.listQueuedAtSenders().map(({ oldestDueAtMs }) => oldestDueAtMs);
    return atSenders.reduce(earlier, this.#queues.oldestAtMs);
  }
  /** The number of due runs that wait for a slot or a rate token. */
  get parked(): number {
    let count = 0;
    for (const { key, depth } of this.#queues.list(this.#clock.nowMs()))
      if (key.kind === 'first_attempt' || key.kind === 'retry') count += depth;
    return count;
  }
  get dueInMemory(): number {
    return this.#queues.size;
  }
  get openClaims(): number {
    return this.#limiter.openClaims;
  }
  /** Whether a due run could start now, or has a claim that has not ended. */
  get isBusy(): boolean {
    if (this.#scanner.isReading || this.claimer.deciding > 0 || this.#limiter.openClaims > 0 || this.#prober.isBusy)
      return true;
    return !this.#areSendersFull && (this.#nextAtMs ?? Number.POSITIVE_INFINITY) <= this.#clock.nowMs();
  }
  get #hasSender(): boolean {
    return this.#senders.there > 0;
  }

  get senders(): Senders {
    return this.#senders;
  }
  /** How many nodes send to one target at the same time. Claims ahead of time go to other nodes than the leader. */
  get sharing(): number {
    const { count } = this.#senders;
    return this.#aheadMs === 0 || this.#active ? count : Math.max(1, count - 1);
  }
  /** The incarnations of nodes that have claims. */
  get holders(): readonly ClaimHolder[] {
    return this.#limiter.holders;
  }
  /**
   * Returns which nodes had claims of a task when it was changed. It has to be called right after the change was
   * applied. A node that counts as lost may still send until its lease ends. A leader does not know about the time
   * before it led, and returns null then.
   */
  holdersOf(taskId: TaskId | null): readonly string[] | null {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#active || taskId === null || this.#activeSinceMs > nowMs - SEND_LEASE_OVER_MS) return null;
    return [...this.#former.of(taskId, nowMs)].filter((nodeId) => nodeId !== this.#self.nodeId);
  }

  /** See `Limiter`. Null until the claims of earlier leaders are counted. */
  claimsBetween(afterMs: number, throughMs: number): readonly RunRef[] | null {
    return this.#active ? this.#limiter.claimsBetween(afterMs, throughMs) : null;
  }

  /** The workers that get callbacks now. */
  get programs(): ConnectedWorkers {
    return this.#places.programsAt(this.#senders.nodeIds);
  }

  /** Workers have connected or disconnected. */
  placesChanged(): void {
    if (!this.#active) return;
    this.#health.onWorkersChanged((target) => this.#workers.of(receiverNameOf(target) ?? '') > 0, this.#clock.nowMs());
    this.#queues.wakeWhere(({ target }) => target !== null && isReceiverUrl(target));
    this.#arm();
  }

  /** An operator expects these targets to be back: probes them, and wakes their retries. Returns them. */
  retryTargets(matches: (target: TrackedTarget) => boolean): readonly TrackedTarget[] {
    const nowMs = this.#clock.nowMs();
    const targets = this.#health.expedite(matches, nowMs);
    for (const target of targets)
      if (target instanceof Route) this.retries.wake(target.namespaces.values(), nowMs, 'operator');
    this.#arm();
    return targets;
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
    const { taskId, definition } = task;
    this.#limiter.advance(this.#clock.nowMs(), this.#clock.monotonicMs());
    if (execution.state === 'running') this.#limiter.acceptJob(taskId, execution.run, definition.limit);
    else {
      const key = this.#router.slotKey(definition, 'first_attempt');
      this.#limiter.acquire(
        key,
        holder,
        taskId,
        execution.run,
        isPreclaimed(execution) ? execution.scheduledAtMs : holder.claimedAtMs,
        isPreclaimed(execution),
      );
    }
  }

  /** This node leads, and has reclaimed the claims of earlier incarnations. */
  begin(): void {
    this.#active = true;
    this.#presentSinceMs = this.#clock.nowMs();
    this.#activeSinceMs = this.#clock.monotonicMs();
    this.#health.start(
      { wakeGate: ({ id }) => this.#queues.wake(id), wakeRetries: (uses, nowMs) => this.retries.wake(uses, nowMs) },
      this.#projection.entities.meta(),
      this.#presentSinceMs,
    );
    this.#queues.advance(this.#presentSinceMs);
    this.#scanner.start();
    // Workers may have connected while this node did not lead.
    this.placesChanged();
  }

  end(): void {
    this.#counting = false;
    this.#active = false;
    this.#timer.stop();
    this.#scanner.stop();
    this.#limiter.clear();
    this.#health.stop();
    this.#former.clear();
    this.claimer.clear();
  }

  /** The state was repaired. The corruption may have hidden due times, so the scan restarts. */
  stateMended(): void {
    this.#scanner.restart();
  }

  /** Adds claims to the entry of this turn. */
  gather(nowMs: number): void {
    // During a leadership transfer the log accepts nothing. The queues stay, in case the transfer fails.
    if (!this.#active || this.#replica.core.transfer !== null) return;
    this.#timer.checkStall(nowMs);
    this.#turnAtMs = nowMs;
    this.#senders.look();
    this.#scanner.advance(nowMs);
    this.#limiter.advance(nowMs, this.#clock.monotonicMs());
    // An idle node has a turn with every tick and message. It does not list its senders then.
    if (this.#queues.hasWaiting || (this.#nextAtMs ?? Number.POSITIVE_INFINITY) <= nowMs) this.#updateCapacity();
    this.#areSendersFull = false;
    this.claimer.reviewLanes();
    this.#health.configure(this.#projection.entities.meta().healthChecks, nowMs);
    this.#health.sweep(nowMs, (breaker) => this.#prober.probe(breaker));
    this.retries.advance(nowMs, (position) => this.#scanner.recheck(position));
    this.#queues.advance(nowMs);
    const decided = this.#claimDue(nowMs);
    if (decided < CLAIM_BATCH) this.#claimAhead(nowMs, CLAIM_BATCH - decided);
    this.#queues.loadMissingRows();
    // A run that only changes its queue causes no entry, whose application would set the timer.
    if (!this.#health.isQuiet || this.#queues.size > 0) this.#arm();
  }

  #updateCapacity(): void {
    const { there: nodes, count: members, slots } = this.#senders;
    const { targets } = this.#projection.entities.meta();
    if (nodes > 0 && this.#limiter.setCapacity({ nodes, members, slots, targets })) this.#queues.wakeWhere(() => true);
  }

  /** Returns how many runs got a decision. A run that only moves to another queue does not count. */
  #claimDue(nowMs: number): number {
    const level = featureLevelOf(this.#replica.core.configuration);
    const startedAtMs = this.#clock.monotonicMs();
    const before = this.claimer.deciding;
    const schedulingSinceMs = this.#presentSinceMs;
    const waitedSinceMs = Math.max(schedulingSinceMs, Math.min(this.#noSenderAtMs, nowMs));
    const planner = this.#planner;
    while (this.claimer.deciding - before < CLAIM_BATCH && this.#queues.hasRunnable) {
      if (this.#clock.monotonicMs() - startedAtMs > CLAIMING_MS) return CLAIM_BATCH;
      const sender = this.#senders.next();
      if (sender === null) {
        this.#areSendersFull = true;
        if (!this.#hasSender) this.#noSenderAtMs = nowMs;
        break;
      }
      const run = this.#queues.take();
      if (run === null) break;
      this.claimer.decide(run, { nowMs, schedulingSinceMs, waitedSinceMs, aheadMs: 0, planner, sender, level });
    }
    return this.claimer.deciding - before;
  }

  #claimAhead(nowMs: number, runsMax: number): void {
    const aheadMs = this.#aheadMs;
    const nextAtMs = this.#queues.nextAheadAtMs;
    if (aheadMs === 0 || nextAtMs === null || nextAtMs > nowMs + aheadMs) return;
    if (!this.#isAheadFull && aheadBatchAtMs(nextAtMs, aheadMs) > nowMs) return;
    for (let count = 0; count < runsMax; count += 1) {
      const sender = this.#limiter.admitsAhead ? this.#senders.nextAhead() : null;
      this.#isAheadFull = sender === null;
      const run = sender === null ? null : this.#queues.takeAhead(nowMs + aheadMs);
      if (sender === null || run === null) return;
      if (this.claimer.decideAhead(run, { nowMs, aheadMs, planner: this.#planner, sender }))
        this.#senders.hadTurn(sender);
    }
    this.#replica.wake();
  }

  /** A single node has no follower to give claims to, but it saves writes by claiming many runs at once. */
  get #aheadMs(): number {
    if (this.#lookAheadMs === 0) return 0;
    if (!mayLookAhead(this.#replica.core.configuration, this.#projection.entities.meta())) return 0;
    if (this.#senders.count !== 1) return this.#lookAheadMs;
    // Older entries cannot say that a held run has begun.
    const isKnown = featureLevelOf(this.#replica.core.configuration) >= PRECLAIM_STATE_LEVEL;
    return isKnown ? Math.min(this.#lookAheadMs, ALONE_AHEAD_MS) : 0;
  }

  /** The request of this attempt has ended, or was never sent. Its slot is free now. */
  ended(taskId: TaskId, run: number, didRespond: boolean, nodeId: string = this.#self.nodeId): void {
    // A long local queue needs no turn of its own: the results of its requests cause one soon, which refills it.
    if (!this.#counting || !this.#limiter.release(taskId, run, { nodeId, didRespond })) return;
    this.#areSendersFull = false;
    this.#isAheadFull = false;
    this.#arm();
  }

  applied(content: EntryContent, results: readonly ApplyResult[]): void {
    this.claimer.applied(content, results);
    for (const [at, { events }] of content.pairs.entries())
      if (results[at]?.applied === true) for (const event of events) this.#recordResult(event, content.atMs);
    if (!this.#active) this.#health.sweep(content.atMs);
    if (!this.#counting) return;
    this.#former.nextEntry();
    this.#areSendersFull = false;
    this.#isAheadFull = false;
    for (const [at, pair] of content.pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      for (const event of pair.events) this.#follow(event);
    }
    this.#arm();
  }

  #recordResult(event: TaskEvent, atMs: number): void {
    if (event.type === 'TaskCancelled' || event.type === 'TaskRemoved') this.#health.forgetTask(event.taskId);
    const result = resultOf(event);
    if (result === null || !('attempt' in event)) return;
    const task = this.#projection.entities.task(event.taskId);
    const execution = this.#projection.entities.execution(event.taskId, event.run);
    if (task === undefined || execution === undefined) return;
    if (result.kind === 'success') this.#health.noteSuccess(task.definition, atMs);
    if (result.kind === 'success' && this.#health.isQuiet) return;
    if (this.#active) this.retries.onResult(task, execution, result, atMs);
    this.#health.record(task, execution, result, atMs);
    if (task.state === 'completed') this.#health.forgetTask(task.taskId);
  }

  /** An owner wants this run now. An `at_most_once` run must not be the trial of an open breaker, so it gets a probe. */
  #expedite(taskId: TaskId, run: number): void {
    const definition = this.#projection.entities.task(taskId)?.definition;
    const breaker = definition === undefined ? null : this.#health.breakerOf(definition);
    if (breaker?.state !== 'down') return;
    if (definition?.delivery === 'at_most_once')
      this.#health.expedite((target) => target === breaker, this.#clock.nowMs());
    else this.retries.allowTrial({ dueAtMs: 0, taskId, run });
  }

  #follow(event: TaskEvent): void {
    if (event.type === 'DueTimeHurried') this.#expedite(event.taskId, 0);
    if (event.type === 'ExecutionRevived' || (event.type === 'ExecutionRequested' && event.backfill === undefined))
      this.#expedite(event.taskId, event.run);
    if (mayHaveLostItsNode(event))
      this.#former.lost(event.taskId, this.#limiter.holdersOf(event.taskId), this.#clock.monotonicMs());
    switch (event.type) {
      case 'TaskCreated':
        this.#scanner.update(event.taskId, 0, event.nextAtMs);
        return;
      case 'TaskUpdated':
      case 'TaskPaused':
        this.#former.changed(event.taskId, this.#limiter.holdersOf(event.taskId));
        this.#scanner.refresh(event.taskId, 0);
        // Its runs may be queued for another target.
        this.#scanner.refreshOpenRuns(event.taskId);
        return;
      case 'ExecutionClaimed':
      case 'DueTimeHurried':
      case 'DueTimesSkipped':
        this.#scanner.refresh(event.taskId, 0);
        return;
      case 'RunsReplaced':
        for (const run of event.runs) this.#scanner.refresh(event.taskId, run);
        return;
      case 'TaskReplanned':
        this.#scanner.refresh(event.taskId, 0);
        for (const run of event.setRight?.runs ?? []) this.#scanner.refresh(event.taskId, run);
        return;
      case 'TaskResumed':
        this.#scanner.refresh(event.taskId, 0);
        this.#scanner.refreshOpenRuns(event.taskId);
        return;
      case 'TaskCancelled':
        this.#former.changed(event.taskId, this.#limiter.holdersOf(event.taskId));
        this.#limiter.releaseOthers(event.taskId, this.#self);
        this.#queues.remove(event.taskId, 0);
        this.#removeEndedRuns(event.taskId);
        return;
      case 'AttemptClaimed':
        // If it is the first run of a backfill, another one may be next.
        if (event.attempt === 1) this.#scanner.refresh(event.taskId, 0);
        return;
      case 'ExecutionsWithdrawn':
        this.#former.changed(event.taskId, this.#limiter.holdersOf(event.taskId));
        for (const run of event.runs) {
          this.#limiter.release(event.taskId, run);
          this.#queues.remove(event.taskId, run);
        }
        this.#scanner.refresh(event.taskId, 0);
        return;
      case 'TaskRemoved':
        this.#queues.remove(event.taskId, 0);
        return;
      case 'SchedulingResumed':
        this.#presentSinceMs = this.#clock.nowMs();
        return;
      case 'RunPutOff':
        this.#scanner.refresh(event.taskId, event.run ?? 0);
        return;
      case 'ExecutionRequested':
      case 'ExecutionRevived':
        this.#scanner.refresh(event.taskId, event.run);
        return;
      case 'JobAwaited':
        this.#limiter.acceptJob(event.taskId, event.run);
        this.#scanner.refresh(event.taskId, event.run);
        return;
      case 'AttemptFailed':
      case 'AttemptLost':
      case 'AttemptWithheld':
        this.#limiter.release(event.taskId, event.run);
        this.#scanner.refresh(event.taskId, event.run);
        return;
      case 'ExecutionSucceeded':
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
        this.#limiter.release(event.taskId, event.run);
        this.#queues.remove(event.taskId, event.run);
        // The task may have waited because too many of its executions were open.
        this.#scanner.refresh(event.taskId, 0);
        return;
      default:
        return;
    }
  }

  /** The event of a cancellation does not name the runs that it ends. Older ones leave their queue at its head. */
  #removeEndedRuns(taskId: TaskId): void {
    const newest = this.#projection.entities.task(taskId)?.runCount ?? 0;
    for (let run = newest; run > Math.max(0, newest - OPEN_RUNS_MAX); run -= 1) this.#queues.remove(taskId, run);
  }

  /** When a rate limit or a circuit breaker lets the next waiting run start, by the wall clock. */
  get nextRoomAtMs(): number | null {
    const nowMs = this.#clock.nowMs();
    const ofTargetsMs = Math.min(
      this.#active ? this.#health.nextAtMs : Number.POSITIVE_INFINITY,
      this.retries.nextAtMs(nowMs),
    );
    let nextMs = earlier(Number.isFinite(ofTargetsMs) ? ofTargetsMs : null, this.#queues.nextGateAtMs);
    for (const key of this.#queues.blockedByLimits()) {
      const atMs = this.#limiter.nextTokenAtMs(key);
      if (atMs !== null) nextMs = earlier(nextMs, Math.ceil(atMs - this.#clock.monotonicMs() + nowMs));
    }
    return nextMs;
  }

  /** When the next turn has something to decide. */
  get #nextAtMs(): number | null {
    if (this.#queues.hasReady) return Number.NEGATIVE_INFINITY;
    const dueAtMs = earlier(this.#queues.nextDueAtMs, this.nextRoomAtMs);
    const aheadAtMs = this.#isAheadFull ? null : this.#queues.nextAheadAtMs;
    const aheadMs = aheadAtMs === null ? 0 : this.#aheadMs;
    return aheadAtMs === null || aheadMs === 0 ? dueAtMs : earlier(dueAtMs, aheadBatchAtMs(aheadAtMs, aheadMs));
  }

  /** While no node takes another claim, no timer is needed: the end of the next attempt sets it again. */
  #arm(): void {
    if (this.#timer.set(this.#active && !this.#areSendersFull ? this.#nextAtMs : null)) this.#replica.wake();
  }
}

/** When a run is claimed ahead. It waits a moment for later runs, because each alone would cost a turn. */
const aheadBatchAtMs = (dueAtMs: number, aheadMs: number): number =>
  dueAtMs - aheadMs + Math.min(aheadMs, AHEAD_TOGETHER_MS);

const NO_PLACES = { at: () => 0, programsAt: () => ({}) };

/** The node of such an attempt may still send it, until its lease ends. */
const mayHaveLostItsNode = (event: TaskEvent): event is AttemptLost | ExecutionDoubted | JobAwaited =>
  event.type === 'AttemptLost' ||
  event.type === 'ExecutionDoubted' ||
  (event.type === 'JobAwaited' && event.accepted === undefined);

const earlier = (one: number | null, other: number | null): number | null =>
  one === null || other === null ? (one ?? other) : Math.min(one, other);

/**
 * Whether runs may be claimed before they are due. A node of an older version would show them as in flight before their
 * time. After clocks were set back, tasks are corrected first: if clocks are set back again meanwhile, a run that was
 * claimed ahead in between would look like one that was due by the first wrong clock, and would be sent immediately.
 */
const mayLookAhead = (configuration: Configuration, { setBack }: StateMeta): boolean =>
  featureLevelOf(configuration) >= LOOK_AHEAD_LEVEL && setBack?.isOver !== false;
