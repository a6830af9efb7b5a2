import type { SnapshotMetadata } from '../../../src/raft/messages.ts';
import type { LogStore } from '../../../src/store/log/log-store.ts';
import { assertInstallable } from '../../../src/store/snapshots/snapshot-install.ts';
import {
  isChunkIntact,
  RETAINED_SNAPSHOTS_MAX,
  type SnapshotCopy,
  SnapshotDamaged,
  type SnapshotStore,
  toSnapshotChunk,
} from '../../../src/store/snapshots/snapshot-store.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import type { MemoryStateDisk } from './memory-projection.ts';
import { decodeMemorySnapshot, encodeMemorySnapshot } from './memory-snapshot.ts';

/** The part of the in-memory snapshot store that survives a simulated crash. */
export interface MemorySnapshotDisk {
  /** In LRU order: the least recently read snapshot comes first. */
  readonly copies: Map<string, { readonly copy: SnapshotCopy; readonly bytes: Uint8Array }>;
  /** The number of snapshots created so far, which makes each id unique. */
  createdCount: number;
  partial: { readonly snapshotId: string; readonly bytes: Uint8Array; writtenBytes: number } | null;
}

export const createMemorySnapshotDisk = (): MemorySnapshotDisk => ({
  copies: new Map(),
  createdCount: 0,
  partial: null,
});

export interface MemorySnapshotOptions {
  readonly disk: MemorySnapshotDisk;
  /** The disk of the projection. */
  readonly stateDisk: MemoryStateDisk;
  readonly projection: Projection;
  readonly log: LogStore;
  /** The node's name, which keeps the snapshot ids of different nodes distinct. */
  readonly name: string;
}

/**
 * An in-memory snapshot store for tests and the simulator, without timers or randomness. State and log change in the
 * same turn, so a simulated crash sees both changes or neither. A real crash can happen between the two, which is
 * tested with the file store.
 */
export function createMemorySnapshotStore(options: MemorySnapshotOptions): SnapshotStore {
  const { disk, stateDisk, projection, log, name } = options;
  return {
    async make() {
      const { index } = await projection.copyTo(OUTGOING_FILE);
      const state = stateDisk.copies.get(OUTGOING_FILE);
      const term = log.termAt(index);
      if (state === undefined || term === undefined)
        throw new Error(`the log was compacted past the snapshot at entry ${index}`);
      stateDisk.copies.delete(OUTGOING_FILE);
      disk.createdCount += 1;
      const bytes = encodeMemorySnapshot(state);
      const copy = { snapshotId: `${index}-${term}-${name}-${disk.createdCount}`, index, term, bytes: bytes.length };
      disk.copies.set(copy.snapshotId, { copy, bytes });
      for (const oldest of disk.copies.keys())
        if (disk.copies.size > RETAINED_SNAPSHOTS_MAX) disk.copies.delete(oldest);
      return copy;
    },
    async read(snapshotId, offset, maxBytes) {
      const found = disk.copies.get(snapshotId);
      if (found === undefined || offset >= found.bytes.length) return null;
      disk.copies.delete(snapshotId);
      disk.copies.set(snapshotId, found);
      return toSnapshotChunk(found.bytes.slice(offset, offset + maxBytes));
    },
    async write(head, offset, piece) {
      const { snapshotId } = head;
      const isNewSnapshot = disk.partial?.snapshotId !== snapshotId;
      if (isNewSnapshot && (offset > 0 || !isChunkIntact(piece))) return 0;
      if (isNewSnapshot) disk.partial = { snapshotId, bytes: new Uint8Array(head.bytes), writtenBytes: 0 };
      const { partial } = disk;
      if (partial === null) return 0;
      if (offset !== partial.writtenBytes || offset + piece.data.length > head.bytes || !isChunkIntact(piece))
        return partial.writtenBytes;
      partial.bytes.set(piece.data, offset);
      partial.writtenBytes += piece.data.length;
      return partial.writtenBytes;
    },
    async install(head: SnapshotMetadata) {
      const { partial } = disk;
      if (partial?.snapshotId !== head.snapshotId || partial.writtenBytes < head.bytes)
        throw new SnapshotDamaged(head, `only ${partial?.writtenBytes ?? 0} of its ${head.bytes} bytes were received`);
      const state = decodeMemorySnapshot(partial.bytes);
      if (state?.index !== head.index) {
        disk.partial = null;
        throw new SnapshotDamaged(head, 'its assembled chunks do not match the original state');
      }
      assertInstallable(head, projection, log);
      stateDisk.copies.set(INCOMING_FILE, state);
      await projection.replaceWith(INCOMING_FILE);
      const { index, term, configuration } = head;
      log.resetTo({ index, term, configuration });
      disk.partial = null;
    },
  };
}

/** Temporary file names for snapshots on the projection's disk. */
const OUTGOING_FILE = 'snapshot made';
const INCOMING_FILE = 'snapshot received';
