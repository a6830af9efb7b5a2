import { getTargetOrigin } from '../../tasks/callbacks/target-filter.ts';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification-tag.ts';
import type { Incident } from '../api/responses.ts';
import { failuresUrl, limitUrl, runsUrl, targetUrl, taskListUrl } from '../route.ts';

/** Returns the URL of the page that explains an incident. */
export function incidentUrl(incident: Incident): string {
  const { kind, health, target, limit, job, task_count, dead_letters, tasks } = incident;
  const [only] = task_count === 1 ? tasks : [];
  // An incident includes one-time work, which a list by health alone omits.
  const filter = target === null ? { health, jobs: 'true' } : { health, target };
  const tasksHref = only === undefined ? taskListUrl(filter) : `#/tasks/${only.id}`;
  // An outage may cover only a route, which the page of its origin lists.
  const targetHref = target === null ? tasksHref : targetUrl(getTargetOrigin(target));
  switch (kind) {
    case 'missed_deadline':
    case 'namespace_quota':
    case 'queued':
      return tasksHref;
    case 'target_down':
    case 'no_worker':
    case 'target_concurrency':
      return incident.heartbeats_stopped ? tasksHref : targetHref;
    case 'failed_runs':
      if (only !== undefined || job === undefined || target === null) return tasksHref;
      return dead_letters > 0 ? failuresUrl({ target, job }) : runsUrl({ target, job });
    case 'notification_failed':
      return only === undefined ? taskListUrl({ tag: NOTIFICATION_TAG, state: 'failing' }) : tasksHref;
    case 'limit':
      return limit === null ? targetHref : limitUrl(limit);
    case 'node_concurrency':
      return '#/targets';
    case 'scheduling_paused':
      return target === null ? '#/cluster' : '#/jobs';
    case 'no_leader':
    case 'no_sender':
      return '#/cluster';
  }
}

/** Returns the filter for the dead letters of a job incident, or null if no filter selects exactly those. */
export function toDeadLetterFilter({ target, job, error_type, cause }: Incident): Record<string, string> | null {
  if (target === null || job === undefined) return null;
  if (error_type !== undefined) return { origin: target, job, error_type };
  // `timeout` stands for several error codes.
  if (cause === null || cause === 'timeout') return null;
  return { origin: target, job, error_type: '-', reason: cause.replace('HTTP ', '') };
}
