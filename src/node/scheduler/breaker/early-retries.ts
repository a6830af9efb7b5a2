import { setBounded } from '../../../lib/collections/recent-map.ts';
import { countAttempts, type Execution } from '../../../tasks/execution.ts';
import { mayExpediteRetry, previousAttemptStartMs } from '../../../tasks/retries/retry-policy.ts';
import type { Task } from '../../../tasks/task.ts';
import { RetryBudget } from '../../flow-control/retry-budget.ts';
import {
  EARLY_RETRY_WINDOW_MS,
  FLAP_WINDOW_MS,
  ROUTE_DOWN_FAILURES,
  RUN_SPECIFIC_FAILURES_MAX,
  TRACKED_FAILING_TASKS_MAX,
} from '../limits.ts';
import { formatPositionKey, type QueueKey, SHARED_QUEUE_KEY } from '../queues/queue-key.ts';
import type { RunQueues } from '../queues/run-queues.ts';
import type { NamespaceRouteHealth } from './route.ts';
import type { AttemptResult, TargetHealthTracker } from './target-health.ts';

interface EarlyRetriesOptions {
  readonly queues: Pick<RunQueues, 'sizeOf' | 'moveHead'>;
  readonly health: Pick<TargetHealthTracker, 'namespaceRouteOf'>;
}

/** The retries of one namespace and origin that are being woken. */
interface WakeUp {
  /** The queue to which the woken retries move. */
  readonly queue: QueueKey;
  /** How many runs may still leave each backoff queue. A woken run that fails again needs another success to wake it. */
  readonly pending: Map<QueueKey, number>;
  readonly budget: RetryBudget;
  untilMs: number;
  consecutiveFailures: number;
}

/**
 * Ends the backoff of retries once their target works again. After an outage of an hour, a retry may not be due for
 * many more minutes. So a success on its route, or an operator, *wakes* it: it moves from its backoff queue to a queue
 * of early retries.
 *
 * The target has only just recovered, so the retries move with slow start. They stop moving a few seconds after the
 * last response.
 */
export class EarlyRetries {
  readonly #options: EarlyRetriesOptions;
  readonly #wakes = new Map<string, WakeUp>();
  readonly #activeWakes = new Set<WakeUp>();
  /** Per run: its consecutive failures despite successes on its route in between. */
  readonly #ownFailures = new Map<string, number>();
  #prunedAtMs = 0;

  constructor(options: EarlyRetriesOptions) {
    this.#options = options;
  }

  /** Whether a success on its route may wake this retry. That does not help a run which keeps failing on its own. */
  isWakeable(task: Task, execution: Execution): boolean {
    const ownFailures = this.#ownFailures.get(formatPositionKey(execution)) ?? 0;
    return mayExpediteRetry(task, execution, 'success') && ownFailures < RUN_SPECIFIC_FAILURES_MAX;
  }

  /** Starts waking the retries of these routes. An operator also wakes those that a success would not. */
  wake(routeStates: Iterable<NamespaceRouteHealth>, nowMs: number, by: 'success' | 'operator' = 'success'): void {
    for (const routeState of routeStates)
      for (const key of listWakeableQueues(routeState, by)) {
        const size = this.#options.queues.sizeOf(key);
        if (size === 0) continue;
        const wake = this.#wakes.getOrInsertComputed(wakeIdOf(routeState), () => createWakeUp(routeState, nowMs));
        wake.pending.set(key, size);
        this.#activate(wake, nowMs);
      }
  }

  /** Updates failure counts and slow start with the result of a retry. Call it before `TargetHealthTracker.record`. */
  onResult(task: Task, execution: Execution, { kind }: AttemptResult, nowMs: number): void {
    const routeState =
      countAttempts(execution) > 1 ? this.#options.health.namespaceRouteOf(task.definition) : undefined;
    if (routeState === undefined) return;
    const key = formatPositionKey(execution);
    const before = this.#ownFailures.get(key) ?? 0;
    this.#ownFailures.delete(key);
    if (execution.state === 'waiting' && routeState.wokenAtMs >= (previousAttemptStartMs(execution) ?? nowMs))
      setBounded(this.#ownFailures, key, before + 1, TRACKED_FAILING_TASKS_MAX);
    const wake = this.#wakes.get(wakeIdOf(routeState));
    if (wake === undefined) return;
    const didRespond = kind === 'success' || kind === 'response';
    wake.consecutiveFailures = didRespond ? 0 : wake.consecutiveFailures + 1;
    if (wake.consecutiveFailures >= ROUTE_DOWN_FAILURES && nowMs <= wake.untilMs) {
      wake.budget.isCautious = true;
      wake.untilMs = nowMs;
    }
    if (!didRespond) return;
    wake.budget.earn(kind === 'success' ? 2 : 1, nowMs);
    if (wake.pending.size > 0) this.#activate(wake, nowMs);
  }

  /** Returns when `advance` next has work to do. */
  nextAtMs(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { budget } of this.#activeWakes) nextMs = Math.min(nextMs, budget.nextAtMs(nowMs));
    return nextMs;
  }

  /** Moves as many woken retries as slow start allows. */
  advance(nowMs: number): void {
    for (const wake of this.#activeWakes) this.#moveRetries(wake, nowMs);
    if (Math.abs(nowMs - this.#prunedAtMs) < FLAP_WINDOW_MS) return;
    this.#prunedAtMs = nowMs;
    for (const [id, wake] of this.#wakes) if (Math.abs(nowMs - wake.untilMs) >= FLAP_WINDOW_MS) this.#wakes.delete(id);
  }

  clear(): void {
    for (const all of [this.#wakes, this.#activeWakes, this.#ownFailures]) all.clear();
  }

  #activate(wake: WakeUp, nowMs: number): void {
    wake.untilMs = nowMs + EARLY_RETRY_WINDOW_MS;
    wake.consecutiveFailures = 0;
    this.#activeWakes.add(wake);
  }

  #moveRetries(wake: WakeUp, nowMs: number): void {
    const { queues } = this.#options;
    const { pending, budget, queue } = wake;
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
        queues.moveHead(key, queue, nowMs);
      }
      pending.delete(key);
    }
    this.#activeWakes.delete(wake);
  }
}

const wakeIdOf = ({ namespace, route }: NamespaceRouteHealth): string => `${namespace ?? ''} ${route.origin}`;

const createWakeUp = ({ namespace, route }: NamespaceRouteHealth, nowMs: number): WakeUp => ({
  queue: { ...SHARED_QUEUE_KEY, namespace, target: route.origin, app: route.app, kind: 'early_retry' },
  pending: new Map(),
  budget: new RetryBudget(),
  untilMs: nowMs,
  consecutiveFailures: 0,
});

function listWakeableQueues(routeState: NamespaceRouteHealth, by: 'success' | 'operator'): readonly QueueKey[] {
  if (by === 'operator') return [routeState.wakeable, routeState.dormant, routeState.exempt];
  return routeState.gate.waiting === 0 ? [] : [routeState.wakeable];
}
