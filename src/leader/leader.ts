import type { Clock } from '../clock.ts';
import type { OutcomeDecider } from '../delivery/outcome-deciders.ts';
import type { NodeDeps } from '../node/dependencies.ts';
import { featureLevelOf } from '../raft/membership.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { Replica } from '../replication/replica.ts';
import { FAILOVER_GRACE_MS } from '../scheduler/limits.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import type { Projection, RunRef } from '../store/state/projection.ts';
import { isFromEarlierIncarnation } from '../tasks/claim.ts';
import type { SchedulePlanner } from '../tasks/due-times.ts';
import { type LogDecision, refsOfRun } from '../tasks/entry.ts';
import { FEATURE_LEVELS } from '../tasks/entry-version.ts';
import type { ClaimHolder, TaskEvent } from '../tasks/event.ts';
import { hasOpenAttempt } from '../tasks/execution.ts';
import { LOST_CLAIMS_POLL_INTERVAL_MS, OPEN_CLAIMS_PAGE_SIZE, RECLAIM_BATCH_SIZE } from './limits.ts';
import type { SuccessMonitor } from './success-monitor.ts';

/**
 * The leader's lifecycle and failover. On election, it registers its own incarnation, counts the open claims of live
 * nodes, reclaims those of dead incarnations, and then starts the scheduler. While it leads, it runs the background
 * services and keeps reclaiming the claims of lost nodes.
 */
export interface LeaderOptions {
  readonly identity: NodeDeps['identity'];
  readonly projection: Projection;
  readonly replica: Replica;
  readonly scheduler: Scheduler;
  readonly successMonitor: Pick<SuccessMonitor, 'runInitialPoll'>;
  /** Background services, which are polled after each turn. */
  readonly services: readonly LeaderService[];
  readonly planner: Pick<SchedulePlanner, 'tzdata'>;
  readonly clock: Clock;
  readonly decideResult: OutcomeDecider;
  readonly onReclaimed: (count: number) => void;
  /** Called for each attempt that was lost. */
  readonly onAttemptLost: () => void;
  /** Called when the scheduler starts making claims. */
  readonly onStarted: () => void;
  readonly failed: (error: Error) => void;
}

interface LeaderService {
  start(): void;
  stop(): void;
  afterTurn(): void;
}

export class Leader {
  readonly #options: LeaderOptions;
  /** Incremented on each start and stop, which cancels the work of an earlier term. */
  #epoch = 0;
  /** The time of the next poll for lost nodes. Infinity until the scheduler starts, and while a reclaim is running. */
  #nextPollAtMs = Number.POSITIVE_INFINITY;

  constructor(options: LeaderOptions) {
    this.#options = options;
  }

  start(): void {
    this.#epoch += 1;
    for (const service of this.#options.services) service.start();
    const epoch = this.#epoch;
    this.#assumeLeadership(epoch).catch((error: Error) => {
      // During a shutdown, the store may already be closed.
      if (this.#epoch === epoch) this.#options.failed(error);
    });
  }

