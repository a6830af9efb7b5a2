import { type PathSpeeds, SLOW_REQUEST_MS } from '../../dispatch/target-places.ts';
import type { DuePosition, Projection } from '../../store/state/projection.ts';
import { mayBePreclaimed } from '../../tasks/ahead.ts';
import {
  type ClaimContext,
  decideAttempt,
  decideClaim,
  decidePostpone,
  decideSkipDueTimes,
  decideSkipMissedRun,
  type MisfireContext,
  postponedUntilMs,
} from '../../tasks/claim.ts';
import { nextPollAtMs, restrictToCurrentSchedule } from '../../tasks/due-times.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { ApplyResult, EntryContent, LogDecision } from '../../tasks/entry.ts';
import { DAYS_OFF_LEVEL } from '../../tasks/entry-version.ts';
import type { TaskEvent } from '../../tasks/event.ts';
import { openRun } from '../../tasks/evolve.ts';
import type { Execution } from '../../tasks/execution.ts';
import { decideExpiry } from '../../tasks/giving-up.ts';
import { decideDeadlineExtension } from '../../tasks/job.ts';
import { DEFAULT_TIMEOUT_MS } from '../../tasks/limits.ts';
import { effectiveCallbackUrl, isReceiverUrl, NOT_CONNECTED, receiverNameOf } from '../../tasks/receiver.ts';
import { replanAfterForwardStep } from '../../tasks/replan.ts';
import { earliestRetryMs, finalAttemptAtMs, isAwaitingRetry, mayExpediteRetry } from '../../tasks/retrying.ts';
import type { Task, TaskDefinition, TaskId } from '../../tasks/task.ts';
import { decideBacklogWait, decideSupersededRetry } from '../../tasks/waiting-for-target.ts';
import type { DecideEnd, WithNotices } from '../deciding-ends.ts';
import { randomKey } from '../job-tokens.ts';
import { CATCH_UP_MAX, ENDING_SLOW_MS, LANE_REVIEW_INTERVAL_MS, ON_TIME_MS, WAITING_LOOK_MS } from '../limits.ts';
import type { Replica } from '../log/replica.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';
import type { DueScanner } from './due-scanner.ts';
import { RateHolders, type RateHoldersOptions } from './limit-rates.ts';
import type { Limiter, WorkerSlots } from './limiter.ts';
import { keyOfPosition, type QueueKey, type QueueRouter, type SlotKey, targetOf, uncheckedKey } from './queue-key.ts';
import type { RetryQueues } from './retry-queues.ts';
import type { Placement, QueuedRun, QueuePolicy, RunQueues } from './run-queues.ts';
import type { Senders } from './senders.ts';
import type { TargetHealth } from './target-health.ts';

/**
 * Evaluates the run at the head of a queue with the pure functions of `src/tasks`. It proposes a claim or another
 * decision, or moves the run to the queue in which it has to wait.
 */
export interface ClaimerOptions
  extends DecidingJobs,
    Omit<RateHoldersOptions, 'projection'>,
    Pick<QueuePolicy, 'blockerOf'> {
  readonly projection: Projection;
  readonly replica: Replica;
  readonly senders: Senders;
  readonly limiter: Limiter;
  readonly health: TargetHealth;
  readonly retries: RetryQueues;
  readonly queues: RunQueues;
  readonly scanner: DueScanner;
  readonly router: QueueRouter;
  readonly speeds: PathSpeeds;
  readonly workers: WorkerSlots;
}

type Context = ClaimContext & MisfireContext;

interface DueRun extends QueuedRun {
  readonly task: Task;
  /** Undefined for the next due time of the task. */
  readonly execution: Execution | undefined;
  /** Whether this is a retry whose time has come, rather than one that was woken or released. */
  readonly isTimed?: boolean;
}

/** From the lane that may use all slots of a target to the slowest one. */
const LANES: readonly QueueKey['lane'][] = [null, 'other paths', 'slow paths'];

