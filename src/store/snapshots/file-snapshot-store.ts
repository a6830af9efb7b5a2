import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock, Timer } from '../../clock.ts';
import type { SnapshotMetadata } from '../../raft/messages.ts';
import type { DataDirectory } from '../data-directory.ts';
import { syncDirectory, writeFileDurably } from '../durable-file.ts';
import { type LogStore, StorageRefused } from '../log/log-store.ts';
import { seal, unseal } from '../sealed-json.ts';
import type { Projection } from '../state/projection.ts';
import { verifyInBackground } from '../state/projection-verify.ts';
import { type GroupPaths, groupPaths } from '../store-layout.ts';
import { readSnapshot } from './snapshot.ts';
import { assertInstallable, markInstall, unmarkInstall } from './snapshot-install.ts';
import {
  COPIES_MAX,
  isWhole,
  pieceOf,
  type SnapshotCopy,
  SnapshotDamaged,
  type SnapshotPiece,
  type SnapshotStore,
} from './snapshot-store.ts';

/** The number of old entries that are deleted in one turn after a snapshot was installed (I10). */
const FORGET_ROWS = 2_000;

interface FileSnapshotOptions {
  /** `finishInstall` must have been called. */
  readonly directory: DataDirectory;
  readonly projection: Projection;
  readonly log: LogStore;
  readonly clock: Clock;
  readonly group?: number;
}

export interface FileSnapshotStore extends SnapshotStore {
  /** Closes the copies that other nodes read. */
  close(): Promise<void>;
}

export function createFileSnapshotStore(options: FileSnapshotOptions): FileSnapshotStore {
  const { directory, projection, log, clock } = options;
  const paths = groupPaths(directory.path, options.group);
  const copies = createSnapshotCopies({ file: paths.snapshot, projection, log, clock });
  const partial = createSnapshotPartial(paths);

  /** Checks the received state row by row. Returns what is wrong, or undefined if it is fine. */
  async function whyDamaged(index: number): Promise<string | undefined> {
    try {
      const { appliedIndex, isWhole } = await verifyInBackground(paths.partial, undefined, true);
      return appliedIndex === index && isWhole ? undefined : 'its pieces do not add up to the state that was copied';
    } catch (error) {
      // Whatever the error is, the file cannot be used as a state.
      return error instanceof Error ? error.message : String(error);
    }
  }

  return {
    make: copies.make,
    read: copies.read,
    write: partial.write,
    async install(head) {
      const kept = partial.kept(head.snapshotId);
      if (kept < head.bytes) throw new SnapshotDamaged(head, `${kept} of its ${head.bytes} bytes are here`);
      const wrong = await whyDamaged(head.index);
      if (wrong !== undefined) {
        partial.discard();
        throw new SnapshotDamaged(head, wrong);
      }
      assertInstallable(head, projection, log);
      const { index, term, configuration } = head;
      directory.raiseFormat(configuration);
      markInstall(paths, { index, term, configuration });
      try {
        await projection.replaceWith(paths.partial);
      } catch (error) {
        // The error came before anything was changed.
        if (error instanceof StorageRefused) unmarkInstall(paths);
        throw error;
      }
      log.resetTo({ index, term, configuration });
      unmarkInstall(paths);
      while (log.compact(index, configuration, FORGET_ROWS)) await nextTurn();
    },
    close: copies.close,
  };
}

/**
 * The copies that other nodes read. On disk there is only one file. Compaction also writes it, and a damaged state is
 * rebuilt from it. An older copy exists only through an open file descriptor, so a crash leaves nothing behind.
 */
interface SnapshotCopies {
  make(): Promise<SnapshotCopy>;
  read(snapshotId: string, offset: number, maxBytes: number): Promise<SnapshotPiece | null>;
  close(): Promise<void>;
}

/**
 * A copy that nobody has read for this long is closed, which frees its space on the disk. A receiver that
 * comes back later gets a newer one.
 */
const COPY_IDLE_MS = 60_000;
const ID_BYTES = 8;

interface OpenCopy {
  readonly copy: SnapshotCopy;
  readonly handle: FileHandle;
  idle: Timer;
}

interface SnapshotCopiesOptions {
  readonly file: string;
  readonly projection: Projection;
  readonly log: LogStore;
  readonly clock: Clock;
}

