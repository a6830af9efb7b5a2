import type { RaftCore } from '../raft/core.ts';
import type { Message } from '../raft/messages.ts';
import type { ChangeOutcome, MembershipChange, TransferOutcome } from '../raft/ports.ts';
import type { RaftRole } from '../raft/role.ts';
import type { LogIndex, MemberId, NodeId } from '../raft/types.ts';

/**
 * A process on a simulated host. It starts from the disk's content, receives messages, timers and client requests, and
 * may crash at any time. It schedules all work through its host, which discards that work when the process exits.
 */
export interface HostedProcess {
  readonly role: RaftRole;
  unreachable(peer: MemberId): void;
  /** Reports the result of a ping: no process is subscribed under this peer's name. */
  absent(peer: MemberId): void;
}

/** A process that runs only the consensus core. */
export interface SimulatedProcess extends HostedProcess {
  readonly core: RaftCore;
  /** Whether a leadership transfer was requested and the core has not handled the request yet. */
  readonly hasPendingTransfer: boolean;
  receive(message: Message): void;
  /** Proposes an entry. `settle` is called once, or never if the process dies. */
  propose(data: string, settle: (outcome: ProposeOutcome) => void): void;
  read(settle: (outcome: ReadOutcome) => void): void;
  changeMembers(change: MembershipChange, settle: (outcome: ChangeOutcome) => void): void;
  transfer(to: NodeId, settle: (outcome: TransferOutcome) => void): void;
  /** The state that a read would return now. */
  readonly state: { readonly index: LogIndex; readonly hash: number };
}

export type ProposeOutcome =
  | { readonly kind: 'committed'; readonly index: LogIndex; readonly data: string }
  /** The proposal was definitely not committed. */
  | { readonly kind: 'refused' };

export type ReadOutcome =
  { readonly kind: 'read'; readonly index: LogIndex; readonly hash: number } | { readonly kind: 'refused' };
