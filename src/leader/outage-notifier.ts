import type { SharedDeps } from '../node/context.ts';
import { featureLevelOf } from '../raft/membership.ts';
import { proposeAsync } from '../replication/proposal-queue.ts';
import type { RetryQueues, WatchedRun } from '../scheduler/breaker/retry-queues.ts';
import { Route } from '../scheduler/breaker/route.ts';
import type { TrackedTarget } from '../scheduler/breaker/tracked-target.ts';
import type { RecordedOutage } from '../tasks/entities.ts';
import type { Precondition } from '../tasks/entry.ts';
import { FEATURE_LEVELS } from '../tasks/entry-version.ts';
import type { TargetsChanged, TaskCreated, WaitingTold } from '../tasks/event.ts';
import { OUTAGES_KEPT } from '../tasks/limits.ts';
import { isPathOfOrigin, type Outage, parseTargetKeys, type TargetRecovery } from '../tasks/outage.ts';
import { buildBacklogNotification, buildOutageNotification } from '../tasks/outage-notification.ts';
import type { TaskDefinition } from '../tasks/task.ts';
import {
  BACKLOG_NOTIFY_AFTER_MS,
  BACKLOG_RECIPIENTS_MAX,
  OUTAGE_NOTIFICATION_INTERVAL_MS,
  OUTAGE_NOTIFY_AFTER_MS,
  OUTAGE_POLL_INTERVAL_MS,
  RECOVERY_NOTIFY_AFTER_MS,
  ROUTE_NOTIFICATION_INTERVAL_MS,
} from './limits.ts';

interface OutageNotifierOptions
  extends Pick<
    SharedDeps,
    'clock' | 'events' | 'identity' | 'meta' | 'notificationFormat' | 'onTargetUrl' | 'health' | 'replica' | 'taskIdAt'
  > {
  readonly retries: Pick<RetryQueues, 'listWatched'>;
}

/** The maximum number of stored outages for routes, which leaves capacity for the outages of origins. */
const ROUTE_OUTAGES_MAX = (3 / 4) * OUTAGES_KEPT;

/**
 * Leader service that records outages and recoveries of targets in the log, and creates their notifications. It diffs
 * the in-memory target health against the stored outages, so each change is reported once, even across a failover.
 */
export class OutageNotifier {
  readonly #options: OutageNotifierOptions;
  /** Incremented on each start and stop, which cancels the work of an earlier term. */
  #epoch = 0;
  #nextPollAtMs = Number.POSITIVE_INFINITY;
  #ownersCheckedAtMs = 0;
  /** When the routes of each origin last caused a notification. */
  readonly #routesNotifiedAtMs = { down: new Map<string, number>(), back: new Map<string, number>() };
  isProposing = false;

  constructor(options: OutageNotifierOptions) {
    this.#options = options;
  }

  start(): void {
    this.#epoch += 1;
    this.#nextPollAtMs = 0;
    const stored = this.#options.meta().outages ?? [];
    const nowMs = this.#options.clock.nowMs();
    // The time of a notification is not stored, and the rate limit may have delayed it by one interval.
    for (const outage of stored) {
      const latestMs =
        outage.sinceMs + OUTAGE_NOTIFY_AFTER_MS + OUTAGE_NOTIFICATION_INTERVAL_MS + ROUTE_NOTIFICATION_INTERVAL_MS;
      this.#recordRouteNotifications('down', [outage], Math.min(nowMs, latestMs));
    }
  }

  stop(): void {
    this.#epoch += 1;
    this.#nextPollAtMs = Number.POSITIVE_INFINITY;
  }

