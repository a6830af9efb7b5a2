import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { ClusterResponse, StatisticsResponse } from '../api/responses.ts';

/** The last known cluster status, which a page keeps for when its node has no leader or is unreachable. */
export interface LastKnownStatus {
  /** The node's latest cluster status response. */
  readonly cluster: ClusterResponse;
  /** The node that served the page. */
  readonly nodeId: string;
  /** When the node last responded. */
  readonly respondedAtMs: number;
  /** When the node last had a leader, or null if it has had none since the page was opened. */
  readonly hadLeaderAtMs: number | null;
  /** When the node first reported that it has no leader, or null while it has one. */
  readonly leaderlessSinceMs: number | null;
  /** The URLs of the other nodes. */
  readonly others: readonly PeerNodeAddress[];
}

export interface PeerNodeAddress {
  readonly nodeId: string;
  readonly url: string;
}

/** How long the cluster must be leaderless before the page warns. A normal election takes less than a second. */
const LEADERLESS_WARNING_DELAY_MS = 1_000;

export function isLeaderless(status: LastKnownStatus | null): status is LastKnownStatus {
  if (status === null || status.leaderlessSinceMs === null) return false;
  return status.respondedAtMs - status.leaderlessSinceMs >= LEADERLESS_WARNING_DELAY_MS;
}

/**
 * How long the cluster must be leaderless before the page reports a lost quorum. A node without a leader does not know
 * which members are alive, but a majority would have elected a leader by then.
 */
export const NO_QUORUM_AFTER_MS = 4_000;

export const hasLostQuorum = ({ leaderlessSinceMs, respondedAtMs }: LastKnownStatus): boolean =>
  leaderlessSinceMs !== null && respondedAtMs - leaderlessSinceMs >= NO_QUORUM_AFTER_MS;

export function describeUnreadyNode({ node_id, reason }: ClusterResponse): string | null {
  if (reason === null) return null;
  return `${node_id} reports: ${reason.replace(/^waiting for a leader: /, '')}.`;
}

export function nextLastKnownStatus(
  before: LastKnownStatus | null,
  cluster: ClusterResponse,
  nowMs: number,
): LastKnownStatus {
  const hasLeader = cluster.leader_id !== null;
  // A page that has just opened cannot know how long the leader has been missing, so it warns at once.
  const sinceMs = before === null ? nowMs - LEADERLESS_WARNING_DELAY_MS : nowMs;
  const candidates = hasLeader ? cluster.members.filter(({ alive }) => alive) : cluster.members;
  const others = candidates.flatMap(({ node_id: nodeId, http_url }): readonly PeerNodeAddress[] => {
    // A node without a leader may no longer know a member's URL, so the previous one is kept.
    const url = http_url ?? before?.others.find((one) => one.nodeId === nodeId)?.url;
    return url === undefined || nodeId === cluster.node_id ? [] : [{ nodeId, url: url.replace(/\/+$/, '') }];
  });
  return {
    cluster,
    nodeId: cluster.node_id,
    respondedAtMs: nowMs,
    hadLeaderAtMs: hasLeader ? nowMs : (before?.hadLeaderAtMs ?? null),
    leaderlessSinceMs: hasLeader ? null : (before?.leaderlessSinceMs ?? sinceMs),
    others,
  };
}

/** Returns the time of the last activity in a node's statistics, accurate to one bucket. */
export function findLastActivityMs({ since, buckets }: StatisticsResponse): number {
  const newest = buckets.findLast(({ created, fires, succeeded }) => created + fires + succeeded > 0);
  return Math.max(Date.parse(since), newest === undefined ? 0 : Date.parse(newest.at));
}

/**
 * Provides the last known cluster status. The value is null before the first response, if the token may not read the
 * cluster status, and in the sandbox and standalone files.
 */
export const ClusterStatusContext = createContext<LastKnownStatus | null>(null);
export const useLastKnownStatus = (): LastKnownStatus | null => useContext(ClusterStatusContext);
