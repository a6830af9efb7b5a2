import { destinationOf } from '../../tasks/callbacks/destination.ts';
import type { EntityStore } from '../../tasks/entities.ts';
import type { TaskEvent } from '../../tasks/evolve/event.ts';
import { readySinceMs } from '../../tasks/execution.ts';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification-tag.ts';
import { isTimeoutError, RESPONSE_REJECTED_ERROR } from '../../tasks/runs/attempt-errors.ts';
import type { TaskDefinition } from '../../tasks/task.ts';
import type { TargetHealthTracker } from '../scheduler/breaker/target-health.ts';
import { SLOW_RESPONSE_THRESHOLD_MS, SlowResponseCounter, type SlowTarget } from './slow-responses.ts';

/**
 * Cluster-wide statistics for the last hour and day, counted as the log is applied. Buckets use log time, so all nodes
 * that applied the same entries show the same figures. The data is in memory only: a restarted node starts from zero
 * and reports since when it has been counting.
 */
export const STATISTICS_WINDOWS = {
  hour: { bucketMs: 30_000, buckets: 120 },
  day: { bucketMs: 600_000, buckets: 144 },
} as const;
export type StatisticsWindow = keyof typeof STATISTICS_WINDOWS;
const WINDOWS = Object.keys(STATISTICS_WINDOWS) as readonly StatisticsWindow[];

const createZeroCounts = () => ({
  created: 0,
  fires: 0,
  succeeded: 0,
  failedAttempts: 0,
  deadLetters: 0,
  unknown: 0,
  lostAttempts: 0,
  skips: 0,
});
type CounterName = keyof ReturnType<typeof createZeroCounts>;
const COUNTER_NAMES = Object.keys(createZeroCounts()) as readonly CounterName[];

export type StatisticsCounts = Readonly<Record<CounterName, number>> & { readonly lateness: LatenessSummary | null };

export interface StatisticsReport {
  readonly bucketMs: number;
  /** The log time from which the counts are complete. */
  readonly sinceMs: number;
  /** The buckets, oldest first and including empty ones. The last is still open. */
  readonly buckets: readonly (StatisticsCounts & { readonly atMs: number })[];
  readonly total: StatisticsCounts;
  /** The targets with slow responses. */
  readonly slowTargets: readonly SlowTarget[];
}

class Bucket {
  readonly counts = createZeroCounts();
  readonly lateness = new LatenessHistogram();
  readonly slowResponses = new SlowResponseCounter();
  readonly atMs: number;
  /** The figures of notification tasks, which are not part of this bucket's own. */
  notifications: Bucket | null = null;
  constructor(atMs: number) {
    this.atMs = atMs;
  }
  openNotifications(): Bucket {
    this.notifications ??= new Bucket(this.atMs);
    return this.notifications;
  }
  merge(other: Bucket): void {
    for (const name of COUNTER_NAMES) this.counts[name] += other.counts[name];
    this.lateness.merge(other.lateness);
    this.slowResponses.merge(other.slowResponses);
  }
  summarize(): StatisticsCounts & { readonly atMs: number } {
    return { atMs: this.atMs, ...this.counts, lateness: this.lateness.summarize() };
  }
}

/** The most recent buckets of one duration. */
class BucketSeries {
  readonly #bucketMs: number;
  readonly #count: number;
  #buckets: Bucket[] = [];

  constructor({ bucketMs, buckets }: { readonly bucketMs: number; readonly buckets: number }) {
    this.#bucketMs = bucketMs;
    this.#count = buckets;
  }

