import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock, Timer } from '../../lib/base/clock.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import { parseChecksummedJson, toChecksummedJson } from '../checksummed-json.ts';
import type { DataDirectory } from '../data-directory.ts';
import { syncDirectory, writeFileDurably } from '../durable-file.ts';
import { type LogStore, StorageRefused } from '../log/log-store.ts';
import { appendSparse } from '../sparse-file.ts';
import { verifyInBackground } from '../state/projection-verify.ts';
import type { SqliteProjection } from '../state/sqlite-projection.ts';
import { type GroupPaths, groupPaths } from '../store-layout.ts';
import { assertInstallable, removeInstallMarker, writeInstallMarker } from './snapshot-install.ts';
import { readSnapshotMetadata } from './snapshot-reader.ts';
import {
  isChunkIntact,
  RETAINED_SNAPSHOTS_MAX,
  type SnapshotChunk,
  type SnapshotCopy,
  SnapshotDamaged,
  type SnapshotStore,
  toSnapshotChunk,
} from './snapshot-store.ts';

/** The number of old log entries that are deleted per turn after a snapshot was installed (invariant I10). */
const COMPACT_BATCH_ROWS = 2_000;

interface FileSnapshotOptions {
  /** `finishSnapshotInstall` must already have been called for this directory. */
  readonly directory: DataDirectory;
  readonly projection: SqliteProjection;
  readonly log: LogStore;
  readonly clock: Clock;
}

export interface FileSnapshotStore extends SnapshotStore {
  /** Closes the snapshot files that are open for other nodes to read. */
  close(): Promise<void>;
}

export function createFileSnapshotStore(options: FileSnapshotOptions): FileSnapshotStore {
  const { directory, projection, log } = options;
  const paths = groupPaths(directory.path);
  const copies = createSnapshotCopies(paths.snapshot, options);
  const partial = createPartialSnapshot(paths, deleteOwnSnapshot);

  /**
   * Makes room for the leader's snapshot, whose installation makes this node's own one useless. A node takes a snapshot
   * soon after its start, so one may be in progress.
   */
  async function deleteOwnSnapshot(): Promise<boolean> {
    await projection.waitForCopy();
    if (projection.isClosing) return false;
    rmSync(paths.snapshot, { force: true });
    syncDirectory(paths.directory);
    return true;
  }

  /**
   * Verifies the received state row by row. Returns a description of the corruption, or undefined if the state is
   * intact.
   */
  async function findCorruption(index: number): Promise<string | undefined> {
    try {
      const { appliedIndex, isIntact } = await verifyInBackground(paths.partial, undefined, true);
      return appliedIndex === index && isIntact ? undefined : 'its assembled chunks do not match the original state';
    } catch (error) {
      // Any error means that the file is unusable as a state.
      return error instanceof Error ? error.message : String(error);
    }
  }

  return {
    make: copies.make,
    read: copies.read,
    write: partial.write,
    async install(header) {
      const receivedBytes = partial.receivedBytes(header.snapshotId);
      if (receivedBytes < header.bytes)
        throw new SnapshotDamaged(header, `only ${receivedBytes} of its ${header.bytes} bytes were received`);
      const corruption = await findCorruption(header.index);
      if (corruption !== undefined) {
        partial.discard();
        throw new SnapshotDamaged(header, corruption);
      }
      assertInstallable(header, projection, log);
      const { index, term, configuration } = header;
      directory.raiseFormat(configuration);
      writeInstallMarker(paths, { index, term, configuration });
      try {
        await projection.replaceWith(paths.partial);
      } catch (error) {
        // This error is thrown before anything has changed.
        if (error instanceof StorageRefused) removeInstallMarker(paths);
        throw error;
      }
      log.resetTo({ index, term, configuration });
      removeInstallMarker(paths);
      while (log.compact(index, configuration, COMPACT_BATCH_ROWS)) await nextTurn();
    },
    close: copies.close,
  };
}

/**
 * A snapshot that has not been read for this long is closed, which frees its disk space. A receiver that returns later
 * gets a newer snapshot.
 */
const SNAPSHOT_IDLE_TIMEOUT_MS = 60_000;
const ID_BYTES = 8;

interface OpenCopy {
  readonly copy: SnapshotCopy;
  readonly handle: FileHandle;
  idle: Timer;
}

/**
 * The snapshots that are being served to other nodes. Only one snapshot file exists on disk. Compaction also writes it,
 * and a corrupt state is rebuilt from it. An older snapshot exists only as an open file descriptor, so a crash leaves
 * no garbage.
 */
