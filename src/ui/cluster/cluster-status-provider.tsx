import { type ComponentChildren, createContext } from 'preact';
import { type Dispatch, type StateUpdater, useContext, useEffect, useMemo, useState } from 'preact/hooks';
import type { RequestProblem } from '../api/problem.ts';
import type { ClusterResponse, StatisticsResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import {
  ClusterStatusContext,
  describeUnreadyNode,
  findLastActivityMs,
  hasLostQuorum,
  isLeaderless,
  type LastKnownStatus,
  NO_QUORUM_AFTER_MS,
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

const SetStatusContext = createContext<Dispatch<StateUpdater<LastKnownStatus | null>>>(() => {});

/** Holds the cluster status for all components of a page, including the sidebar. */
export function ClusterStatusProvider({ children }: { readonly children: ComponentChildren }) {
  const [status, setStatus] = useState<LastKnownStatus | null>(null);
  return (
    <SetStatusContext.Provider value={setStatus}>
      <ClusterStatusContext.Provider value={status}>{children}</ClusterStatusContext.Provider>
    </SetStatusContext.Provider>
  );
}

/** Polls the cluster status while the user is signed in, and shows a banner if there is no leader. */
export function ClusterStatusMonitor({ page }: { readonly page: PageContext }) {
  const { client, events } = page;
  const status = useContext(ClusterStatusContext);
  const setStatus = useContext(SetStatusContext);
  useEffect(() => () => setStatus(null), []);
  const { leader_id = '', members = [] } = status?.cluster ?? {};
  const isHealthy = leader_id !== null && members.every(({ alive }) => alive);
  const intervalMs = isHealthy ? REFRESH_INTERVAL_MS : DEGRADED_REFRESH_INTERVAL_MS;
  const { value, problem, reload } = useFetch<ClusterResponse>(client, 'v1/cluster', {}, intervalMs);
  useReloadOnEvent(events, mayChangeLeader, reload);
  useEffect(() => {
    if (value !== null) setStatus((before) => nextLastKnownStatus(before, value, Date.now()));
  }, [value]);
  return (
    <>
      {isLeaderless(status) && problem === null ? <NoLeaderAlert page={page} status={status} /> : null}
      {problem?.code === 'no_leader' ? <UnverifiedTokenAlert problem={problem} /> : null}
    </>
  );
}

const NO_LEADER_TITLE = 'No leader: waiting for an election';
const NO_QUORUM_TITLE = 'No quorum: scheduling has stopped';

/** Without a leader, a node serves the cluster status to all callers except those whose token may have been revoked. */
function UnverifiedTokenAlert({ problem }: { readonly problem: RequestProblem }) {
  const [sinceMs] = useState(() => Date.now());
  // Each failed request creates a new problem, so only a response of the node can escalate the alert.
  const isQuorumLost = useMemo(() => Date.now() - sinceMs >= NO_QUORUM_AFTER_MS, [problem]);
  return (
    <Alert kind={isQuorumLost ? 'bad' : 'warn'} title={isQuorumLost ? NO_QUORUM_TITLE : NO_LEADER_TITLE}>
      Your token cannot be verified while there is no leader. To view this node’s local state, sign in with the token
      that it was started with (XCRON_API_TOKEN).
    </Alert>
  );
}

function NoLeaderAlert({ page, status }: { readonly page: PageContext; readonly status: LastKnownStatus }) {
  const { nodeId, hadLeaderAtMs, cluster } = status;
  // A page opened after the leader was lost has to estimate that time from the statistics.
  const path = hadLeaderAtMs === null ? 'v1/stats' : null;
  const { value } = useFetch<StatisticsResponse>(page.client, path, { window: 'hour' }, 0);
  const lastKnownAtMs = hadLeaderAtMs ?? (value === null ? null : findLastActivityMs(value));
  const nowMs = useNow();
  const when =
    lastKnownAtMs === null ? 'from when it last had a leader' : `as of ${formatStartTime(lastKnownAtMs, nowMs)}`;
  const staleness = <span>{`Showing the state of ${nodeId} ${when}.`}</span>;
  // The cluster page has its own alert for the reason.
  const isClusterPage = location.hash === CLUSTER_PAGE;
  const reason = isClusterPage || cluster.reason === null ? null : <p class="strong">{describeUnreadyNode(cluster)}</p>;
  if (!hasLostQuorum(status))
    return (
      <Alert kind="warn" title={NO_LEADER_TITLE}>
        {reason}
        {staleness}
      </Alert>
    );
  const voters = cluster.members.filter(({ kind }) => kind === 'voter').length;
  return (
    <Alert kind="bad" title={NO_QUORUM_TITLE}>
      {reason}
      No task runs and nothing can be changed until {Math.floor(voters / 2) + 1} of the {voters} voters can reach each
      other. If only {nodeId} is partitioned, the other nodes continue without it. {staleness}{' '}
      {isClusterPage ? null : <a href={`./${CLUSTER_PAGE}`}>Cluster page</a>}
    </Alert>
  );
}

const CLUSTER_PAGE = '#/cluster';