export class Claimer {
  readonly #options: ClaimerOptions;
  /** Runs with a decision that is not applied yet. A run has at most one. */
  readonly #deciding = new Set<string>();
  readonly rateHolders: RateHolders;
  /** Origins with a slow response since the last review of lanes. */
  readonly #slowTargets = new Set<string>();
  #reviewedAtMs = Number.NEGATIVE_INFINITY;
  /** Tasks that get no more claims during a graceful shutdown. Null before that. */
  #excluded: Set<TaskId> | null = null;

  constructor(options: ClaimerOptions) {
    this.#options = options;
    this.rateHolders = new RateHolders(options);
  }

  /** The number of runs with a decision in flight. */
  get deciding(): number {
    return this.#deciding.size;
  }

  isDeciding(position: DuePosition): boolean {
    return this.#deciding.has(keyOfPosition(position));
  }

  clear(): void {
    this.#deciding.clear();
  }

  /**
   * This node is shutting down, and no other can send. From now on, tasks with slow requests get no more claims, and
   * neither do `at_most_once` tasks. Returns whether a request that was in flight at `sinceMs` still is.
   */
  drainSlowRequests(sinceMs: number, monotonicMs: number): boolean {
    const { limiter } = this.#options;
    this.#excluded ??= new Set();
    for (const taskId of limiter.inFlightSince(monotonicMs - ENDING_SLOW_MS)) this.#excluded.add(taskId);
    return limiter.inFlightSince(sinceMs).length > 0;
  }

  /** Every node calls this for each entry, so that a new leader knows the state of the targets. */
  applied(content: EntryContent, results: readonly ApplyResult[]): void {
    this.rateHolders.applied(content, results);
    for (const [at, { events }] of content.pairs.entries())
      if (results[at]?.applied === true) for (const event of events) this.#recordDuration(event, content.atMs);
  }

