import { resolveCallbackUrl } from '../../tasks/callbacks/receiver.ts';
import type { EntityStore } from '../../tasks/entities.ts';
import type { TaskEvent } from '../../tasks/evolve/event.ts';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification-tag.ts';
import { parseTargetKeys } from '../../tasks/retries/outage.ts';
import { isTimeoutError, RESPONSE_REJECTED_ERROR } from '../../tasks/runs/attempt-errors.ts';
import { RequestHistogram } from './request-histogram.ts';
import type { StatisticsWindow } from './statistics.ts';

/**
 * Request counts and latencies by namespace, target and path. They are counted as the log is applied, so every node
 * reports the requests of all nodes. The data is in memory only.
 */

/** A window consists of its complete intervals and the current one. */
const WINDOWS: Readonly<Record<StatisticsWindow, { readonly intervalMs: number; readonly intervals: number }>> = {
  hour: { intervalMs: 600_000, intervals: 6 },
  day: { intervalMs: 7_200_000, intervals: 12 },
};

/** Per interval: further paths of a target share one series, and further series are not recorded. */
export const PATHS_PER_TARGET_MAX = 50;
const SERIES_MAX = 1_000;
const PATH_CHARS_MAX = 200;
const URL_CACHE_SIZE = 1_000;

export interface PathSeries {
  readonly namespace: string | null;
  /** An origin or `xcron://NAME`. */
  readonly target: string;
  /** The path with ids replaced by `*`. Null for the series of all further paths. */
  readonly path: string | null;
  readonly histogram: RequestHistogram;
}

export interface PathLatencyReport {
  /** The log time from which requests are counted. */
  readonly sinceMs: number;
  /** One series per interval and path. */
  readonly series: readonly PathSeries[];
  /** False if an interval had too many series. */
  readonly isComplete: boolean;
}

interface Route {
  readonly target: string;
  readonly path: string;
}

class Interval {
  readonly atMs: number;
  readonly byTarget = new Map<string, Map<string | null, PathSeries>>();
  isComplete = true;
  #size = 0;

  constructor(atMs: number) {
    this.atMs = atMs;
  }

  histogramOf(namespace: string | null, { target, path: ownPath }: Route): RequestHistogram | null {
    const key = namespace === null ? target : `${namespace} ${target}`;
    const paths = this.byTarget.get(key) ?? new Map<string | null, PathSeries>();
    const path = paths.has(ownPath) || paths.size < PATHS_PER_TARGET_MAX ? ownPath : null;
    const known = paths.get(path);
    if (known !== undefined) return known.histogram;
    if (this.#size === SERIES_MAX) {
      this.isComplete = false;
      return null;
    }
    const histogram = new RequestHistogram();
    this.byTarget.set(key, paths.set(path, { namespace, target, path, histogram }));
    this.#size += 1;
    return histogram;
  }
}

export class PathLatencyCollector {
  readonly #entities: Pick<EntityStore, 'meta' | 'task'>;
  readonly #intervals: Record<StatisticsWindow, Interval[]> = { hour: [], day: [] };
  readonly #routes = new Map<string, Route>();
  #sinceMs: number;

  constructor(entities: Pick<EntityStore, 'meta' | 'task'>) {
    this.#entities = entities;
    this.#sinceMs = entities.meta().logTimeMs;
  }

  /** Called after the entry was applied to the state. */
  applied(events: readonly TaskEvent[], atMs: number): void {
    if (this.#sinceMs === 0 || atMs < this.#sinceMs) this.#sinceMs = atMs;
    for (const event of events) this.#count(event, atMs);
  }

  /** Called when a snapshot has replaced the state. The entries that it covers were not counted. */
  onStateReplaced(): void {
    this.#sinceMs = this.#entities.meta().logTimeMs;
    this.#intervals.hour = [];
    this.#intervals.day = [];
  }

  read(window: StatisticsWindow, nowMs: number): PathLatencyReport {
    const { intervalMs, intervals: count } = WINDOWS[window];
    const fromMs = (Math.floor(nowMs / intervalMs) - count) * intervalMs;
    const intervals = this.#intervals[window].filter(({ atMs }) => atMs >= fromMs);
    return {
      sinceMs: Math.max(fromMs, this.#sinceMs),
      series: intervals.flatMap(({ byTarget }) => [...byTarget.values()].flatMap((paths) => [...paths.values()])),
      isComplete: intervals.every(({ isComplete }) => isComplete),
    };
  }

  #count(event: TaskEvent, atMs: number): void {
    if (event.type !== 'ExecutionSucceeded' && event.type !== 'AttemptFailed' && event.type !== 'ExecutionFailed')
      return;
    const definition = this.#entities.task(event.taskId)?.definition;
    if (event.startedAtMs === null || definition === undefined || definition.tags.includes(NOTIFICATION_TAG)) return;
    const route = this.#routeOf(resolveCallbackUrl(definition));
    if (route === null) return;
    const didRespond = event.status !== null || event.error === RESPONSE_REJECTED_ERROR;
    // A failed connection has no response time, and the end of a reported job measures the work.
    const hasLatency = definition.completion !== 'report' && (didRespond || isTimeoutError(event.error));
    const latencyMs = hasLatency ? event.endedAtMs - event.startedAtMs : null;
    const isFailure = event.type !== 'ExecutionSucceeded';
    const namespace = definition.namespace ?? null;
    this.#intervalAt('hour', atMs).histogramOf(namespace, route)?.add(latencyMs, isFailure);
    this.#intervalAt('day', atMs).histogramOf(namespace, route)?.add(latencyMs, isFailure);
  }

  #intervalAt(window: StatisticsWindow, atMs: number): Interval {
    const { intervalMs, intervals: count } = WINDOWS[window];
    const startMs = Math.floor(atMs / intervalMs) * intervalMs;
    const last = this.#intervals[window].at(-1);
    if (last?.atMs === startMs) return last;
    // Later intervals exist only if a clock that ran ahead has been corrected.
    const interval = new Interval(startMs);
    this.#intervals[window] = [...this.#intervals[window].filter((one) => one.atMs < startMs).slice(-count), interval];
    return interval;
  }

  #routeOf(url: string): Route | null {
    const [location = url] = url.split('?', 1);
    const cached = this.#routes.get(location);
    if (cached !== undefined) return cached;
    if (!URL.canParse(url)) return null;
    const { origin, path } = parseTargetKeys(url);
    const route = { target: origin, path: path.slice(origin.length, origin.length + PATH_CHARS_MAX) || '/' };
    if (this.#routes.size === URL_CACHE_SIZE) this.#routes.clear();
    this.#routes.set(location, route);
    return route;
  }
}
