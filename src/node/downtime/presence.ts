import type { NodeIdentity } from '../../store/data-directory.ts';
import type { Absence } from '../../tasks/cluster/cluster-history.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { LeaderMark } from '../../transport/transport.ts';

/** Also the uncertainty of the time of a crash. */
export const PRESENCE_SAVE_INTERVAL_MS = 10_000;

/** What a process leaves for the next one. It is only a hint. */
export interface Presence extends Pick<NodeIdentity, 'clusterId' | 'instance' | 'incarnation'> {
  /** The time of the save by the machine's clock, which also dates the absences, and in cluster time. */
  readonly atMs: number;
  readonly clusterMs: number;
  readonly isStopped: boolean;
  readonly mark: LeaderMark | null;
  readonly absences: readonly Absence[];
}

export interface PresenceStore {
  readonly restored: Presence | null;
  /** Neither blocks nor throws. */
  save(presence: Presence): void;
}

/** Whether the node has not run for long after this save, as it has if its writes failed or an older version ran. */
export const isLastPresence = (saved: Presence, identity: NodeIdentity, { nodes, logTimeMs }: StateMeta): boolean =>
  saved.clusterId === identity.clusterId &&
  saved.instance === identity.instance &&
  saved.incarnation >= (nodes[identity.nodeId]?.incarnation ?? 0) &&
  logTimeMs <= saved.clusterMs + 2 * PRESENCE_SAVE_INTERVAL_MS;
