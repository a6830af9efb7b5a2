import type { Configuration, Entry, LogIndex, MemberId, Term } from './types.ts';

/**
 * Raft messages: the two RPCs of paper Figure 2 and InstallSnapshot (Figure 13), each split into a request and a
 * response, plus the extensions from the thesis (pre-vote §9.6, leadership transfer §3.10, ReadIndex §6.4). Any message
 * may be lost, delayed, duplicated or reordered (I2). The transport checks cluster, group and incarnation.
 */

/**
 * Fields common to all messages. `term` is the sender's current term; a pre-vote carries the proposed term in
 * `forTerm`.
 */
interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: Term;
}

/** Pre-vote request: would the receiver vote for the sender in `forTerm`? It does not change any member's term. */
export interface PreVote {
  readonly type: 'pre-vote';
  readonly forTerm: Term;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}
export interface PreVoteResponse {
  readonly type: 'pre-vote-answer';
  readonly forTerm: Term;
  readonly granted: boolean;
}

/**
 * RequestVote. `transfer` is set if the leader requested this election, so a voter must not reject the candidate merely
 * because it is still in contact with that leader.
 */
export interface Vote {
  readonly type: 'vote';
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly transfer: boolean;
}
export interface VoteResponse {
  readonly type: 'vote-answer';
  readonly granted: boolean;
}

/** AppendEntries. */
export interface Append {
  readonly type: 'append';
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  readonly commitIndex: LogIndex;
  /**
   * Set if the message only carries the commit index to a peer whose log already matches. Such a message needs no
   * response.
   */
  readonly quiet?: boolean;
}
/** AppendEntries success: the sender's log is durable and matches the leader's through `matchIndex`. */
export interface AppendAccepted {
  readonly type: 'appended';
  readonly matchIndex: LogIndex;
}
/**
 * AppendEntries rejection: the log has no entry that matches `prevIndex` and `prevTerm`. The hint lets the leader skip
 * a whole term of conflicting entries at once (paper §5.3).
 */
export interface AppendRejected {
  readonly type: 'append-refused';
  readonly prevIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** The last index at which the follower's log may match the leader's. Later entries are known not to match. */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
}

/**
 * Announces the leader, the index that the receiver may commit, and the heartbeat round. Heartbeats are separate from
 * appends, so they work even while the leader does not know where the receiver's log ends. `lastIndex` is the index
 * that a recovering member must reach to finish its recovery.
 */
export interface Heartbeat {
  readonly type: 'heartbeat';
  readonly round: number;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** The leader has detected log loss: the receiver no longer has entries that it acknowledged. */
  readonly logLost: boolean;
  /**
   * The last entry that the receiver acknowledged to this leader. If the receiver still has it, the two logs are
   * identical up to it (Log Matching, paper §5.3); otherwise the receiver's log has changed since. Absent if the leader
   * no longer knows the entry's term.
   */
  readonly matchIndex?: LogIndex;
  readonly matchTerm?: Term;
}
export interface HeartbeatResponse {
  readonly type: 'heartbeat-answer';
  readonly round: number;
  /**
   * The responder's last durable index. While it is recovering, only entries known to match the leader's log count. A
   * value below an earlier acknowledgement means that it has lost entries.
   */
  readonly durableIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly recovering: boolean;
  readonly featureLevel: number;
}

export interface SnapshotMetadata {
  readonly snapshotId: string;
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
  readonly bytes: number;
}

/** One chunk of InstallSnapshot. */
export interface SnapshotChunk {
  readonly type: 'snapshot-chunk';
  readonly head: SnapshotMetadata;
  readonly offset: number;
  readonly data: Uint8Array;
  readonly checksum: number;
}
/** The receiver has all bytes before `offset`, so the next chunk starts there. */
export interface SnapshotReceived {
  readonly type: 'snapshot-received';
  readonly snapshotId: string;
  readonly offset: number;
  /** The assembled snapshot was corrupt, so the receiver deleted it and needs a new one. */
  readonly refused?: boolean;
}

/** Instructs the transferee to campaign immediately. This is the last message of a leadership transfer. */
export interface TimeoutNow {
  readonly type: 'timeout-now';
}

/** A follower's request that the leader confirm these reads. */
export interface ReadIndex {
  readonly type: 'read-index';
  readonly readIds: readonly number[];
}
/** Response to ReadIndex. `index` is null if the responder is not the leader or has lost its quorum. */
export interface ReadIndexResponse {
  readonly type: 'read-index-answer';
  readonly readIds: readonly number[];
  readonly index: LogIndex | null;
}

export type MessageBody =
  | PreVote
  | PreVoteResponse
  | Vote
  | VoteResponse
  | Append
  | AppendAccepted
  | AppendRejected
  | Heartbeat
  | HeartbeatResponse
  | SnapshotChunk
  | SnapshotReceived
  | TimeoutNow
  | ReadIndex
  | ReadIndexResponse;

export type Message = Envelope & MessageBody;
export type MessageType = MessageBody['type'];
export type MessageOf<T extends MessageType> = Envelope & Extract<MessageBody, { readonly type: T }>;

/** Only the leader of `term` sends these messages. */
export const isFromLeader = (message: Message): boolean =>
  message.type === 'append' || message.type === 'heartbeat' || message.type === 'snapshot-chunk';
