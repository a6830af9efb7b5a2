import type { ProjectionPage } from '../../../store/state/positions.ts';
import { getTaskComparator, type TaskFilter } from '../../../store/state/task-filter.ts';
import { isInScope } from '../../../tasks/access/access-scope.ts';
import type { JobState } from '../../../tasks/jobs/job-state.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { defineRead, type PageParams, type ReadContext } from './definition.ts';
import { narrowFilter } from './scope-rules.ts';
import { type JobView, readJobView } from './task-views.ts';

interface JobPageParams extends PageParams<TaskId> {
  readonly filter: TaskFilter;
  readonly state: JobState | undefined;
}

const SCHEDULED: TaskFilter = { state: 'scheduled' };
const PAUSED: TaskFilter = { state: 'paused' };
const UNSUCCESSFUL: readonly TaskFilter[] = [
  { state: 'completed', skipsSucceeded: true },
  { state: 'cancelled', skipsSucceeded: true },
];

/** The ranges of tasks that contain all jobs in a state. Those of unfinished jobs pass over no finished one. */
const TASK_RANGES: Record<JobState, readonly TaskFilter[]> = {
  scheduled: [SCHEDULED],
  queued: [SCHEDULED],
  retrying: [SCHEDULED],
  running: [SCHEDULED, PAUSED],
  paused: [PAUSED],
  succeeded: [{ state: 'completed' }, { state: 'cancelled' }],
  failed: UNSUCCESSFUL.map((range) => ({ ...range, needsOnly: 'failed' })),
  cancelled: UNSUCCESSFUL,
};

/** Reads of jobs with their derived state. They load no payloads. */
export const JOB_VIEW_READS = {
  job: defineRead({
    async query({ taskId, run }: { taskId: TaskId; run?: number | undefined }, context: ReadContext) {
      const task = await context.projection.readTaskSummary(taskId);
      return task && readJobView(task, context, run);
    },
    async scope(params, scope, query) {
      const job = await query(params);
      return job && isInScope(job.task, scope) ? job : undefined;
    },
  }),

  /** Scans one step of each range for up to `limit` tasks, and returns the jobs among them that have the state. */
  jobs: defineRead({
    async query(params: JobPageParams, context: ReadContext): Promise<ProjectionPage<JobView, TaskId>> {
      const { filter, state, after, limit } = params;
      const ranges = state === undefined ? [{}] : TASK_RANGES[state];
      const pages = await Promise.all(
        ranges.map((range) => context.projection.scanTaskSummaries({ ...filter, ...range }, after, limit)),
      );
      const compare = getTaskComparator(filter);
      const [through = null] = pages.flatMap((page) => page.through ?? []).sort(compare);
      // A task that changes between the reads is in both.
      const found = new Map(pages.flatMap(({ rows }) => rows).map((task) => [task.taskId, task]));
      const tasks = [...found.values()].filter(({ taskId }) => through === null || compare(taskId, through) <= 0);
      tasks.sort((one, other) => compare(one.taskId, other.taskId));
      const jobs = await Promise.all(tasks.map((task) => readJobView(task, context)));
      const rows = jobs.filter((job) => job !== undefined).filter((job) => job.state === (state ?? job.state));
      return { rows, through };
    },
    scope: narrowFilter,
    isList: true,
  }),
};
