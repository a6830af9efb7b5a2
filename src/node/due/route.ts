import type { TaskId } from '../../tasks/task.ts';
import { DOWN_FAILURES, DOWN_SLOW_FAILURES, DOWN_SLOW_MS } from '../limits.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';
import { createGate, type Gate, type QueueKey, SHARED_KEY } from './queue-key.ts';
import { RetryBudget, SlidingWindow } from './retry-budget.ts';
import { TrackedTarget } from './tracked-target.ts';

/** Gateway errors and timeouts without a response of the application in between. */
class FailureStreak {
  count = 0;
  sinceMs = 0;
  #lastAtMs = 0;
  #firstTask: TaskId | null = null;
  #hasSeveralTasks = false;

  add(taskId: TaskId, nowMs: number): void {
    if (this.count === 0) this.#firstTask = taskId;
    this.sinceMs = this.count === 0 ? nowMs : Math.min(this.sinceMs, nowMs);
    this.#hasSeveralTasks = this.count > 0 && (this.#hasSeveralTasks || taskId !== this.#firstTask);
    this.#lastAtMs = nowMs;
    this.count += 1;
  }

  get durationMs(): number {
    return this.count === 0 ? 0 : this.#lastAtMs - this.sinceMs;
  }

  get isOutage(): boolean {
    if (this.count >= DOWN_FAILURES && this.#hasSeveralTasks) return true;
    return this.count >= DOWN_SLOW_FAILURES && this.durationMs >= DOWN_SLOW_MS;
  }
}

/**
 * An origin and a path, with ids folded together. A route that is down is listed and reported, but holds no run. All
 * namespaces share its minimum rate of retries.
 */
export class Route extends TrackedTarget {
  readonly origin: string;
  readonly streak = new FailureStreak();
  readonly namespaces = new Map<string | null, RouteUse>();
  readonly minimumRate = new SlidingWindow();
  /** Retries that the budget has admitted may pile up while they wait for a slot. This limits their claims. */
  readonly claimRate = new SlidingWindow();
  respondedAtMs = 0;

  constructor(name: string, origin: string) {
    super(name);
    this.origin = origin;
  }

  /** Released versions stored the outage of several routes under the name of their origin. */
  override get isPrefix(): boolean {
    return this.name === this.origin;
  }

  get gates(): readonly Gate[] {
    const gates: Gate[] = [];
    for (const { gate, breaker } of this.namespaces.values()) {
      gates.push(gate);
      if (breaker !== null) gates.push(breaker.gate);
    }
    return gates;
  }
}

/** What one namespace's runs have shown about a route, and the queues of their retries. */
export class RouteUse {
  readonly route: Route;
  readonly namespace: string | null;
  readonly streak = new FailureStreak();
  /** Admits the retries whose time has come. */
  readonly budget: RetryBudget;
  readonly gate: Gate;
  /** The retries that a success wakes, and those that only an operator does. */
  readonly wakeable: QueueKey;
  readonly dormant: QueueKey;
  respondedAtMs = 0;
  /** When a success, on this route or after an outage of its origin, last woke the retries. */
  wokenAtMs = 0;
  /** For `at_most_once` runs. */
  breaker: CircuitBreaker | null = null;

  constructor(route: Route, namespace: string | null) {
    this.route = route;
    this.namespace = namespace;
    this.budget = new RetryBudget(route.minimumRate);
    this.gate = createGate(
      'retry_budget',
      (nowMs) => this.budget.nextAtMs(nowMs),
      (nowMs) => this.budget.take(nowMs),
    );
    this.wakeable = { ...SHARED_KEY, namespace, target: route.name, kind: 'backoff', gate: this.gate };
    this.dormant = { ...this.wakeable, lane: 'failing' };
  }
}
