import type { ClusterId } from '../raft/types.ts';

/**
 * A lineage is a cluster and all that descend from it through restores and quorum-loss recoveries. The second half of a
 * cluster id identifies it, because the id already reaches every member of any version, and every backup. The first
 * half is always random, because event ids contain only the start of the cluster id (see decision 0039).
 */
const LINEAGE_CHARS = 12;

export const lineageOf = (clusterId: string): string => clusterId.slice(-LINEAGE_CHARS);

/** Returns the id of a descendant of `parent`. A rescue that lost the parent's id begins a new lineage. */
export const inheritLineage = (parent: ClusterId, randomId: string): ClusterId =>
  (parent.length < LINEAGE_CHARS ? randomId : `${randomId.slice(0, -LINEAGE_CHARS)}${lineageOf(parent)}`) as ClusterId;
