import { existsSync, readdirSync, readFileSync, readlinkSync, readSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { openFile } from '../../store/closing.ts';
import { legacyLogPath } from '../../store/store-layout.ts';
import { openBolt } from './bolt-file.ts';
import type { RandomAccessReader } from './byte-source.ts';
import { type LegacyRecord, readLogRecords, readSnapshotRecords } from './records.ts';

/** Read-only access to the files in the original xcron's `raft_dir`. */

/**
 * Returns the pid of an original xcron process that is still running on this directory, or null. That process holds a
 * lock on its log. Only Linux exposes file locks, and only for processes that this one can see.
 */
export function findLockingProcess(directory: string, locks = readFileLocks()): number | null {
  const file = statSync(legacyLogPath(directory), { throwIfNoEntry: false });
  const holders = locks.matchAll(new RegExp(String.raw`\sFLOCK\s.*?(\d+) \S+:${file?.ino}\s`, 'g'));
  return [...holders].map(([, pid]) => Number(pid)).find(mayHaveLogOpen) ?? null;
}

const readFileLocks = (): string => (existsSync('/proc/locks') ? readFileSync('/proc/locks', 'utf8') : '');

/**
 * Whether the process may have the log open. A file on another disk can have the same inode number, and a lock on that
 * file would block the migration forever. If this user cannot list the process's open files, the function assumes that
 * it has the log open.
 */
function mayHaveLogOpen(processId: number): boolean {
  const open = `/proc/${processId}/fd`;
  try {
    return readdirSync(open).some(
      (file) => basename(readLinkOrEmpty(join(open, file))) === basename(legacyLogPath('')),
    );
  } catch {
    return true;
  }
}

function readLinkOrEmpty(link: string): string {
  try {
    return readlinkSync(link);
  } catch {
    // The process has closed this file in the meantime.
    return '';
  }
}

/**
 * Returns a version that changes whenever the original xcron writes to its log. Throws `LegacyFormatError` if there is
 * no valid log.
 */
export function readLegacyLogVersion(directory: string): string {
  using log = openFile(legacyLogPath(directory), 'r');
  return openBolt(readAt(log.fd)).version;
}

/**
 * Yields all records of the newest snapshot and the log. Their order does not matter, because a task's state only
 * increases.
 */
export function* readLegacyRecords(directory: string): Generator<LegacyRecord> {
  const { newest, isCorrupt } = newestSnapshot(join(directory, 'snapshots'));
  if (isCorrupt) yield { kind: 'damage', what: 'the newest snapshot is incomplete' };
  if (newest !== null) {
    using snapshot = openFile(newest, 'r');
    yield* readSnapshotRecords(readAt(snapshot.fd));
  }
  using log = openFile(legacyLogPath(directory), 'r');
  yield* readLogRecords(readAt(log.fd));
}

const readAt =
  (handle: number): RandomAccessReader =>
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
  readonly isComplete: boolean;
}

function newestSnapshot(directory: string): { readonly newest: string | null; readonly isCorrupt: boolean } {
  // A snapshot directory has the suffix `.tmp` while it is being written.
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => !name.endsWith('.tmp')) : [];
  const snapshots = names
    .map((name) => readSnapshot(join(directory, name)))
    .sort((one, other) => other.index - one.index);
  const newest = snapshots.find(({ isComplete }) => isComplete);
  return { newest: newest?.path ?? null, isCorrupt: newest !== snapshots[0] };
}

function readSnapshot(directory: string): Snapshot {
  const path = join(directory, 'state.bin');
  const index = Number(/^\d+-(\d+)-/.exec(basename(directory))?.[1] ?? 0);
  try {
    const { Size: size } = JSON.parse(readFileSync(join(directory, 'meta.json'), 'utf8'));
    return { path, index, isComplete: statSync(path).size === size };
  } catch {
    return { path, index, isComplete: false };
  }
}