  /** Returns the bucket for a time: the newest one, or a new one. Log time decreases only after a clock step. */
  at(atMs: number): Bucket {
    const beginMs = Math.floor(atMs / this.#bucketMs) * this.#bucketMs;
    const last = this.#buckets.at(-1);
    if (last !== undefined && last.atMs >= beginMs) return last;
    const bucket = new Bucket(beginMs);
    this.#buckets.push(bucket);
    if (this.#buckets.length > this.#count) this.#buckets.shift();
    return bucket;
  }

  /** Drops the buckets after `toMs`, when a clock that ran ahead has been corrected. */
  dropAfter(toMs: number): void {
    this.#buckets = this.#buckets.filter(({ atMs }) => atMs <= toMs);
  }

  read(nowMs: number, sinceMs: number, withNotifications: boolean): StatisticsReport {
    const endMs = Math.max(Math.floor(nowMs / this.#bucketMs) * this.#bucketMs, this.#buckets.at(-1)?.atMs ?? 0);
    const known = new Map(this.#buckets.map((bucket) => [bucket.atMs, bucket]));
    const total = new Bucket(0);
    const buckets = Array.from({ length: this.#count }, (_, at) => {
      const beginMs = endMs - (this.#count - 1 - at) * this.#bucketMs;
      const stored = known.get(beginMs);
      const bucket = new Bucket(beginMs);
      if (stored !== undefined) bucket.merge(stored);
      if (withNotifications && stored?.notifications) bucket.merge(stored.notifications);
      total.merge(bucket);
      return bucket.summarize();
    });
    const { atMs: _, ...sum } = total.summarize();
    return { bucketMs: this.#bucketMs, sinceMs, buckets, total: sum, slowTargets: total.slowResponses.targets() };
  }
}

type AttemptEnd = Extract<TaskEvent, { readonly startedAtMs: number | null }>;

export class StatisticsCollector {
  readonly #entities: Pick<EntityStore, 'meta' | 'task' | 'execution'>;
  readonly #health: Pick<TargetHealthTracker, 'breakerOf'> | null;
  readonly #series = { hour: new BucketSeries(STATISTICS_WINDOWS.hour), day: new BucketSeries(STATISTICS_WINDOWS.day) };
  #sinceMs: number;

  constructor(
    entities: Pick<EntityStore, 'meta' | 'task' | 'execution'>,
    health: Pick<TargetHealthTracker, 'breakerOf'> | null = null,
  ) {
    this.#entities = entities;
    this.#health = health;
    this.#sinceMs = entities.meta().logTimeMs;
  }

  /** Called after the entry was applied to the state. */
  applied(events: readonly TaskEvent[], atMs: number): void {
    // This is the first entry of a new log.
    if (this.#sinceMs === 0) this.#sinceMs = atMs;
    const buckets = [this.#series.hour.at(atMs), this.#series.day.at(atMs)];
    for (const event of events) {
      if (event.type === 'ClockJumped' && event.toMs < event.fromMs)
        for (const window of WINDOWS) this.#series[window].dropAfter(event.toMs);
      this.#count(event, buckets);
    }
  }

  /** Called when a snapshot has replaced the state. The entries that it covers were not counted. */
  onStateReplaced(): void {
    this.#sinceMs = this.#entities.meta().logTimeMs;
  }

  read(window: StatisticsWindow, nowMs: number, withNotifications = true): StatisticsReport {
    return this.#series[window].read(nowMs, this.#sinceMs, withNotifications);
  }

  #count(event: TaskEvent, buckets: readonly Bucket[]): void {
    const counters = countersOf(event);
    if (counters.length === 0) return;
    const definition = this.#definitionOf(event);
    const endsAttempt = definition !== undefined && 'startedAtMs' in event;
    const lateMs = endsAttempt ? this.#latenessOf(event, definition) : null;
    const slow = endsAttempt ? this.#slowResponseOf(event, definition) : null;
    const isNotification = definition?.tags.includes(NOTIFICATION_TAG) === true;
    for (const own of buckets) {
      const bucket = isNotification ? own.openNotifications() : own;
      for (const name of counters) bucket.counts[name] += 1;
      if (lateMs !== null) bucket.lateness.add(lateMs);
      if (slow !== null) bucket.slowResponses.add(slow.target, slow.tookMs);
    }
  }

  #definitionOf(event: TaskEvent): TaskDefinition | undefined {
    if (event.type === 'TaskCreated') return event.definition;
    return 'taskId' in event && event.taskId !== null ? this.#entities.task(event.taskId)?.definition : undefined;
  }

  /**
   * Returns the target and duration of a slow response, or null. A timeout counts as a response. Jobs that report their
   * completion later are excluded, because their end time measures the work and not the response.
   */
  #slowResponseOf(
    event: AttemptEnd,
    definition: TaskDefinition,
  ): { readonly target: string; readonly tookMs: number } | null {
    if (event.startedAtMs === null) return null;
    const tookMs = event.endedAtMs - event.startedAtMs;
    if (tookMs < SLOW_RESPONSE_THRESHOLD_MS) return null;
    const didRespond = event.status !== null || event.error === RESPONSE_REJECTED_ERROR;
    if (!didRespond && !isTimeoutError(event.error)) return null;
    if (definition.completion === 'report') return null;
    return { target: destinationOf(definition).target, tookMs };
  }

  /**
   * Returns how late a first attempt was sent. Retries are late by design, and so are runs that waited for their
   * target.
   */
  #latenessOf(event: AttemptEnd, definition: TaskDefinition): number | null {
    if (event.startedAtMs === null || event.attempt !== 1) return null;
    const execution = this.#entities.execution(event.taskId, event.run);
    if (execution === undefined || execution.trigger === 'backfill') return null;
    const dueAtMs = readySinceMs(execution);
    return (this.#health?.breakerOf(definition) ?? null) === null ? event.startedAtMs - dueAtMs : null;
  }
}

const NO_COUNTERS: readonly CounterName[] = [];
const COUNTERS_BY_EVENT: Readonly<Partial<Record<TaskEvent['type'], readonly CounterName[]>>> = {
  TaskCreated: ['created'],
  ExecutionClaimed: ['fires'],
  ExecutionSucceeded: ['succeeded'],
  AttemptFailed: ['failedAttempts'],
  ExecutionFailed: ['failedAttempts', 'deadLetters'],
  ExecutionDoubted: ['unknown'],
  AttemptLost: ['lostAttempts'],
  DueTimesSkipped: ['skips'],
};

function countersOf(event: TaskEvent): readonly CounterName[] {
  // A manually triggered run counts as fired at its first claim.
  if (event.type === 'AttemptClaimed') return event.attempt === 1 ? ['fires'] : NO_COUNTERS;
  return COUNTERS_BY_EVENT[event.type] ?? NO_COUNTERS;
}

/** The bucket bounds for the lateness of first attempts. A percentile is reported as the upper bound of its bucket. */
const LATENESS_BOUNDS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000] as const;

interface LatenessSummary {
  readonly p50Ms: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

class LatenessHistogram {
  readonly #counts = new Uint32Array(LATENESS_BOUNDS_MS.length + 1);
  #maxMs = 0;
  #count = 0;

  add(lateMs: number): void {
    // An attempt cannot be early; a negative value means that the sender's clock was behind cluster time.
    const ms = Math.max(0, lateMs);
    const at = LATENESS_BOUNDS_MS.findIndex((bound) => ms <= bound);
    const bucket = at === -1 ? LATENESS_BOUNDS_MS.length : at;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#maxMs = Math.max(this.#maxMs, ms);
    this.#count += 1;
  }

  merge(other: LatenessHistogram): void {
    for (const [at, count] of other.#counts.entries()) this.#counts[at] = (this.#counts[at] ?? 0) + count;
    this.#maxMs = Math.max(this.#maxMs, other.#maxMs);
    this.#count += other.#count;
  }

  /** Returns the percentiles, or null if nothing was recorded. */
  summarize(): LatenessSummary | null {
    if (this.#count === 0) return null;
    return {
      p50Ms: this.#percentile(0.5),
      p90Ms: this.#percentile(0.9),
      p99Ms: this.#percentile(0.99),
      maxMs: this.#maxMs,
    };
  }

  #percentile(share: number): number {
    const wanted = Math.ceil(this.#count * share);
    let cumulative = 0;
    for (const [at, count] of this.#counts.entries()) {
      cumulative += count;
      if (cumulative >= wanted) return Math.min(LATENESS_BOUNDS_MS[at] ?? this.#maxMs, this.#maxMs);
    }
    return this.#maxMs;
  }
}
