import type { Clock } from '../../../lib/base/clock.ts';
import type { HistorySize } from '../../../store/disk-rule.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { TaskId } from '../../../tasks/task.ts';

/** Estimates the finished work that may be deleted early, as of the last flush. */
export type HistoryEstimator = (usedBytes: number) => Promise<HistorySize>;
type HistorySource = Pick<Projection, 'sampleFinishedJobs' | 'measureTasks'>;

/** One query counts this many entries of the index, and the next measures this many of their tasks. */
const PAGE_TASKS = 100_000;
const SAMPLED_TASKS = 500;
/** The estimate of several pages is reused for this long, unless the size of the state changes by this share. */
const REUSE_MS = 600_000;
const REUSE_SHARE = 0.01;
/** What a finished task takes in indexes and page overhead, besides its rows. */
export const TASK_OVERHEAD_BYTES = 400;

export function createHistoryEstimator(source: HistorySource, clock: Pick<Clock, 'monotonicMs'>): HistoryEstimator {
  let last = { history: { bytes: 0, tasks: 0 }, usedBytes: 0, atMs: 0 };
  return async (usedBytes) => {
    const atMs = clock.monotonicMs();
    const isCurrent = atMs - last.atMs < REUSE_MS && Math.abs(usedBytes - last.usedBytes) < usedBytes * REUSE_SHARE;
    if (last.history.tasks < PAGE_TASKS || !isCurrent) last = { history: await sampleHistory(source), usedBytes, atMs };
    return last.history;
  };
}

async function sampleHistory(source: HistorySource): Promise<HistorySize> {
  const history = { bytes: 0, tasks: 0 };
  for (let after: TaskId | null = null; ;) {
    const { count, taskIds } = await source.sampleFinishedJobs(after, PAGE_TASKS, SAMPLED_TASKS);
    const sizes = await source.measureTasks(taskIds);
    for (const bytes of sizes) history.bytes += ((bytes + TASK_OVERHEAD_BYTES) * count) / sizes.length;
    history.tasks += count;
    if (count < PAGE_TASKS) return history;
    after = taskIds.at(-1) as TaskId;
  }
}
