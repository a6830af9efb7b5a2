import { existsSync, renameSync, rmSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { systemClock } from '../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { LogIndex } from '../../raft/types.ts';
import { closing } from '../../store/closing.ts';
import { type DataDirectory, openDataDirectory, readIdentity } from '../../store/data-directory.ts';
import { syncDirectory } from '../../store/durable-file.ts';
import { hasOtherVoters } from '../../store/log/log-recovery.ts';
import { type LogStore, readLastIncludedAt } from '../../store/log/log-store.ts';
import { openLogStore } from '../../store/log/sqlite-log-store.ts';
import { addBackupRecord, type BackupRecord, UNFINISHED_BACKUP_SUFFIX } from '../../store/repair/backup-file.ts';
import { finishSnapshotInstall } from '../../store/snapshots/snapshot-install.ts';
import { assertLogReachesState, assertNoLogGap } from '../../store/state/projection-repair.ts';
import { openProjection, type SqliteProjection } from '../../store/state/sqlite-projection.ts';
import { replayLog } from './replay-log.ts';

export interface OfflineBackupResult {
  readonly record: BackupRecord;
  /**
   * The log's last index. Entries after the backup's index may never have been committed, so they are not in the
   * backup.
   */
  readonly lastIndex: LogIndex;
}

/** `xcron store backup`: makes a backup from the data directory of a stopped node. Throws StorageRefused. */
export async function backupStore(
  dataDirectory: string,
  file: string,
  nowMs: number,
  progress: (text: string) => void,
): Promise<Result<OfflineBackupResult, string>> {
  if (existsSync(file)) return refused(`${file} already exists, and a backup does not overwrite files`);
  const folder = dirname(resolve(file));
  if (!existsSync(folder)) return refused(`the directory ${folder} does not exist`);
  const identity = readIdentity(dataDirectory);
  if (identity === undefined || !identity.logCreated) return refused(`${dataDirectory} contains no log`);
  using directory = closing(openDataDirectory(dataDirectory, identity.nodeId));
  finishSnapshotInstall(directory);
  const projection = await openProjection({ directory: dataDirectory, clock: systemClock });
  // If this fails halfway, the state is not written back, because that would need the open log.
  let flush = false;
  try {
    using log = closing(openLogStore(directory, { verifyFrom: projection.appliedIndex + 1 }));
    await replayCommitted(dataDirectory, log, projection, identity.instance, progress);
    const record = await writeBackup(projection, log, file, directory, nowMs);
    flush = true;
    return ok({ record, lastIndex: log.lastIndex });
  } finally {
    await projection.close({ flush });
  }
}

/**
 * Replays the log of a sole voter, all of which is committed and belongs in the backup. For a member of a larger
 * cluster, the commit index cannot be determined offline.
 */
async function replayCommitted(
  dataDirectory: string,
  log: LogStore,
  projection: SqliteProjection,
  instance: Parameters<typeof hasOtherVoters>[1],
  progress: (text: string) => void,
): Promise<void> {
  assertNoLogGap(dataDirectory, projection.appliedIndex, log.base.index);
  assertLogReachesState(dataDirectory, projection.appliedIndex, log.lastIndex);
  projection.attachLog(log);
  const end = readLastIncludedAt(log, log.lastIndex);
  if (end !== null && !hasOtherVoters(end.configuration, instance))
    await replayLog(log, projection, log.lastIndex, progress);
}

/**
 * Writes the backup to a temporary file and renames it when complete. The log may change meanwhile, but it must still
 * contain the copy's last entry, or start right after it.
 */
export async function writeBackup(
  projection: Pick<SqliteProjection, 'copyTo'>,
  log: LogStore,
  file: string,
  { format, identity: { clusterId, nodeId } }: DataDirectory,
  madeAtMs: number,
): Promise<BackupRecord> {
  const unfinished = `${file}${UNFINISHED_BACKUP_SUFFIX}`;
  try {
    const { index } = await projection.copyTo(unfinished);
    const end = readLastIncludedAt(log, index);
    if (end === null) throw new Error(`the log does not contain entry ${index}`);
    const record = addBackupRecord(unfinished, { format, clusterId, nodeId, madeAtMs }, end);
    renameSync(unfinished, file);
    syncDirectory(dirname(resolve(file)));
    return record;
  } finally {
    rmSync(unfinished, { force: true });
  }
}
