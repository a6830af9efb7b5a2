import type { RaftCore } from '../raft/core.ts';
import { roleOf } from '../raft/role.ts';
import { extractNodeId } from '../raft/types.ts';
import { SCHEDULING_PAUSED_WARNING } from '../tasks/health/health-states.ts';
import { REMOVED_MESSAGE } from './cluster/membership-monitor.ts';
import type { FailureDetector } from './cluster/peers.ts';
import type { LeadershipTracker } from './replication/leadership.ts';
import type { UnavailableReason } from './rpc/outcomes.ts';
import type { Consistency } from './service/reads/dispatcher.ts';

export interface NodeHealth {
  /** A state of machines/node.ts. */
  readonly state: 'booting' | 'recovering' | 'serving' | 'draining' | 'storageFailed' | 'halted' | 'stopped';
  readonly ready: boolean;
  /** Why the node is not ready, or null if it is. */
  readonly reason: string | null;
  /** Warnings for the operator that do not stop the node from working. Omitted if there are none. */
  readonly warnings?: readonly string[];
}

type LifecycleState = NodeHealth['state'];

const DETAILS_HINT = 'run "xcron doctor" on its machine, or send a token, for details';
const PUBLIC_REASONS: Readonly<Record<LifecycleState, string | null>> = {
  booting: `starting, or waiting to enter its cluster: ${DETAILS_HINT}`,
  recovering: `waiting for a leader, or catching up: ${DETAILS_HINT}`,
  serving: null,
  draining: 'stopping: waiting for any callbacks in flight',
  storageFailed: `writing to disk failed, so writes are refused: ${DETAILS_HINT}`,
  halted: `halted: ${DETAILS_HINT}`,
  stopped: 'stopped',
};

/** The report for a client without a token. Any text may name a peer, so this one consists only of constants. */
export function toPublicHealth({ state, ready, warnings }: NodeHealth): NodeHealth {
  const health = { state, ready, reason: PUBLIC_REASONS[state] };
  const toPublicWarning = (warning: string): string =>
    warning === SCHEDULING_PAUSED_WARNING ? SCHEDULING_PAUSED_WARNING : `this node has a warning: ${DETAILS_HINT}`;
  return warnings === undefined ? health : { ...health, warnings: [...new Set(warnings.map(toPublicWarning))] };
}

/** Builds the node's health report, including the reason why it is not ready. */
export function buildHealth(
  state: LifecycleState,
  /** The cause of the failure, if the node has failed. */
  failure: string | null,
  /** What the node is waiting for while it is recovering. */
  waitReason: string,
  ...warningLists: readonly (readonly string[])[]
): NodeHealth {
  const reasons: Readonly<Record<LifecycleState, string | null>> = {
    booting: 'opening the data directory',
    recovering: waitReason,
    serving: null,
    draining: PUBLIC_REASONS.draining,
    storageFailed:
      `writing to disk failed, so writes are refused: ${failure}. If the disk is full, the node restarts automatically once space is ` +
      'available; after any other failure, repair the disk and restart the node',
    halted: `halted: ${failure}`,
    stopped: 'stopped',
  };
  // The reason is not repeated as a warning.
  const warnings = warningLists.flat().filter((warning) => !reasons[state]?.includes(warning));
  return { state, ready: state === 'serving', reason: reasons[state], ...(warnings.length === 0 ? {} : { warnings }) };
}

export interface RecoveringNode {
  readonly core: Readonly<RaftCore>;
  readonly leadership: LeadershipTracker;
  readonly replica: { readonly appliedIndex: number };
  readonly transport: { connectionProblem(): string | null };
  readonly failureDetector: Pick<FailureDetector, 'isAlive' | 'diagnoseNoLeader'>;
  readonly isSingleNode: () => boolean;
  /** Whether the node receives messages from a leader that does not respond to it. */
  readonly isLeaderUnresponsive: boolean;
  /** Describes the duplicate process that has fenced this one. Null if there is none. */
  readonly fencedReason: string | null;
  /** Why the node is not a member of the running cluster. Null if nothing indicates that. */
  readonly exclusionReason: string | null;
  /** Names the peers that this node ignores because of their version. Null if there are none. */
  readonly versionProblem: string | null;
}

/** If a majority of voters is in this condition, no leader can be elected. */
const NO_VOTE_MESSAGE =
  'this node has lost log entries or votes that it had acknowledged, and cannot vote until it has caught up with a leader. If the other members report the same, ' +
  'run xcron store force-new-cluster on the one with the most entries';

/** Describes what a recovering node is waiting for, and what the operator should do if the wait does not end. */
export function describeRecoveryWait(node: RecoveringNode): string {
  const { core, leadership, replica, transport, failureDetector, isSingleNode, isLeaderUnresponsive, fencedReason } =
    node;
  const { leader, remoteLeader, sinceContactMs } = leadership;
  const { appliedIndex } = replica;
  if (roleOf(core.role) === 'removed') return `waiting for a leader: ${REMOVED_MESSAGE}`;
  if (node.exclusionReason !== null) return `waiting for a leader: ${node.exclusionReason}`;
  if (fencedReason !== null) return `waiting for a leader: ${fencedReason}`;
  if (isSingleNode()) return `replaying the log: ${appliedIndex} of ${core.log.lastIndex} entries applied`;
  if (leader === core.self) return 'becoming the leader';
  if (remoteLeader === null || !failureDetector.isAlive(remoteLeader)) {
    const cause =
      node.versionProblem ??
      failureDetector.diagnoseNoLeader(core) ??
      (roleOf(core.role) === 'recovering' ? NO_VOTE_MESSAGE : null);
    return `waiting for a leader${cause === null ? '' : `: ${cause}`}`;
  }
  const name = extractNodeId(remoteLeader);
  if (isLeaderUnresponsive) {
    const why = transport.connectionProblem() ?? 'check that this node may publish to NATS';
    return `no leader has responded to this node for ${Math.round(sinceContactMs / 1_000)} s, although it receives messages from ${name}: ${why}`;
  }
  if (core.receiving !== null) {
    const { writtenOffset, head } = core.receiving;
    return `receiving a snapshot from ${name}: ${Math.floor((100 * writtenOffset) / head.bytes)} %`;
  }
  if (appliedIndex < core.leaderCommitIndex)
    return `catching up with the leader ${name}: ${appliedIndex} of ${core.leaderCommitIndex} entries applied`;
  return `waiting for the leader ${name} to respond`;
}

/**
 * Returns why writes are unavailable, or null if they are accepted. A recovering cluster member accepts writes, because
 * another node is or will soon be the leader, unless that leader does not receive this node's messages.
 */
export function getWriteUnavailableReason(
  lifecycleState: LifecycleState,
  isSingleNode: boolean,
  isLeaderUnresponsive: boolean,
): UnavailableReason | null {
  switch (lifecycleState) {
    case 'serving':
      return null;
    case 'recovering':
      if (isLeaderUnresponsive) return 'no_leader';
      return isSingleNode ? 'starting' : null;
    case 'booting':
      return 'starting';
    case 'draining':
    case 'stopped':
      return 'stopping';
    case 'storageFailed':
    case 'halted':
      return 'storage_failed';
  }
}

/**
 * Whether a node that may refuse writes still serves a read. After a storage failure the applied state is readable, but
 * it serves linearizable reads only if nothing newer can exist (`hasLatestState`).
 */
export function servesReadAnyway(state: LifecycleState, hasLatestState: boolean, consistency: Consistency): boolean {
  if (state === 'storageFailed') return hasLatestState || consistency === 'stale';
  return state === 'recovering' && consistency === 'stale';
}
