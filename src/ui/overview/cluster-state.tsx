import { Crown, Server } from 'lucide-preact';
import type { ClusterHistoryResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { describeFaultTolerance, findRecentElections, listUnresponsiveNodeIds } from '../cluster/cluster-labels.ts';
import { ClusterProblems } from '../cluster/cluster-problems.tsx';
import { SchedulingPausedAlert } from '../cluster/scheduling-paused.tsx';
import { Alert } from '../components/alert.tsx';
import { useLastKnownStatus } from '../components/last-known-status.ts';
import { pluralize } from '../components/numbers.ts';
import { Timestamp, useNow } from '../components/timestamp.tsx';
import { replayUrl } from '../debugger/replay-link.ts';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';

/** Shows each cluster problem in one line, with a link to the cluster page for details. */
export function ClusterWarnings() {
  const status = useLastKnownStatus();
  if (status === null) return null;
  const { members, leader_id, scheduling } = status.cluster;
  // Only the leader tracks which members are alive.
  const unresponsive = leader_id === null ? [] : listUnresponsiveNodeIds(members);
  return (
    <>
      {unresponsive.length > 0 ? (
        <Alert kind="warn" title={`${unresponsive.join(', ')} ${unresponsive.length === 1 ? 'is' : 'are'} unreachable`}>
          {describeFaultTolerance(members)} <a href="#/cluster">Cluster page</a>
        </Alert>
      ) : null}
      <ClusterProblems cluster={status.cluster} />
      {scheduling === 'paused' ? <SchedulingPausedAlert /> : null}
    </>
  );
}

export function ClusterState({ page }: { readonly page: PageContext }) {
  const status = useLastKnownStatus();
  if (status?.cluster.leader_id == null) return null;
  const { members, leader_id } = status.cluster;
  const reachable = members.length - listUnresponsiveNodeIds(members).length;
  return (
    <div class="card">
      <div class="status-line">
        <Server size={15} aria-hidden="true" />
        <p>
          <a class="row-link" href="#/cluster">
            {reachable} of {pluralize(members.length, 'node', 'nodes')} reachable
          </a>{' '}
          <span class="quiet">· leader {leader_id}</span>
        </p>
      </div>
      <RecentElection page={page} />
    </div>
  );
}

/** The history is reloaded on each election. Polling covers tokens whose event stream has no cluster events. */
const HISTORY_REFRESH_INTERVAL_MS = 60_000;

/** Shows the latest leader change of the last hour, with its cause. */
function RecentElection({ page: { client, events } }: { readonly page: PageContext }) {
  const { value, reload } = useFetch<ClusterHistoryResponse>(
    client,
    'v1/cluster/history',
    {},
    HISTORY_REFRESH_INTERVAL_MS,
  );
  useReloadOnEvent(events, ({ kind }) => kind === 'LeaderElected', reload);
  const elections = findRecentElections(value?.items ?? [], useNow());
  const [latest] = elections;
  if (latest === undefined) return null;
  const count = elections.reduce((sum, { times }) => sum + times, 0);
  return (
    <section class="status-line" aria-label="Leader election">
      <Crown size={15} aria-hidden="true" />
      <p>
        <strong>{latest.what}</strong> <Timestamp at={latest.at} />
        {latest.why === null ? '' : `: ${latest.why}`}.{' '}
        {count === 1 ? null : <a href="#/cluster">{count} recent elections</a>}
      </p>
      <a class="button" href={replayUrl(Date.parse(latest.at))} aria-label={`Replay: ${latest.what}`}>
        Replay
      </a>
    </section>
  );
}
