import { getNamedInstantMs, isOneTimeJob } from '../jobs/job-type.ts';
import type { TaskDefinition } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import type { RetentionSettings } from './retention-policy.ts';

/** Stands for the cluster's `finished_jobs` in the index of finished jobs, so that a change of it rewrites no row. */
const CLUSTER_JOB_RETENTION = 0;
/** Stands for `finished_http_tasks` likewise. The stored index contains this value. */
const CLUSTER_HTTP_TASK_RETENTION = 1e15;

/**
 * Returns the retention of finished one-time work that may be deleted early, or null if it stays as long as other tasks.
 * The store also leaves out tasks with a failed or unknown run.
 */
export function getEarlyRetentionMs(task: TaskSummary): number | null {
  if (task.finishedAtMs === null) return null;
  const { hasJobRetention, retentionMs = CLUSTER_JOB_RETENTION } = task.definition;
  const isDelivered = hasJobRetention === true && task.state === 'completed' && task.runCount > 0;
  if (isDelivered || mayBeDeletedEarly(task)) return retentionMs;
  const { schedule, key } = task.definition;
  return schedule.kind === 'once' && key === undefined && hasJobRetention !== true ? CLUSTER_HTTP_TASK_RETENTION : null;
}

/** Converts a result of `getEarlyRetentionMs` to an age. Undefined if it stands for a setting that is not set. */
export function resolveEarlyRetentionMs(
  retentionMs: number,
  settings: RetentionSettings | undefined,
): number | undefined {
  if (retentionMs === CLUSTER_JOB_RETENTION) return settings?.finishedJobsMs;
  return retentionMs === CLUSTER_HTTP_TASK_RETENTION ? settings?.finishedHttpTasksMs : retentionMs;
}

/** Gives the notification of a success the retention of its job, if that is deleted early. */
export function inheritJobRetention(notification: TaskDefinition, job: TaskSummary): TaskDefinition {
  if (!mayBeDeletedEarly(job)) return notification;
  const { retentionMs } = job.definition;
  return { ...notification, ...(retentionMs !== undefined && { retentionMs }), hasJobRetention: true };
}

function mayBeDeletedEarly(task: TaskSummary): boolean {
  if (!isOneTimeJob(task)) return false;
  if (task.definition.key === undefined) return true;
  // Without the task, a repeated PUT would start it again, and so would a repeated `at` (J2).
  const remembersInstant = getNamedInstantMs(task) !== null || task.memory?.claimed !== undefined;
  return task.isEnqueued === true && !remembersInstant;
}
