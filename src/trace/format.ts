import type { RaftRoleEvent } from '../../machines/raft-role.ts';
import type { RaftRole } from '../raft/role.ts';
import type { EntryKind, LogIndex, Term } from '../raft/types.ts';
import type { Precondition } from '../tasks/log/entry.ts';

/**
 * The trace format, version 1, is JSON Lines. The first line is a header. The lines about the nodes and their
 * environment follow in the order in which they were observed. The last line is `end`, so that a truncated file can be
 * detected.
 *
 * Live clusters and the simulator write the same format, so the same debugger opens both. A reader skips lines with an
 * unknown `what`, because a later minor change may have added them. Changing the meaning of an existing line requires a
 * new version.
 */
export const TRACE_FORMAT = 'xcron-trace';
export const TRACE_VERSION = 1;

export interface TraceHeader {
  readonly format: typeof TRACE_FORMAT;
  readonly version: number;
  readonly source: 'live' | 'sim';
  readonly clusterId: string;
  readonly nodes: readonly string[];
  /** For a simulation, the command that reproduces it. For a live trace, the program that recorded it. */
  readonly made: string;
}

/** The traced state of the role machine. `vote` and `leader` are member IDs (node ID and instance). */
export interface TracedRole {
  readonly role: RaftRole;
  readonly term: Term;
  readonly vote: string | null;
  readonly leader: string | null;
}

/** A summary of a Raft message. Entry data is omitted, because the line that wrote the entries has it. */
export interface TracedMessage {
  readonly kind: string;
  /** The node at the other end. */
  readonly peer: string;
  readonly term: Term;
  /** The remaining fields of the message: numbers, strings and lists of numbers. */
  readonly says: Readonly<Record<string, unknown>>;
}

/** A leader's replication progress for one peer (paper Figure 2, "volatile state on leaders"). */
export interface TracedPeer {
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly inFlight: number;
}

export interface TracedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  /** The entry data. Absent if it was too long, or if an earlier line of the trace has it. */
  readonly data?: string;
}

/** A decision whose precondition failed when its entry was applied. It had no effect on any node (invariant I5). */
export interface RejectedDecision {
  readonly index: LogIndex;
  readonly pair: number;
  readonly failed: Precondition;
}

/** One Raft step on one node: its inputs, its effects, and the resulting state. */
export interface StepRecord extends TracedRole {
  readonly what: 'step';
  /** The line number, which starts at 1 for each process of the node. */
  readonly line: number;
  readonly atMs: number;
  readonly node: string;
  readonly last: LogIndex;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  /** The term of the last entry. Set if the step received a vote or pre-vote request, because it affects the response. */
  readonly lastTerm?: Term;
  /** Set in a historical trace if the step belongs to an election. Such steps are never sampled, and retained longer. */
  readonly election?: true;
  /**
   * The state of the role machine before the step. Replaying `moves`, the events that the machine received, from this
   * state yields the transitions.
   */
  readonly before?: TracedRole & { readonly self: string };
  readonly moves?: readonly RaftRoleEvent[];
  readonly got?: readonly TracedMessage[];
  readonly sent?: readonly TracedMessage[];
  /** The entries that were submitted to the disk. An entry replaces the one at its index and all later ones. */
  readonly wrote?: readonly TracedEntry[];
  readonly peers?: Readonly<Record<string, TracedPeer>>;
  readonly refused?: readonly RejectedDecision[];
  /** All other inputs and effects, by type. */
  readonly also?: readonly Readonly<Record<string, unknown>>[];
}

/** A transition of one of the node's lifecycle machines, or of an attempt machine. */
export interface TransitionRecord {
  readonly what: 'move';
  readonly line: number;
  readonly atMs: number;
  readonly node: string;
  /** A name in `machines/all.ts`. */
  readonly machine: string;
  /** The machine's subject. For an attempt, this is its execution and attempt number. */
  readonly of: string;
  readonly event: string;
  readonly from: string;
  readonly to: string;
  /** Why a node stopped or failed or, when it starts, how its previous process ended. */
  readonly reason?: string;
}

/** An event in the nodes' environment, such as a fault, a start or a client request. */
export interface NoteRecord {
  readonly what: 'note';
  readonly line: number;
  readonly atMs: number;
  readonly node?: string;
  readonly kind: string;
  readonly says?: Readonly<Record<string, unknown>>;
}

/**
 * Marks missing lines of a node. Either there were too many to retain or send, or, if `why` is `unseen`, the node was
 * unreachable.
 */
export interface GapRecord {
  readonly what: 'gap';
  readonly atMs: number;
  readonly node: string;
  readonly lines: number;
  readonly why?: 'unseen';
}

export interface EndRecord {
  readonly what: 'end';
  readonly lines: number;
}

export type TraceRecord = StepRecord | TransitionRecord | NoteRecord | GapRecord;
