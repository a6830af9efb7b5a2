import { type DeclaredJobs, getClaimJobType } from '../jobs/claim-job-type.ts';
import { DEFAULT_RETRY_POLICY } from '../limits.ts';
import type { LogDecision } from '../log/entry.ts';
import type { Task, TaskDefinition } from '../task.ts';
import { NOTIFICATION_TAG } from './notification-tag.ts';

/** The settings of a job's definition, as its workers declare them in their polls. */
export type JobSettings = Pick<TaskDefinition, 'retry' | 'timeoutMs'> & { readonly job: string };

interface Workers extends DeclaredJobs {
  settingsOf(app: string, jobType: string): JobSettings | undefined;
}

/**
 * Gives a notification the settings of the job that it names, or returns null if it needs none. This precedes its first
 * claim, because only then is every leader sure to know a worker of that job.
 */
export function decideJobSettings(task: Task, app: string, workers: Workers | undefined): LogDecision | null {
  const { taskId, version, nextAtMs, definition } = task;
  if (version > 1 || nextAtMs === null || !definition.tags.includes(NOTIFICATION_TAG)) return null;
  const jobType = getClaimJobType(definition, workers);
  const declared = jobType === null ? undefined : workers?.settingsOf(app, jobType);
  // A test notification keeps its single attempt.
  if (declared === undefined || definition.retry.attempts !== DEFAULT_RETRY_POLICY.attempts) return null;
  const { job: _, ...settings } = declared;
  return {
    requires: [
      { type: 'task-version', taskId, version },
      { type: 'task-due', taskId, dueAtMs: nextAtMs },
    ],
    events: [{ type: 'TaskUpdated', taskId, definition: { ...definition, ...settings }, nextAtMs }],
    by: 'schedule',
  };
}
