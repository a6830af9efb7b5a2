import { rmSync } from 'node:fs';
import Database from 'better-sqlite3';
import type { InstanceId } from '../../raft/types.ts';
import { closing } from '../closing.ts';
import { lockDirectory } from '../exclusive-lock.ts';
import { inspectLog, toLogStartupError } from '../log/log-inspection.ts';
import { finishLogReplacement, readBaseAt, rewriteLog } from '../log/log-recovery.ts';
import { StorageRefused } from '../log/log-store.ts';
import { trimWal } from '../log/wal-scan.ts';
import { isInstallingSnapshot } from '../snapshots/snapshot-install.ts';
import {
  corruptProjectionError,
  openStateFileReadOnly,
  readStateFileMetadata,
  type StateFileMetadata,
} from '../state/projection-file.ts';
import { assertLogReachesState, assertNoLogGap, snapshotIndex } from '../state/projection-repair.ts';
import { verifyStateFile } from '../state/projection-verify.ts';
import { groupPaths } from '../store-layout.ts';

/**
 * Frees space on the full disk of a stopped node: verifies the state, and then deletes the snapshot and the log entries
 * that it contains. It needs no free byte to begin, and the directory is valid after every step. Throws
 * `StorageRefused` if the node is running, or if its state or its log is corrupt.
 *
 * An applied entry is on a majority of the voters. They can therefore form a quorum without sending a snapshot, even
 * after all of them have done this.
 */
export function freeDiskSpace(directory: string, instance: InstanceId): void {
  const paths = groupPaths(directory);
  using _lock = lockDirectory(directory);
  finishLogReplacement(paths);
  trimWal(paths.wal);
  for (const file of [paths.state, paths.snapshot, paths.newLog]) rmSync(`${file}.new`, { force: true });
  // The state and the log do not match until the caller has finished the installation.
  if (isInstallingSnapshot(paths)) return;
  const state = readVerifiedState(paths.state);
  if ((snapshotIndex(directory) ?? 0) > state.index)
    throw corruptProjectionError(paths.state, 'it is older than snapshot.db');
  try {
    inspectLogAfter(state, directory, instance);
  } catch (error) {
    // Reading the log takes 32 KiB for the index of its WAL. Without them, it is only inspected below.
    if (!(error instanceof Database.SqliteError && error.code.startsWith('SQLITE_IOERR_SHM'))) throw error;
  }
  for (const file of [paths.partialHeader, paths.partial, paths.snapshot]) rmSync(file, { force: true });
  const log = inspectLogAfter(state, directory, instance);
  const base = readBaseAt(paths.log, log.base, state.index);
  const { hardState, tail } = log;
  try {
    rewriteLog(paths, { instance, hardState, base, throughIndex: tail.index, lostTail: () => log.lostTail });
  } catch (error) {
    if (!(error instanceof Database.SqliteError && error.code === 'SQLITE_FULL')) throw error;
    // The WALs leave this room, unless other files took it after the node had stopped. Pages can be half empty.
    const megabytes = Math.ceil((2 * (tail.endBytes - base.endBytes)) / 1e6) + 1;
    throw new StorageRefused(
      'io',
      'there is no room to copy the newest log entries, which state.db lacks',
      `Move or delete ${megabytes} MB of other files, and repeat this command. No task is lost.`,
    );
  }
  finishLogReplacement(paths);
}

function readVerifiedState(file: string): StateFileMetadata {
  const { isIntact, examples } = verifyStateFile(file, 'exclusive');
  if (!isIntact) throw corruptProjectionError(file, examples.join(', '));
  using database = closing(openStateFileReadOnly(file, 'exclusive'));
  return readStateFileMetadata(database, file);
}

/** Verifies that the log continues from the state. */
function inspectLogAfter({ index, lastIncluded }: StateFileMetadata, directory: string, instance: InstanceId) {
  const log = inspectLog(directory, { instance, stateEnd: lastIncluded });
  if (log.kind !== 'whole') throw toLogStartupError(log, directory);
  assertNoLogGap(directory, index, log.base.index);
  assertLogReachesState(directory, index, log.tail.index);
  return log;
}
