import type { RecordedOutage, StateMeta } from '../../tasks/entities.ts';
import type { Execution } from '../../tasks/execution.ts';
import { NOTIFICATION_TAG } from '../../tasks/notice.ts';
import {
  type FailureKind,
  isGatewayError,
  isPathOfOrigin,
  isUnreachable,
  parseTargetKeys,
  type TargetRecovery,
} from '../../tasks/outage.ts';
import { effectiveCallbackUrl, isReceiverUrl, NOT_CONNECTED } from '../../tasks/receiver.ts';
import type { TargetView } from '../../tasks/retrying.ts';
import type { Task, TaskDefinition, TaskId } from '../../tasks/task.ts';
import {
  BREAKERS_MAX,
  CLEANUP_INTERVAL_MS,
  FAILING_TASKS_MAX,
  HEALTH_CHECK_GAP_MS,
  NODE_UNREACHABLE_MS,
  ORIGINS_REMEMBERED_MAX,
  OUTAGE_MIN_MS,
  ROUTES_MAX,
  SWEEP_INTERVAL_MS,
  WAKE_ORIGIN_AFTER_MS,
} from '../limits.ts';
import { CircuitBreaker } from './circuit-breaker.ts';
import { type Gate, targetOf } from './queue-key.ts';
import { Route, RouteUse } from './route.ts';
import type { TrackedTarget } from './tracked-target.ts';

/**
 * What the results of requests show about targets. Every node follows them in the log, so a new leader knows what the
 * last one did. Only the leader has waiting runs, and probes.
 *
 * Failures of some tasks say nothing about others, so runs are held in three cases only:
 * - the origin cannot be reached, which a failure before the request was written shows;
 * - a health check that an operator has configured fails;
 * - an `at_most_once` run got a gateway error, and the next such runs of its route would die the same way.
 *
 * After other failures, a run's own retries are paced (`src/tasks/retrying.ts`), and a success on its route wakes them
 * (`retry-queues.ts`).
 */
export interface HealthListener {
  /** The gate may admit runs earlier than it has announced. */
  wakeGate(gate: Gate): void;
  /** The target is back, so the wakeable retries of these routes may go. */
  wakeRetries(uses: Iterable<RouteUse>, nowMs: number): void;
}

export interface AttemptResult {
  /** `response`: the application has responded, but not with success. */
  readonly kind: 'success' | 'response' | FailureKind;
  /** The status or the error. */
  readonly reason: string;
}

type Called = Pick<TaskDefinition, 'namespace' | 'callback' | 'tags' | 'delivery'>;

interface Origin {
  readonly routes: Map<string, Route>;
  breaker: CircuitBreaker | null;
  /** The first failed connection since the last response. */
  firstFailure: { readonly nodeId: string; readonly atMs: number } | null;
}

const NO_LISTENER: HealthListener = { wakeGate: () => {}, wakeRetries: () => {} };
const RETURNS_KEPT = 1_000;

export class TargetHealth {
  readonly #isAlone: () => boolean;
  readonly #origins = new Map<string, Origin>();
  readonly #checks = new Map<string, CircuitBreaker>();
  #configuredChecks: StateMeta['healthChecks'];
  /** Tasks whose last request failed, and when their first failed request began. */
  readonly #failingTasks = new Map<TaskId, number>();
  readonly #succeededAtMs = new Map<string, number>();
  readonly #usesByNamespace = new Map<string | null, number>();
  #uses = 0;
  #breakers = 0;
  readonly #names = new Map<string, ReturnType<typeof parseTargetKeys>>();
  readonly #returns: TargetRecovery[] = [];
  readonly #recovering = new Set<TrackedTarget>();
  #sweptAtMs = 0;
  #cleanedAtMs = 0;
  #nextAtMs = Number.POSITIVE_INFINITY;
  #listener = NO_LISTENER;
  readonly #wake = (gate: Gate): void => this.#listener.wakeGate(gate);

  constructor(isAlone: () => boolean = () => true) {
    this.#isAlone = isAlone;
  }

  /** Whether no target has failed lately. Then a success only needs `noteSuccess`. */
  get isQuiet(): boolean {
    return this.#origins.size + this.#failingTasks.size === 0;
  }
  get isLeading(): boolean {
    return this.#listener !== NO_LISTENER;
  }

