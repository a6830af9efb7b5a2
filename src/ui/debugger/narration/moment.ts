import type { RaftRole } from '../../../raft/role.ts';

export interface NarratedNode {
  readonly node: string;
  /** The node's Raft role, or null if the node is stopped or unreachable. */
  readonly role: RaftRole | null;
  /** Whether the node's state at that time is unknown. This happens only in traces of real clusters. */
  readonly isUnknown?: boolean;
  /** Whether only its peers report the node as missing. It may be running without a connection. */
  readonly isUnreachable?: boolean;
  /** Whether it still acts as the leader, although a newer term has another one. */
  readonly isDeposed?: boolean;
  /** The leader that the node knows of. */
  readonly leader: string | null;
  readonly isCutOff: boolean;
  readonly isSlow: boolean;
}

/** One narrated step of a scenario or a replay. */
export interface NarratedMoment {
  readonly atMs: number;
  /** The node that the moment concerns, `TARGET_LANE` for the target, or null if it concerns the whole cluster. */
  readonly node: string | null;
  readonly sentence: string;
  /** The state of all nodes after this moment. */
  readonly nodes: readonly NarratedNode[];
}