  #recordDuration(event: TaskEvent, atMs: number): void {
    if (!('endedAtMs' in event) && event.type !== 'JobAwaited' && event.type !== 'ExecutionDoubted') return;
    const { projection, clock, speeds, limiter } = this.#options;
    const task = projection.entities.task(event.taskId);
    const tookMs = task === undefined ? null : tookMsOf(event, task.definition, atMs);
    if (task === undefined || tookMs === null) return;
    const { callback } = task.definition;
    const target = targetOf({ callback });
    speeds.record(target, callback.url, tookMs, clock.monotonicMs());
    if (tookMs >= SLOW_REQUEST_MS && limiter.openClaims > 0 && !isReceiverUrl(target)) this.#slowTargets.add(target);
  }

  /** Moves the open claims of paths that have turned out to be slow to their lane. */
  reviewLanes(): void {
    const { projection, clock, limiter, router, scanner } = this.#options;
    if (this.#slowTargets.size === 0 || clock.monotonicMs() - this.#reviewedAtMs < LANE_REVIEW_INTERVAL_MS) return;
    this.#reviewedAtMs = clock.monotonicMs();
    limiter.moveToSlowLane(this.#slowTargets, (taskId) => {
      const other = scanner.isLoaded({ dueAtMs: 0, taskId, run: 0 }) ? projection.entities.task(taskId) : undefined;
      return other !== undefined && router.slotKey(other.definition, 'first_attempt').lane === 'slow paths';
    });
    this.#slowTargets.clear();
  }

  /** The rows of the run must be in memory. */
  decide({ position, key }: QueuedRun, context: Context): void {
    const { projection, health, workers } = this.#options;
    const { taskId, run } = position;
    const stored = projection.entities.task(taskId);
    // Resuming a paused task queues its runs again.
    if (stored?.state !== 'scheduled' || this.isDeciding(position)) return;
    if (this.#excluded !== null && (this.#excluded.has(taskId) || stored.definition.delivery === 'at_most_once'))
      return;
    const execution = run === 0 ? undefined : projection.entities.execution(taskId, run);
    if (run !== 0 && execution === undefined) return;
    const replanned = run === 0 ? replanAfterForwardStep(stored, projection.entities.meta(), context.planner) : null;
    if (replanned !== null) {
      this.#propose(position, replanned);
      return;
    }
    const due: DueRun = { position, key, task: restrictToCurrentSchedule(stored), execution };
    const worker = receiverNameOf(effectiveCallbackUrl(stored.definition));
    if (worker !== null && workers.of(worker) === 0) health.onNoWorker(stored.definition, context.nowMs);
    const breaker = health.breakerOf(stored.definition);
    const { waitedSinceMs: _, ...unwaited } = context;
    const then = breaker === null ? context : { ...unwaited, awaySinceMs: breaker.sinceMs };
    if (execution !== undefined) this.#admitRun({ ...due, execution }, then, breaker);
    else if (!this.#yieldsToEarlierRun(due) && !this.#endsStaleRunsFirst(due, then))
      this.#applyBreaker(due, then, breaker);
  }

  /** Checks that it is time for the next attempt of a run, and that the retry budget of its route admits it. */
  #admitRun(due: DueRun & { readonly execution: Execution }, context: Context, breaker: CircuitBreaker | null): void {
    const { queues, retries, scanner } = this.#options;
    const { position, key, task, execution } = due;
    const { nowMs } = context;
    if (this.#endIfStale(task, execution, context)) return;
    const isDue = (execution.nextAttemptAtMs ?? Number.POSITIVE_INFINITY) <= nowMs;
    const admit = (isTimed: boolean): void =>
      this.#applyBreaker({ ...due, isTimed }, { ...context, isWaitingForTarget: true }, breaker);
    const park = (): void => {
      if (retries.park(task, execution, nowMs, true)) return;
      if (isDue) admit(true);
      else scanner.refresh(task.taskId, execution.run);
    };
    if (key.kind === 'first_attempt' || key.kind === 'retry' || key.kind === 'circuit_breaker')
      admit(key.lane === 'failing');
    else if (!isAwaitingRetry(execution)) {
      if (isDue) admit(false);
      else scanner.refresh(task.taskId, execution.run);
    } else if (key.kind === 'released') {
      const earliestMs = earliestRetryMs(task, execution);
      if (!isDue && !mayExpediteRetry(task, execution, 'operator')) park();
      else if (earliestMs > nowMs) queues.put(key, { ...position, dueAtMs: earliestMs }, 'blocked');
      else admit(false);
    } else if (
      isDue &&
      (key.gate !== null || breaker?.state === 'down' || nowMs >= finalAttemptAtMs(task, execution))
    ) {
      if (breaker?.state !== 'down') key.gate?.take(nowMs);
      admit(true);
    } else park();
  }

  #endIfStale(task: Task, execution: Execution, context: Context): boolean {
    const { health, withNotices } = this.#options;
    const { taskId, run, scheduledAtMs } = execution;
    const use = isAwaitingRetry(execution) ? health.useOf(task.definition) : undefined;
    const ended = decideSupersededRetry(task, execution, context, use?.streak.isOutage === true);
    if (ended === null) return false;
    if (use?.gate.oldestScheduledAtMs === scheduledAtMs) use.gate.oldestScheduledAtMs = Number.POSITIVE_INFINITY;
    const position = { dueAtMs: context.nowMs, taskId, run };
    if (!this.isDeciding(position)) this.#propose(position, withNotices(ended.pair, task, ended.run));
    return true;
  }

  /** A stale retry must end before `overlap` or `max_runs` decides about the next run. Its end refreshes the task. */
  #endsStaleRunsFirst(due: DueRun, context: Context): boolean {
    const { projection, scanner } = this.#options;
    const { taskId, definition, openRuns } = due.task;
    if (definition.overlap === 'allow' && definition.maxRuns === undefined) return false;
    const open = openRuns.map((run) => ({ dueAtMs: 0, taskId, run }));
    if (!open.every((position) => scanner.isLoaded(position))) {
      scanner.load([...open, due.position], () => scanner.refresh(taskId, 0));
      return true;
    }
    const executions = openRuns.flatMap((run) => projection.entities.execution(taskId, run) ?? []);
    const isEnding = executions.filter((execution) => this.#endIfStale(due.task, execution, context)).length > 0;
    if (isEnding) this.#postpone(due, uncheckedKey(this.#slotKeyOf(due)), context.nowMs);
    return isEnding;
  }

  /** After a failover, a run that a lost node held goes out before the later due times of its task. */
  #yieldsToEarlierRun({ position, key, task }: DueRun): boolean {
    const { queues } = this.#options;
    if (position.run !== 0 || key.kind === 'unchecked') return false;
    for (const run of task.openRuns) {
      const earlier = queues.find(task.taskId, run);
      if (earlier?.key.kind !== 'unchecked' || earlier.position.dueAtMs >= position.dueAtMs) continue;
      queues.put(earlier.key, position);
      return true;
    }
    return false;
  }

  #applyBreaker(due: DueRun, context: Context, breaker: CircuitBreaker | null): void {
    const { withNotices, retries } = this.#options;
    const { position, key, task, execution } = due;
    const isReleased = breaker !== null && key.gate === breaker.gate;
    if (breaker === null || (breaker.state !== 'down' && !isReleased)) {
      this.#applyPolicies(due, context);
      return;
    }
    const verdict = decideBacklogWait(task, execution, {
      ...context,
      awaySinceMs: breaker.sinceMs,
      hasNoWorker: breaker.reason === NOT_CONNECTED,
    });
    if (verdict.kind === 'ends') this.#propose(position, withNotices(verdict.pair, task, verdict.run));
    else if (
      verdict.kind === 'waits' &&
      !isReleased &&
      (!retries.isTrial(position) || breaker.reason === NOT_CONNECTED)
    )
      retries.hold(position, task, execution, breaker, Math.max(verdict.untilMs, context.nowMs + WAITING_LOOK_MS));
    else {
      if (isReleased) breaker.gate.take(context.nowMs);
      if (isReleased && breaker.state === 'down') retries.allowTrial(position);
      this.#applyPolicies(due, context);
    }
  }

  /** Proposes what the task's policies require instead of a request, if anything. */
  #applyPolicies(due: DueRun, context: Context): void {
    const { projection, withNotices } = this.#options;
    const { position, task, execution } = due;
    const skipped =
      execution === undefined
        ? decideSkipDueTimes(task, context)
        : (decideWithoutReport(task, execution, context, this.#options) ??
          decideSkipMissedRun(task, execution, context));
    // Older members cannot postpone a run to the end of days off.
    const untilMs = (context.level ?? 0) < DAYS_OFF_LEVEL ? null : postponedUntilMs(task, execution, context);
    const expired = skipped === null ? decideExpiry(task, execution, context, untilMs) : null;
    const decision =
      (expired && withNotices(expired.pair, task, expired.run)) ??
      skipped ??
      (untilMs === null ? null : decidePostpone(task, execution, untilMs)) ??
      keyForReports(task, projection.entities.meta(), this.#options);
    if (decision === null) this.#startOrEnqueue(due, context);
    else this.#propose(position, decision);
  }

  #startOrEnqueue(due: DueRun, context: Context): void {
    const { limiter, queues } = this.#options;
    const { position, task, execution } = due;
    const { taskId, definition } = task;
    const key = this.#slotKeyOf(due);
    // With another `overlap`, the policy decides about a run while an earlier one is in flight.
    const ofTask = definition.overlap === 'allow' ? limiter.freeForTask(key, taskId) : Number.POSITIVE_INFINITY;
    const isReplacing = definition.overlap === 'replace' && execution === undefined && limiter.hasClaims(taskId);
    const free = limiter.free(key, isReplacing ? taskId : null);
    const hasTurn = due.key.kind === 'first_attempt' || due.key.kind === 'retry' || isReplacing;
    if (ofTask <= 0) this.#block(due, { ...key, taskId }, context.nowMs);
    // Q5: the queue of a replacing run would wait for the slot that this run frees.
    else if (free <= 0 && isReplacing && limiter.blockerOf(key) !== 'rate_limit')
      this.#block(due, uncheckedKey(key), context.nowMs);
    else if (free <= 0) this.#block(due, key, context.nowMs);
    else if (!hasTurn && (queues.hasDue(key) || !limiter.admits(key.namespace, 'backlog'))) {
      const to = queues.put(key, queuedPosition(due), placementOf(due, context.nowMs));
      if (to.kind === 'unchecked') this.#postpone(due, to, context.nowMs);
    } else if (
      execution === undefined ||
      due.isTimed !== true ||
      this.#options.retries.admitClaim(task, execution, context.nowMs)
    ) {
      const assigned = this.#assignSender(key, context);
      // During an outage, each run passes the circuit breaker on its own.
      const claimsMax =
        key.needsFreeSlot || context.awaySinceMs !== undefined ? 1 : Math.min(free, ofTask, CATCH_UP_MAX);
      const claims =
        execution === undefined
          ? this.#decideDueTimes(task, claimsMax, assigned)
          : this.#decideAttempt(task, execution, assigned);
      this.#proposeClaims(position, key, claims, assigned);
    }
  }

  /** A queued run only moves to a slower lane. Otherwise a backlog would move each time that its path changes speed. */
  #slotKeyOf(due: DueRun): SlotKey {
    const { router, limiter } = this.#options;
    const { key: from, task, execution, isTimed = false } = due;
    const isRetry = execution?.attempts.at(-1)?.result === 'failed';
    const key = router.slotKey(task.definition, isRetry ? 'retry' : 'first_attempt');
    if (isRetry ? isTimed : this.#isLikelyToFail(task)) return { ...key, lane: 'failing' };
    if (from.lane === 'failing') return key;
    const isFaster = from.target === key.target && LANES.indexOf(key.lane) < LANES.indexOf(from.lane);
    return isFaster && limiter.free(key) <= 0 ? { ...key, lane: from.lane } : key;
  }

  /** A named limit is scarce, so a task without a success also counts as failing there if its route is. */
  #isLikelyToFail({ taskId, definition, lastSuccessMs }: Task): boolean {
    const { health } = this.#options;
    if (health.isQuiet) return false;
    if (health.isFailing(taskId)) return true;
    return (
      definition.limit !== undefined && lastSuccessMs === undefined && (health.useOf(definition)?.streak.count ?? 0) > 0
    );
  }

  /** Queues a run that cannot start. An overflow queue can wait for a named limit, but not for one target. */
  #block(due: DueRun, key: QueueKey, nowMs: number): void {
    const { queues, limiter, blockerOf } = this.#options;
    const to = queues.put(
      key,
      queuedPosition(due),
      limiter.limitBlocker(key) === null ? 'blocked' : placementOf(due, nowMs),
    );
    if (blockerOf(to) === null) this.#postpone(due, to, nowMs);
  }

  /** Q6: the queue would offer the run again at once. */
  #postpone({ position }: DueRun, key: QueueKey, nowMs: number): void {
    this.#options.queues.put(key, { ...position, dueAtMs: nowMs + WAITING_LOOK_MS }, 'blocked');
  }

  #propose(position: DuePosition, pair: LogDecision): void {
    this.#deciding.add(keyOfPosition(position));
    this.#options.replica.propose(pair, ({ kind }) => {
      this.#deciding.delete(keyOfPosition(position));
      if (kind !== 'unknown') this.#options.scanner.refresh(position.taskId, position.run);
    });
  }

  /**
   * Claims a run before it is due, and returns whether it did. Otherwise the run waits for its time in an unchecked
   * queue, so that it does not keep the runs behind it from being claimed ahead.
   */
  decideAhead({ position, key: from }: QueuedRun, context: ClaimContext): boolean {
    const { projection, limiter, health, queues } = this.#options;
    const task = projection.entities.task(position.taskId);
    if (task?.state !== 'scheduled' || this.isDeciding(position)) return false;
    const key = this.#slotKeyOf({ position, key: from, task, execution: undefined });
    const mayClaim =
      position.run === 0 &&
      nextPollAtMs(task) === position.dueAtMs &&
      mayBePreclaimed(task.definition) &&
      // After the clock was set back, log time may be past this due time. The claim would then be sent at once.
      projection.entities.meta().logTimeMs < position.dueAtMs &&
      // The leader cannot know which workers will be free by then.
      !isReceiverUrl(key.target) &&
      health.breakerOf(task.definition) === null &&
      limiter.freeForTask(key, task.taskId) > 0;
    const free = mayClaim ? limiter.freeAhead(key) : 0;
    const assigned = this.#assignSender(key, context);
    const claims = decideDueTimes(task, Math.min(free, CATCH_UP_MAX), assigned);
    if (claims === 'not-due' || claims.length === 0) {
      const hasOwnLane = mayClaim && key.lane !== from.lane && from.target !== null;
      queues.put(hasOwnLane ? key : uncheckedKey(key), position);
      return false;
    }
    this.#proposeClaims(position, key, claims, assigned);
    return true;
  }

  /**
   * Keeps the node whose turn it is, unless it has its part of this target already. Otherwise a node that cannot reach
   * the target would collect all of its claims.
   */
  #assignSender<Assigned extends ClaimContext>(key: SlotKey, context: Assigned): Assigned {
    const { senders, limiter, workers } = this.#options;
    const { limit } = key;
    if (limit !== null && limiter.hasRate(limit)) {
      const worker = receiverNameOf(key.target);
      const reaches = (nodeId: string): boolean => worker === null || workers.at(nodeId, worker) > 0;
      const before = this.rateHolders.of(limit);
      return {
        ...context,
        sender: senders.steady(limit, before, limiter.isFailing(limit, before), reaches) ?? context.sender,
      };
    }
    const mayAssign = (nodeId: string): boolean => limiter.mayAssign(key, nodeId);
    const sender = mayAssign(context.sender.nodeId) ? null : senders.next(mayAssign);
    return sender === null ? context : { ...context, sender };
  }

  #decideDueTimes(task: Task, claimsMax: number, context: ClaimContext): readonly Claim[] {
    const claims = decideDueTimes(task, claimsMax, context);
    if (claims === 'not-due') this.#options.scanner.refresh(task.taskId, 0);
    return claims === 'not-due' ? [] : claims;
  }

  #decideAttempt(task: Task, execution: Execution, context: ClaimContext): readonly Claim[] {
    const { run, nextAttemptAtMs } = execution;
    const decided = decideAttempt(task, execution, context);
    if (decided.ok) return [{ pair: decided.value, run, dueAtMs: nextAttemptAtMs ?? 0 }];
    // The queue had a stale time.
    if (nextAttemptAtMs !== null && nextAttemptAtMs > context.nowMs) this.#options.scanner.refresh(task.taskId, run);
    return [];
  }

  #proposeClaims(position: DuePosition, key: SlotKey, claims: readonly Claim[], context: ClaimContext): void {
    const { replica, limiter, scanner, retries } = this.#options;
    const { taskId, run } = position;
    if (claims.length === 0) return;
    retries.forget(taskId, run);
    this.#deciding.add(keyOfPosition(position));
    for (const [at, { pair, run: claimedRun, dueAtMs }] of claims.entries()) {
      limiter.takeToken(key);
      // The number of a new run is provisional: another claim may still get it.
      const number = run === 0 ? -claimedRun : claimedRun;
      limiter.acquire(
        key,
        context.sender,
        taskId,
        number,
        Math.max(dueAtMs, position.dueAtMs),
        run === 0 && dueAtMs > context.nowMs,
      );
      replica.propose(pair, (outcome) => {
        if (at === claims.length - 1) this.#deciding.delete(keyOfPosition(position));
        if (outcome.kind === 'applied') return;
        // The state has changed since the decision, or the log did not accept it.
        limiter.release(taskId, number);
        const isOpen = outcome.kind === 'not-applied' || (outcome.kind === 'refused' && outcome.why === 'no_leader');
        if (isOpen) scanner.refresh(taskId, run);
      });
    }
  }
}

