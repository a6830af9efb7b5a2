import { RequestHistogram } from '../request-histogram.ts';
import { JobTypeTable } from './job-type-table.ts';

export const ACTIVITY_STEP_MS = 60_000;
const WINDOW_STEPS = 15;
export const ACTIVITY_WINDOW_MS = WINDOW_STEPS * ACTIVITY_STEP_MS;
const RATE_STEPS = 5;
const LIMITS = { typesMax: 2_000, typesPerNamespaceMax: 1_000, idleMsMax: 2 * ACTIVITY_WINDOW_MS };

type JobOutcome = 'succeeded' | 'retried' | 'failed' | 'unknown';

interface Step {
  readonly index: number;
  readonly attempts: RequestHistogram;
  finished: number;
}

/** The results of each job type in the current and the previous window. */
export class JobActivity {
  readonly types = new JobTypeTable(LIMITS, (_url, sinceMs) => ({ sinceMs, steps: [] as Step[] }));

  add(url: string, namespace: string | null, atMs: number, outcome: JobOutcome, durationMs: number | null): void {
    const type = this.types.use(url, namespace, atMs);
    if (type === null) return;
    const index = Math.floor(atMs / ACTIVITY_STEP_MS);
    let step = type.steps.at(-1);
    if (step?.index !== index) {
      step = { index, attempts: new RequestHistogram(), finished: 0 };
      type.steps = [...type.steps.filter((one) => one.index < index && one.index > index - 2 * WINDOW_STEPS), step];
    }
    step.attempts.add(durationMs, outcome !== 'succeeded');
    if (outcome !== 'retried') step.finished += 1;
  }

  /** Returns null if the type is not counted, because there are too many. */
  read(url: string, namespace: string | null, nowMs: number) {
    const type = this.types.entries.get(url)?.value;
    if (type === undefined && !this.types.hasRoom(namespace)) return null;
    const last = Math.floor(nowMs / ACTIVITY_STEP_MS);
    const steps = new Map(type?.steps.map((step) => [step.index, step]));
    const listWindow = (end: number) => Array.from({ length: WINDOW_STEPS }, (_, at) => steps.get(end - at)).reverse();
    const summarize = (end: number) =>
      RequestHistogram.summarize(listWindow(end).flatMap((one) => one?.attempts ?? []));
    const finished = listWindow(last).map((step) => step?.finished ?? 0);
    const { requests, failures, p95Ms } = summarize(last);
    const rateMs = nowMs - Math.max(type?.sinceMs ?? 0, (last - RATE_STEPS + 1) * ACTIVITY_STEP_MS);
    const recent = finished.slice(-RATE_STEPS).reduce((sum, count) => sum + count);
    return {
      finished,
      // The first few runs of a type are not extrapolated to a minute.
      ratePerMinute: recent / Math.max(1, rateMs / 60_000),
      p95Ms,
      previousP95Ms: summarize(last - WINDOW_STEPS).p95Ms,
      failureShare: requests === 0 ? null : failures / requests,
    };
  }
}
