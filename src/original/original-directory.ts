import { closeSync, existsSync, openSync, readdirSync, readFileSync, readlinkSync, readSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { legacyLogPath } from '../store/store-layout.ts';
import { openBolt } from './bolt-file.ts';
import type { ReadAt } from './byte-source.ts';
import { type Found, operationsOfLog, operationsOfSnapshot } from './operations.ts';

/** The files that the original xcron keeps in its `raft_dir`. They are only read. */

/**
 * The process of the original that still runs on this directory. It locks its log. Only Linux tells which files are
 * locked, and only about processes that this one can see.
 */
export function userOf(directory: string, locks = lockedFiles()): number | null {
  const file = statSync(legacyLogPath(directory), { throwIfNoEntry: false });
  const holders = locks.matchAll(new RegExp(String.raw`\sFLOCK\s.*?(\d+) \S+:${file?.ino}\s`, 'g'));
  return [...holders].map(([, pid]) => Number(pid)).find(mayHaveLog) ?? null;
}

const lockedFiles = (): string => (existsSync('/proc/locks') ? readFileSync('/proc/locks', 'utf8') : '');

/**
 * A file on another disk can have the same number, and a lock on that one would keep the tasks back for good. Not every
 * user may see which files a process has open. Then it may be this one.
 */
function mayHaveLog(processId: number): boolean {
  const open = `/proc/${processId}/fd`;
  try {
    return readdirSync(open).some((file) => basename(targetOf(join(open, file))) === basename(legacyLogPath('')));
  } catch {
    return true;
  }
}

function targetOf(link: string): string {
  try {
    return readlinkSync(link);
  } catch {
    // The process has closed this file in the meantime.
    return '';
  }
}

/** Changes whenever the original writes to its log. Throws `Unreadable` if there is no valid log. */
export const versionOf = (directory: string): string =>
  withFile(legacyLogPath(directory), (read) => openBolt(read).version);

/**
 * Everything that the log and the newest snapshot tell. The order does not matter for tasks, because their states only
 * grow.
 */
export function* operationsOf(directory: string): Generator<Found> {
  const { newest, isDamaged } = newestSnapshot(join(directory, 'snapshots'));
  if (isDamaged) yield { kind: 'damage', what: 'the newest snapshot is not whole' };
  if (newest !== null) yield* ofFile(newest, operationsOfSnapshot);
  yield* ofFile(legacyLogPath(directory), operationsOfLog);
}

function* ofFile(path: string, operations: (read: ReadAt) => Generator<Found>): Generator<Found> {
  const handle = openSync(path, 'r');
  try {
    yield* operations(readAt(handle));
  } finally {
    closeSync(handle);
  }
}

function withFile<T>(path: string, work: (read: ReadAt) => T): T {
  const handle = openSync(path, 'r');
  try {
    return work(readAt(handle));
  } finally {
    closeSync(handle);
  }
}

const readAt =
  (handle: number): ReadAt =>
  (position, bytes) => {
    const buffer = Buffer.allocUnsafe(bytes);
    let length = 0;
    for (let read = -1; read !== 0 && length < bytes; length += read)
      read = readSync(handle, buffer, length, bytes - length, position + length);
    return buffer.subarray(0, length);
  };

interface Snapshot {
  readonly path: string;
  readonly index: number;
  readonly isWhole: boolean;
}

function newestSnapshot(directory: string): { readonly newest: string | null; readonly isDamaged: boolean } {
  // While a snapshot is written, its folder has the ending `.tmp`.
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => !name.endsWith('.tmp')) : [];
  const snapshots = names
    .map((name) => readSnapshot(join(directory, name)))
    .sort((one, other) => other.index - one.index);
  const newest = snapshots.find(({ isWhole }) => isWhole);
  return { newest: newest?.path ?? null, isDamaged: newest !== snapshots[0] };
}

function readSnapshot(directory: string): Snapshot {
  const path = join(directory, 'state.bin');
  const index = Number(/^\d+-(\d+)-/.exec(basename(directory))?.[1] ?? 0);
  try {
    const { Size: size } = JSON.parse(readFileSync(join(directory, 'meta.json'), 'utf8'));
    return { path, index, isWhole: statSync(path).size === size };
  } catch {
    return { path, index, isWhole: false };
  }
}
