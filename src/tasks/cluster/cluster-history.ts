/**
 * One record of the cluster history: a leader election, a node start or a membership change. The history lets an
 * operator investigate an incident after log compaction has discarded the entries.
 */
export type ClusterRecord =
  | ({ readonly type: 'leader'; readonly atMs: number; readonly nodeId: string; readonly term: number } & Election &
      Witnessed)
  | { readonly type: 'start'; readonly atMs: number; readonly nodeId: string }
  | ({ readonly type: 'member'; readonly atMs: number } & MemberChange & Witnessed);

interface Witnessed {
  /** What members have reported about the downtime that this record ended. Since entry version 17. */
  readonly absences?: readonly Absence[];
}

export const ABSENCE_CAUSES = ['no_nats', 'no_quorum', 'stalled', 'stopped', 'crashed'] as const;

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** A period in which a member could not take part, as that member itself observed it. */
export interface Absence extends Period {
  readonly nodeId: string;
  readonly cause: (typeof ABSENCE_CAUSES)[number];
  /** With `no_quorum`, the voters from which no message arrived. */
  readonly unheard: readonly string[];
}

export interface AbsenceReport {
  readonly recordAtMs: number;
  readonly absence: Absence;
}

export interface Election {
  /** The previous leader, as far as the new leader knew. */
  readonly before: string | null;
  readonly cause: LeadershipCause;
  /** The time since a leader was last known to work, or 0 if that is unknown. No task fires without a leader. */
  readonly silentMs: number;
  /** The operator who requested the leadership change. Null if no operator did. */
  readonly by: string | null;
}

/**
 * Why the leader changed. The previous leader transferred leadership, on request or because it could not continue; it
 * was drained, stopped or removed; its process ended; it was unresponsive for too long; or this node had known no
 * leader since it started.
 */
export const LEADERSHIP_CAUSES = [
  'handed_over',
  'drained',
  'stopped',
  'removed',
  'process_ended',
  'silent',
  'none_known',
] as const;
type LeadershipCause = (typeof LEADERSHIP_CAUSES)[number];

export interface MemberChange {
  readonly nodeId: string;
  /** The member's kind after the change, or its last kind if it was removed. */
  readonly kind: RecordedMember['kind'];
  /**
   * The type of the membership change:
   * - `known`: the node was already a member when the history began
   * - `returned`: the node came back with an empty data directory
   * - `stopped`, `silent`: the node no longer responds to the leader, with or without announcing a shutdown
   * - `answers`: the node responds again without having restarted
   */
  readonly change: 'known' | 'joined' | 'returned' | 'promoted' | 'removed' | 'stopped' | 'silent' | 'answers';
  /** Set if the leader itself `answers` after a stall, and no other was elected. Since entry version 17. */
  readonly silentMs?: number;
  /** The operator who requested the change. Null if no operator did. */
  readonly by: string | null;
}

/**
 * A member as last recorded in the cluster history. While a voter rejoins with a new data directory, both of its
 * instances are members.
 */
export interface RecordedMember {
  readonly nodeId: string;
  readonly instance: string;
  /** `worker` is a sender node. This layer cannot import Raft's `SENDER_NODE`. */
  readonly kind: 'voter' | 'learner' | 'worker';
  /** Set while the member does not respond to the leader. */
  readonly away?: 'stopped' | 'silent';
}

/** Replaces `by` in the records that a scoped token reads. It is never stored. */
export const UNNAMED_OPERATOR = 'operator';
