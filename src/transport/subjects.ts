import type { InstanceId, MemberId, NodeId } from '../raft/types.ts';

/**
 * The components of this node's NATS subjects. A subject includes the sender's node id, so NATS permissions can
 * restrict each node to its own: a node may publish only to `xcron.<cluster>.raft.<group>.*.<itself>`.
 */
export interface SubjectScope {
  readonly cluster: string;
  readonly group: number;
  readonly nodeId: NodeId;
}

/** `bulk` carries snapshot chunks on a separate connection, so that heartbeats never queue behind them. */
export type TransportLane = 'raft' | 'bulk';

/** The broadcast address. No node may use it as its id. */
export const BROADCAST_ADDRESS = 'all';

const prefixOf = ({ cluster, group }: SubjectScope, lane: TransportLane): string => `xcron.${cluster}.${lane}.${group}`;

export const buildPublishSubject = (names: SubjectScope, lane: TransportLane, to: string): string =>
  `${prefixOf(names, lane)}.${to}.${names.nodeId}`;

/** Prefix for probe reply subjects. Node ids never start with this character. */
const PROBE_REPLY_PREFIX = '_';

/**
 * The reply subject for the server's "no responders" message after a probe. This node's subscription already covers it.
 * `token` is random, so only a client that can read the probe can forge the reply.
 */
export const buildProbeReplySubject = (names: SubjectScope, lane: TransportLane, token: string): string =>
  `${prefixOf(names, lane)}.${names.nodeId}.${PROBE_REPLY_PREFIX}${token}`;
/** Extracts the token from a probe reply subject. Returns null for any other subject. */
export const parseProbeToken = (subject: string): string | null =>
  parseSubjectSender(subject).startsWith(PROBE_REPLY_PREFIX)
    ? parseSubjectSender(subject).slice(PROBE_REPLY_PREFIX.length)
    : null;

/** The subject pattern for all messages to `to`. */
export const buildSubscribePattern = (names: SubjectScope, lane: TransportLane, to: string): string =>
  `${prefixOf(names, lane)}.${to}.*`;

export const parseSubjectSender = (subject: string): string => subject.slice(subject.lastIndexOf('.') + 1);

export const parseMemberNodeId = (member: MemberId): NodeId => member.slice(0, member.indexOf('/')) as NodeId;
export const parseMemberInstanceId = (member: MemberId): InstanceId =>
  member.slice(member.indexOf('/') + 1) as InstanceId;
export const buildMemberId = (nodeId: string, instance: string): MemberId => `${nodeId}/${instance}` as MemberId;
