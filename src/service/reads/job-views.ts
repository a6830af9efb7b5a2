import type { ProjectionPage } from '../../store/state/positions.ts';
import { getTaskComparator, type TaskFilter } from '../../store/state/task-filter.ts';
import { isInScope } from '../../tasks/access/access-scope.ts';
import type { JobState } from '../../tasks/jobs/job-state.ts';
import type { TaskId, TaskState } from '../../tasks/task.ts';
import { defineRead, type PageParams, type ReadContext } from './definition.ts';
import { narrowFilter } from './scope-rules.ts';
import { type JobView, readJobView } from './task-views.ts';

interface JobPageParams extends PageParams<TaskId> {
  readonly filter: TaskFilter;
  readonly state: JobState | undefined;
}

/** The task states in which an unfinished job can be. Their index has no finished job. */
const TASK_STATES: Partial<Record<JobState, readonly TaskState[]>> = {
  scheduled: ['scheduled'],
  queued: ['scheduled'],
  retrying: ['scheduled'],
  running: ['scheduled', 'paused'],
  paused: ['paused'],
};

/** Reads of jobs with their derived state. They load no payloads. */
export const JOB_VIEW_READS = {
  job: defineRead({
    async query({ taskId, run }: { taskId: TaskId; run?: number | undefined }, context: ReadContext) {
      const [task] = await context.projection.readTaskSummaries([taskId]);
      return task && readJobView(task, context, run);
    },
    async scope(params, scope, query) {
      const job = await query(params);
      return job && isInScope(job.task, scope) ? job : undefined;
    },
  }),

  /** Examines `limit` tasks that match the filter, and returns the jobs among them that have the state. */
  jobs: defineRead({
    async query(params: JobPageParams, context: ReadContext): Promise<ProjectionPage<JobView, TaskId>> {
      const { filter, state, after, limit } = params;
      const ranges = (state && TASK_STATES[state])?.map((one) => ({ state: one, usesStateIndex: true })) ?? [{}];
      const reads = ranges.map((range) =>
        context.projection.listTasks({ ...filter, ...range, omitsPayloads: true }, after, limit, context.signal),
      );
      // A task that is paused between the reads is in both.
      const found = new Map((await Promise.all(reads)).flat().map((task) => [task.taskId, task]));
      const compare = getTaskComparator(filter);
      const tasks = [...found.values()].sort((one, other) => compare(one.taskId, other.taskId)).slice(0, limit);
      const jobs = await Promise.all(tasks.map((task) => readJobView(task, context)));
      const rows = jobs.filter((job) => job !== undefined).filter((job) => job.state === (state ?? job.state));
      return { rows, through: tasks[limit - 1]?.taskId ?? null };
    },
    scope: narrowFilter,
    isList: true,
  }),
};
