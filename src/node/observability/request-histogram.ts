export interface RequestSummary {
  readonly requests: number;
  readonly failures: number;
  /** The latencies are null if no request had one. */
  readonly p50Ms: number | null;
  readonly p95Ms: number | null;
  readonly p99Ms: number | null;
  readonly maxMs: number | null;
}

/** Each bucket's upper bound is 9 % above the previous one. */
const BUCKETS_PER_DOUBLING = 8;

/** Counts requests, with their latencies in sparse exponential buckets. */
export class RequestHistogram {
  readonly #buckets = new Map<number, number>();
  #requests = 0;
  #failures = 0;
  #measured = 0;
  #maxMs = 0;

  add(latencyMs: number | null, isFailure: boolean): void {
    this.#requests += 1;
    this.#failures += Number(isFailure);
    if (latencyMs === null) return;
    const bucket = Math.ceil(BUCKETS_PER_DOUBLING * Math.log2(Math.max(1, latencyMs)));
    this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? 0) + 1);
    this.#measured += 1;
    this.#maxMs = Math.max(this.#maxMs, latencyMs);
  }

  /** Summarizes several histograms as one. A percentile is the upper bound of its bucket, or the maximum if lower. */
  static summarize(histograms: readonly RequestHistogram[]): RequestSummary {
    const counts = new Map<number, number>();
    let requests = 0;
    let failures = 0;
    let measured = 0;
    let maxMs = 0;
    for (const histogram of histograms) {
      requests += histogram.#requests;
      failures += histogram.#failures;
      measured += histogram.#measured;
      maxMs = Math.max(maxMs, histogram.#maxMs);
      for (const [bucket, count] of histogram.#buckets) counts.set(bucket, (counts.get(bucket) ?? 0) + count);
    }
    const buckets = [...counts].sort(([one], [other]) => one - other);
    const percentile = (share: number): number | null => {
      let remaining = Math.ceil(share * measured);
      for (const [bucket, count] of buckets) {
        remaining -= count;
        if (remaining <= 0) return Math.min(maxMs, Math.floor(2 ** (bucket / BUCKETS_PER_DOUBLING)));
      }
      return null;
    };
    return {
      requests,
      failures,
      p50Ms: percentile(0.5),
      p95Ms: percentile(0.95),
      p99Ms: percentile(0.99),
      maxMs: measured === 0 ? null : maxMs,
    };
  }
}
