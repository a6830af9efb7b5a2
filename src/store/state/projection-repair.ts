import { existsSync, readFileSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { makeDirectoryDurably, syncDirectory, writeFileDurably } from '../durable-file.ts';
import { StorageRefused } from '../log/log-store.ts';
import { readSnapshotMetadata } from '../snapshots/snapshot-reader.ts';
import { copySparseFile } from '../sparse-file.ts';
import { groupPaths } from '../store-layout.ts';
import { corruptProjectionError } from './projection-file.ts';
import { verifyInBackground } from './projection-verify.ts';

/**
 * Rebuilds a corrupt state.db. Its content always exists elsewhere too: in the log, if that goes back to entry 1, or in
 * the latest snapshot and the log after it.
 */

export const snapshotPath = (directory: string): string => groupPaths(directory).snapshot;

/**
 * Asserts that there is no gap between the applied index and the start of the log. The entries in such a gap could
 * never be applied. Throws `StorageRefused`.
 */
export function assertNoLogGap(directory: string, appliedIndex: number, logBaseIndex: number): void {
  if (appliedIndex >= logBaseIndex) return;
  const { state } = groupPaths(directory);
  const snapshot = snapshotIndex(directory);
  const remedy =
    snapshot !== undefined && snapshot >= logBaseIndex
      ? `Run \`xcron store rebuild\`: ${snapshotPath(directory)} contains the state at entry ${snapshot}, and the log continues from there.`
      : 'Restore the whole data directory from a backup. In a cluster, empty the directory: the node then rejoins.';
  const description = appliedIndex === 0 ? 'is empty or was missing' : `ends at index ${appliedIndex}`;
  throw new StorageRefused(
    'damaged',
    `the projection ${state} ${description}, but the log begins after ${logBaseIndex}`,
    remedy,
  );
}

/** Throws if the state contains entries beyond the end of the log. */
export function assertLogReachesState(directory: string, appliedIndex: number, logLastIndex: number): void {
  if (appliedIndex <= logLastIndex) return;
  throw new StorageRefused(
    'damaged',
    `state.db contains entry ${appliedIndex}, but the log ends at ${logLastIndex}: the newest entries are lost`,
    `Run "xcron store check --data-dir ${shellQuote(directory)}".`,
  );
}

/** Returns undefined if the snapshot is missing or unreadable. */
export function snapshotIndex(directory: string): number | undefined {
  try {
    return existsSync(snapshotPath(directory)) ? readSnapshotMetadata(snapshotPath(directory)).appliedIndex : undefined;
  } catch (error) {
    if (error instanceof StorageRefused) return undefined;
    throw error;
  }
}

/** The point from which the next start replays the log: the index of the snapshot, or 0. */
export type RebuildResult = { readonly from: 'snapshot' | 'log'; readonly appliedIndex: number };

/**
 * Resets state.db to the latest snapshot or to an empty state. The next start then replays the log as usual. The old
 * file is kept as `state.db.damaged`, or as `state.db.damaged-2` and so on if that name exists. No projection may be
 * open. Throws `StorageRefused` if neither the snapshot nor the log goes back far enough.
 */
export async function rebuildProjection(directory: string, logBaseIndex: number): Promise<RebuildResult> {
  const source = await findRebuildSource(directory, logBaseIndex);
  if (source === null) {
    quarantineStateFile(groupPaths(directory).state);
    return { from: 'log', appliedIndex: 0 };
  }
  await restoreProjection(source, directory);
  return { from: 'snapshot', appliedIndex: readSnapshotMetadata(source).appliedIndex };
}

/**
 * Finds the source for a rebuild. Returns the path of the latest snapshot if it is intact and the log continues from
 * it, or null if the log alone is enough. A corrupt snapshot would reintroduce the corruption. Throws `StorageRefused`
 * if there is no source.
 */
export async function findRebuildSource(directory: string, logBaseIndex: number): Promise<string | null> {
  const snapshot = snapshotPath(directory);
  const index = snapshotIndex(directory);
  if (index !== undefined && index >= logBaseIndex) {
    const { isIntact, examples } = await verifyInBackground(snapshot, undefined, true);
    if (isIntact) return snapshot;
    if (logBaseIndex > 0)
      throw corruptProjectionError(
        snapshot,
        `${examples.join(', ')}. The log no longer contains the entries before this snapshot`,
      );
  }
  assertNoLogGap(directory, 0, logBaseIndex);
  return null;
}

/** Installs a snapshot as the state of a data directory, by copy, fsync and rename. The snapshot file is kept. */
export async function restoreProjection(snapshot: string, directory: string): Promise<void> {
  readSnapshotMetadata(snapshot);
  const { state } = groupPaths(directory);
  makeDirectoryDurably(dirname(state));
  const temporary = `${state}.new`;
  await copySparseFile(snapshot, temporary);
  quarantineStateFile(state);
  renameSync(temporary, state);
  syncDirectory(dirname(state));
}

/**
 * Quarantines the state file, or `file` instead of it, by renaming it together with its WAL, which is valid only for
 * that file. Earlier quarantined files are kept, because they may hold the only copy of some data.
 */
export function quarantineStateFile(state: string, file = state): void {
  let quarantinePath = `${state}.damaged`;
  for (let copy = 2; existsSync(quarantinePath); copy += 1) quarantinePath = `${state}.damaged-${copy}`;
  for (const suffix of ['-wal', '-shm', '']) {
    if (existsSync(`${file}${suffix}`)) renameSync(`${file}${suffix}`, `${quarantinePath}${suffix}`);
  }
  syncDirectory(dirname(state));
}

/**
 * The tasks that were corrupt in every copy. They were dropped from the state so that all other tasks could continue.
 * Their names stay in a text file until an operator deletes it, because only a person can decide that they are no
 * longer needed.
 */
export interface LostTasks {
  readonly file: string;
  /** The id and name of each lost task, and a description of any other loss. */
  readonly tasks: readonly string[];
}

export function readLostTasks(dataDirectory: string): LostTasks {
  const file = groupPaths(dataDirectory).lostTasks;
  const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
  return { file, tasks: text.split('\n').filter((line) => line !== '') };
}

export function recordLostTasks(dataDirectory: string, lost: readonly string[]): void {
  const { file, tasks } = readLostTasks(dataDirectory);
  const lines = [...new Set([...tasks, ...lost])];
  if (lines.length > 0) writeFileDurably(file, `${lines.join('\n')}\n`);
}