/** A claim that can be proposed. */
interface Claim {
  readonly pair: LogDecision;
  readonly run: number;
  readonly dueAtMs: number;
}

/**
 * Claims several due times at once, if the task is behind or is claimed ahead. Each claim is decided on the state that
 * the one before it leaves. Returns `not-due` if the due time that was known is out of date.
 */
function decideDueTimes(task: Task, claimsMax: number, context: ClaimContext): readonly Claim[] | 'not-due' {
  const claims: Claim[] = [];
  let after = task;
  while (claims.length < claimsMax) {
    const decided = decideClaim(after, claims.length === 0 ? context : { ...context, isContinuation: true });
    if (!decided.ok) return claims.length === 0 && decided.error === 'not-due' ? 'not-due' : claims;
    const { pair, claimed } = decided.value;
    claims.push({ pair, run: claimed.run, dueAtMs: claimed.scheduledAtMs });
    if (claimed.nextAtMs === null || claimed.nextAtMs > context.nowMs + context.aheadMs) return claims;
    // The next runs depend on how this one is decided.
    if (task.definition.overlap !== 'allow') return claims;
    after = openRun(after, claimed.run, claimed);
  }
  return claims;
}

/** How long the request took that has ended with this event. Null if none has. */
function tookMsOf(event: TaskEvent, definition: TaskDefinition, atMs: number): number | null {
  const { completion, timeoutMs = DEFAULT_TIMEOUT_MS } = definition;
  if (event.type === 'JobAwaited') return event.accepted === undefined ? null : atMs - event.accepted.startedAtMs;
  if (event.type === 'ExecutionDoubted') return event.error.endsWith('_timeout') ? timeoutMs : null;
  const { startedAtMs = null } = 'startedAtMs' in event ? event : {};
  return 'endedAtMs' in event && completion === undefined && startedAtMs !== null
    ? event.endedAtMs - startedAtMs
    : null;
}

