import { Crown, Server } from 'lucide-preact';
import { describeFaultTolerance, findRecentInterruptions, listUnresponsiveNodeIds } from '../cluster/cluster-labels.ts';
import { ClusterProblems } from '../cluster/cluster-problems.tsx';
import { SchedulingPausedAlert } from '../cluster/scheduling-paused.tsx';
import { useClusterHistory } from '../cluster/use-cluster-history.ts';
import { Alert } from '../components/alert.tsx';
import { useLastKnownStatus } from '../components/last-known-status.ts';
import { pluralize } from '../components/numbers.ts';
import { Timestamp, useNow } from '../components/timestamp.tsx';
import { historyReplayUrl } from '../debugger/replay-link.ts';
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
      <RecentInterruption page={page} />
    </div>
  );
}

/** Shows the latest downtime or leader change of the last hour, with its cause. */
function RecentInterruption({ page }: { readonly page: PageContext }) {
  const { value } = useClusterHistory(page);
  const interruptions = findRecentInterruptions(value?.items ?? [], useNow());
  const [latest] = interruptions;
  if (latest === undefined) return null;
  const count = interruptions.reduce((sum, { times }) => sum + times, 0);
  const noun = interruptions.every(({ kind }) => kind === 'leader_elected') ? 'elections' : 'interruptions';
  return (
    <section class="status-line" aria-label={latest.kind === 'leader_elected' ? 'Leader election' : 'Downtime'}>
      <Crown size={15} aria-hidden="true" />
      <p>
        <strong>{latest.what}</strong> <Timestamp at={latest.at} />
        {latest.why === null ? '' : `: ${latest.why}`}.{' '}
        {count === 1 ? null : (
          <a href="#/cluster">
            {count} recent {noun}
          </a>
        )}
      </p>
      <a class="button" href={historyReplayUrl(latest)} aria-label={`Replay: ${latest.what}`}>
        Replay
      </a>
    </section>
  );
}
