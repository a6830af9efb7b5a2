import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import { getTargetOrigin } from '../../tasks/callbacks/target-filter.ts';
import { NOTIFICATION_TAG } from '../../tasks/notifications/notification-tag.ts';
import type { Incident } from '../api/responses.ts';
import {
  EMPTY_RUN_FILTER,
  failuresUrl,
  limitUrl,
  type RunListFilter,
  runsUrl,
  targetUrl,
  taskListUrl,
} from '../route.ts';
import { FAILING_STATES } from '../runs/run-query.ts';

/** Returns the URL of the page that explains an incident. */
export function incidentUrl(incident: Incident): string {
  const { kind, health, target, limit, task_count, dead_letters, tasks } = incident;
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
      if (incident.outcome_unknown) return failuresUrl(toRunFilter(incident));
      if (only !== undefined || target === null) return tasksHref;
      return dead_letters === task_count
        ? failuresUrl(toDeadLetterFilter(incident))
        : runsUrl({ ...toRunFilter(incident), state: FAILING_STATES });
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

/** Returns the filter that selects the runs of a `failed_runs` incident, whatever their age. */
function toRunFilter({ target, job, reason = '', error_type }: Incident): RunListFilter {
  const filter = { ...EMPTY_RUN_FILTER, target: target ?? '' };
  if (parseWorkerTarget(target) === null && job === undefined) return { ...filter, reason };
  return { ...filter, job: job ?? '-', ...(error_type === undefined ? { reason, error_type: '-' } : { error_type }) };
}

/** `since` is by the sender's clock, which may be ahead of the leader's that dates a dead letter. */
const CLOCK_SKEW_MS = 1_000;

/** Omits the dead letters from before the incident, which a success has followed. */
export const toDeadLetterFilter = (incident: Incident): RunListFilter => ({
  ...toRunFilter(incident),
  task: incident.task_count === 1 ? (incident.tasks[0]?.id ?? '') : '',
  from: new Date(Date.parse(incident.since) - CLOCK_SKEW_MS).toISOString(),
});

/** Incidents with these reasons differ in the upstream task or in the relay's reply, which no filter selects. */
const SHARED_REASONS: readonly string[] = ['upstream_missing', 'mail_rejected', 'mail_deferred'];

/** Whether `toDeadLetterFilter` omits the dead letters of all other incidents. */
export const hasOwnFilter = ({ task_count, target, reason }: Incident): boolean =>
  task_count === 1 || (target !== null && reason !== undefined && !SHARED_REASONS.includes(reason));
