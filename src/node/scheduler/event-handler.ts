import type { TaskEvent } from '../../tasks/evolve/event.ts';
import { OPEN_RUNS_MAX } from '../../tasks/limits.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { PollQueueListener } from '../delivery/polling/poll-queue.ts';
import { classifyAttemptEvent } from './breaker/target-health.ts';
import { mayBeFromLostNode } from './limiters/claim-holders.ts';
import type { SchedulerContext, SchedulerParts } from './parts.ts';
import type { FormerClaimHolderTracker } from './sender-pool.ts';

type EventContext = Pick<SchedulerContext, 'projection' | 'self' | 'clock' | 'polls'>;

/** Updates the health of targets, and the leader's queues and counts, after each applied event. */
export class EventHandler {
  readonly #parts: SchedulerParts;
  readonly #context: EventContext;
  readonly #formerHolders: FormerClaimHolderTracker;
  readonly #workerListener: PollQueueListener;

  constructor(
    parts: SchedulerParts,
    context: EventContext,
    formerHolders: FormerClaimHolderTracker,
    workerListener: PollQueueListener,
  ) {
    this.#parts = parts;
    this.#context = context;
    this.#formerHolders = formerHolders;
    this.#workerListener = workerListener;
  }

  /** Called on every node, so that the health of targets survives a failover. */
  recordResult(event: TaskEvent, atMs: number): void {
    const { term, health, retries, router, assigner } = this.#parts;
    const { entities } = this.#context.projection;
    if (event.type === 'TaskCancelled' || event.type === 'TaskRemoved') health.forgetTask(event.taskId);
    const result = classifyAttemptEvent(event);
    if (result === null || !('attempt' in event)) return;
    const task = entities.task(event.taskId);
    const execution = entities.execution(event.taskId, event.run);
    if (task === undefined || execution === undefined) return;
    if (result.kind === 'success') health.recordSuccessTime(task.definition, atMs);
    if (result.kind === 'success' && health.isIdle) return;
    if (term.phase === 'active') retries.onResult(task, execution, result, atMs);
    health.record(task, execution, result, atMs);
    if (term.phase === 'active' && result.kind !== 'success') {
      const key = router.slotKey(task.definition, 'retry');
      assigner.onFailure(key, execution.attempts.at(-1)?.nodeId ?? '', result.kind === 'unreachable');
    }
    if (task.state === 'completed') health.forgetTask(task.taskId);
  }

