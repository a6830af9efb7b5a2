export interface Histogram {
  readonly buckets: readonly { readonly le: number; readonly count: number }[];
  readonly sum: number;
  readonly count: number;
}

/**
 * A histogram with cumulative Prometheus buckets. It uses no library, so that an observation takes only nanoseconds.
 */
export interface HistogramRecorder {
  observe(value: number): void;
  read(): Histogram;
}

export function createHistogram(bounds: readonly number[]): HistogramRecorder {
  const counts = new Array<number>(bounds.length + 1).fill(0);
  let sum = 0;
  let count = 0;
  return {
    observe(value) {
      let bucket = 0;
      while (bucket < bounds.length && value > (bounds[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1;
      counts[bucket] = (counts[bucket] ?? 0) + 1;
      sum += value;
      count += 1;
    },
    read() {
      let cumulative = 0;
      const buckets = bounds.map((le, bucket) => {
        cumulative += counts[bucket] ?? 0;
        return { le, count: cumulative };
      });
      return { buckets, sum, count };
    },
  };
}

export const FSYNC_BUCKETS_SECONDS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1];
