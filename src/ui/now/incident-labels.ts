import { NOTIFICATION_TAG } from '../../tasks/notifications/notification.ts';
import type { Incident } from '../api/responses.ts';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { pluralize } from '../components/numbers.ts';
import { formatTarget } from '../resources/resource-labels.ts';
import { failuresUrl, limitUrl, targetUrl, taskListUrl } from '../route.ts';
import { describeFailureReason } from '../tasks/run-labels.ts';

export interface IncidentLabel {
  /** Names the cause. */
  readonly title: string;
  /** The page that explains the cause. */
  readonly href: string;
}

export function describeIncident({ kind, health, target, limit, cause, task_count, tasks }: Incident): IncidentLabel {
  const [only] = task_count === 1 ? tasks : [];
  const tasksHref = only === undefined ? taskListUrl({ health, target: target ?? '' }) : `#/tasks/${only.id}`;
  const name = target === null ? 'the target' : formatTarget(target);
  // An outage may cover only a route, which the page of its origin lists.
  const targetHref = target === null ? tasksHref : targetUrl(target.split('/', 3).join('/'));
  const reason =
    cause === null ? '' : ` (${/^HTTP \d+$|^timeout$/.test(cause) ? cause : describeFailureReason(cause)})`;
  switch (kind) {
    case 'missed_deadline': {
      const subject = only === undefined ? pluralize(task_count, 'task', 'tasks') : isolateBidi(formatTaskLabel(only));
      return { title: `Success deadline missed: ${subject}`, href: tasksHref };
    }
    case 'target_down':
      return { title: `Target down: ${name}${reason}`, href: targetHref };
    case 'no_worker':
      return { title: `No worker connected: ${name}`, href: targetHref };
    case 'failed_runs':
      // A run that is still being retried is not a dead letter, so the Failures page may not list it.
      return { title: `Runs failing: ${name}${reason}`, href: tasksHref };
    case 'notification_failed':
      return {
        title: `Notification not delivered: ${name}${reason}`,
        href: only === undefined ? taskListUrl({ tag: NOTIFICATION_TAG, state: 'failing' }) : tasksHref,
      };
    case 'limit':
      return limit === null
        ? { title: 'Queued behind a rate limit', href: targetHref }
        : { title: `Queued behind limit ${limit}`, href: limitUrl(limit) };
    case 'target_concurrency':
      return { title: `Concurrency limit reached: ${name}`, href: targetHref };
    case 'namespace_quota':
      return { title: 'Queued behind the in-flight quota of a namespace', href: tasksHref };
    case 'node_concurrency':
      return { title: 'All slots of the nodes are in use', href: '#/targets' };
    case 'scheduling_paused':
      if (target !== null) return { title: `Jobs paused: ${name}`, href: targetHref };
      return { title: 'All scheduling is paused', href: '#/cluster' };
    case 'no_leader':
      return { title: 'The cluster has no leader', href: '#/cluster' };
    case 'no_sender':
      return { title: 'No node is available to send callbacks', href: '#/cluster' };
    case 'queued':
      return { title: 'Runs are late, and the cause is not known', href: tasksHref };
  }
}

/** Returns the URL of the dead letters that an incident may have left, or null if it leaves none. */
export const findDeadLettersUrl = ({ kind, target }: Incident): string | null =>
  kind === 'failed_runs' && target !== null ? failuresUrl({ target }) : null;
