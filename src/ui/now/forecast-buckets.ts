import type { ForecastResponse } from '../api/responses.ts';

const MINUTE_MS = 60_000;
const PEAK_MINUTES_MAX = 5;

export interface ForecastBucket {
  readonly atMs: number;
  /** The number of runs in the bucket's busiest minute, which starts at `busiestMs`. */
  readonly peakRuns: number;
  readonly busiestMs: number;
  readonly runs: number;
}

/**
 * Groups the forecast's minutes into one bucket per chart bar. The busiest minute of a bucket sets the bar's height.
 */
export function bucketForecast(
  { from, minutes }: ForecastResponse,
  minutesPerBucket: number,
): readonly ForecastBucket[] {
  const fromMs = Date.parse(from);
  return Array.from({ length: Math.ceil(minutes.length / minutesPerBucket) }, (_, at) => {
    const start = at * minutesPerBucket;
    const counts = minutes.slice(start, start + minutesPerBucket);
    const peakRuns = Math.max(...counts);
    return {
      atMs: fromMs + start * MINUTE_MS,
      peakRuns,
      busiestMs: fromMs + (start + counts.indexOf(peakRuns)) * MINUTE_MS,
      runs: counts.reduce((sum, runs) => sum + runs, 0),
    };
  });
}

/** The percentile of runs per minute that counts as normal load. */
const BASELINE_PERCENTILE = 95;
/** A peak must exceed the baseline by this factor: a minute with 70 runs is no peak if others have 68. */
const PEAK_FACTOR = 1.25;

/** Returns the minutes with clearly more runs than the baseline, busiest first. */
export function findPeakMinutes({
  from,
  minutes,
}: ForecastResponse): readonly { readonly atMs: number; readonly runs: number }[] {
  const sorted = minutes.toSorted((one, other) => one - other);
  const baseline = sorted[Math.floor((minutes.length * BASELINE_PERCENTILE) / 100)] ?? 0;
  const fromMs = Date.parse(from);
  return minutes
    .map((runs, minute) => ({ atMs: fromMs + minute * MINUTE_MS, runs }))
    .filter(({ runs }) => runs > Math.max(1, baseline * PEAK_FACTOR))
    .toSorted((one, other) => other.runs - one.runs || one.atMs - other.atMs)
    .slice(0, PEAK_MINUTES_MAX);
}
