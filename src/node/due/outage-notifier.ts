import { featureLevelOf } from '../../raft/membership.ts';
import type { RecordedOutage } from '../../tasks/entities.ts';
import type { Precondition } from '../../tasks/entry.ts';
import { OUTAGES_LEVEL } from '../../tasks/entry-version.ts';
import type { TargetsChanged, TaskCreated, WaitingTold } from '../../tasks/event.ts';
import { OUTAGES_KEPT } from '../../tasks/limits.ts';
import { isPathOfOrigin, type Outage, parseTargetKeys, type TargetRecovery } from '../../tasks/outage.ts';
import { buildBacklogNotification, buildOutageNotification } from '../../tasks/target-notice.ts';
import type { TaskDefinition } from '../../tasks/task.ts';
import {
  AWAY_TOLD_AFTER_MS,
  BACK_TOLD_AFTER_MS,
  OUTAGES_LOOK_MS,
  RECEIVERS_TOLD_MAX,
  ROUTE_NOTIFICATION_INTERVAL_MS,
  TARGETS_TOLD_EVERY_MS,
  WAITING_TOLD_AFTER_MS,
} from '../limits.ts';
import { proposed } from '../log/proposal-queue.ts';
import type { SharedParts } from '../shared-parts.ts';
import type { RetryQueues, WatchedRun } from './retry-queues.ts';
import { Route } from './route.ts';
import type { TrackedTarget } from './tracked-target.ts';

interface OutageNotifierOptions
  extends Pick<
    SharedParts,
    'clock' | 'events' | 'identity' | 'meta' | 'noticeFormat' | 'onTargetUrl' | 'health' | 'replica' | 'taskIdAt'
  > {
  readonly retries: Pick<RetryQueues, 'listWatched'>;
}

/** Routes may take only this many of the stored outages, so that an origin's outage still fits. */
const ROUTE_OUTAGES_MAX = (3 / 4) * OUTAGES_KEPT;

/**
 * Stores which targets are down and which are back, and creates the notifications. The leader compares what it knows
 * with the stored outages, so each change is reported once, and a new leader reports what is left.
 */
export class OutageNotifier {
  readonly #options: OutageNotifierOptions;
  /** Rises when this node begins or stops leading. */
  #round = 0;
  #pollAtMs = Number.POSITIVE_INFINITY;
  #watchedAtMs = 0;
  /** When the routes of each origin last caused a notification. */
  readonly #routesNotifiedAtMs = { down: new Map<string, number>(), back: new Map<string, number>() };
  isProposing = false;

  constructor(options: OutageNotifierOptions) {
    this.#options = options;
  }

  begin(): void {
    this.#round += 1;
    this.#pollAtMs = 0;
    const stored = this.#options.meta().outages ?? [];
    const nowMs = this.#options.clock.nowMs();
    // The time of a notification is not stored, and the rate limit may have delayed it by one interval.
    for (const outage of stored) {
      const latestMs = outage.sinceMs + AWAY_TOLD_AFTER_MS + TARGETS_TOLD_EVERY_MS + ROUTE_NOTIFICATION_INTERVAL_MS;
      this.#noteRoutes('down', [outage], Math.min(nowMs, latestMs));
    }
  }

  end(): void {
    this.#round += 1;
    this.#pollAtMs = Number.POSITIVE_INFINITY;
  }

