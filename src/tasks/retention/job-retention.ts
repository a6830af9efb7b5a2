import { getNamedInstantMs, isOneTimeJob } from '../jobs/job-type.ts';
import type { TaskDefinition } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';

/** Stands for the cluster's `finished_jobs` in the index of finished jobs, so that a change of it rewrites no row. */
export const CLUSTER_JOB_RETENTION = 0;

/**
 * Returns the retention of a finished job or its delivered notification, or null if it stays as long as other tasks.
 * The store also leaves out tasks with a failed or unknown run.
 */
export function getJobRetentionMs(task: TaskSummary): number | null {
  if (task.finishedAtMs === null) return null;
  const { hasJobRetention, retentionMs = CLUSTER_JOB_RETENTION } = task.definition;
  const isDelivered = hasJobRetention === true && task.state === 'completed' && task.runCount > 0;
  return isDelivered || mayBeDeletedEarly(task) ? retentionMs : null;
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
