import type { RaftCore } from '../raft/core.ts';
import { roleOf } from '../raft/role.ts';
import type { Consistency, NodeHealth, UnavailableReason } from './api.ts';
import type { Leadership } from './log/leadership.ts';
import { type Hearing, nodeIdOf } from './members/peers.ts';

type Life = NodeHealth['state'];

/** Returns the state of the node, and says why it is not ready. */
export function healthOf(
  state: Life,
  /** Why it has failed. */
  failure: string | null,
  /** The reason for the wait while it is recovering. */
  waiting: string,
  ...noticed: readonly (readonly string[])[]
): NodeHealth {
  const reasons: Readonly<Record<Life, string | null>> = {
    booting: 'opening the data directory',
    recovering: waiting,
    serving: null,
    draining: 'stopping: waiting for callbacks in flight',
    storageFailed:
      `writing to disk failed, so writes are refused: ${failure}. Once a full disk has room, the node starts again by ` +
      'itself; after any other failure, repair the disk and restart the node',
    halted: `halted: ${failure}`,
    stopped: 'stopped',
  };
  // The reason is not repeated as a warning.
  const warnings = noticed.flat().filter((words) => !reasons[state]?.includes(words));
  return { state, ready: state === 'serving', reason: reasons[state], ...(warnings.length === 0 ? {} : { warnings }) };
}

export interface WaitingNode {
  readonly core: Readonly<RaftCore>;
  readonly leadership: Leadership;
  readonly replica: { readonly appliedIndex: number };
  readonly transport: { connectionProblem(): string | null };
  readonly hearing: Pick<Hearing, 'isHeard' | 'whyNoLeader'>;
  readonly isAlone: () => boolean;
  /** Whether a leader is heard that does not answer. */
  readonly isUnheard: boolean;
  /** A sentence about the other process that has taken the place of this one. Null if none has. */
  readonly outrun: string | null;
}

/** If most voters are like this, nobody can be elected. */
const NO_VOTE =
  'this node has lost what it had promised, and has no vote until a leader has brought it up to date. If the other members say the same, ' +
  'run xcron store force-new-cluster on the one with the most entries';

/** Describes what a recovering node waits for, and what to do if that does not end by itself. */
export function whyWaiting(node: WaitingNode): string {
  const { core, leadership, replica, transport, hearing, isAlone, isUnheard, outrun } = node;
  const { leader, elsewhere, unansweredMs } = leadership;
  const { appliedIndex } = replica;
  if (roleOf(core.role) === 'removed')
    return 'waiting for a leader: this node was removed from its cluster: start it with --join to add it again';
  if (outrun !== null) return `waiting for a leader: ${outrun}`;
  if (isAlone()) return `replaying the log: ${appliedIndex} of ${core.log.lastIndex} entries applied`;
  if (leader === core.self) return 'about to lead its cluster';
  if (elsewhere === null || !hearing.isHeard(elsewhere)) {
    const lack = hearing.whyNoLeader(core) ?? (roleOf(core.role) === 'recovering' ? NO_VOTE : null);
    return `waiting for a leader${lack === null ? '' : `: ${lack}`}`;
  }
  const name = nodeIdOf(elsewhere);
  if (isUnheard) {
    const why = transport.connectionProblem() ?? 'check that this node may publish to NATS';
    return `no leader has answered this node for ${Math.round(unansweredMs / 1_000)} s, though it hears ${name}: ${why}`;
  }
  if (core.receiving !== null) {
    const { writtenOffset, head } = core.receiving;
    return `receiving a copy of the state from ${name}: ${Math.floor((100 * writtenOffset) / head.bytes)} %`;
  }
  if (appliedIndex < core.leaderCommitIndex)
    return `catching up with the leader ${name}: ${appliedIndex} of ${core.leaderCommitIndex} entries applied`;
  return `waiting for the leader ${name} to answer`;
}

/**
 * Returns null if writes are accepted. In a cluster, another node may lead, or will soon. A leader that does not hear
 * this node would not get them.
 */
export function closedToWrites(life: Life, isAlone: boolean, isUnheard: boolean): UnavailableReason | null {
  switch (life) {
    case 'serving':
      return null;
    case 'recovering':
      if (isUnheard) return 'no_leader';
      return isAlone ? 'starting' : null;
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
 * After a write has failed, what is applied can still be read. It counts as up to date only if it is certain that there
 * is nothing newer (`showsAll`).
 */
export function closedToReads(
  life: Life,
  isAlone: boolean,
  isUnheard: boolean,
  showsAll: boolean,
  consistency: Consistency,
): UnavailableReason | null {
  if (life === 'storageFailed' && (showsAll || consistency === 'stale')) return null;
  if (life === 'recovering' && consistency === 'stale') return null;
  return closedToWrites(life, isAlone, isUnheard);
}
