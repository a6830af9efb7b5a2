import { isOneTimeJob } from './jobs/job-type.ts';
import type { TaskSummary } from './task-summary.ts';

/** A recurring job is a schedule. A one-time task without a job type counts as an HTTP task. */
export const TASK_KINDS = ['schedule', 'one_time_job', 'one_time_http'] as const;
export type TaskKind = (typeof TASK_KINDS)[number];

export function getTaskKind(task: Pick<TaskSummary, 'definition'>): TaskKind {
  if (task.definition.schedule.kind !== 'once') return 'schedule';
  return isOneTimeJob(task) ? 'one_time_job' : 'one_time_http';
}

export const mapTaskKinds = <Value>(toValue: (kind: TaskKind) => Value): Readonly<Record<TaskKind, Value>> => ({
  schedule: toValue('schedule'),
  one_time_job: toValue('one_time_job'),
  one_time_http: toValue('one_time_http'),
});
