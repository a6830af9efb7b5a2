import { SNAPSHOT_CHUNK_BYTES } from '../raft/limits.ts';
import type { SnapshotChunk } from '../raft/messages.ts';
import { hashText, mix } from './hash.ts';

/**
 * Simulates multi-chunk snapshots with little memory. All chunks share one buffer of zeros, and a chunk is identified
 * by its checksum.
 */

const ZEROS = new Uint8Array(SNAPSHOT_CHUNK_BYTES);
/** The content of a corrupted chunk. */
const ONES = new Uint8Array(SNAPSHOT_CHUNK_BYTES).fill(1);
const CHUNKS_MAX = 4;

export interface IncomingSnapshot {
  readonly snapshotId: string;
  /** Everything before this offset has been received. */
  readonly offset: number;
  /** A value that is added to the state hash. It is 0 if all chunks are intact. */
  readonly corruption: number;
}

/**
 * Where a chunk is corrupted. `wire`: in transit, which its checksum detects. `disk`: on the receiver's disk after that
 * check, which only the hash of the whole snapshot detects.
 */
export type CorruptionSite = 'wire' | 'disk';

type Chunk = Pick<SnapshotChunk, 'head' | 'offset' | 'data' | 'checksum'>;

export const snapshotBytes = (snapshotId: string): number => {
  const hash = hashText(snapshotId);
  return (hash % CHUNKS_MAX) * SNAPSHOT_CHUNK_BYTES + 1 + ((hash >>> 8) % SNAPSHOT_CHUNK_BYTES);
};

export function readSnapshotChunk(
  snapshotId: string,
  offset: number,
  maxBytes: number,
): { readonly data: Uint8Array; readonly checksum: number } {
  const bytes = Math.min(maxBytes, snapshotBytes(snapshotId) - offset);
  const data = ZEROS.subarray(0, bytes);
  return { data, checksum: checksumOf(snapshotId, offset, data) };
}

const checksumOf = (snapshotId: string, offset: number, data: Uint8Array): number =>
  mix(mix(mix(hashText(snapshotId), offset), data.length), data[0] ?? 0);

/**
 * Corrupts a chunk. With `wire`, the checksum no longer matches. With `disk`, the corruption happens after the checksum
 * check, so the checksum is recomputed.
 */
export function corruptChunk<P extends Chunk>(piece: P, where: CorruptionSite): P {
  const data = ONES.subarray(0, piece.data.length);
  if (where === 'wire') return { ...piece, data };
  return { ...piece, data, checksum: checksumOf(piece.head.snapshotId, piece.offset, data) };
}

/** Accepts a chunk if it starts where the previous one ended and its checksum matches. */
export function receiveChunk(before: IncomingSnapshot | null, piece: Chunk): IncomingSnapshot {
  const { snapshotId } = piece.head;
  const kept = before?.snapshotId === snapshotId ? before : { snapshotId, offset: 0, corruption: 0 };
  const isWhole = piece.checksum === checksumOf(snapshotId, piece.offset, piece.data);
  if (piece.offset !== kept.offset || !isWhole) return kept;
  const corruption = kept.corruption + (piece.data[0] ?? 0);
  return { snapshotId, offset: piece.offset + piece.data.length, corruption };
}
