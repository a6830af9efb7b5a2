import type { Configuration, Member, MemberId } from '../../raft/types.ts';
import type { AdminOperationOutcome, ClusterOperation } from '../../tasks/cluster/operation.ts';

/** The events that report admin operations, membership changes and faulty peers to the operator. */
export interface ClusterEvents {
  /** The leader has recorded an admin operation in the audit log and is executing it. */
  operationStarted(request: { readonly operation: ClusterOperation; readonly by: string }): void;
  /** This node has executed an admin operation, either as the leader or because the operation is local to it. */
  operationFinished(done: {
    readonly operation: ClusterOperation;
    readonly by: string;
    readonly end: AdminOperationOutcome;
  }): void;
  /** A membership change has been committed. Called only on the leader. */
  membersChanged(configuration: Configuration): void;
  /** The leader has admitted a node with an empty data directory as a member. */
  memberAdmitted(member: Member): void;
  /** A node with an empty data directory has requested to join, but cannot be admitted now. */
  joinRejected(nodeId: string, reason: string): void;
  /**
   * This node is not a member of the running cluster, hears another cluster, or ignores an outdated peer. The text
   * includes the remedy.
   */
  membershipProblemFound(text: string): void;
  /**
   * Another process has run as this member on a copy of its data directory, so the peers ignore this process. If the
   * duplicate is still running, this process waits for it to exit. The node must then restart.
   */
  duplicateProcessDetected(isRunning: boolean): void;
  /**
   * Replaces `duplicateProcessDetected` if the disk has failed, so that the node could not mark its log as stale. The
   * node must not restart on this data directory, because it would vote.
   */
  fencingFailed(): void;
  /** An invalid message from another node was dropped. */
  messageDropped(from: MemberId, cause: string): void;
}
