import { NOTIFICATION_TAG } from '../../tasks/notification.ts';
import type { QueryParams } from '../api/client.ts';
import type { RunListFilter } from '../route.ts';

/** Converts the filter in the page URL to the query of `GET /v1/executions`. */
export function toRunQuery({ task, notifications, ...filter }: RunListFilter, namespace: string): QueryParams {
  // A link to the runs of one task must work for a notification task too, and in any selected namespace.
  if (task !== '') return { ...filter, task_id: task };
  const showsNotifications = notifications === 'true' || filter.tag === NOTIFICATION_TAG;
  return { ...filter, namespace, notifications: showsNotifications ? '' : 'false' };
}

export const isValidTargetFilter = (target: string): boolean =>
  target === '' || (/^(https?|xcron):\/\/./i.test(target) && URL.canParse(target));
