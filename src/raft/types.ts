import type { Brand } from '../lib/base/brand.ts';

/**
 * The concepts of the Raft paper (Ongaro & Ousterhout 2014, Figure 2) as types. The Raft core knows nothing about
 * tasks: entry data is an opaque string.
 */

export type Term = number;
export type LogIndex = number;
export type NodeId = Brand<string, 'NodeId'>;
/**
 * A random id that is generated with the data directory. A node whose disk was wiped gets a new one, which makes it a
 * different member with the same node id (invariant I8).
 */
export type InstanceId = Brand<string, 'InstanceId'>;
/** Counts how often the process has started on its data directory. */
export type Incarnation = Brand<number, 'Incarnation'>;
export type ClusterId = Brand<string, 'ClusterId'>;
/** Node id plus instance id. Votes and acknowledgements count per member, not per node id. */
export type MemberId = Brand<string, 'MemberId'>;

export const memberId = (nodeId: NodeId, instance: InstanceId): MemberId => `${nodeId}/${instance}` as MemberId;
export function extractNodeId(member: string): string {
  const slash = member.indexOf('/');
  return slash < 0 ? member : member.slice(0, slash);
}

/**
 * - `term-started`: the first entry of a leader's term. The leader makes no decisions until it is applied (I5).
 * - `configuration`: the cluster membership. It takes effect as soon as it is appended.
 * - `events`: conditional writes from `src/tasks`, each a precondition with its events.
 */
export type EntryKind = 'term-started' | 'configuration' | 'events';

export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly data: string;
}

/** The state that must be durable before a vote or an acknowledgement is sent (paper Figure 2, "persistent state"). */
export interface HardState {
  readonly term: Term;
  readonly votedFor: MemberId | null;
}

/** The kind of a member that sends callbacks and never votes. Stored data, messages and the API keep its old name. */
export const SENDER_NODE = 'worker';
export type NonVoterKind = 'learner' | typeof SENDER_NODE;

export interface Member {
  readonly nodeId: NodeId;
  readonly instance: InstanceId;
  readonly kind: 'voter' | NonVoterKind;
}

export interface Configuration {
  readonly members: readonly Member[];
  /**
   * Present only in a joint configuration (paper §6): the voters of the previous configuration. A quorum needs a
   * majority of them as well.
   */
  readonly outgoing?: readonly Member[];
  /**
   * The feature level that every member supports; 1 if absent. A new kind of entry is written only once the cluster has
   * reached the level that introduced it.
   */
  readonly featureLevel?: number;
}

/** A configuration with the index of its log entry. */
export interface IndexedConfiguration {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}