  /** This node begins to lead. It may have been started after the stored outages began. */
  start(listener: HealthListener, { outages = [], healthChecks }: StateMeta, nowMs: number): void {
    this.#listener = listener;
    this.configure(healthChecks, nowMs);
    for (const outage of outages) this.#restore(outage, nowMs);
    // The runs that wait for them are read only now.
    for (const target of this.#all()) target.failedAtMs = Math.max(target.failedAtMs, nowMs);
    this.#nextAtMs = nowMs;
  }

  stop(): void {
    this.#listener = NO_LISTENER;
    this.configure(undefined, 0);
  }

  #restore({ target: name, sinceMs, reason }: RecordedOutage, nowMs: number): void {
    const { origin } = this.#namesIn(name);
    const isOfOrigin = name === origin && (reason === NOT_CONNECTED || isUnreachable(reason));
    const check = isOfOrigin ? undefined : this.#checks.get(name);
    const target = check ?? (isOfOrigin ? this.#originBreaker(origin) : this.#route(origin, name));
    if (target?.state !== 'up') return;
    if (target instanceof CircuitBreaker) target.open(reason, sinceMs, nowMs);
    else target.goDown(reason, sinceMs);
  }

  /** Creates and drops the breakers of health checks. */
  configure(checks: StateMeta['healthChecks'], nowMs: number): void {
    if (checks === this.#configuredChecks) return;
    this.#configuredChecks = checks;
    const failing = new Map<string, CircuitBreaker>();
    for (const [prefix, breaker] of this.#checks) {
      if (breaker.kind.type === 'health_check' && breaker.kind.url === checks?.[prefix]) continue;
      if (breaker.state === 'down') failing.set(prefix, breaker);
      breaker.discard();
      this.#checks.delete(prefix);
    }
    for (const [prefix, url] of Object.entries(checks ?? {})) {
      if (this.#checks.has(prefix)) continue;
      const breaker = new CircuitBreaker(prefix, { type: 'health_check', url }, this.#wake);
      // A check that replaces a failing one has to pass before any run is released.
      const replaced = failing.get(prefix);
      if (replaced !== undefined) breaker.open(replaced.reason, replaced.sinceMs, nowMs);
      breaker.probeAtMs = nowMs;
      this.#checks.set(prefix, breaker);
    }
    this.#nextAtMs = nowMs;
  }

  /** The open breaker that holds the runs of this task, or else a half-open one. */
  breakerOf(called: Called): CircuitBreaker | null {
    if (this.#origins.size + this.#checks.size === 0) return null;
    const breakers = this.#breakersOf(called);
    return breakers.find(({ state }) => state === 'down') ?? breakers.find(({ state }) => state !== 'up') ?? null;
  }

  #breakersOf(called: Called): readonly CircuitBreaker[] {
    const ofOnce = called.delivery === 'at_most_once' ? this.useOf(called)?.breaker : null;
    const all = [this.#origins.get(targetOf(called))?.breaker, this.#checkOf(called), ofOnce];
    return all.filter((breaker) => breaker != null);
  }

  /** The longest prefix counts. Notifications are exempt, because they may report that very check. */
  #checkOf(called: Called): CircuitBreaker | null {
    if (this.#checks.size === 0 || called.tags.includes(NOTIFICATION_TAG)) return null;
    let prefix = this.#namesIn(effectiveCallbackUrl(called)).location;
    for (let end = prefix.length; end > prefix.indexOf('//') + 1; end = prefix.lastIndexOf('/')) {
      prefix = prefix.slice(0, end);
      const check = this.#checks.get(prefix);
      if (check !== undefined) return check;
    }
    return null;
  }

  useOf(called: Called): RouteUse | undefined {
    const routes = this.#origins.get(targetOf(called))?.routes;
    if (routes === undefined || routes.size === 0) return undefined;
    return routes.get(this.#namesIn(effectiveCallbackUrl(called)).path)?.namespaces.get(called.namespace ?? null);
  }

  /** Creates the state of the task's route if necessary. Undefined past the limit, of which a namespace gets half. */
  track(called: Called, nowMs: number): RouteUse | undefined {
    const { namespace = null } = called;
    const known = this.useOf(called);
    const ofNamespace = this.#usesByNamespace.get(namespace) ?? 0;
    if (known !== undefined || this.#uses >= ROUTES_MAX || 2 * ofNamespace >= ROUTES_MAX) return known;
    const { origin, path } = this.#namesIn(effectiveCallbackUrl(called));
    const route = this.#route(origin, path);
    const use = new RouteUse(route, namespace);
    route.namespaces.set(namespace, use);
    route.failedAtMs = nowMs;
    route.respondedAtMs ||= Math.min(nowMs, this.#succeededAtMs.get(path) ?? 0);
    this.#usesByNamespace.set(namespace, ofNamespace + 1);
    this.#uses += 1;
    return use;
  }

  viewOf(called: Called): TargetView {
    const breaker = this.#origins.get(targetOf(called))?.breaker;
    const use = this.useOf(called);
    return {
      unreachableSinceMs: breaker?.state === 'down' ? breaker.sinceMs : null,
      respondedAtMs: use?.respondedAtMs ?? 0,
      isRouteDown: use?.streak.isOutage ?? false,
    };
  }

  isFailing(taskId: TaskId): boolean {
    return this.#failingTasks.has(taskId);
  }
  forgetTask(taskId: TaskId): void {
    this.#failingTasks.delete(taskId);
  }

  /** A success may precede the first failure on its route, for example beside requests that hang. */
  noteSuccess(called: Called, nowMs: number): void {
    if (this.#succeededAtMs.size === ROUTES_MAX) this.#succeededAtMs.clear();
    this.#succeededAtMs.set(this.#namesIn(effectiveCallbackUrl(called)).path, nowMs);
  }

  /** Records the result of the execution's last attempt. */
  record(task: Task, execution: Execution, { kind, reason }: AttemptResult, nowMs: number): void {
    const { taskId, definition } = task;
    const { claimedAtMs = nowMs, nodeId = '' } = execution.attempts.at(-1) ?? {};
    if (kind === 'success') this.#failingTasks.delete(taskId);
    else if (kind !== 'unreachable' && !this.#failingTasks.has(taskId)) {
      const [oldest] = this.#failingTasks.size < FAILING_TASKS_MAX ? [] : this.#failingTasks.keys();
      if (oldest !== undefined) this.#failingTasks.delete(oldest);
      this.#failingTasks.set(taskId, claimedAtMs);
    }
    const origin = targetOf(definition);
    if (kind !== 'unreachable') this.#onReached(origin, claimedAtMs, nowMs);
    else if (!isReceiverUrl(origin)) this.#onUnreachable(origin, reason, nodeId, claimedAtMs, nowMs);
    for (const breaker of this.#breakersOf(definition)) breaker.onResult(kind === 'success', nowMs);
    if (kind === 'success' || kind === 'response') this.#onResponse(task, execution, kind === 'success', nowMs);
    else {
      this.#checkSoon(definition, nowMs);
      if (kind !== 'unreachable') this.#onFailure(task, reason, claimedAtMs, nowMs);
    }
  }

  /** In a cluster, the failure of one node may be its own. A second node confirms it, or some time without a response. */
  #onUnreachable(name: string, reason: string, nodeId: string, claimedAtMs: number, nowMs: number): void {
    const breaker = this.#originBreaker(name);
    const origin = this.#origins.get(name);
    // Connection attempts that hung during the outage keep timing out after it.
    if (breaker === null || origin === undefined || claimedAtMs < Math.min(breaker.backAtMs, nowMs)) return;
    breaker.failedAtMs = nowMs;
    origin.firstFailure ??= { nodeId, atMs: nowMs };
    const { atMs } = origin.firstFailure;
    if (this.#isAlone() || nodeId !== origin.firstFailure.nodeId || nowMs - atMs >= NODE_UNREACHABLE_MS)
      this.#open(breaker, reason, atMs, nowMs);
  }

  #onReached(name: string, claimedAtMs: number, nowMs: number): void {
    const origin = this.#origins.get(name);
    if (origin === undefined) return;
    const { breaker } = origin;
    // An application that is shutting down still responds to the requests that it has.
    if (breaker?.state === 'down' && claimedAtMs <= breaker.sinceMs) return;
    origin.firstFailure = null;
    if (breaker?.state === 'down' && breaker.reason !== NOT_CONNECTED) this.#close(breaker, nowMs);
  }

  #onFailure({ taskId, definition }: Task, reason: string, claimedAtMs: number, nowMs: number): void {
    const use = this.track(definition, nowMs);
    if (use === undefined) return;
    const { route } = use;
    route.failedAtMs = nowMs;
    route.reason = reason;
    if (definition.delivery === 'at_most_once' && isGatewayError(Number(reason)) && claimedAtMs >= use.respondedAtMs) {
      use.breaker ??= new CircuitBreaker(route.name, { type: 'at_most_once' }, this.#wake);
      use.breaker.open(reason, claimedAtMs, nowMs);
    }
    use.streak.add(taskId, nowMs);
    // A task that was failing while the route responded to others says nothing about the route.
    const isOwnFailure = (this.#failingTasks.get(taskId) ?? nowMs) < route.respondedAtMs;
    if (isOwnFailure || claimedAtMs < route.backAtMs || this.#checkOf(definition)?.state === 'down') return;
    route.streak.add(taskId, nowMs);
    if (route.streak.isOutage) route.goDown(reason, route.streak.sinceMs);
  }

  #onResponse({ definition }: Task, execution: Execution, isSuccess: boolean, nowMs: number): void {
    const { scheduledAtMs, attempts } = execution;
    const name = targetOf(definition);
    const routes = this.#origins.get(name)?.routes;
    const claimedAtMs = attempts.at(-1)?.claimedAtMs ?? nowMs;
    const use = this.useOf(definition);
    // Released versions stored the outage of several routes under the name of their origin.
    const own =
      routes === undefined || routes.size === 0
        ? []
        : [routes.get(this.#namesIn(effectiveCallbackUrl(definition)).path), routes.get(name)];
    for (const route of own) {
      if (route === undefined || (route.state === 'down' && claimedAtMs < route.sinceMs)) continue;
      route.respondedAtMs = nowMs;
      route.streak.count = 0;
      if (route.state === 'down') this.#recover(route, nowMs);
    }
    if (isSuccess)
      for (const target of [...own, ...this.#breakersOf(definition)]) {
        target?.countDelivery(scheduledAtMs, nowMs);
        // The recovery ends sooner once no run waits.
        this.#nextAtMs = Math.min(this.#nextAtMs, target?.recoveredAtMs ?? this.#nextAtMs);
      }
    if (use === undefined) return;
    const endsOutage = use.streak.count > 0 && nowMs - use.streak.sinceMs >= WAKE_ORIGIN_AFTER_MS;
    use.respondedAtMs = nowMs;
    use.streak.count = 0;
    if (use.breaker?.state === 'down' && claimedAtMs >= use.breaker.sinceMs) this.#recover(use.breaker, nowMs);
    if (!isSuccess) return;
    use.budget.earn(2, nowMs);
    this.#wake(use.gate);
    const neighbours = endsOutage
      ? [...this.usesUnder(name)].filter(({ namespace }) => namespace === use.namespace)
      : [];
    this.#wakeRetries([use, ...neighbours], nowMs);
  }

  #wakeRetries(uses: readonly RouteUse[], nowMs: number): void {
    for (const use of uses) use.wokenAtMs = nowMs;
    this.#listener.wakeRetries(uses, nowMs);
  }

  #checkSoon(called: Called, nowMs: number): void {
    const check = this.#checkOf(called);
    if (check === null || check.state === 'down') return;
    check.probeAtMs = Math.min(check.probeAtMs, Math.max(nowMs, check.probedAtMs + HEALTH_CHECK_GAP_MS));
    this.#nextAtMs = Math.min(this.#nextAtMs, check.probeAtMs);
  }

  /** A run is due for a worker, and none is connected. */
  onNoWorker(called: Called, nowMs: number): void {
    const breaker = this.#originBreaker(targetOf(called));
    if (breaker !== null) this.#open(breaker, NOT_CONNECTED, nowMs, nowMs);
  }

  /** Closes the breakers of the workers that are connected now. */
  onWorkersChanged(isConnected: (target: string) => boolean, nowMs: number): void {
    for (const [name, { breaker }] of this.#origins)
      if (breaker?.state === 'down' && isReceiverUrl(name) && isConnected(name)) this.#close(breaker, nowMs);
  }

  /** `failure` is the status or error of a probe that has failed. */
  onProbed(breaker: CircuitBreaker, failure: string | null, nowMs: number): void {
    const isCheck = breaker.kind.type === 'health_check';
    breaker.isProbing = false;
    if (isCheck && this.#checks.get(breaker.name) !== breaker) return;
    if (failure === null && breaker.state === 'down') this.#close(breaker, nowMs);
    else if (failure !== null && isCheck) this.#open(breaker, failure, nowMs, nowMs);
    if (isCheck || breaker.state === 'down') breaker.scheduleProbe();
    this.#nextAtMs = Math.min(this.#nextAtMs, breaker.probeAtMs);
  }

  #open(breaker: CircuitBreaker, reason: string, sinceMs: number, nowMs: number): void {
    const wasOpen = breaker.state === 'down';
    breaker.open(reason, sinceMs, nowMs);
    this.#nextAtMs = Math.min(this.#nextAtMs, breaker.probeAtMs);
    // The outage of the breaker replaces those of its routes.
    for (const route of wasOpen ? [] : this.#routesUnder(breaker.name)) {
      route.state = 'up';
      route.streak.count = 0;
    }
  }

  /** A breaker that was open only for a moment wakes no retries: one task with a tiny timeout could repeat that. */
  #close(breaker: CircuitBreaker, nowMs: number): void {
    this.#recover(breaker, nowMs);
    const origin = this.#origins.get(breaker.name);
    if (origin !== undefined) origin.firstFailure = null;
    if (breaker.kind.type === 'health_check' || nowMs - breaker.sinceMs >= OUTAGE_MIN_MS)
      this.#wakeRetries([...this.usesUnder(breaker.name)], nowMs);
  }

  #recover(target: TrackedTarget, nowMs: number): void {
    target.recover(nowMs);
    this.#recovering.add(target);
    this.#nextAtMs = Math.min(this.#nextAtMs, target.recoveredAtMs);
  }

  /** An operator expects these targets to be back. Returns those that have runs to send, or are down. */
  expedite(matches: (target: TrackedTarget) => boolean, nowMs: number): readonly TrackedTarget[] {
    const matching = [...this.#all()].filter(matches);
    for (const target of matching) if (target instanceof CircuitBreaker) target.expedite(nowMs);
    this.#nextAtMs = nowMs;
    return matching.filter((target) => isListed(target) && (target.state !== 'up' || target.waiting > 0));
  }

  /** The targets that are down or recovering. A name appears once. */
  get outages(): readonly TrackedTarget[] {
    const byName = new Map<string, TrackedTarget>();
    for (const target of this.#all())
      if (target.state !== 'up' && isListed(target) && byName.get(target.name)?.state !== 'down')
        byName.set(target.name, target);
    return [...byName.values()];
  }

  /** How the outage ended that began at this time. Undefined if nothing calls the target any more. */
  returnSince(name: string, sinceMs: number): TargetRecovery | undefined {
    return this.#returns.findLast(({ target, backAtMs }) => target === name && backAtMs >= sinceMs);
  }

  /** When `sweep` has something to do that a waiting run or a notification depends on. */
  get nextAtMs(): number {
    return this.#nextAtMs;
  }

  /** Ends recoveries, forgets idle targets, and calls `probe` for each breaker whose probe is due. */
  sweep(nowMs: number, probe: (breaker: CircuitBreaker) => void = () => {}): void {
    if (nowMs < this.#nextAtMs && Math.abs(nowMs - this.#sweptAtMs) < SWEEP_INTERVAL_MS) return;
    // Routes are many, and have no timers. They are visited rarely, or if the clock was set back.
    if (nowMs < this.#sweptAtMs || nowMs - this.#cleanedAtMs >= CLEANUP_INTERVAL_MS) {
      this.#cleanedAtMs = nowMs;
      for (const target of this.#all()) target.clamp(nowMs);
      for (const [name, origin] of this.#origins) this.#forgetIdle(name, origin, nowMs);
    }
    this.#sweptAtMs = nowMs;
    let nextAtMs = Number.POSITIVE_INFINITY;
    for (const target of this.#recovering) {
      if (target.recoveredAtMs <= nowMs) {
        if (this.#returns.push(target.toReturn()) > RETURNS_KEPT) this.#returns.shift();
        target.finishRecovery();
      }
      if (target.state !== 'returning') this.#recovering.delete(target);
      nextAtMs = Math.min(nextAtMs, target.recoveredAtMs);
    }
    const visit = (breaker: CircuitBreaker | null): void => {
      if (breaker === null || !this.isLeading || breaker.isProbing) return;
      if (breaker.probeAtMs <= nowMs) probe(breaker);
      // A passing health check needs no timer: the leader has several turns a second.
      else if (breaker.state === 'down' && breaker.waiting > 0) nextAtMs = Math.min(nextAtMs, breaker.probeAtMs);
    };
    for (const { breaker } of this.#origins.values()) visit(breaker);
    for (const breaker of this.#checks.values()) visit(breaker);
    this.#nextAtMs = nextAtMs;
  }

  #forgetIdle(name: string, origin: Origin, nowMs: number): void {
    if (origin.breaker?.isIdle(nowMs) === true) {
      origin.breaker.discard();
      origin.breaker = null;
      origin.firstFailure = null;
      this.#breakers -= 1;
    }
    for (const route of origin.routes.values()) {
      if (!route.isIdle(nowMs)) continue;
      origin.routes.delete(route.name);
      this.#uses -= route.namespaces.size;
      for (const namespace of route.namespaces.keys()) {
        const left = (this.#usesByNamespace.get(namespace) ?? 1) - 1;
        if (left === 0) this.#usesByNamespace.delete(namespace);
        else this.#usesByNamespace.set(namespace, left);
      }
    }
    if (origin.breaker === null && origin.routes.size === 0) this.#origins.delete(name);
  }

  *usesUnder(prefix: string): Iterable<RouteUse> {
    for (const route of this.#routesUnder(prefix)) yield* route.namespaces.values();
  }

  #routesUnder(prefix: string): readonly Route[] {
    const { origin, path } = this.#namesIn(prefix);
    const routes = [...(this.#origins.get(origin)?.routes.values() ?? [])];
    return prefix === origin ? routes : routes.filter(({ name }) => name === path || isPathOfOrigin(name, path));
  }

  *#all(): Iterable<TrackedTarget> {
    for (const { breaker, routes } of this.#origins.values()) {
      if (breaker !== null) yield breaker;
      for (const route of routes.values()) {
        yield route;
        for (const use of route.namespaces.values()) if (use.breaker !== null) yield use.breaker;
      }
    }
    yield* this.#checks.values();
  }

  #origin(name: string): Origin {
    const origin = this.#origins.get(name) ?? { routes: new Map(), breaker: null, firstFailure: null };
    this.#origins.set(name, origin);
    return origin;
  }

  /** Null past the limit. Runs of the origin then only have their free retries. */
  #originBreaker(name: string): CircuitBreaker | null {
    const known = this.#origins.get(name)?.breaker ?? null;
    if (known !== null || this.#breakers >= BREAKERS_MAX) return known;
    const breaker = new CircuitBreaker(name, { type: 'origin', hasTrials: () => !this.#isAlone() }, this.#wake);
    this.#origin(name).breaker = breaker;
    this.#breakers += 1;
    return breaker;
  }

  #route(origin: string, name: string): Route {
    const { routes } = this.#origin(origin);
    const route = routes.get(name) ?? new Route(name, origin);
    routes.set(name, route);
    return route;
  }

  #namesIn(url: string): ReturnType<typeof parseTargetKeys> {
    let names = this.#names.get(url);
    if (names === undefined) {
      if (this.#names.size === ORIGINS_REMEMBERED_MAX) this.#names.clear();
      names = parseTargetKeys(url);
      this.#names.set(url, names);
    }
    return names;
  }
}

/** The breaker of `at_most_once` runs is reported as part of its route. */
const isListed = (target: TrackedTarget): boolean =>
  !(target instanceof CircuitBreaker) || target.kind.type !== 'at_most_once';
