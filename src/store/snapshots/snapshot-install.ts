import { existsSync, readFileSync, rmSync } from 'node:fs';
import { invariant } from '../../invariant.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { Configuration } from '../../raft/types.ts';
import type { DataDirectory } from '../data-directory.ts';
import { syncDirectory, writeFileDurably } from '../durable-file.ts';
import { unmarkDamage } from '../log/log-recovery.ts';
import { assertResettable, type LastIncluded, type LogStore, StorageRefused } from '../log/log-store.ts';
import { openLogStore, type SqliteLogStoreOptions } from '../log/sqlite-log-store.ts';
import { isCount, seal, unseal } from '../sealed-json.ts';
import type { Projection } from '../state/projection.ts';
import { makeReadyForState, putStateInPlace } from '../state/projection-copy.ts';
import { type GroupPaths, groupPaths } from '../store-layout.ts';

/**
 * Installs a snapshot, which replaces two files, state and log. Once the mark is durable, there is no way back: if a
 * crash interrupts the installation, the next start finishes it. The received snapshot was checked before. It keeps its
 * own name until it becomes state.db. So if it is missing, that step is already done.
 */
export function markInstall(paths: GroupPaths, { index, term, configuration }: LastIncluded): void {
  writeFileDurably(paths.installMark, `${seal({ index, term, configuration })}\n`);
}

export const isInstalling = (paths: GroupPaths): boolean => existsSync(paths.installMark);

export function unmarkInstall(paths: GroupPaths): void {
  rmSync(paths.partialHead, { force: true });
  rmSync(paths.installMark, { force: true });
  syncDirectory(paths.directory);
}

/**
 * Finishes an interrupted installation. Call this at a start, before state and log are opened and compared. Each step
 * can be repeated after another crash.
 */
export function finishInstall(directory: DataDirectory, options: SqliteLogStoreOptions = {}): void {
  const paths = groupPaths(directory.path, options.group);
  if (!isInstalling(paths)) return;
  const end = readMark(paths);
  // The mark is damaged. If the state was not replaced yet, nothing has changed. If it was, state and log do not fit
  // together, and opening them reports that.
  if (end === undefined) {
    rmSync(paths.installMark);
    return;
  }
  if (existsSync(paths.partial)) {
    makeReadyForState(paths.partial);
    putStateInPlace(paths.partial, paths.state);
  }
  // All entries of the log are about to be removed, so only its end is checked.
  unmarkDamage(paths);
  const log = openToReset(directory, end, { ...options, verifyFrom: Number.MAX_SAFE_INTEGER });
  try {
    log.resetTo(end);
  } finally {
    log.close();
  }
  unmarkInstall(paths);
}

/**
 * Opens the log to replace its content. A power cut may have destroyed the end of the log as well. Its entries do not
 * matter any more, but term and vote do. They are recovered as for any member that has lost the end of its log
 * (`log-recovery.ts`): from the log or the guard file, whichever is later, and never without the guard file (I8).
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

function readMark(paths: GroupPaths): LastIncluded | undefined {
  const { index, term, configuration } = unseal(readFileSync(paths.installMark, 'utf8')) ?? {};
  if (!isCount(index) || !isCount(term) || typeof configuration !== 'object') return undefined;
  return { index, term, configuration: configuration as Configuration | null };
}

/**
 * Checks a snapshot and throws before anything is changed. The state must not go back, and the log must
 * be able to begin at this entry.
 */
export function assertInstallable(head: SnapshotMetadata, projection: Projection, log: LogStore): void {
  invariant(
    head.index >= projection.appliedIndex,
    'I4',
    `a snapshot of entry ${head.index} in the place of a state that has applied ${projection.appliedIndex}`,
  );
  assertResettable(head, log);
}
