import { isSuccessResponse } from '../../../tasks/runs/outcome.ts';
import type { CallbackOutcome } from './callback.ts';

/** Cumulative request statistics of one target, since its first request. */
export interface TargetRequestStats {
  /** The origin: scheme, host and port. */
  readonly target: string;
  /** Request counts by result: a successful response, another response, or none. */
  readonly results: Readonly<Record<'succeeded' | 'failed' | 'error', number>>;
  /** The total duration of all requests. */
  readonly seconds: number;
}

interface TargetCounters {
  readonly results: { succeeded: number; failed: number; error: number };
  durationMs: number;
  /** The request count with exponential decay. */
  recentCount: number;
}

/** How many targets the metrics list, and how many targets have request counters. */
export const METRICS_TARGETS_MAX = 100;
export const TRACKED_TARGETS_MAX = 1_000;
/** The recent request counts are halved after this many requests. */
const DECAY_INTERVAL_REQUESTS = 10_000;

/** Counts requests per target, and lists the busiest targets for the metrics. */
export class TargetRequestCounter {
  readonly #byTarget = new Map<string, TargetCounters>();
  /** The targets that were last listed. They are never evicted, so that their counters stay monotonic. */
  #listed: ReadonlySet<string> = new Set();
  #sinceDecay = 0;

  record(target: string, outcome: CallbackOutcome): void {
    if (!('endedAtMs' in outcome)) return;
    const counters = this.#byTarget.get(target) ?? this.#addTarget(target);
    const didRespond = outcome.kind === 'response';
    counters.results[!didRespond ? 'error' : isSuccessResponse(outcome) ? 'succeeded' : 'failed'] += 1;
    // The clock may have been stepped back during the request.
    counters.durationMs += Math.max(0, outcome.endedAtMs - outcome.startedAtMs);
    counters.recentCount += 1;
    this.#sinceDecay += 1;
    if (this.#sinceDecay < DECAY_INTERVAL_REQUESTS) return;
    this.#sinceDecay = 0;
    for (const one of this.#byTarget.values()) one.recentCount /= 2;
  }

  read(): readonly TargetRequestStats[] {
    const busiest = this.#sortByUsage().slice(0, METRICS_TARGETS_MAX);
    this.#listed = new Set(busiest.map(([target]) => target));
    return busiest.map(([target, { results, durationMs }]) => ({
      target,
      results: { ...results },
      seconds: durationMs / 1_000,
    }));
  }

  #addTarget(target: string): TargetCounters {
    if (this.#byTarget.size >= TRACKED_TARGETS_MAX)
      for (const [leastUsed] of this.#sortByUsage().slice(TRACKED_TARGETS_MAX / 2))
        if (!this.#listed.has(leastUsed)) this.#byTarget.delete(leastUsed);
    const counters = { results: { succeeded: 0, failed: 0, error: 0 }, durationMs: 0, recentCount: 0 };
    this.#byTarget.set(target, counters);
    return counters;
  }

  #sortByUsage(): [string, TargetCounters][] {
    return [...this.#byTarget].sort(([, one], [, other]) => other.recentCount - one.recentCount);
  }
}
