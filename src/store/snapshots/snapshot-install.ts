import { existsSync, readFileSync, rmSync } from 'node:fs';
import { invariant } from '../../lib/base/invariant.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { Configuration } from '../../raft/types.ts';
import { isNonNegativeInteger, parseChecksummedJson, toChecksummedJson } from '../checksummed-json.ts';
import type { DataDirectory } from '../data-directory.ts';
import { syncDirectory, writeFileDurably } from '../durable-file.ts';
import { removeCorruptionMarker } from '../log/log-recovery.ts';
import { assertResettable, type LastIncluded, type LogStore, StorageRefused } from '../log/log-store.ts';
import { openLogStore, type SqliteLogStoreOptions } from '../log/sqlite-log-store.ts';
import type { Projection } from '../state/projection.ts';
import { enableWalInHeader, replaceStateFile } from '../state/projection-copy.ts';
import { type GroupPaths, groupPaths } from '../store-layout.ts';

/**
 * Writes the marker that commits a snapshot installation, which replaces both the state and the log. Once the marker is
 * durable, the installation only rolls forward: after a crash, the next start finishes it. The received snapshot is
 * already verified. It keeps its own file name until it becomes state.db, so if that file is missing, the rename is
 * done.
 */
export function writeInstallMarker(paths: GroupPaths, { index, term, configuration }: LastIncluded): void {
  writeFileDurably(paths.installMarker, `${toChecksummedJson({ index, term, configuration })}\n`);
}

export const isInstallingSnapshot = (paths: GroupPaths): boolean => existsSync(paths.installMarker);

export function removeInstallMarker(paths: GroupPaths): void {
  rmSync(paths.partialHeader, { force: true });
  rmSync(paths.installMarker, { force: true });
  syncDirectory(paths.directory);
}

/**
 * Finishes an interrupted snapshot installation. Call this at startup, before the state and the log are opened and
 * compared. Every step is idempotent.
 */
export function finishSnapshotInstall(directory: DataDirectory, options: SqliteLogStoreOptions = {}): void {
  const paths = groupPaths(directory.path);
  if (!isInstallingSnapshot(paths)) return;
  const end = readInstallMarker(paths);
  // The marker is corrupt. If the state has not been replaced yet, nothing has changed. Otherwise the state and the log
  // are inconsistent, and opening them reports that.
  if (end === undefined) {
    rmSync(paths.installMarker);
    return;
  }
  if (existsSync(paths.partial)) {
    enableWalInHeader(paths.partial);
    replaceStateFile(paths.partial, paths.state);
  }
  // All log entries are about to be removed, so only the last one is verified.
  removeCorruptionMarker(paths);
  const log = openToReset(directory, end, { ...options, verifyFrom: Number.MAX_SAFE_INTEGER });
  try {
    log.resetTo(end);
  } finally {
    log.close();
  }
  removeInstallMarker(paths);
}

/**
 * Opens the log in order to reset it. A power failure may also have destroyed the tail of the log. The entries no
 * longer matter, but term and vote do. They are recovered as for any member that has lost its tail (`log-recovery.ts`):
 * from the log or the guard file, whichever is later, and never without the guard file (invariant I8).
 */
function openToReset(directory: DataDirectory, end: LastIncluded, options: SqliteLogStoreOptions): LogStore {
  try {
    return openLogStore(directory, options);
  } catch (error) {
    if (!(error instanceof StorageRefused) || error.code !== 'damaged') throw error;
    const state = { appliedIndex: end.index, lastIncluded: end };
    return openLogStore(directory, { ...options, onLostTail: 'recover', state });
  }
}

function readInstallMarker(paths: GroupPaths): LastIncluded | undefined {
  const { index, term, configuration } = parseChecksummedJson(readFileSync(paths.installMarker, 'utf8')) ?? {};
  if (!isNonNegativeInteger(index) || !isNonNegativeInteger(term) || typeof configuration !== 'object')
    return undefined;
  return { index, term, configuration: configuration as Configuration | null };
}

/**
 * Validates a snapshot and throws before anything is changed. The applied index must not decrease, and the log must be
 * able to start at the snapshot's last entry.
 */
export function assertInstallable(header: SnapshotMetadata, projection: Projection, log: LogStore): void {
  invariant(
    header.index >= projection.appliedIndex,
    'I4',
    `a snapshot at entry ${header.index} cannot replace a state that has applied ${projection.appliedIndex}`,
  );
  assertResettable(header, log);
}
