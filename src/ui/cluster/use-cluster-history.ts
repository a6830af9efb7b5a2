import { useEffect } from 'preact/hooks';
import type { ClusterHistoryResponse } from '../api/responses.ts';
import { type FetchState, useFetch } from '../api/use-fetch.ts';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';

/** Polling covers tokens whose event stream has no cluster events. */
const REFRESH_INTERVAL_MS = 30_000;
/** Members report the causes of a downtime shortly after an election or their return, and no event announces that. */
const CAUSE_RELOAD_DELAYS_MS = [3_000, 10_000];

const HISTORY_EVENT_KINDS = new Set([
  'LeaderElected',
  'NodeStarted',
  'MembersRecorded',
  'OperationRequested',
  'OperationEnded',
]);

/** Fetches the cluster history, and keeps it up to date. */
export function useClusterHistory({ client, events }: PageContext): FetchState<ClusterHistoryResponse> {
  const history = useFetch<ClusterHistoryResponse>(client, 'v1/cluster/history', {}, REFRESH_INTERVAL_MS);
  const { value, reload } = history;
  useReloadOnEvent(events, ({ kind }) => HISTORY_EVENT_KINDS.has(kind), reload);
  const changedAt = value?.items.some(({ downtime }) => downtime !== undefined) ? value.items[0]?.at : undefined;
  useEffect(() => {
    if (changedAt === undefined) return;
    const timers = CAUSE_RELOAD_DELAYS_MS.map((delayMs) => setTimeout(reload, delayMs));
    return () => timers.forEach(clearTimeout);
  }, [changedAt, reload]);
  return history;
}
