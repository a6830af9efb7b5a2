import { listUnresponsiveNodeIds } from '../cluster/cluster-labels.ts';
import { SchedulingPausedAlert } from '../cluster/scheduling-paused.tsx';
import { Alert } from '../components/alert.tsx';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';

/** Shows each cluster problem in one line, with a link to the cluster page for details. */
export function ClusterWarnings() {
  const status = useLastKnownStatus();
  if (status === null) return null;
  const { members, leader_id, scheduling } = status.cluster;
  const unresponsive = listUnresponsiveNodeIds(members);
  return (
    <>
      {!isLeaderless(status) && unresponsive.length > 0 ? (
        <Alert kind="warn" title={`${unresponsive.join(', ')} ${unresponsive.length === 1 ? 'is' : 'are'} unreachable`}>
          {leader_id === null ? '' : 'The other nodes send its callbacks. '}
          <a href="#/cluster">Cluster page</a>
        </Alert>
      ) : null}
      {scheduling === 'paused' ? <SchedulingPausedAlert /> : null}
    </>
  );
}
