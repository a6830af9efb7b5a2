import type { Entities } from '../../tasks/entities.ts';
import type { ApplyResult, EntryContent } from '../../tasks/entry.ts';
import type { TaskEvent } from '../../tasks/event.ts';
import { parseTargetKeys } from '../../tasks/outage.ts';
import { effectiveCallbackUrl } from '../../tasks/receiver.ts';
import type { TargetHealth } from '../due/target-health.ts';
import { SLOW_FROM_MS, SlowAnswers, type SlowTarget } from './slow-answers.ts';

/**
 * Statistics of the whole cluster for the last hour and day, counted while the log is applied. Buckets go by the time
 * in the log, so all nodes that saw the same entries show the same figures. Kept in memory: a node that was restarted
 * begins at zero, and says since when it has counted.
 */
export const STATISTICS_WINDOWS = {
  hour: { bucketMs: 30_000, buckets: 120 },
  day: { bucketMs: 600_000, buckets: 144 },
} as const;
export type StatisticsWindow = keyof typeof STATISTICS_WINDOWS;
const WINDOWS = Object.keys(STATISTICS_WINDOWS) as readonly StatisticsWindow[];

const COUNTED = [
  'created',
  'fires',
  'succeeded',
  'failedAttempts',
  'deadLetters',
  'unknown',
  'lostAttempts',
  'skips',
] as const;
type Counted = (typeof COUNTED)[number];

export type StatisticsCounts = Readonly<Record<Counted, number>> & { readonly lateness: LatenessSeen | null };

export interface StatisticsSeen {
  readonly bucketMs: number;
  /** The time in the log from which on everything is counted. */
  readonly sinceMs: number;
  /** Oldest first, including empty ones. The last one has not ended yet. */
  readonly buckets: readonly (StatisticsCounts & { readonly atMs: number })[];
  readonly total: StatisticsCounts;
  /** The targets with slow answers. */
  readonly slowTargets: readonly SlowTarget[];
}

const nothing = (): Record<Counted, number> => ({
  created: 0,
  fires: 0,
  succeeded: 0,
  failedAttempts: 0,
  deadLetters: 0,
  unknown: 0,
  lostAttempts: 0,
  skips: 0,
});

class Bucket {
  readonly counts = nothing();
  readonly lateness = new Lateness();
  readonly slowAnswers = new SlowAnswers();
  readonly atMs: number;
  constructor(atMs: number) {
    this.atMs = atMs;
  }
  join(other: Bucket): void {
    for (const name of COUNTED) this.counts[name] += other.counts[name];
    this.lateness.join(other.lateness);
    this.slowAnswers.join(other.slowAnswers);
  }
  seen(): StatisticsCounts & { readonly atMs: number } {
    return { atMs: this.atMs, ...this.counts, lateness: this.lateness.seen() };
  }
}

/** The newest buckets of one length. */
class Series {
  readonly #bucketMs: number;
  readonly #count: number;
  #buckets: Bucket[] = [];

  constructor({ bucketMs, buckets }: { readonly bucketMs: number; readonly buckets: number }) {
    this.#bucketMs = bucketMs;
    this.#count = buckets;
  }

