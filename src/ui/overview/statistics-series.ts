import { HOUR_MS } from '../../lib/base/time-units.ts';
import type { CountsResponse, StatisticsResponse } from '../api/responses.ts';
import { formatStartTime } from '../components/relative-time.ts';

/** Prepares the statistics of a node for the figures and charts of the overview page. */

/** Each time range, and the window of `GET /v1/stats` that contains it. */
export const STATISTICS_RANGES = {
  '15 min': { window: 'hour', durationMs: HOUR_MS / 4 },
  '1 h': { window: 'hour', durationMs: HOUR_MS },
  '6 h': { window: 'day', durationMs: 6 * HOUR_MS },
  '24 h': { window: 'day', durationMs: 24 * HOUR_MS },
} as const;
export type StatisticsRange = keyof typeof STATISTICS_RANGES;

/** Returns one hour, or 15 minutes if the node has started within them. */
export const chooseDefaultRange = ({ since }: StatisticsResponse, nowMs: number): StatisticsRange =>
  nowMs - Date.parse(since) < STATISTICS_RANGES['15 min'].durationMs ? '15 min' : '1 h';

const BUCKET_MS = { hour: 30_000, day: 600_000 } as const;

export interface StatisticsSeries {
  readonly bucketMs: number;
  readonly timesMs: readonly number[];
  /** The counts of each bucket, or null if the node was not counting at that time. */
  readonly counts: readonly (CountsResponse | null)[];
}

/**
 * Returns the buckets of a time range. The node reports zeros from before its start, and from after `knownUntilMs`,
 * when it lost its leader. These buckets become gaps.
 */
export function selectSeries(stats: StatisticsResponse, durationMs: number, knownUntilMs: number): StatisticsSeries {
  const bucketMs = BUCKET_MS[stats.window];
  const sinceMs = Date.parse(stats.since);
  const buckets = stats.buckets.slice(-Math.ceil(durationMs / bucketMs));
  return {
    bucketMs,
    timesMs: buckets.map(({ at }) => Date.parse(at)),
    counts: buckets.map((bucket) => {
      const atMs = Date.parse(bucket.at);
      return atMs + bucketMs > sinceMs && atMs <= knownUntilMs ? bucket : null;
    }),
  };
}

/** Names the period of the totals. It is shorter than the window if the node has started since. */
export function formatStatisticsPeriod({ window, since, buckets }: StatisticsResponse, nowMs: number): string {
  const sinceMs = Date.parse(since);
  if (sinceMs > Date.parse(buckets[0]?.at ?? since)) return `since ${formatStartTime(sinceMs, nowMs)}`;
  return window === 'hour' ? 'last hour' : 'last 24 h';
}

/** Returns the share of finished runs that succeeded, or null if none has finished. It never rounds up to 100. */
export function formatSuccessRate({ succeeded, dead_letters, unknown }: CountsResponse): string | null {
  const finished = succeeded + dead_letters + unknown;
  return finished === 0 ? null : `${Math.floor((1_000 * succeeded) / finished) / 10} %`;
}
