import { closing } from '../../store/closing.ts';
import { type DataDirectory, openDataDirectory, readIdentity } from '../../store/data-directory.ts';
import { hasOtherVoters } from '../../store/log/log-recovery.ts';
import { isCorruptionError, type LogStore, readLastIncludedAt, StorageRefused } from '../../store/log/log-store.ts';
import { openLogStore } from '../../store/log/sqlite-log-store.ts';
import { finishSnapshotInstall } from '../../store/snapshots/snapshot-install.ts';
import { readSnapshotMetadata } from '../../store/snapshots/snapshot-reader.ts';
import {
  type RebuildResult,
  rebuildProjection,
  recordLostTasks,
  restoreProjection,
} from '../../store/state/projection-repair.ts';
import { groupPaths } from '../../store/store-layout.ts';
import { withTempDir } from '../../store/temp-dir.ts';

/**
 * `xcron store rebuild`: replaces a lost or corrupt state file with the last snapshot or an empty state; the node
 * replays the rest at its next start. The whole log is verified first, so that a state file is not discarded for a log
 * that cannot restore it. Throws StorageRefused.
 */
export async function rebuildState(dataDirectory: string): Promise<RebuildResult> {
  const identity = readIdentity(dataDirectory);
  if (identity === undefined) {
    throw new StorageRefused(
      'format',
      `${dataDirectory} is not an xcron data directory`,
      'Specify the correct directory with --data-dir.',
    );
  }
  using directory = closing(openDataDirectory(dataDirectory, identity.nodeId));
  return await rebuildStateInOpenDirectory(directory);
}

export async function rebuildStateInOpenDirectory(directory: DataDirectory): Promise<RebuildResult> {
  finishSnapshotInstall(directory);
  using log = closing(openLogStore(directory, { verifyFrom: 1 }));
  try {
    return await rebuildProjection(directory.path, log.base.index);
  } catch (error) {
    const end = readLastIncludedAt(log, log.lastIndex);
    // In a cluster, the other members have an intact state.
    if (!isCorruptionError(error) || end === null || hasOtherVoters(end.configuration, directory.identity.instance))
      throw error;
    return await salvageIn(directory, log);
  }
}

/** No copy is intact, so the new state gets every task that is intact in at least one of them. */
async function salvageIn({ path }: DataDirectory, log: LogStore): Promise<RebuildResult> {
  const { repairDirPrefix, snapshot, state } = groupPaths(path);
  const { salvageState } = await import('./salvage/salvage-state.ts');
  return withTempDir(repairDirPrefix, async (into) => {
    const lost = await salvageState(into, log, [snapshot, state]);
    const salvaged = groupPaths(into).state;
    await restoreProjection(salvaged, path);
    recordLostTasks(path, lost);
    return { from: 'snapshot', appliedIndex: readSnapshotMetadata(salvaged).appliedIndex };
  });
}
