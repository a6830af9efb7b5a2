import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ClusterResponse, StatisticsResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import {
  ClusterStatusContext,
  findLastActivityMs,
  isLeaderless,
  type LastKnownStatus,
  nextLastKnownStatus,
} from '../components/last-known-status.ts';
import { formatStartTime } from '../components/relative-time.ts';
import { useNow } from '../components/timestamp.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';

const REFRESH_INTERVAL_MS = 3_000;
/** The refresh interval while the cluster is degraded. It is short, so that warnings disappear soon after recovery. */
const DEGRADED_REFRESH_INTERVAL_MS = 1_000;

const mayChangeLeader = ({ kind }: LiveEvent): boolean => kind === 'TermStarted' || kind === 'MembersChanged';

/** Polls the cluster status for all components of a page, and shows a banner if there is no leader. */
export function ClusterStatusProvider({
  page,
  children,
}: {
  readonly page: PageContext;
  readonly children: ComponentChildren;
}) {
  const { client, events } = page;
  const [status, setStatus] = useState<LastKnownStatus | null>(null);
  const { leader_id = '', members = [] } = status?.cluster ?? {};
  const isHealthy = leader_id !== null && members.every(({ alive }) => alive);
  const intervalMs = isHealthy ? REFRESH_INTERVAL_MS : DEGRADED_REFRESH_INTERVAL_MS;
  const { value, problem, reload } = useFetch<ClusterResponse>(client, 'v1/cluster', {}, intervalMs);
  useReloadOnEvent(events, mayChangeLeader, reload);
  useEffect(() => {
    if (value !== null) setStatus((before) => nextLastKnownStatus(before, value, Date.now()));
  }, [value]);
  return (
    <ClusterStatusContext.Provider value={status}>
      {isLeaderless(status) && problem === null ? <NoLeaderAlert page={page} status={status} /> : null}
      {problem?.code === 'no_leader' ? <UnverifiedTokenAlert /> : null}
      {children}
    </ClusterStatusContext.Provider>
  );
}

/** Without a leader, a node serves the cluster status to all callers except those whose token may have been revoked. */
const UnverifiedTokenAlert = () => (
  <Alert kind="warn" title="Your token cannot be verified while there is no leader">
    To view this node’s local state, sign in with the token that it was started with (XCRON_API_TOKEN).
  </Alert>
);

function NoLeaderAlert({ page, status }: { readonly page: PageContext; readonly status: LastKnownStatus }) {
  const { nodeId, hadLeaderAtMs } = status;
  // A page opened after the leader was lost has to estimate that time from the statistics.
  const path = hadLeaderAtMs === null ? 'v1/stats' : null;
  const { value } = useFetch<StatisticsResponse>(page.client, path, { window: 'hour' }, 0);
  const lastKnownAtMs = hadLeaderAtMs ?? (value === null ? null : findLastActivityMs(value));
  const nowMs = useNow();
  const when =
    lastKnownAtMs === null ? 'from when it last had a leader' : `as of ${formatStartTime(lastKnownAtMs, nowMs)}`;
  return (
    <Alert kind="warn" title={`Showing the state of ${nodeId} ${when}`}>
      There is no leader: nothing can be changed, and no task fires, until a majority of the voters can reach each
      other. {location.hash === CLUSTER_PAGE ? null : <a href={CLUSTER_PAGE}>Cluster page</a>}
    </Alert>
  );
}

const CLUSTER_PAGE = '#/cluster';
