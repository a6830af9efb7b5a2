import { crc32 } from 'node:zlib';
import type { SnapshotMetadata } from '../../raft/messages.ts';

/**
 * The storage interface for Raft snapshots (paper §7). The leader creates a snapshot and sends it in chunks. The
 * receiver writes the chunks and then replaces its own state. The file-based and in-memory implementations share a
 * contract test suite.
 */
export interface SnapshotStore {
  /**
   * Creates a durable snapshot of the state at an applied index. An older snapshot is retained while it is being read.
   */
  make(): Promise<SnapshotCopy>;
  /** Reads one chunk. Returns null if the snapshot no longer exists or ends before `offset`. */
  read(snapshotId: string, offset: number, maxBytes: number): Promise<SnapshotChunk | null>;
  /**
   * Writes a chunk and resolves to the number of bytes stored so far. That number does not advance if the chunk has a
   * wrong checksum or offset. A chunk at offset 0 of a different snapshot starts receiving that snapshot.
   */
  write(header: SnapshotMetadata, offset: number, chunk: SnapshotChunk): Promise<number>;
  /**
   * Durably replaces the state and the log, so that both start at the snapshot. The steps are fsync, write a marker,
   * rename and reopen. After a crash, the next start finishes them. Nothing else may use the state or the log
   * meanwhile. Rejects with `SnapshotDamaged`, without changing anything, if the assembled snapshot differs from the
   * original.
   */
  install(header: SnapshotMetadata): Promise<void>;
}

export type SnapshotCopy = Omit<SnapshotMetadata, 'configuration'>;

export interface SnapshotChunk {
  readonly data: Uint8Array;
  /** The checksum of the data, as computed by `toSnapshotChunk`. */
  readonly checksum: number;
}

/**
 * Thrown when a received snapshot is corrupt. The snapshot has been deleted, the state and the log are unchanged, and
 * the leader may send it again.
 */
export class SnapshotDamaged extends Error {
  constructor({ snapshotId }: { readonly snapshotId: string }, reason: string) {
    super(`snapshot ${snapshotId} cannot be installed: ${reason}`);
    this.name = 'SnapshotDamaged';
  }
}

/**
 * Each chunk has its own checksum, so that a corrupt chunk can be requested again. The complete snapshot is verified
 * row by row before use.
 */
export const toSnapshotChunk = (data: Uint8Array): SnapshotChunk => ({ data, checksum: crc32(data) });

export const isChunkIntact = ({ data, checksum }: SnapshotChunk): boolean => crc32(data) === checksum;

/** The number of snapshots retained at a time: the latest, and the previous one for nodes that are still reading it. */
export const RETAINED_SNAPSHOTS_MAX = 2;
