import { destinationOf } from '../callbacks/destination.ts';
import { NOTIFICATION_TAG } from '../notifications/notification-tag.ts';
import type { TaskDefinition } from '../task.ts';
import { getJobType, type NamespacedJob } from './job-type.ts';

/** The job types that the connected workers list in their polls. */
export interface DeclaredJobs {
  isDeclared(app: string, jobType: string): boolean;
}

/**
 * Returns the job type that a worker must accept to get a run of this task. A notification to `xcron://APP/JOB` has
 * the type `JOB` only while a worker declares it. Otherwise the path may be no job, and any worker gets it.
 */
export function getClaimJobType(
  task: NamespacedJob & Partial<Pick<TaskDefinition, 'tags'>>,
  workers: DeclaredJobs | undefined,
): string | null {
  const jobType = getJobType(task);
  if (jobType !== null || task.tags?.includes(NOTIFICATION_TAG) !== true) return jobType;
  const destination = destinationOf(task);
  const [, path] = /^[^/]*\/\/[^/?]+\/([^?]+)/.exec(task.callback.url) ?? [];
  if (destination.kind === 'http' || path === undefined) return null;
  return workers?.isDeclared(destination.app, path) === true ? path : null;
}