  /** When a recovery is reported next, by the wall clock. Null if there is none to report. */
  get nextAtMs(): number | null {
    const { clock, health } = this.#options;
    const nowMs = clock.nowMs();
    if (!health.isLeading || this.#findEnds(health.outages, nowMs).back.length === 0) return null;
    return Math.ceil(nowMs + Math.max(1, this.#pollAtMs - clock.monotonicMs()));
  }

  /** Called after each turn. */
  turned(): void {
    const { clock, events, meta, noticeFormat, onTargetUrl: url = null, health, replica } = this.#options;
    const { core } = replica;
    // Until `health` has restored the stored outages, they would seem to have ended.
    if (core.monotonicMs < this.#pollAtMs || !health.isLeading) return;
    this.#pollAtMs = core.monotonicMs + OUTAGES_LOOK_MS;
    if (featureLevelOf(core.configuration) < OUTAGES_LEVEL) return;
    const nowMs = clock.nowMs();
    const { outages } = health;
    const { back, abandoned } = this.#findEnds(outages, nowMs);
    const changes = { down: this.#findNewlyDown(outages, nowMs), back };
    const hasChanges = changes.down.length + back.length > 0;
    if (!hasChanges && abandoned.length === 0) {
      this.#notifyOwners(meta().outages ?? [], nowMs);
      return;
    }
    const notifications =
      url === null || !hasChanges
        ? []
        : [buildOutageNotification(changes, { url, isChat: noticeFormat === 'chat', nowMs })];
    const requires = [...changes.down.map(isKnown(false)), ...[...back, ...abandoned].map(isKnown(true))];
    const forsaken = abandoned.map(({ target }) => target);
    const down = [...changes.down, ...this.#findNested(changes.down, [...back, ...abandoned])];
    const event = { type: 'TargetsChanged', down, back, ...(forsaken.length === 0 ? {} : { forsaken }) } as const;
    this.#propose(event, requires, notifications, () => {
      this.#noteRoutes('down', changes.down, nowMs);
      this.#noteRoutes('back', back, nowMs);
      events.targetsChanged(changes, nowMs);
    });
  }

  /** Storing an outage drops those below its path. A route does not replace other routes, so they are stored again. */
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

  /** Targets that go down at about the same time share a notification. */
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
    // A route is only known to be down while its requests fail.
    const downForMs = (target: TrackedTarget): number =>
      (target instanceof Route ? target.failedAtMs : nowMs) - target.sinceMs;
    const breakers = unreported.filter((target) => !(target instanceof Route));
    const routes = unreported
      .filter((target) => target instanceof Route && !this.#isMuted('down', target.name, nowMs))
      .slice(0, Math.max(0, ROUTE_OUTAGES_MAX - stored.size));
    const candidates = [...breakers, ...routes].filter(
      (target) => downForMs(target) >= AWAY_TOLD_AFTER_MS - TARGETS_TOLD_EVERY_MS,
    );
    if (!candidates.some((target) => downForMs(target) >= AWAY_TOLD_AFTER_MS)) return [];
    return candidates
      .slice(0, OUTAGES_KEPT - stored.size)
      .map(({ name: target, sinceMs, reason }) => ({ target, sinceMs, reason }));
  }

  /** `abandoned`: nothing calls these targets any more, so it is unknown whether they are back. */
  #findEnds(outages: readonly TrackedTarget[], nowMs: number): { back: TargetRecovery[]; abandoned: RecordedOutage[] } {
    const { health, meta } = this.#options;
    const byName = new Map(outages.map((target) => [target.name, target]));
    const ends = { back: [] as TargetRecovery[], abandoned: [] as RecordedOutage[] };
    for (const outage of meta().outages ?? []) {
      const { target, sinceMs } = outage;
      // The outage of its origin, or of a health check, replaces it.
      if (parentsOf(target).some((parent) => byName.has(parent) && !(byName.get(parent) instanceof Route))) continue;
      const known = byName.get(target);
      const isBack = known?.state === 'returning' && nowMs - known.backAtMs >= BACK_TOLD_AFTER_MS;
      const route = known === undefined ? this.#findRoute(target) : undefined;
      const ended = known === undefined ? (health.returnSince(target, sinceMs) ?? returnOf(route, outage)) : undefined;
      const back = isBack ? known.toReturn() : ended;
      if (known === undefined && route === undefined && back === undefined) ends.abandoned.push(outage);
      else if (back !== undefined && !this.#isMuted('back', target, nowMs)) ends.back.push(back);
    }
    return ends;
  }

  #findRoute(name: string): Route | undefined {
    for (const { route } of this.#options.health.usesUnder(name)) if (route.name === name) return route;
    return undefined;
  }

  /** Null for an origin, and for the prefix of a health check. */
  #originOfRoute(target: string): string | null {
    const { origin } = parseTargetKeys(target);
    return target === origin || this.#options.meta().healthChecks?.[target] !== undefined ? null : origin;
  }

  #isMuted(kind: 'down' | 'back', target: string, nowMs: number): boolean {
    const atMs = this.#routesNotifiedAtMs[kind].get(this.#originOfRoute(target) ?? '');
    return atMs !== undefined && Math.abs(nowMs - atMs) < ROUTE_NOTIFICATION_INTERVAL_MS;
  }

  #noteRoutes(kind: 'down' | 'back', outages: readonly Pick<Outage, 'target'>[], nowMs: number): void {
    const times = this.#routesNotifiedAtMs[kind];
    if (times.size > OUTAGES_KEPT)
      for (const [origin, atMs] of times) if (nowMs - atMs >= ROUTE_NOTIFICATION_INTERVAL_MS) times.delete(origin);
    for (const origin of outages.map(({ target }) => this.#originOfRoute(target)))
      if (origin !== null) times.set(origin, Math.max(times.get(origin) ?? nowMs, nowMs));
  }

  /** Notifies the owners of runs that have waited for long, once per URL and outage. */
  #notifyOwners(stored: readonly RecordedOutage[], nowMs: number): void {
    if (Math.abs(nowMs - this.#watchedAtMs) < TARGETS_TOLD_EVERY_MS) return;
    this.#watchedAtMs = nowMs;
    for (const [target, runs] of Map.groupBy(this.#options.retries.listWatched(), (run) => run.target)) {
      const outage = stored.find((one) => one.target === target.name);
      const notified = new Set([...target.notified, ...(outage?.waitingTold ?? [])]);
      const notifications = createWaitingNotifications(target, runs, notified, nowMs);
      if (notifications.size === 0) continue;
      const urls = [...notifications.keys()];
      const requires = outage === undefined ? [] : [isKnown(true)(outage)];
      this.#propose({ type: 'WaitingTold', target: target.name, urls }, requires, [...notifications.values()], () => {
        for (const url of urls) target.notified.add(url);
      });
      return;
    }
  }

  /** The notifications are tasks that are created together with the event. No other proposal follows until then. */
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
    const round = this.#round;
    this.#pollAtMs = Number.POSITIVE_INFINITY;
    this.isProposing = true;
    void proposed(replica, pair).then(({ kind }) => {
      this.isProposing = false;
      if (kind === 'applied') done();
      const pauseMs = kind === 'applied' ? TARGETS_TOLD_EVERY_MS : OUTAGES_LOOK_MS;
      if (this.#round === round) this.#pollAtMs = replica.core.monotonicMs + pauseMs;
    });
  }
}

/** A circuit breaker that opens resets the routes under it. The stored outage of a route lasts until it responds. */
function returnOf(route: Route | undefined, { target, sinceMs, reason }: Outage): TargetRecovery | undefined {
  if (route === undefined || route.respondedAtMs <= sinceMs) return undefined;
  return { target, sinceMs, reason, backAtMs: route.respondedAtMs, delivered: 0, tookMs: 0, waiting: route.waiting };
}

const isKnown =
  (isKnown: boolean) =>
  ({ target }: Outage): Precondition => ({ type: 'outage-known', target, isKnown });

/** The names of the targets that `isPartOf` puts above this one. */
function parentsOf(target: string): readonly string[] {
  const parents: string[] = [];
  for (let end = target.indexOf('/', target.indexOf('//') + 2); end >= 0; end = target.indexOf('/', end + 1))
    if (parents.push(target.slice(0, end)) === PARENTS_MAX) break;
  return parents;
}

/** A URL can have thousands of segments. */
const PARENTS_MAX = 16;

/** Returns the notifications by URL. The first run that has waited for long reports all others of its URL. */
function createWaitingNotifications(
  { name, state, sinceMs, reason }: TrackedTarget,
  watched: readonly WatchedRun[],
  notified: ReadonlySet<string>,
  nowMs: number,
): ReadonlyMap<string, TaskDefinition> {
  const isLong = ({ waitingSinceMs }: WatchedRun): boolean => nowMs - waitingSinceMs >= WAITING_TOLD_AFTER_MS;
  const due = [...Map.groupBy(watched, ({ alarm }) => alarm.receiver.url)].filter(
    ([url, runs]) => !notified.has(url) && runs.some(isLong),
  );
  return new Map(
    due.slice(0, Math.max(0, RECEIVERS_TOLD_MAX - notified.size)).map(([url, runs]) => {
      const { receiver, labels } = (runs[0] as WatchedRun).alarm;
      const tags = labels.tags.filter((tag) => runs.every(({ alarm }) => alarm.labels.tags.includes(tag)));
      const isOfOne = runs.every(({ alarm }) => alarm.labels.namespace === labels.namespace);
      const oldestDueAtMs = runs.reduce((oldestMs, run) => Math.min(oldestMs, run.scheduledAtMs), nowMs);
      const target = { target: name, sinceMs: state === 'down' ? sinceMs : oldestDueAtMs, reason };
      const waiting = { target, waiting: runs.length, oldestDueAtMs };
      return [url, buildBacklogNotification(waiting, receiver, isOfOne ? { ...labels, tags } : { tags }, nowMs)];
    }),
  );
}