  stop(): void {
    this.#epoch += 1;
    this.#nextPollAtMs = Number.POSITIVE_INFINITY;
    this.#options.scheduler.stop();
    for (const service of this.#options.services) service.stop();
  }

  async #assumeLeadership(epoch: number): Promise<void> {
    const { identity, scheduler, successMonitor, onReclaimed, onStarted } = this.#options;
    const { nodeId, instance, incarnation } = identity;
    // The first heartbeats have been sent. Live peers get this long to respond before the first poll for lost nodes.
    const nextPollAtMs = this.#options.replica.core.monotonicMs + LOST_CLAIMS_POLL_INTERVAL_MS;
    while (
      !(await this.registerIncarnation(nodeId, instance, incarnation, [
        ...this.#undrainEvents(),
        ...this.#initialTzdataEvents(),
      ]))
    ) {
      if (this.#epoch !== epoch) return;
      // A leadership transfer rejected the proposal. If the transfer fails, this node stays the leader, so retry.
      await new Promise<void>((resolve) => this.#options.clock.setTimer(FAILOVER_GRACE_MS, resolve));
    }
    // Start counting before the first claim is read, because other nodes report results in the meantime.
    scheduler.startCounting();
    const stale = await this.#adoptClaims(epoch);
    const count =
      stale.length === 0
        ? 0
        : await this.#reclaimLost(epoch, (holder) => scheduler.senders.isDeadIncarnation(holder), stale);
    if (count > 0) onReclaimed(count);
    if (this.#epoch !== epoch) return;
    await successMonitor.runInitialPoll();
    if (this.#epoch !== epoch) return;
    scheduler.start();
    this.#nextPollAtMs = nextPollAtMs;
    onStarted();
  }

  /**
   * Records an incarnation of a node in the log, which makes it eligible for claims. Returns false if this node cannot
   * commit.
   */
  async registerIncarnation(
    nodeId: string,
    instance: string,
    incarnation: number,
    extraEvents: readonly TaskEvent[] = [],
  ): Promise<boolean> {
    const outcome = await proposeAsync(this.#options.replica, {
      requires: [{ type: 'incarnation-is-new', nodeId, instance, incarnation }],
      events: [
        { type: 'NodeStarted', nodeId, instance, incarnation, ...(this.#recordsHistory ? { isRecorded: true } : {}) },
        ...extraEvents,
      ],
      by: `node:${nodeId}`,
    });
    return outcome.kind === 'applied' || outcome.kind === 'not-applied';
  }

  /** Members below this feature level cannot apply history events. */
  get #recordsHistory(): boolean {
    return featureLevelOf(this.#options.replica.core.configuration) >= FEATURE_LEVELS.clusterHistory;
  }

  /**
   * Clears the drain marks that a cluster inherits when it is created from another cluster's state. If its only node
   * stayed drained, no callback would ever be sent. The events share an entry with the node's first start, so later
   * drains are kept.
   */
  #undrainEvents(): readonly TaskEvent[] {
    const { identity, projection } = this.#options;
    const { nodes, drained = [] } = projection.entities.meta();
    const started = nodes[identity.nodeId]?.incarnation ?? 0;
    if (identity.aloneFrom === undefined || started >= identity.aloneFrom) return [];
    return drained.map((nodeId) => ({ type: 'NodeUndrained', nodeId }));
  }

  /**
   * Records the tzdata version in a cluster without tasks, where no due time can have been computed with another
   * version.
   */
  #initialTzdataEvents(): readonly TaskEvent[] {
    const { projection, replica, planner } = this.#options;
    const { tzdata } = planner;
    const { lastTaskId, tzdata: known } = projection.entities.meta();
    if (
      lastTaskId !== '0' ||
      known === tzdata ||
      featureLevelOf(replica.core.configuration) < FEATURE_LEVELS.clockJumps
    )
      return [];
    return [{ type: 'TasksLookedThrough', tzdata, setBackToMs: null }];
  }

  #reclaimLost(
    epoch: number,
    isLost: (holder: ClaimHolder) => boolean,
    candidates?: readonly RunRef[],
  ): Promise<number> {
    const options = {
      ...this.#options,
      // A node that has lost leadership has no contact information, so it must not declare any node lost.
      isLost: (holder: ClaimHolder) => this.#epoch === epoch && isLost(holder),
    };
    return reclaimLostClaims(options, candidates && splitIntoBatches(candidates));
  }

  /**
   * Counts all open claims, and returns those of dead incarnations, which the caller reclaims. If a leadership transfer
   * rejects that, the periodic poll for lost nodes finds them later.
   */
  async #adoptClaims(epoch: number): Promise<readonly RunRef[]> {
    const { projection, scheduler } = this.#options;
    const stale: RunRef[] = [];
    for await (const claims of scanOpenClaims(projection)) {
      if (this.#epoch !== epoch) return [];
      await projection.load(
        claims.flatMap(({ taskId, run }) => refsOfRun(taskId, run)),
        false,
      );
      for (const { taskId, run } of claims) {
        // Large rows may have evicted this one from the cache.
        const isLoaded = projection.findMissing(refsOfRun(taskId, run)).length === 0;
        const task = isLoaded ? projection.entities.task(taskId) : await projection.readTask(taskId);
        const execution = isLoaded
          ? projection.entities.execution(taskId, run)
          : await projection.readExecution(taskId, run);
        if (this.#epoch !== epoch) return [];
        const lastAttempt = execution?.attempts.at(-1);
        if (task === undefined || execution === undefined || lastAttempt === undefined) continue;
        if (!hasOpenAttempt(execution) && execution.state !== 'running') continue;
        scheduler.adopt(task, execution);
        // The target is running the job, so the fate of the sending node does not matter.
        if (execution.state === 'running') continue;
        if (
          scheduler.senders.isDeadIncarnation(lastAttempt) ||
          isFromEarlierIncarnation(lastAttempt, projection.entities.meta())
        )
          stale.push({ taskId, run });
      }
    }
    return stale;
  }

  /**
   * Polls the background services and reclaims the claims of lost nodes. A leader has at least one turn per heartbeat,
   * so this needs no timer that would wake an idle node.
   */
  afterTurn(): void {
    const { replica, scheduler, services, onReclaimed, failed } = this.#options;
    for (const service of services) service.afterTurn();
    if (replica.core.monotonicMs < this.#nextPollAtMs) return;
    // Check each incarnation separately. A node that restarts quickly never looks unresponsive, but does not send the
    // claims of its previous incarnation (known bug 33).
    const isLost = (holder: ClaimHolder): boolean => scheduler.senders.isLost(holder);
    if (!scheduler.holders.some(isLost)) {
      this.#scheduleNextPoll();
      return;
    }
    this.#nextPollAtMs = Number.POSITIVE_INFINITY;
    const epoch = this.#epoch;
    this.#reclaimLost(epoch, isLost).then((count) => {
      if (count > 0) onReclaimed(count);
      if (this.#epoch === epoch) this.#scheduleNextPoll();
    }, failed);
  }

  #scheduleNextPoll(): void {
    this.#nextPollAtMs = this.#options.replica.core.monotonicMs + LOST_CLAIMS_POLL_INTERVAL_MS;
  }
}

export interface ReclaimOptions {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly decideResult: OutcomeDecider;
  /** Whether the node has stopped or restarted since it got the claim, and so will never report its result. */
  readonly isLost: (holder: ClaimHolder) => boolean;
  readonly onAttemptLost: () => void;
}

/**
 * Reclaims the claims of lost nodes and dead incarnations: another node makes the next attempt, or the outcome becomes
 * unknown for an `at_most_once` task. A node never sends the claim of another incarnation (I6). Returns the number of
 * reclaimed claims.
 */
async function reclaimLostClaims(
  options: ReclaimOptions,
  candidates: AsyncIterable<readonly RunRef[]> | Iterable<readonly RunRef[]> = scanOpenClaims(options.projection),
): Promise<number> {
  const { projection } = options;
  let reclaimed = 0;
  for await (const claims of candidates) {
    await projection.load(claims.flatMap(({ taskId, run }) => refsOfRun(taskId, run)));
    const outcomes = await reclaimBatch(claims, options);
    if (outcomes === null) return reclaimed;
    reclaimed += outcomes;
  }
  return reclaimed;
}

/**
 * Yields the open claims in batches that fit into memory. It reads larger pages, because each page has to search all
 * unflushed state.
 */
async function* scanOpenClaims(projection: Projection): AsyncGenerator<readonly RunRef[]> {
  for (let after: RunRef | null = null; ; ) {
    const page: readonly RunRef[] = await projection.openClaims(after, OPEN_CLAIMS_PAGE_SIZE);
    yield* splitIntoBatches(page);
    after = page.at(-1) ?? null;
    if (page.length < OPEN_CLAIMS_PAGE_SIZE) return;
  }
}

function* splitIntoBatches(claims: readonly RunRef[]): Generator<readonly RunRef[]> {
  for (let at = 0; at < claims.length; at += RECLAIM_BATCH_SIZE) yield claims.slice(at, at + RECLAIM_BATCH_SIZE);
}

/** Returns the number of reclaimed claims, or null if this node can no longer commit. */
async function reclaimBatch(claims: readonly RunRef[], options: ReclaimOptions): Promise<number | null> {
  const { projection, replica, decideResult, isLost, onAttemptLost } = options;
  const pairs = claims.flatMap(({ taskId, run }): readonly LogDecision[] => {
    // If the rows were evicted, the next poll finds the claim again.
    if (projection.findMissing(refsOfRun(taskId, run)).length > 0) return [];
    const task = projection.entities.task(taskId);
    const execution = projection.entities.execution(taskId, run);
    const lastAttempt = execution?.attempts.at(-1);
    if (task === undefined || lastAttempt === undefined || !hasOpenAttempt(execution)) return [];
    if (!isLost(lastAttempt) && !isFromEarlierIncarnation(lastAttempt, projection.entities.meta())) return [];
    return decideResult(task, execution, { kind: 'lost' });
  });
  const outcomes = await Promise.all(pairs.map((pair) => proposeAsync(replica, pair)));
  if (outcomes.some(({ kind }) => kind === 'refused' || kind === 'unknown')) return null;
  const applied = outcomes.filter(({ kind }) => kind === 'applied').length;
  for (let count = 0; count < applied; count += 1) onAttemptLost();
  return applied;
}
