import { chmodSync, chownSync, existsSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { openDataDirectory, readIdentity } from '../../store/data-directory.ts';
import { StorageRefused } from '../../store/log/log-store.ts';
import { finishSnapshotInstall } from '../../store/snapshots/snapshot-install.ts';
import { enableWalInHeader, replaceStateFile } from '../../store/state/projection-copy.ts';
import {
  corruptProjectionError,
  openStateFileReadOnly,
  readStateFileMetadata,
  vacuumStateFile,
} from '../../store/state/projection-file.ts';
import { recomputeStateHash } from '../../store/state/projection-verify.ts';
import { decodeMeta } from '../../store/state/rows.ts';
import { groupPaths } from '../../store/store-layout.ts';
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
 */
export async function defragmentState(dataDirectory: string): Promise<Result<Defragmentation, string>> {
  const identity = readIdentity(dataDirectory);
  const { state } = groupPaths(dataDirectory);
  // SQLite would turn an empty file into a new state.
  if (identity === undefined || !existsSync(state) || statSync(state).size === 0)
    return refused(
      `${resolve(dataDirectory)} contains no state: give the node's data directory, which contains group-0, with --data-dir`,
    );
  const directory = openDataDirectory(dataDirectory, identity.nodeId);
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
      `cannot write ${resolve(temporary)}: ${error.cause.message}. The copy needs up to ${megabytes} MB of free disk space`,
    );
  } finally {
    rmSync(temporary, { force: true });
    directory.close();
  }
}

/** SQLite reports a full disk as `SQLITE_FULL`, and an exceeded quota or file size limit as `SQLITE_IOERR_WRITE`. */
const isWriteError = (error: unknown): error is Error =>
  error instanceof Database.SqliteError && /^SQLITE_(?:FULL|IOERR_WRITE)$/.test(error.code);