  /** A run that is replaced before its response never waits for a retry, which would schedule the check. */
  #checkFailureStreak(taskId: TaskId): void {
    const { projection, clock } = this.#context;
    const task = projection.entities.task(taskId);
    if (task?.failureStreak !== undefined) this.#parts.retries.scheduleStallCheck(task, clock.nowMs());
  }

  handle(event: TaskEvent): void {
    const { scanner, limiter, queues, running, pending, uptime } = this.#parts;
    const formerHolders = this.#formerHolders;
    running.onApplied(event);
    if (event.type === 'ExecutionsWithdrawn') this.#checkFailureStreak(event.taskId);
    if (event.type === 'DueTimeHurried') this.#expedite(event.taskId, null);
    if (event.type === 'ExecutionRevived' || (event.type === 'ExecutionRequested' && event.backfill === undefined))
      this.#expedite(event.taskId, event.run);
    if (mayBeFromLostNode(event))
      formerHolders.recordLost(event.taskId, this.#sendersOf(event.taskId), this.#context.clock.monotonicMs());
    switch (event.type) {
      case 'TaskCreated':
        // If the claim of a proposed job is rejected, that queues the job.
        if (!pending.has({ taskId: event.taskId, run: null })) scanner.add(event.taskId, event.nextAtMs);
        return;
      case 'TaskUpdated':
      case 'TaskPaused':
        formerHolders.recordChanged(event.taskId, this.#sendersOf(event.taskId));
        scanner.refresh(event.taskId, null);
        // The task's open runs may be queued for its previous target.
        scanner.refreshOpenRuns(event.taskId);
        return;
      case 'ExecutionClaimed':
      case 'DueTimeHurried':
      case 'DueTimesSkipped':
        scanner.refresh(event.taskId, null);
        return;
      case 'RunsReplaced':
        for (const run of event.runs) scanner.refresh(event.taskId, run);
        return;
      case 'TaskReplanned':
        scanner.refresh(event.taskId, null);
        for (const run of event.setRight?.runs ?? []) scanner.refresh(event.taskId, run);
        return;
      case 'TaskResumed':
        scanner.refresh(event.taskId, null);
        scanner.refreshOpenRuns(event.taskId);
        return;
      case 'TaskCancelled':
        formerHolders.recordChanged(event.taskId, this.#sendersOf(event.taskId));
        limiter.releaseOthers(event.taskId, this.#context.self);
        queues.remove(event.taskId, null);
        this.#removeEndedRuns(event.taskId);
        return;
      case 'AttemptClaimed':
        // If this was a run of a backfill, the next one may now be due.
        if (event.attempt === 1) scanner.refresh(event.taskId, null);
        return;
      case 'ExecutionsWithdrawn':
        formerHolders.recordChanged(event.taskId, this.#sendersOf(event.taskId));
        for (const run of event.runs) {
          limiter.releaseRun(event.taskId, run);
          queues.remove(event.taskId, run);
        }
        scanner.refresh(event.taskId, null);
        return;
      case 'TaskRemoved':
        queues.remove(event.taskId, null);
        return;
      case 'JobPausesSet':
        this.#workerListener.onJobTypesChanged(event.receiver);
        return;
      case 'SchedulingResumed':
        uptime.restart(this.#context.clock.nowMs());
        return;
      case 'RunPutOff':
        scanner.refresh(event.taskId, event.run ?? null);
        return;
      case 'ExecutionRequested':
      case 'ExecutionRevived':
        scanner.refresh(event.taskId, event.run);
        return;
      case 'JobAwaited':
        limiter.acceptJob(event.taskId, event.run);
        scanner.refresh(event.taskId, event.run);
        return;
      case 'AttemptFailed':
      case 'AttemptLost':
      case 'AttemptWithheld':
        limiter.releaseRun(event.taskId, event.run);
        scanner.refresh(event.taskId, event.run);
        return;
      case 'ExecutionSucceeded':
      case 'ExecutionFailed':
      case 'ExecutionDoubted':
        limiter.releaseRun(event.taskId, event.run);
        queues.remove(event.taskId, event.run);
        // The task may have waited because too many of its executions were open.
        scanner.refresh(event.taskId, null);
        return;
      default:
        return;
    }
  }

  /**
   * Lets a manually triggered run pass an open circuit breaker as a trial. An `at_most_once` run must not be a trial,
   * so the breaker is probed instead.
   */
  #expedite(taskId: TaskId, run: number | null): void {
    const definition = this.#context.projection.entities.task(taskId)?.definition;
    const breaker = definition === undefined ? null : this.#parts.health.breakerOf(definition);
    if (breaker?.state !== 'down') return;
    if (definition?.delivery === 'at_most_once')
      this.#parts.health.expedite((target) => target === breaker, this.#context.clock.nowMs());
    else this.#parts.retries.allowTrial({ taskId, run });
  }

  /** The nodes that may still send a run of this task, or deliver it to a worker. */
  #sendersOf(taskId: TaskId): readonly string[] {
    const holders = this.#parts.limiter.claimsOf(taskId).flatMap(({ slot }) => slot?.nodeId ?? []);
    return [...new Set(holders), ...(this.#context.polls?.relaysOf(taskId) ?? [])];
  }

  /**
   * Dequeues the runs of a cancelled task, which the event does not list. Older runs are dropped when they reach the
   * head of their queue.
   */
  #removeEndedRuns(taskId: TaskId): void {
    const newest = this.#context.projection.entities.task(taskId)?.runCount ?? 0;
    for (let run = newest; run > Math.max(0, newest - OPEN_RUNS_MAX); run -= 1) this.#parts.queues.remove(taskId, run);
  }
}
