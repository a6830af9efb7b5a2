import type { ClusterResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';

/** The interval for polling the cluster status, as a fallback in case the live event stream disconnects. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
const RELOAD_THROTTLE_MS = 250;

/** Returns whether an operator has paused all scheduling. Pages that show due times warn about the pause. */
export function useSchedulingPaused({ client, events }: PageContext): boolean {
  const { value, reload } = useFetch<ClusterResponse>(client, 'v1/cluster', {}, FALLBACK_POLL_INTERVAL_MS);
  useReloadOnEvent(
    events,
    ({ kind }) => kind === 'SchedulingPaused' || kind === 'SchedulingResumed',
    reload,
    RELOAD_THROTTLE_MS,
  );
  return value?.scheduling === 'paused';
}

export const SchedulingPausedAlert = () => (
  <Alert kind="warn" title="All scheduling is paused">
    An operator has paused the whole cluster, so no task fires. You can resume scheduling on the{' '}
    <a href="#/cluster">Cluster page</a>.
  </Alert>
);