/** A run that is late, or comes from an overflow queue, is part of a backlog. */
const placementOf = ({ position, key }: DueRun, nowMs: number): Placement =>
  key.target === null || nowMs - position.dueAtMs >= ON_TIME_MS ? 'bulk' : 'normal';

/** An attempt that was withheld, or lost with its node, has had its turn. It queues before runs that are due since. */
function queuedPosition({ position, execution }: DueRun): DuePosition {
  const last = execution?.attempts.at(-1);
  if (execution === undefined || (last?.result !== 'lost' && last?.result !== 'withheld')) return position;
  const isFirst = execution.trigger === 'schedule' && execution.failures === 0;
  return { ...position, dueAtMs: Math.min(position.dueAtMs, isFirst ? execution.scheduledAtMs : last.claimedAtMs) };
}

/** The decisions of the leader about runs that end without a response. */
export interface DecidingJobs {
  readonly decideEnd: DecideEnd;
  readonly withNotices: WithNotices;
  /** Creates a secret. The default is a random key. */
  readonly newKey?: () => string;
}

/** The deadline has passed without a report. Null if there is nothing to decide. */
function decideWithoutReport(
  task: Task,
  execution: Execution | undefined,
  { nowMs, schedulingSinceMs }: { readonly nowMs: number; readonly schedulingSinceMs: number },
  { decideEnd }: DecidingJobs,
): LogDecision | null {
  if (execution?.state !== 'running' || task.state !== 'scheduled') return null;
  if (execution.nextAttemptAtMs === null || execution.nextAttemptAtMs > nowMs) return null;
  const moreTime = decideDeadlineExtension(task, execution, schedulingSinceMs, nowMs);
  return moreTime ?? decideEnd(task, execution, { kind: 'silent' })[0] ?? null;
}

/** The key is chosen before the first claim of a task whose target reports. Null if that is not necessary. */
function keyForReports(
  { definition }: Task,
  { reportKey }: StateMeta,
  { newKey = randomKey }: DecidingJobs,
): LogDecision | null {
  if (definition.completion === undefined || reportKey !== undefined) return null;
  return { requires: [], events: [{ type: 'ReportKeyChosen', reportKey: newKey() }], by: 'schedule' };
}
