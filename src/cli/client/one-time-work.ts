import { toQueryString } from '../../lib/text/query-string.ts';
import { HEALTH_STATES } from '../../tasks/health/health-states.ts';
import type { ApiClient } from './api-client.ts';
import type { ReceivedFrom } from './received.ts';

/** On a terminal, one-time work is summed below the schedules. */

type KindCounts = NonNullable<ReceivedFrom<'readHealth'>['kinds']>['schedules'];

/** Up to this many one-time HTTP tasks are listed singly, so that a first task is seen. */
export const ONE_TIME_TASKS_SHOWN_MAX = 20;

export const KIND_LABELS = {
  schedules: 'Schedules',
  one_time_jobs: 'One-time jobs',
  one_time_http: 'One-time HTTP tasks',
} as const;

export const fetchHealth = (client: ApiClient) =>
  client.send({
    route: 'readHealth',
    method: 'GET',
    path: `/v1/health${toQueryString({ namespace: client.namespace ?? undefined })}`,
    expectedField: 'incidents',
  });

export function formatHealthCounts(label: string, counts: KindCounts): string {
  const isPartial = counts?.truncated === true;
  // The tasks that the node has not examined count as healthy.
  const parts = HEALTH_STATES.map(
    (state) => `${counts?.[state] ?? '-'} ${isPartial && state === 'healthy' ? 'healthy or not checked' : state}`,
  );
  return `${label}: ${parts.join(' · ')}`;
}
