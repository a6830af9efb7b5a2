import type { RaftCore } from '../../../raft/core.ts';
import { IDLE_HEARTBEAT_FACTOR } from '../../../raft/limits.ts';
import { destinationOf } from '../../../tasks/callbacks/destination.ts';
import { formatReceiverUrl } from '../../../tasks/callbacks/receiver.ts';
import type { WaitReason } from '../../../tasks/runs/queue-kinds.ts';
import { ELECTION_TIMEOUT_MIN_MS } from '../../replication/limits.ts';
import type { WorkerDirectory } from '../jobs/worker-directory.ts';
import type { QueueKey } from '../queues/queue-key.ts';
import type { WaitCause } from '../queues/wait-timeline.ts';

/** Converts the blocker of a queue to the cause that its runs record. A target is named by its origin. */
export function toWaitCause(
  key: QueueKey,
  blocker: WaitReason,
  workers: Pick<WorkerDirectory, 'isConnected'>,
): WaitCause {
  if (key.gate?.hold !== undefined) {
    const app = key.endpointApp === undefined ? key.target : formatReceiverUrl(key.endpointApp);
    const name = key.jobType === null ? app : `${app}/${key.jobType}`;
    return { reason: key.gate.hold === 'paused' ? 'paused' : 'no_worker', name };
  }
  if (blocker === 'limit_concurrency' || blocker === 'rate_limit') return { reason: blocker, name: key.limit };
  if (blocker === 'node_concurrency' || blocker === 'namespace_quota' || blocker === 'no_sender')
    return { reason: blocker, name: null };
  const name = key.target === null ? null : destinationOf({ callback: { url: key.target } }).target;
  if (blocker !== 'target_down') return { reason: blocker, name };
  return { reason: key.app === null || workers.isConnected(key.app) ? 'circuit_breaker' : 'no_worker', name };
}

/**
 * Returns for how long before this node's election the cluster is known to have had no leader. The previous leader may
 * have worked for one more heartbeat interval after its last message. If it was only unresponsive, this node may have
 * been the isolated one, and the election proves no more silence than the shortest timeout that a voter can have.
 */
export function knownLeaderlessMs({ leading, timings }: RaftCore): number {
  if (leading == null) return 0;
  const { silentMs, isGone } = leading.predecessor;
  const leaderlessMs = Math.max(0, silentMs - IDLE_HEARTBEAT_FACTOR * timings.heartbeatMs);
  return Math.floor(isGone ? leaderlessMs : Math.min(leaderlessMs, ELECTION_TIMEOUT_MIN_MS));
}
