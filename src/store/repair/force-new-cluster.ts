import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { ClusterId, Configuration, LogIndex, Member } from '../../raft/types.ts';
import { closing } from '../closing.ts';
import {
  type NodeIdentity,
  openDataDirectory,
  readIdentity,
  toSingleNodeIdentity,
  writeIdentity,
} from '../data-directory.ts';
import { readLastIncludedAt } from '../log/log-store.ts';
import { openLogStore } from '../log/sqlite-log-store.ts';
import { finishSnapshotInstall } from '../snapshots/snapshot-install.ts';

/**
 * The result of `xcron store force-new-cluster`, which recovers from the permanent loss of a quorum. All entries in
 * this node's log count as committed, and the node becomes the only voter. Entries that the old majority acknowledged
 * without this node are lost. The cluster gets a new id, so old members that return keep their data, but the two
 * clusters ignore each other.
 */
export interface ForceNewClusterResult {
  readonly identity: NodeIdentity;
  readonly oldClusterId: ClusterId;
  readonly lastIndex: LogIndex;
  /** The voters of the old configuration, excluding this node. */
  readonly removedVoters: readonly Member[];
  /** True if the log has lost its tail. Entries that did reach this node may then be missing too. */
  readonly lostTail: boolean;
}

/**
 * Makes this node the only voter of a new cluster. Unless the user has `accepted` the data loss, this is a dry run that
 * returns the planned result. Throws `StorageRefused`.
 */
export function forceNewCluster(
  directory: string,
  accepted: boolean,
): Result<ForceNewClusterResult, { readonly message: string; readonly would?: ForceNewClusterResult }> {
  const before = readIdentity(directory);
  if (before === undefined || !before.logCreated) return refused({ message: `${directory} contains no log` });
  using opened = closing(openDataDirectory(directory, before.nodeId));
  finishSnapshotInstall(opened);
  using log = closing(openLogStore(opened, { verifyFrom: 1 }));
  const { configuration = null } = readLastIncludedAt(log, log.lastIndex) ?? {};
  if (configuration === null) return refused({ message: `${directory} was never a member of a cluster` });
  const { nodeId, instance } = opened.identity;
  const voters = [...configuration.members, ...(configuration.outgoing ?? [])].filter(({ kind }) => kind === 'voter');
  const forced: ForceNewClusterResult = {
    identity: toSingleNodeIdentity(opened.identity),
    oldClusterId: opened.identity.clusterId,
    lastIndex: log.lastIndex + 1,
    removedVoters: voters.filter(
      (voter, at) =>
        voter.instance !== instance && voters.findIndex((other) => other.instance === voter.instance) === at,
    ),
    lostTail: log.lostTail,
  };
  if (!accepted) return refused({ message: 'the loss was not accepted', would: forced });
  opened.raiseFormat(configuration);
  // The new id must be written first. With the old one, the new log could be mistaken for that of the old cluster.
  writeIdentity(directory, { format: opened.format, ...forced.identity, logCreated: true });
  const { outgoing: _, ...retained } = configuration;
  const singleNode: Configuration = { ...retained, members: [{ nodeId, instance, kind: 'voter' }] };
  const { term } = log.hardState;
  log.persist({
    entries: [{ index: log.lastIndex + 1, term, kind: 'configuration', data: JSON.stringify(singleNode) }],
  });
  log.markRecovered();
  return ok(forced);
}