  /** The time of the next recovery notification, by the wall clock. Null if none is pending. */
  get nextAtMs(): number | null {
    const { clock, health } = this.#options;
    const nowMs = clock.nowMs();
    if (!health.isLeading || this.#findEndedOutages(health.outages, nowMs).back.length === 0) return null;
    return Math.ceil(nowMs + Math.max(1, this.#nextPollAtMs - clock.monotonicMs()));
  }

  afterTurn(): void {
    const { clock, events, meta, notificationFormat, onTargetUrl: url = null, health, replica } = this.#options;
    const { core } = replica;
    // Until `health` has restored the stored outages, they would appear to have ended.
    if (core.monotonicMs < this.#nextPollAtMs || !health.isLeading) return;
    this.#nextPollAtMs = core.monotonicMs + OUTAGE_POLL_INTERVAL_MS;
    if (featureLevelOf(core.configuration) < FEATURE_LEVELS.outages) return;
    const nowMs = clock.nowMs();
    const { outages } = health;
    const { back, abandoned } = this.#findEndedOutages(outages, nowMs);
    const changes = { down: this.#findNewlyDown(outages, nowMs), back };
    const hasChanges = changes.down.length + back.length > 0;
    if (!hasChanges && abandoned.length === 0) {
      this.#notifyOwners(meta().outages ?? [], nowMs);
      return;
    }
    const notifications =
      url === null || !hasChanges
        ? []
        : [buildOutageNotification(changes, { url, isChat: notificationFormat === 'chat', nowMs })];
    const requires = [
      ...changes.down.map(requireOutageKnown(false)),
      ...[...back, ...abandoned].map(requireOutageKnown(true)),
    ];
    const forsaken = abandoned.map(({ target }) => target);
    const down = [...changes.down, ...this.#findNested(changes.down, [...back, ...abandoned])];
    const event = { type: 'TargetsChanged', down, back, ...(forsaken.length === 0 ? {} : { forsaken }) } as const;
    this.#propose(event, requires, notifications, () => {
      this.#recordRouteNotifications('down', changes.down, nowMs);
      this.#recordRouteNotifications('back', back, nowMs);
      events.targetsChanged(changes, nowMs);
    });
  }

  /**
   * Returns the nested outages that must be stored again. Storing an outage drops those below its path, but one route
   * must not replace another.
   */
  #findNested(down: readonly Outage[], ended: readonly Outage[]): readonly Outage[] {
    if (down.length === 0) return [];
    const replaced = new Set(ended.map(({ target }) => target));
    return (this.#options.meta().outages ?? [])
      .filter(({ target }) => {
        const above = replaced.has(target) ? [] : down.filter((parent) => isPathOfOrigin(target, parent.target));
        return above.length > 0 && above.every((parent) => this.#originOfRoute(parent.target) !== null);
      })
      .map(({ target, sinceMs, reason }) => ({ target, sinceMs, reason }));
  }

  /** Returns the outages to report now. Targets that go down at about the same time share a notification. */
  #findNewlyDown(outages: readonly TrackedTarget[], nowMs: number): readonly Outage[] {
    const stored = new Set((this.#options.meta().outages ?? []).map(({ target }) => target));
    const down = new Set(outages.filter(({ state }) => state === 'down').map(({ name }) => name));
    const unreported = outages.filter(
      ({ state, name }) =>
        state === 'down' &&
        !stored.has(name) &&
        !parentsOf(name).some(
          (parent) => (stored.has(parent) || down.has(parent)) && this.#originOfRoute(parent) === null,
        ),
    );
    // A route counts as down only until its last failed request.
    const downForMs = (target: TrackedTarget): number =>
      (target instanceof Route ? target.failedAtMs : nowMs) - target.sinceMs;
    const breakers = unreported.filter((target) => !(target instanceof Route));
    const routes = unreported
      .filter((target) => target instanceof Route && !this.#isMuted('down', target.name, nowMs))
      .slice(0, Math.max(0, ROUTE_OUTAGES_MAX - stored.size));
    const candidates = [...breakers, ...routes].filter(
      (target) => downForMs(target) >= OUTAGE_NOTIFY_AFTER_MS - OUTAGE_NOTIFICATION_INTERVAL_MS,
    );
    if (!candidates.some((target) => downForMs(target) >= OUTAGE_NOTIFY_AFTER_MS)) return [];
    return candidates
      .slice(0, OUTAGES_KEPT - stored.size)
      .map(({ name: target, sinceMs, reason }) => ({ target, sinceMs, reason }));
  }

  /**
   * Finds the stored outages that have ended. `abandoned` targets get no requests any more, so their state is unknown.
   */
  #findEndedOutages(
    outages: readonly TrackedTarget[],
    nowMs: number,
  ): { back: TargetRecovery[]; abandoned: RecordedOutage[] } {
    const { health, meta } = this.#options;
    const byName = new Map(outages.map((target) => [target.name, target]));
    const ends = { back: [] as TargetRecovery[], abandoned: [] as RecordedOutage[] };
    for (const outage of meta().outages ?? []) {
      const { target, sinceMs } = outage;
      // The outage of its origin, or of a health check, supersedes this one.
      if (parentsOf(target).some((parent) => byName.has(parent) && !(byName.get(parent) instanceof Route))) continue;
      const known = byName.get(target);
      const isRecovered = known?.state === 'returning' && nowMs - known.backAtMs >= RECOVERY_NOTIFY_AFTER_MS;
      const route = known === undefined ? this.#findRoute(target) : undefined;
      const ended =
        known === undefined ? (health.recoverySince(target, sinceMs) ?? recoveryOf(route, outage)) : undefined;
      const back = isRecovered ? known.toRecovery() : ended;
      if (known === undefined && route === undefined && back === undefined) ends.abandoned.push(outage);
      else if (back !== undefined && !this.#isMuted('back', target, nowMs)) ends.back.push(back);
    }
    return ends;
  }

  #findRoute(name: string): Route | undefined {
    for (const { route } of this.#options.health.namespaceRoutesUnder(name)) if (route.name === name) return route;
    return undefined;
  }

  /** Returns the origin of a route. Null if the target is an origin or the prefix of a health check. */
  #originOfRoute(target: string): string | null {
    const { origin } = parseTargetKeys(target);
    return target === origin || this.#options.meta().healthChecks?.[target] !== undefined ? null : origin;
  }

  #isMuted(kind: 'down' | 'back', target: string, nowMs: number): boolean {
    const atMs = this.#routesNotifiedAtMs[kind].get(this.#originOfRoute(target) ?? '');
    return atMs !== undefined && Math.abs(nowMs - atMs) < ROUTE_NOTIFICATION_INTERVAL_MS;
  }

  #recordRouteNotifications(kind: 'down' | 'back', outages: readonly Pick<Outage, 'target'>[], nowMs: number): void {
    const times = this.#routesNotifiedAtMs[kind];
    if (times.size > OUTAGES_KEPT)
      for (const [origin, atMs] of times) if (nowMs - atMs >= ROUTE_NOTIFICATION_INTERVAL_MS) times.delete(origin);
    for (const origin of outages.map(({ target }) => this.#originOfRoute(target)))
      if (origin !== null) times.set(origin, Math.max(times.get(origin) ?? nowMs, nowMs));
  }

  /** Notifies the owners of runs that have waited a long time, once per notification URL and outage. */
  #notifyOwners(stored: readonly RecordedOutage[], nowMs: number): void {
    if (Math.abs(nowMs - this.#ownersCheckedAtMs) < OUTAGE_NOTIFICATION_INTERVAL_MS) return;
    this.#ownersCheckedAtMs = nowMs;
    for (const [target, runs] of Map.groupBy(this.#options.retries.listWatched(), (run) => run.target)) {
      const outage = stored.find((one) => one.target === target.name);
      const notified = new Set([...target.notified, ...(outage?.waitingTold ?? [])]);
      const notifications = createBacklogNotifications(target, runs, notified, nowMs);
      if (notifications.size === 0) continue;
      const urls = [...notifications.keys()];
      const requires = outage === undefined ? [] : [requireOutageKnown(true)(outage)];
      this.#propose({ type: 'WaitingTold', target: target.name, urls }, requires, [...notifications.values()], () => {
        for (const url of urls) target.notified.add(url);
      });
      return;
    }
  }

  /**
   * Proposes the event together with its notifications, which are tasks. Polling pauses until the proposal completes.
   */
  #propose(
    event: TargetsChanged | WaitingTold,
    requires: readonly Precondition[],
    notifications: readonly TaskDefinition[],
    done: () => void = () => undefined,
  ): void {
    const { clock, identity, replica, taskIdAt } = this.#options;
    const nowMs = clock.nowMs();
    const created = notifications.map(
      (definition): TaskCreated => ({ type: 'TaskCreated', taskId: taskIdAt(nowMs), definition, nextAtMs: nowMs }),
    );
    const areNew = created.map(({ taskId }): Precondition => ({ type: 'task-is-new', taskId }));
    const pair = { requires: [...requires, ...areNew], events: [event, ...created], by: `node:${identity.nodeId}` };
    const epoch = this.#epoch;
    this.#nextPollAtMs = Number.POSITIVE_INFINITY;
    this.isProposing = true;
    void proposeAsync(replica, pair).then(({ kind }) => {
      this.isProposing = false;
      if (kind === 'applied') done();
      const delayMs = kind === 'applied' ? OUTAGE_NOTIFICATION_INTERVAL_MS : OUTAGE_POLL_INTERVAL_MS;
      if (this.#epoch === epoch) this.#nextPollAtMs = replica.core.monotonicMs + delayMs;
    });
  }
}

/**
 * Returns the recovery of a route that has responded since its outage began. The route's own state does not show this,
 * because an opening circuit breaker resets the routes under it.
 */
function recoveryOf(route: Route | undefined, { target, sinceMs, reason }: Outage): TargetRecovery | undefined {
  if (route === undefined || route.respondedAtMs <= sinceMs) return undefined;
  return { target, sinceMs, reason, backAtMs: route.respondedAtMs, delivered: 0, tookMs: 0, waiting: route.waiting };
}

const requireOutageKnown =
  (isKnown: boolean) =>
  ({ target }: Outage): Precondition => ({ type: 'outage-known', target, isKnown });

/** Returns the path prefixes that contain this target, as `isPathOfOrigin` defines it. */
function parentsOf(target: string): readonly string[] {
  const parents: string[] = [];
  for (let stop = target.indexOf('/', target.indexOf('//') + 2); stop >= 0; stop = target.indexOf('/', stop + 1))
    if (parents.push(target.slice(0, stop)) === PARENTS_MAX) break;
  return parents;
}

/** Limits the prefixes that are checked, because a URL can have thousands of segments. */
const PARENTS_MAX = 16;

/**
 * Creates the backlog notifications, keyed by URL. Once one run has waited a long time, the notification covers all
 * runs with the same URL.
 */
function createBacklogNotifications(
  { name, state, sinceMs, reason }: TrackedTarget,
  watched: readonly WatchedRun[],
  notified: ReadonlySet<string>,
  nowMs: number,
): ReadonlyMap<string, TaskDefinition> {
  const hasWaitedLong = ({ waitingSinceMs }: WatchedRun): boolean => nowMs - waitingSinceMs >= BACKLOG_NOTIFY_AFTER_MS;
  const due = [...Map.groupBy(watched, ({ alarm }) => alarm.receiver.url)].filter(
    ([url, runs]) => !notified.has(url) && runs.some(hasWaitedLong),
  );
  return new Map(
    due.slice(0, Math.max(0, BACKLOG_RECIPIENTS_MAX - notified.size)).map(([url, runs]) => {
      const { receiver, labels } = (runs[0] as WatchedRun).alarm;
      const tags = labels.tags.filter((tag) => runs.every(({ alarm }) => alarm.labels.tags.includes(tag)));
      const isSingleNamespace = runs.every(({ alarm }) => alarm.labels.namespace === labels.namespace);
      const oldestDueAtMs = runs.reduce((oldestMs, run) => Math.min(oldestMs, run.scheduledAtMs), nowMs);
      const target = { target: name, sinceMs: state === 'down' ? sinceMs : oldestDueAtMs, reason };
      const waiting = { target, waiting: runs.length, oldestDueAtMs };
      return [
        url,
        buildBacklogNotification(waiting, receiver, isSingleNamespace ? { ...labels, tags } : { tags }, nowMs),
      ];
    }),
  );
}
