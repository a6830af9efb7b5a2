import { chmodSync, chownSync, existsSync, lchownSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { closing } from '../../store/closing.ts';
import { type NodeIdentity, openDataDirectory, readIdentity } from '../../store/data-directory.ts';
import { StorageRefused } from '../../store/log/log-store.ts';
import { freeDiskSpace } from '../../store/repair/free-space.ts';
import { finishSnapshotInstall, isInstallingSnapshot } from '../../store/snapshots/snapshot-install.ts';
import { enableWalInHeader, replaceStateFile } from '../../store/state/projection-copy.ts';
import {
  corruptProjectionError,
  openStateFileReadOnly,
  readStateFileMetadata,
  vacuumStateFile,
} from '../../store/state/projection-file.ts';
import { recomputeStateHash } from '../../store/state/projection-verify.ts';
import { decodeMeta } from '../../store/state/rows/rows.ts';
import { groupPaths, identityPaths } from '../../store/store-layout.ts';
import { isRunConversionComplete } from '../../tasks/retention/run-conversion.ts';

interface Defragmentation {
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  /** Whether the state has runs that still await their conversion to the compact form. */
  readonly isConversionPending: boolean;
}

/**
 * `xcron store defrag`: rewrites the state file of a stopped node without its free pages. The new file replaces the old
 * one only after it is verified, so an interruption loses nothing. It refuses a directory without a state or without
 * space for the copy (exit code 1), and throws `StorageRefused` if the node is running or its state is corrupt (74).
 *
 * With `isDiskFull`, it first frees space. The result is null if the copy still does not fit.
 */
export async function defragmentState(
  dataDirectory: string,
  isDiskFull = false,
): Promise<Result<Defragmentation | null, string>> {
  const identity = readIdentity(dataDirectory);
  const { state, log, guard } = groupPaths(dataDirectory);
  // SQLite would turn an empty file into a new state.
  if (identity === undefined || !existsSync(state) || statSync(state).size === 0)
    return refused(
      `${resolve(dataDirectory)} contains no state: give the node's data directory, which contains group-0, with --data-dir`,
    );
  const { uid, gid } = statSync(state);
  try {
    if (isDiskFull) makeRoom(dataDirectory, identity);
    const result = await rewriteState(dataDirectory, identity);
    return isDiskFull && !result.ok ? ok(null) : result;
  } finally {
    // The node could not open the files that root has replaced.
    for (const file of [...identityPaths(dataDirectory), log, guard])
      if (process.geteuid?.() === 0 && existsSync(file)) lchownSync(file, uid, gid);
  }
}

function makeRoom(dataDirectory: string, { nodeId, instance }: NodeIdentity): void {
  freeDiskSpace(dataDirectory, instance);
  if (!isInstallingSnapshot(groupPaths(dataDirectory))) return;
  const directory = openDataDirectory(dataDirectory, nodeId);
  try {
    finishSnapshotInstall(directory, { walPreallocatedBytes: 0 });
  } finally {
    directory.close();
  }
  freeDiskSpace(dataDirectory, instance);
}

async function rewriteState(dataDirectory: string, { nodeId }: NodeIdentity): Promise<Result<Defragmentation, string>> {
  const { state } = groupPaths(dataDirectory);
  using directory = closing(openDataDirectory(dataDirectory, nodeId));
  const temporary = `${state}.new`;
  try {
    finishSnapshotInstall(directory);
    rmSync(temporary, { force: true });
    // The copy keeps the owner and mode of the state, also if root runs the command.
    const { mode, uid, gid } = statSync(state);
    writeFileSync(temporary, '', { mode: 0o600 });
    if (process.geteuid?.() === 0) chownSync(temporary, uid, gid);
    chmodSync(temporary, mode);
    vacuumStateFile(state, temporary);
    const { isIntact, examples } = await recomputeStateHash(temporary);
    if (!isIntact) throw corruptProjectionError(state, examples.join(', '));
    const sizes = { bytesBefore: statSync(state).size, bytesAfter: statSync(temporary).size };
    const database = openStateFileReadOnly(temporary);
    const { meta, counts } = readStateFileMetadata(database, temporary);
    database.close();
    enableWalInHeader(temporary);
    replaceStateFile(temporary, state);
    return ok({ ...sizes, isConversionPending: counts.executions > 0 && !isRunConversionComplete(decodeMeta(meta)) });
  } catch (error) {
    if (!(error instanceof StorageRefused && isWriteError(error.cause))) throw error;
    const megabytes = Math.ceil(statSync(state).size / 1e6);
    return refused(
      `cannot write ${resolve(temporary)}: ${error.cause.message}. The copy needs up to ${megabytes} MB of free disk space. To make room, add --disk-full`,
    );
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** SQLite reports a full disk as `SQLITE_FULL`, and an exceeded quota or file size limit as `SQLITE_IOERR_WRITE`. */
const isWriteError = (error: unknown): error is Error =>
  error instanceof Database.SqliteError && /^SQLITE_(?:FULL|IOERR_WRITE)$/.test(error.code);
