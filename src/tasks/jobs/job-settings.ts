import type { StateMeta } from '../entities.ts';
import type { TaskEvent } from '../evolve/event.ts';
import { DEFAULT_RETRY_POLICY } from '../limits.ts';
import type { LogDecision, Precondition } from '../log/entry.ts';
import { NOTIFICATION_TAG } from '../notifications/notification-tag.ts';
import type { Task, TaskDefinition } from '../task.ts';
import { getClaimJobType } from './claim-job-type.ts';

/**
 * The settings that a worker may declare, by their names in the API. With `tags`, `on_failure` or `on_success`, a
 * `receiver` token could change who sees a job, or make the node send requests and secrets.
 */
export const DECLARED_SETTINGS = {
  retry: 'retry',
  timeout: 'timeoutMs',
  deadline: 'deadlineMs',
  delivery: 'delivery',
  give_up_after: 'giveUpAfterMs',
  limit: 'limit',
  priority: 'priority',
  group_concurrency: 'groupConcurrency',
  retention: 'retentionMs',
} as const;

type Setting = (typeof DECLARED_SETTINGS)[keyof typeof DECLARED_SETTINGS];
const SETTINGS = Object.values(DECLARED_SETTINGS);

/** The settings of a job's definition, as its workers declare them in their polls. */
export type JobSettings = Partial<Pick<TaskDefinition, Setting>> & { readonly job: string };

interface Workers {
  settingsOf(app: string, jobType: string): JobSettings | undefined;
}

/** The other settings are absent if they have their default. */
const DEFAULTS: Omit<JobSettings, 'job'> = { retry: DEFAULT_RETRY_POLICY, delivery: 'at_least_once' };

const isDefault = (settings: Omit<JobSettings, 'job'>, member: Setting): boolean =>
  settings[member] === undefined || JSON.stringify(settings[member]) === JSON.stringify(DEFAULTS[member]);

/** A test notification keeps its single attempt. A notification that has changed is new until its run is claimed. */
const isNewNotification = ({ version, lastScheduledAtMs, definition }: Task): boolean =>
  definition.tags.includes(NOTIFICATION_TAG) &&
  (version === 1 ? isDefault(definition, 'retry') : lastScheduledAtMs === null);

/**
 * Gives a job that was enqueued without its definition, or a notification that names a job, the settings that the
 * job's workers declare. Returns null if there are none to take. This precedes a claim, because only then is every
 * leader sure to know a worker of that job.
 */
export function decideJobSettings(
  task: Task,
  app: string,
  workers: Workers | undefined,
  meta: StateMeta,
): LogDecision | null {
  if (task.definition.givenSettings === undefined && !isNewNotification(task)) return null;
  // Only the jobs that have settings matter here, whether or not their worker lists its job types.
  const jobType = getClaimJobType(task.definition, { isDeclared: () => true });
  const declared = jobType === null ? undefined : workers?.settingsOf(app, jobType);
  if (declared === undefined) return null;
  const { taskId, version, nextAtMs, memory = {} } = task;
  const { givenSettings = [], ...own } = task.definition;
  const changed = SETTINGS.filter((member) => {
    if (isDefault(declared, member) || givenSettings.includes(member) || !isDefault(own, member)) return false;
    if (member === 'limit') return Object.hasOwn(meta.limits ?? {}, declared.limit ?? '');
    return member !== 'groupConcurrency' || own.completion === undefined;
  }).sort();
  if (changed.length === 0) return null;
  const definition = { ...own, ...Object.fromEntries(changed.map((member) => [member, declared[member]])) };
  const requires: Precondition[] = [{ type: 'task-version', taskId, version }];
  if (nextAtMs !== null) requires.push({ type: 'task-due', taskId, dueAtMs: nextAtMs });
  const events: TaskEvent[] = [{ type: 'TaskUpdated', taskId, definition, nextAtMs, changed }];
  // An update clears this flag, without which a job with a key would outlast its `retention`.
  if (task.isEnqueued === true) events.push({ type: 'JobEnqueued', taskId, memory });
  return { requires, events, by: 'schedule' };
}