  /**
   * The bucket that an instant belongs to: the newest one, or the next. Time in the log goes back only after a clock
   * was set back.
   */
  at(atMs: number): Bucket {
    const beginMs = Math.floor(atMs / this.#bucketMs) * this.#bucketMs;
    const last = this.#buckets.at(-1);
    if (last !== undefined && last.atMs >= beginMs) return last;
    const bucket = new Bucket(beginMs);
    this.#buckets.push(bucket);
    if (this.#buckets.length > this.#count) this.#buckets.shift();
    return bucket;
  }

  /** A clock had run ahead and was put right: what was counted in that future is dropped. */
  setBack(toMs: number): void {
    this.#buckets = this.#buckets.filter(({ atMs }) => atMs <= toMs);
  }

  read(nowMs: number, sinceMs: number): StatisticsSeen {
    const endMs = Math.max(Math.floor(nowMs / this.#bucketMs) * this.#bucketMs, this.#buckets.at(-1)?.atMs ?? 0);
    const known = new Map(this.#buckets.map((bucket) => [bucket.atMs, bucket]));
    const total = new Bucket(0);
    const buckets = Array.from({ length: this.#count }, (_, at) => {
      const beginMs = endMs - (this.#count - 1 - at) * this.#bucketMs;
      const bucket = known.get(beginMs) ?? new Bucket(beginMs);
      total.join(bucket);
      return bucket.seen();
    });
    const { atMs: _, ...sum } = total.seen();
    return { bucketMs: this.#bucketMs, sinceMs, buckets, total: sum, slowTargets: total.slowAnswers.targets() };
  }
}

export class Statistics {
  readonly #entities: Pick<Entities, 'meta' | 'task' | 'execution'>;
  readonly #health: Pick<TargetHealth, 'breakerOf'> | null;
  readonly #series = { hour: new Series(STATISTICS_WINDOWS.hour), day: new Series(STATISTICS_WINDOWS.day) };
  #sinceMs: number;

  constructor(
    entities: Pick<Entities, 'meta' | 'task' | 'execution'>,
    health: Pick<TargetHealth, 'breakerOf'> | null = null,
  ) {
    this.#entities = entities;
    this.#health = health;
    this.#sinceMs = entities.meta().logTimeMs;
  }

  /** Called after the entry was applied to the state. */
  applied(content: EntryContent, results: readonly ApplyResult[]): void {
    // This is the first entry of a new log.
    if (this.#sinceMs === 0) this.#sinceMs = content.atMs;
    const into = [this.#series.hour.at(content.atMs), this.#series.day.at(content.atMs)];
    for (const [at, { events }] of content.pairs.entries()) {
      if (results[at]?.applied !== true) continue;
      for (const event of events) {
        if (event.type === 'ClockJumped' && event.toMs < event.fromMs)
          for (const window of WINDOWS) this.#series[window].setBack(event.toMs);
        this.#count(event, into);
      }
    }
  }

  /** A snapshot replaced the state: nobody counted the entries that led to it. */
  replaced(): void {
    this.#sinceMs = this.#entities.meta().logTimeMs;
  }

  read(window: StatisticsWindow, nowMs: number): StatisticsSeen {
    return this.#series[window].read(nowMs, this.#sinceMs);
  }

  #count(event: TaskEvent, into: readonly Bucket[]): void {
    const counted = countedAs(event);
    if (counted.length === 0) return;
    const lateMs = this.#latenessOf(event);
    const slow = this.#slowAnswerOf(event);
    for (const bucket of into) {
      for (const name of counted) bucket.counts[name] += 1;
      if (lateMs !== null) bucket.lateness.add(lateMs);
      if (slow !== null) bucket.slowAnswers.add(slow.target, slow.tookMs);
    }
  }

  /** A time limit counts like an answer. Jobs do not count, because their end says how long the work took. */
  #slowAnswerOf(event: TaskEvent): { readonly target: string; readonly tookMs: number } | null {
    if (!('startedAtMs' in event) || event.startedAtMs === null) return null;
    const tookMs = event.endedAtMs - event.startedAtMs;
    if (tookMs < SLOW_FROM_MS) return null;
    if (event.status === null && event.error?.endsWith('_timeout') !== true) return null;
    const called = this.#entities.task(event.taskId)?.definition;
    if (called === undefined || called.completion === 'report') return null;
    return { target: parseTargetKeys(effectiveCallbackUrl(called)).origin, tookMs };
  }

  /** How late the first attempt left. Later attempts are meant to be late, and so are runs that waited for their target. */
  #latenessOf(event: TaskEvent): number | null {
    if (!('startedAtMs' in event) || event.startedAtMs === null || event.attempt !== 1) return null;
    const execution = this.#entities.execution(event.taskId, event.run);
    const called = this.#entities.task(event.taskId)?.definition;
    if (execution === undefined || execution.trigger === 'backfill' || called === undefined) return null;
    return (this.#health?.breakerOf(called) ?? null) === null ? event.startedAtMs - execution.scheduledAtMs : null;
  }
}

const NOTHING: readonly Counted[] = [];
const AS: Readonly<Partial<Record<TaskEvent['type'], readonly Counted[]>>> = {
  TaskCreated: ['created'],
  ExecutionClaimed: ['fires'],
  ExecutionSucceeded: ['succeeded'],
  AttemptFailed: ['failedAttempts'],
  ExecutionFailed: ['failedAttempts', 'deadLetters'],
  ExecutionDoubted: ['unknown'],
  AttemptLost: ['lostAttempts'],
  DueTimesSkipped: ['skips'],
};

function countedAs(event: TaskEvent): readonly Counted[] {
  // A run that a person asked for counts as fired with its first claim.
  if (event.type === 'AttemptClaimed') return event.attempt === 1 ? ['fires'] : NOTHING;
  return AS[event.type] ?? NOTHING;
}

/**
 * Counts how late first attempts left, in fixed steps. A percentile is the step within which so many of them stayed.
 */
const LATENESS_BOUNDS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000] as const;

interface LatenessSeen {
  readonly p50Ms: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

class Lateness {
  readonly #counts = new Uint32Array(LATENESS_BOUNDS_MS.length + 1);
  #maxMs = 0;
  #count = 0;

  add(lateMs: number): void {
    // It cannot be early. The clock of that node was behind cluster time.
    const ms = Math.max(0, lateMs);
    const at = LATENESS_BOUNDS_MS.findIndex((bound) => ms <= bound);
    const place = at === -1 ? LATENESS_BOUNDS_MS.length : at;
    this.#counts[place] = (this.#counts[place] ?? 0) + 1;
    this.#maxMs = Math.max(this.#maxMs, ms);
    this.#count += 1;
  }

  join(other: Lateness): void {
    for (const [at, count] of other.#counts.entries()) this.#counts[at] = (this.#counts[at] ?? 0) + count;
    this.#maxMs = Math.max(this.#maxMs, other.#maxMs);
    this.#count += other.#count;
  }

  /** Returns null if there were none. */
  seen(): LatenessSeen | null {
    if (this.#count === 0) return null;
    return { p50Ms: this.#below(0.5), p90Ms: this.#below(0.9), p99Ms: this.#below(0.99), maxMs: this.#maxMs };
  }

  #below(share: number): number {
    const wanted = Math.ceil(this.#count * share);
    let counted = 0;
    for (const [at, count] of this.#counts.entries()) {
      counted += count;
      if (counted >= wanted) return Math.min(LATENESS_BOUNDS_MS[at] ?? this.#maxMs, this.#maxMs);
    }
    return this.#maxMs;
  }
}