function createSnapshotCopies({ file, projection, log, clock }: SnapshotCopiesOptions): SnapshotCopies {
  /** The copy that was read longest ago comes first. */
  const held = new Map<string, OpenCopy>();

  async function release({ copy, handle, idle }: OpenCopy): Promise<void> {
    idle.cancel();
    held.delete(copy.snapshotId);
    await handle.close();
  }

  const idleTimer = (snapshotId: string): Timer =>
    clock.setTimer(COPY_IDLE_MS, () => {
      const found = held.get(snapshotId);
      // The file was only read, so a failed close loses nothing.
      if (found !== undefined) release(found).catch(() => undefined);
    });

  /**
   * Opens the file and finds out at which entry it ends. A copy for compaction may replace the file in between, so
   * it is checked again afterwards.
   */
  async function openNewest(): Promise<{
    readonly handle: FileHandle;
    readonly index: number;
    readonly bytes: number;
  }> {
    for (;;) {
      const handle = await open(file, 'r');
      try {
        const { ino, size } = await handle.stat();
        const { appliedIndex } = readSnapshot(file);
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
        throw new Error(`the log was compacted past the copy of entry ${index}`);
      }
      const snapshotId = `${index}-${term}-${randomBytes(ID_BYTES).toString('hex')}`;
      const copy = { snapshotId, index, term, bytes };
      held.set(snapshotId, { copy, handle, idle: idleTimer(snapshotId) });
      for (const oldest of [...held.values()].slice(0, -COPIES_MAX)) await release(oldest);
      return copy;
    },
    async read(snapshotId, offset, maxBytes) {
      const found = held.get(snapshotId);
      if (found === undefined || offset >= found.copy.bytes) return null;
      found.idle.cancel();
      found.idle = idleTimer(snapshotId);
      // Moves this copy to the end, so that copies nobody reads are closed first.
      held.delete(snapshotId);
      held.set(snapshotId, found);
      const data = new Uint8Array(Math.min(maxBytes, found.copy.bytes - offset));
      const { bytesRead } = await found.handle.read(data, 0, data.length, offset);
      return bytesRead === 0 ? null : pieceOf(data.subarray(0, bytesRead));
    },
    async close() {
      for (const copy of [...held.values()]) await release(copy);
    },
  };
}

/** A snapshot that is being received: a growing file, and a small file with its id. */
export interface SnapshotPartial {
  /** How much of this snapshot has been received. 0 if another one is being received. */
  kept(snapshotId: string): number;
  /** Writes a piece durably, and returns how much is there afterwards. */
  write(head: SnapshotMetadata, offset: number, piece: SnapshotPiece): Promise<number>;
  discard(): void;
}

export function createSnapshotPartial(paths: GroupPaths): SnapshotPartial {
  const { partial, partialHead } = paths;

  function idOfPartial(): unknown {
    if (!existsSync(partial) || !existsSync(partialHead)) return undefined;
    return unseal(readFileSync(partialHead, 'utf8'))?.snapshotId;
  }
  /**
   * After a power cut, the end of the file may contain zeros. This is noticed when the complete snapshot is checked.
   */
  const kept = (snapshotId: string): number => (idOfPartial() === snapshotId ? statSync(partial).size : 0);

  /**
   * Deletes the old file durably before a new one begins, so that its rest cannot be mistaken
   * for the beginning of the new one.
   */
  function discard(): void {
    rmSync(partialHead, { force: true });
    rmSync(partial, { force: true });
    syncDirectory(paths.directory);
  }

  async function append(piece: SnapshotPiece, offset: number): Promise<void> {
    const handle = await open(partial, offset === 0 ? 'w' : 'r+', 0o600);
    try {
      const { data } = piece;
      for (let written = 0; written < data.length; )
        written += (await handle.write(data, written, data.length - written, offset + written)).bytesWritten;
      await handle.datasync();
    } finally {
      await handle.close();
    }
  }

  /** Pieces may arrive faster than they are written, so they are written one after the other. */
  let writing: Promise<unknown> = Promise.resolve();
  async function writeNext(head: SnapshotMetadata, offset: number, piece: SnapshotPiece): Promise<number> {
    const { snapshotId } = head;
    const at = kept(snapshotId);
    if (offset !== at || offset + piece.data.length > head.bytes || !isWhole(piece)) return at;
    if (offset === 0) discard();
    await append(piece, offset);
    if (offset === 0) writeFileDurably(partialHead, `${seal({ snapshotId })}\n`);
    return offset + piece.data.length;
  }

  return {
    kept,
    write(head, offset, piece) {
      const written = writing.then(() => writeNext(head, offset, piece));
      writing = written.catch(() => undefined);
      return written;
    },
    discard,
  };
}