function createSnapshotCopies(file: string, { projection, log, clock }: FileSnapshotOptions) {
  /** The open snapshots in LRU order, least recently read first. */
  const openCopies = new Map<string, OpenCopy>();

  async function release({ copy, handle, idle }: OpenCopy): Promise<void> {
    idle.cancel();
    openCopies.delete(copy.snapshotId);
    await handle.close();
  }

  const startIdleTimer = (snapshotId: string): Timer =>
    clock.setTimer(SNAPSHOT_IDLE_TIMEOUT_MS, () => {
      const openCopy = openCopies.get(snapshotId);
      // The file is read-only, so a failed close loses nothing.
      if (openCopy !== undefined) release(openCopy).catch(() => undefined);
    });

  /**
   * Opens the snapshot file and reads its last index. Compaction may replace the file between those two steps, so the
   * inode is compared afterwards.
   */
  async function openNewest() {
    for (;;) {
      const handle = await open(file, 'r');
      try {
        const { ino, size } = await handle.stat();
        const { appliedIndex } = readSnapshotMetadata(file);
        if (statSync(file).ino === ino) return { handle, index: appliedIndex, bytes: size };
      } catch (error) {
        await handle.close();
        throw error;
      }
      await handle.close();
    }
  }

  return {
    async make() {
      await projection.copyTo(file);
      const { handle, index, bytes } = await openNewest();
      const term = log.termAt(index);
      if (term === undefined) {
        await handle.close();
        throw new Error(`the log was compacted past the snapshot at entry ${index}`);
      }
      const snapshotId = `${index}-${term}-${randomBytes(ID_BYTES).toString('hex')}`;
      const copy = { snapshotId, index, term, bytes };
      openCopies.set(snapshotId, { copy, handle, idle: startIdleTimer(snapshotId) });
      for (const oldest of [...openCopies.values()].slice(0, -RETAINED_SNAPSHOTS_MAX)) await release(oldest);
      return copy;
    },
    async read(snapshotId: string, offset: number, maxBytes: number) {
      const openCopy = openCopies.get(snapshotId);
      if (openCopy === undefined || offset >= openCopy.copy.bytes) return null;
      openCopy.idle.cancel();
      openCopy.idle = startIdleTimer(snapshotId);
      // Moves this snapshot to the end of the LRU order, so that unused snapshots are closed first.
      openCopies.delete(snapshotId);
      openCopies.set(snapshotId, openCopy);
      const data = new Uint8Array(Math.min(maxBytes, openCopy.copy.bytes - offset));
      const { bytesRead } = await openCopy.handle.read(data, 0, data.length, offset);
      return bytesRead === 0 ? null : toSnapshotChunk(data.subarray(0, bytesRead));
    },
    async close() {
      for (const copy of [...openCopies.values()]) await release(copy);
    },
  };
}

/** An incoming snapshot: a growing data file, and a small header file with the snapshot id. */
export interface PartialSnapshot {
  /** Returns the number of bytes received for this snapshot, or 0 if a different snapshot is being received. */
  receivedBytes(snapshotId: string): number;
  /**
   * Durably writes a chunk and returns the number of bytes received so far. Without room, it rejects with ENOSPC and
   * keeps the earlier chunks. Deleting them would free enough for a restart, and the transfer would repeat endlessly.
   */
  write(header: SnapshotMetadata, offset: number, chunk: SnapshotChunk): Promise<number>;
  discard(): void;
}

/** If a chunk does not fit, `makeRoom` is called. If that resolves to true, the chunk is tried once more. */
export function createPartialSnapshot(paths: GroupPaths, makeRoom?: () => Promise<boolean>): PartialSnapshot {
  const { partial, partialHeader } = paths;

  function readPartialId(): unknown {
    if (!existsSync(partial) || !existsSync(partialHeader)) return undefined;
    return parseChecksummedJson(readFileSync(partialHeader, 'utf8'))?.snapshotId;
  }
  /** After a power failure, the file may end in zeros. Verification of the complete snapshot detects that. */
  const receivedBytes = (snapshotId: string): number => (readPartialId() === snapshotId ? statSync(partial).size : 0);

  /**
   * Durably deletes the old file before a new one starts, so that leftover bytes cannot be mistaken for the start of
   * the new snapshot.
   */
  function discard(): void {
    rmSync(partialHeader, { force: true });
    rmSync(partial, { force: true });
    syncDirectory(paths.directory);
  }

  async function append(chunk: SnapshotChunk, offset: number): Promise<void> {
    const handle = await open(partial, offset === 0 ? 'w' : 'r+', 0o600);
    try {
      await appendSparse(handle, partial, chunk.data, offset);
      await handle.datasync();
    } finally {
      await handle.close();
    }
  }

  /** Serializes the writes, because chunks may arrive faster than they are written. */
  let lastWrite: Promise<unknown> = Promise.resolve();
  async function writeNext(header: SnapshotMetadata, offset: number, chunk: SnapshotChunk): Promise<number> {
    const { snapshotId } = header;
    const expectedOffset = receivedBytes(snapshotId);
    if (offset !== expectedOffset || offset + chunk.data.length > header.bytes || !isChunkIntact(chunk))
      return expectedOffset;
    if (offset === 0) discard();
    try {
      await append(chunk, offset);
    } catch (error) {
      const hasMadeRoom = (error as NodeJS.ErrnoException).code === 'ENOSPC' && (await makeRoom?.());
      if (!hasMadeRoom) throw error;
      await append(chunk, offset);
    }
    if (offset === 0) writeFileDurably(partialHeader, `${toChecksummedJson({ snapshotId })}\n`);
    return offset + chunk.data.length;
  }

  return {
    receivedBytes,
    write(header, offset, chunk) {
      const written = lastWrite.then(() => writeNext(header, offset, chunk));
      lastWrite = written.catch(() => undefined);
      return written;
    },
    discard,
  };
}
