import { crc32 } from 'node:zlib';
import type { SnapshotMetadata } from '../../raft/messages.ts';

/**
 * The interface for snapshots of the state. The leader makes a copy, sends it in pieces, and the receiver
 * writes them down and then replaces its own state with it (paper §7). There are two implementations, files and
 * memory. The same tests check both.
 */
export interface SnapshotStore {
  /** Makes a durable copy of the state at an applied index. An older copy is kept until nobody reads it any more. */
  make(): Promise<SnapshotCopy>;
  /** Returns null if the copy no longer exists or ends before `offset`. */
  read(snapshotId: string, offset: number, maxBytes: number): Promise<SnapshotPiece | null>;
  /**
   * Writes a piece. Resolves to the offset before which everything is kept. That offset does not move if the piece has
   * a wrong checksum or position. A piece with offset 0 of another snapshot starts that one.
   */
  write(head: SnapshotMetadata, offset: number, piece: SnapshotPiece): Promise<number>;
  /**
   * Replaces state and log, so that both begin at the snapshot. The change is durable when this resolves. The
   * steps are fsync, mark, rename and reopen, and if a crash interrupts them, the next start finishes them.
   * Nothing else may use state or log meanwhile. Rejects with `SnapshotDamaged`, and changes nothing, if the
   * assembled snapshot is not what was copied.
   */
  install(head: SnapshotMetadata): Promise<void>;
}

export interface SnapshotCopy {
  readonly snapshotId: string;
  readonly index: number;
  readonly term: number;
  readonly bytes: number;
}

export interface SnapshotPiece {
  readonly data: Uint8Array;
  /** The checksum of the data, as computed by `pieceOf`. */
  readonly checksum: number;
}

/**
 * The received snapshot is damaged. It was deleted, state and log have not changed, and the snapshot may be sent again.
 */
export class SnapshotDamaged extends Error {
  constructor({ snapshotId }: { readonly snapshotId: string }, reason: string) {
    super(`snapshot ${snapshotId} cannot be installed: ${reason}`);
    this.name = 'SnapshotDamaged';
  }
}

/**
 * The checksum of a single piece, so that a damaged piece can be requested again. The complete snapshot is
 * checked row by row before it is used.
 */
const pieceChecksum = (data: Uint8Array): number => crc32(data);

export const pieceOf = (data: Uint8Array): SnapshotPiece => ({ data, checksum: pieceChecksum(data) });

export const isWhole = ({ data, checksum }: SnapshotPiece): boolean => pieceChecksum(data) === checksum;

/**
 * The number of copies kept at the same time: the newest, and the one before it for nodes that are still reading it.
 */
export const COPIES_MAX = 2;
