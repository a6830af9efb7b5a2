import type { RaftInitialState, RaftTimings } from '../raft/ports.ts';
import { type IndexedConfiguration, memberId } from '../raft/types.ts';
import { ENTRY_VERSION } from '../tasks/log/entry-version.ts';
import { ELECTION_TIMEOUT_MIN_MS, RAFT_HEARTBEAT_INTERVAL_MS } from './limits.ts';
import type { NodeContext } from './node-context.ts';

interface RaftStartOptions extends Pick<NodeContext, 'identity' | 'log' | 'projection'> {
  readonly configurations: readonly IndexedConfiguration[];
  readonly featureLevel?: number;
}

/** Builds the Raft core's initial state from the persisted log and state. */
export const readRaftInitialState = ({
  log,
  projection,
  configurations,
  identity,
  featureLevel,
}: RaftStartOptions): RaftInitialState => ({
  self: memberId(identity.nodeId, identity.instance),
  hardState: log.hardState,
  configurations,
  log,
  base: log.base,
  lastIndex: log.lastIndex,
  lastTerm: log.lastTerm,
  appliedIndex: projection.appliedIndex,
  recovering: log.lostTail,
  featureLevel: featureLevel ?? ENTRY_VERSION,
});

export const computeRaftTimings = (electionTimeoutMs: number = ELECTION_TIMEOUT_MIN_MS): RaftTimings => ({
  heartbeatMs: RAFT_HEARTBEAT_INTERVAL_MS,
  electionTimeoutMinMs: electionTimeoutMs,
  electionTimeoutMaxMs: 2 * electionTimeoutMs,
});
