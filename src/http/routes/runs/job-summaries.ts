import type { Reader } from '../../../service/reads/dispatcher.ts';
import type { Execution } from '../../../tasks/execution.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { type ApiError, unavailableError } from '../../responses/api-error.ts';
import { toJobIdentity, toJobSummary } from '../../responses/job-summary.ts';
import { RawJson } from '../../responses/raw-json.ts';

export interface ListedRun {
  readonly task: TaskSummary;
  readonly execution: Execution | undefined;
}

/** Returns the `job` field of each run. It previews the payload, so the jobs are loaded one batch at a time. */
export async function readJobSummaries(
  node: Reader,
  runs: readonly ListedRun[],
  signal: AbortSignal | undefined,
): Promise<readonly (RawJson | undefined)[] | ApiError> {
  const jobRuns = runs.filter(({ task }) => toJobIdentity(task) !== undefined);
  const runsByTask = Map.groupBy(jobRuns, ({ task }) => task.taskId);
  const summaries = new Map<ListedRun, RawJson>();
  let tasks = [...new Map(jobRuns.map(({ task }) => [task.taskId, task])).values()];
  while (tasks.length > 0) {
    const read = await node.read('wholeTasks', { filter: {}, tasks }, { consistency: 'stale', signal });
    if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
    const { rows, through } = read.value;
    for (const task of rows)
      for (const run of runsByTask.get(task.taskId) ?? []) {
        const summary = toJobSummary(task, run.execution);
        // A slice of a string retains the whole string, so the preview is serialized at once.
        if (summary !== undefined) summaries.set(run, new RawJson(JSON.stringify(summary)));
      }
    tasks = through === null ? [] : tasks.slice(tasks.findIndex(({ taskId }) => taskId === through) + 1);
  }
  return runs.map((run) => summaries.get(run));
}
