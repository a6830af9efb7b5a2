import { NOTIFICATION_TAG } from '../../tasks/notifications/notification.ts';
import type { QueryParams } from '../api/client.ts';
import type { RunListFilter } from '../route.ts';

export const IN_PROGRESS_STATES = 'attempting,running,waiting';
/** The API has no such state, so the page requests the runs in progress and keeps those whose `queued` is set. */
export const QUEUED_STATE = 'queued';

export const showsNotifications = ({ notifications, tag }: RunListFilter): boolean =>
  notifications === 'true' || tag === NOTIFICATION_TAG;

/** Converts the filter in the page URL to the query of `GET /v1/executions`. */
export function toRunQuery(filter: RunListFilter, namespace: string): QueryParams {
  const { task, state, tag, target, from, to } = filter;
  const shared = { state: state === QUEUED_STATE ? IN_PROGRESS_STATES : state, tag, target, from, to };
  // A link to the runs of one task must work for a notification task too, and in any selected namespace.
  if (task !== '') return { ...shared, task_id: task };
  return { ...shared, namespace, notifications: showsNotifications(filter) ? '' : 'false' };
}

export const isValidTargetFilter = (target: string): boolean =>
  target === '' || (/^(https?|xcron):\/\/./i.test(target) && URL.canParse(target));
