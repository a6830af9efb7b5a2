import { createHistogram } from '../../../lib/collections/histogram.ts';
import { parseWorkerTarget } from '../../../tasks/callbacks/receiver.ts';
import { JobTypeTable } from './job-type-table.ts';

/** A type has 26 series, or 7 KB of a scrape with the longest names. */
const LIMITS = { typesMax: 200, typesPerNamespaceMax: 150, idleMsMax: 26 * 3_600_000 };
const DURATION_BUCKETS_SECONDS = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60, 600];
const WAIT_BUCKETS_SECONDS = [0.1, 1, 10, 60, 600];

/** Prometheus reserves the label `job`, and Kubernetes scrape jobs add `app` and `namespace`. */
function labelJobType(url: string) {
  const { name = '', path = '', namespace } = parseWorkerTarget(url) ?? {};
  return { worker: name, job_type: path.slice(1), task_namespace: namespace ?? '' };
}

const createSeries = (labels: ReturnType<typeof labelJobType>) => ({
  labels,
  outcomes: { succeeded: 0, retried: 0, failed: 0, unknown: 0 },
  durationSeconds: createHistogram(DURATION_BUCKETS_SECONDS),
  waitSeconds: createHistogram(WAIT_BUCKETS_SECONDS),
});
type JobSeries = ReturnType<typeof createSeries>;

/** The Prometheus series of job types. A type keeps its labels while it is in use, so that no counter decreases. */
export class JobMetrics {
  readonly types = new JobTypeTable(LIMITS, (url) => createSeries(labelJobType(url)));
  readonly #overflow = createSeries({ worker: '', job_type: '(overflow)', task_namespace: '' });

  seriesOf(url: string, namespace: string | null, atMs: number): JobSeries {
    return this.types.use(url, namespace, atMs) ?? this.#overflow;
  }

  /** `depths` has the due runs by the URL of their type, and is null on a follower. */
  read(depths: ReadonlyMap<string, number> | null, nowMs: number) {
    const queued = new Map<JobSeries, number>();
    for (const [url, depth] of depths ?? []) {
      const series = this.seriesOf(url, labelJobType(url).task_namespace || null, nowMs);
      queued.set(series, (queued.get(series) ?? 0) + depth);
    }
    const all = [...this.types.entries.values().map(({ value }) => value), this.#overflow];
    return all.map((series) => ({ ...series, depth: depths && (queued.get(series) ?? 0) }));
  }
}
