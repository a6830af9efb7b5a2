import type { DuePosition } from '../../store/state/projection.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import type { Execution } from '../../tasks/execution.ts';
import { type BacklogAlert, backlogAlertOf } from '../../tasks/notice.ts';
import { failureKindOf } from '../../tasks/outage.ts';
import {
  finalAttemptAtMs,
  isAwaitingRetry,
  mayExpediteRetry,
  previousAttemptStartMs,
  runStartedAtMs,
} from '../../tasks/retrying.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { supersededAtMs } from '../../tasks/waiting-for-target.ts';
import { CLAIM_BATCH, DOWN_FAILURES, FAILING_TASKS_MAX, OWN_FAILURES_MAX, RELAPSE_MS, WAKE_MS } from '../limits.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';
import { PositionHeap } from './position-heap.ts';
import { NO_ENTRY, PositionStore } from './position-store.ts';
import { type Gate, keyOfPosition, type QueueKey, SHARED_KEY } from './queue-key.ts';
import { RetryBudget } from './retry-budget.ts';
import type { RouteUse } from './route.ts';
import type { RunQueues } from './run-queues.ts';
import type { AttemptResult, TargetHealth } from './target-health.ts';
import type { TrackedTarget } from './tracked-target.ts';

/**
 * The runs that wait for a target on the leader: retries in the `backoff` queues of their route, however far away their
 * time is, and runs in the queues of an open circuit breaker.
 *
 * A retry leaves its queue when its time has come and the route's budget admits it, or early when it is woken. Waking
 * moves retries to a `released` queue with slow start, and stops a few seconds after the last success.
 */
interface RetryQueuesOptions {
  readonly queues: RunQueues;
  readonly health: TargetHealth;
  readonly planner: SchedulePlanner;
}

/** The retries of one namespace and origin that are being woken. */
interface Wake {
  readonly released: QueueKey;
  /** How many runs each queue may still give. A woken run that fails again needs another success. */
  readonly pending: Map<QueueKey, number>;
  readonly budget: RetryBudget;
  untilMs: number;
  failuresInARow: number;
}

/** A waiting run whose owner wants a notification if it waits for long. */
export interface WatchedRun {
  readonly position: DuePosition;
  readonly alarm: BacklogAlert;
  readonly target: TrackedTarget;
  readonly scheduledAtMs: number;
  readonly waitingSinceMs: number;
}

const wakeIdOf = ({ namespace, route }: RouteUse): string => `${namespace ?? ''} ${route.origin}`;

export class RetryQueues {
  readonly #options: RetryQueuesOptions;
  /** When a waiting run needs a decision although it may not leave its queue: it expires, or becomes stale. */
  readonly #deadlineStore = new PositionStore();
  #deadlines = new PositionHeap(this.#deadlineStore);
  readonly #wakes = new Map<string, Wake>();
  readonly #activeWakes = new Set<Wake>();
  /** How often in a row each run has failed although its route had succeeded in between. */
  readonly #ownFailures = new Map<string, number>();
  /** Runs that may pass an open circuit breaker once, and whether a pruning has already spared them. */
  readonly #trials = new Map<string, boolean>();
  readonly #watched = new Map<string, WatchedRun>();
  #prunedAtMs = 0;

  constructor(options: RetryQueuesOptions) {
    this.#options = options;
  }

  /**
   * Queues a run that waits for its next attempt. Returns false for other runs, and if too many routes are tracked.
   * `isChecked` says that the claimer has just evaluated the run.
   */
  park(task: Task, execution: Execution, nowMs: number, isChecked = false): boolean {
    const { queues, health, planner } = this.#options;
    const { taskId, run, nextAttemptAtMs, scheduledAtMs, attempts } = execution;
    const last = attempts.at(-1);
    const use = isAwaitingRetry(execution) ? health.track(task.definition, nowMs) : undefined;
    if (use === undefined || last === undefined || nextAttemptAtMs === null) return false;
    const position = { dueAtMs: nextAttemptAtMs, taskId, run };
    const isWakeable =
      mayExpediteRetry(task, execution, 'success') &&
      (this.#ownFailures.get(keyOfPosition(position)) ?? 0) < OWN_FAILURES_MAX;
    queues.put(isWakeable ? use.wakeable : use.dormant, position, 'pinned');
    noteOldest(use.gate, scheduledAtMs);
    const isOfTarget = failureKindOf(last) !== null;
    const deadlines = [
      finalAttemptAtMs(task, execution),
      isOfTarget ? supersededAtMs(task, execution, planner) : Number.POSITIVE_INFINITY,
    ];
    this.#setDeadline(position, Math.min(...deadlines.filter((atMs) => !isChecked || atMs > nowMs)));
    if (isOfTarget) this.#watch(position, task, execution, use.route, runStartedAtMs(execution));
    // The target came back while this request was in flight, or before this node had read the run.
    if (isWakeable && !isChecked && use.wokenAtMs > last.claimedAtMs) this.wake([use], nowMs);
    return true;
  }

  /** A retry whose time has come has a slot. Returns false, and queues the run again, if its route gets too many. */
  admitClaim(task: Task, execution: Execution, nowMs: number): boolean {
    const use = this.#options.health.useOf(task.definition);
    if (use === undefined || use.budget.isEarning(nowMs) || nowMs >= finalAttemptAtMs(task, execution)) return true;
    const { claimRate } = use.route;
    if (claimRate.nextAtMs(nowMs) > nowMs) {
      use.budget.pauseUntil(claimRate.nextAtMs(nowMs));
      return !this.park(task, execution, nowMs, true);
    }
    claimRate.take(nowMs);
    return true;
  }

  /** Queues a run behind an open circuit breaker, and evaluates it again at `untilMs`. */
  hold(
    position: DuePosition,
    task: Task,
    execution: Execution | undefined,
    breaker: CircuitBreaker,
    untilMs: number,
  ): void {
    const { name: target, gate, sinceMs } = breaker;
    const key: QueueKey = {
      ...SHARED_KEY,
      namespace: task.definition.namespace ?? null,
      target,
      kind: 'circuit_breaker',
      gate,
    };
    const dueAtMs = Math.min(position.dueAtMs, execution === undefined ? position.dueAtMs : runStartedAtMs(execution));
    this.#options.queues.put(key, { ...position, dueAtMs }, 'pinned');
    noteOldest(gate, execution?.scheduledAtMs ?? dueAtMs);
    this.#setDeadline(position, untilMs);
    this.#watch({ ...position, dueAtMs }, task, execution, breaker, Math.max(dueAtMs, sinceMs));
  }

  allowTrial(position: DuePosition): void {
    this.#trials.set(keyOfPosition(position), false);
  }
  isTrial(position: DuePosition): boolean {
    return this.#trials.size > 0 && this.#trials.has(keyOfPosition(position));
  }

  /** The run has been claimed, or has ended. */
  forget(taskId: TaskId, run: number): void {
    const position = { dueAtMs: 0, taskId, run };
    this.#setDeadline(position, Number.POSITIVE_INFINITY);
    if (this.#trials.size > 0) this.#trials.delete(keyOfPosition(position));
  }

  /** Call this before `TargetHealth.record`. */
  onResult(task: Task, execution: Execution, { kind }: AttemptResult, nowMs: number): void {
    const use = execution.attempts.length > 1 ? this.#options.health.useOf(task.definition) : undefined;
    if (use === undefined) return;
    const key = keyOfPosition({ dueAtMs: 0, ...execution });
    const before = this.#ownFailures.get(key) ?? 0;
    this.#ownFailures.delete(key);
    if (execution.state === 'waiting' && use.wokenAtMs >= (previousAttemptStartMs(execution) ?? nowMs))
      setBounded(this.#ownFailures, key, before + 1);
    const wake = this.#wakes.get(wakeIdOf(use));
    if (wake === undefined) return;
    const didRespond = kind === 'success' || kind === 'response';
    wake.failuresInARow = didRespond ? 0 : wake.failuresInARow + 1;
    if (wake.failuresInARow >= DOWN_FAILURES && nowMs <= wake.untilMs) {
      wake.budget.isCautious = true;
      wake.untilMs = nowMs;
    }
    if (!didRespond) return;
    wake.budget.earn(kind === 'success' ? 2 : 1, nowMs);
    if (wake.pending.size > 0) this.#activate(wake, nowMs);
  }

  /** An operator also wakes the dormant retries. */
  wake(uses: Iterable<RouteUse>, nowMs: number, by: 'success' | 'operator' = 'success'): void {
    const { queues } = this.#options;
    for (const use of uses)
      for (const key of use.gate.waiting === 0
        ? []
        : by === 'operator'
          ? [use.wakeable, use.dormant]
          : [use.wakeable]) {
        const size = queues.sizeOf(key);
        if (size === 0) continue;
        const wake = this.#wakes.get(wakeIdOf(use)) ?? {
          released: { ...SHARED_KEY, namespace: use.namespace, target: use.route.origin, kind: 'released' },
          pending: new Map(),
          budget: new RetryBudget(),
          untilMs: nowMs,
          failuresInARow: 0,
        };
        this.#wakes.set(wakeIdOf(use), wake);
        wake.pending.set(key, size);
        this.#activate(wake, nowMs);
      }
  }

  #activate(wake: Wake, nowMs: number): void {
    wake.untilMs = nowMs + WAKE_MS;
    wake.failuresInARow = 0;
    this.#activeWakes.add(wake);
  }

  /** When `advance` has something to do. */
  nextAtMs(nowMs: number): number {
    let nextMs =
      this.#deadlines.size === 0 ? Number.POSITIVE_INFINITY : this.#deadlineStore.dueAtMs(this.#deadlines.head);
    for (const { budget } of this.#activeWakes) nextMs = Math.min(nextMs, budget.nextAtMs(nowMs));
    return nextMs;
  }

  /** Releases woken retries, and calls `recheck` for the waiting runs whose deadline has come. */
  advance(nowMs: number, recheck: (position: DuePosition) => void): void {
    const { queues } = this.#options;
    for (let count = 0; count < CLAIM_BATCH && this.#deadlines.size > 0; count += 1) {
      const position = this.#deadlineStore.position(this.#deadlines.head);
      if (position.dueAtMs > nowMs) break;
      this.#setDeadline(position, Number.POSITIVE_INFINITY);
      const queued = queues.find(position.taskId, position.run);
      if (queued?.key.gate != null) recheck({ ...position, dueAtMs: Math.min(queued.position.dueAtMs, nowMs) });
    }
    for (const wake of this.#activeWakes) this.#release(wake, nowMs);
    if (Math.abs(nowMs - this.#prunedAtMs) < RELAPSE_MS) return;
    this.#prunedAtMs = nowMs;
    for (const [id, wake] of this.#wakes) if (Math.abs(nowMs - wake.untilMs) >= RELAPSE_MS) this.#wakes.delete(id);
    for (const [key, isOld] of this.#trials)
      if (isOld) this.#trials.delete(key);
      else this.#trials.set(key, true);
  }

  #release(wake: Wake, nowMs: number): void {
    const { queues } = this.#options;
    const { pending, budget, released } = wake;
    if (nowMs >= wake.untilMs) {
      this.#activeWakes.delete(wake);
      return;
    }
    for (const [key, count] of pending) {
      let left = count;
      for (; left > 0 && queues.sizeOf(key) > 0; left -= 1) {
        if (budget.nextAtMs(nowMs) > nowMs) {
          pending.set(key, left);
          return;
        }
        budget.take(nowMs);
        queues.moveHead(key, released, nowMs);
      }
      pending.delete(key);
    }
    this.#activeWakes.delete(wake);
  }

  /** Returns the waiting runs with an alarm, and forgets those that no longer wait. */
  listWatched(): readonly WatchedRun[] {
    for (const [key, { position }] of this.#watched)
      if (this.#options.queues.find(position.taskId, position.run)?.key.gate == null) this.#watched.delete(key);
    return [...this.#watched.values()];
  }

  clear(): void {
    this.#deadlineStore.clear();
    this.#deadlines = new PositionHeap(this.#deadlineStore);
    for (const all of [this.#wakes, this.#activeWakes, this.#ownFailures, this.#trials, this.#watched]) all.clear();
  }

  #watch(
    position: DuePosition,
    task: Task,
    execution: Execution | undefined,
    target: TrackedTarget,
    waitingSinceMs: number,
  ): void {
    const alarm = backlogAlertOf(task.definition, execution !== undefined);
    const scheduledAtMs = execution?.scheduledAtMs ?? position.dueAtMs;
    if (alarm !== null)
      setBounded(this.#watched, keyOfPosition(position), { position, alarm, target, scheduledAtMs, waitingSinceMs });
    else this.#watched.delete(keyOfPosition(position));
  }

  #setDeadline(position: DuePosition, atMs: number): void {
    const existing = this.#deadlineStore.find(position.taskId, position.run);
    if (existing !== NO_ENTRY) {
      this.#deadlines.remove(existing);
      this.#deadlineStore.delete(existing);
    }
    if (Number.isFinite(atMs)) this.#deadlines.push(this.#deadlineStore.add({ ...position, dueAtMs: atMs }, 0));
  }
}

function noteOldest(gate: Gate, scheduledAtMs: number): void {
  gate.oldestScheduledAtMs = Math.min(gate.waiting > 1 ? gate.oldestScheduledAtMs : scheduledAtMs, scheduledAtMs);
}

/** Evicts the oldest entry of a full map. */
function setBounded<Value>(map: Map<string, Value>, key: string, value: Value): void {
  const [oldest] = map.size < FAILING_TASKS_MAX || map.has(key) ? [] : map.keys();
  if (oldest !== undefined) map.delete(oldest);
  map.set(key, value);
}
