import type { SnapshotMetadata } from '../../../src/raft/messages.ts';
import type { Effect, LogReader, RaftInitialState } from '../../../src/raft/ports.ts';
import type { Configuration, Entry, HardState, IndexedConfiguration, MemberId } from '../../../src/raft/types.ts';

/** A test node's simulated disk. It is the only state that survives a crash. */
export interface TestDisk {
  hardState: HardState;
  base: { readonly index: number; readonly term: number };
  /** The configuration in effect at the log's base. */
  baseConfiguration: IndexedConfiguration;
  /** The entries after the base, without gaps. */
  entries: Entry[];
  appliedIndex: number;
  snapshot: Omit<SnapshotMetadata, 'configuration'> | null;
  /** A partially received snapshot. */
  partialSnapshot: { readonly snapshotId: string; bytes: number } | null;
}

export const emptyDisk = (configuration: Configuration): TestDisk => ({
  hardState: { term: 0, votedFor: null },
  base: { index: 0, term: 0 },
  baseConfiguration: { index: 0, configuration },
  entries: [],
  appliedIndex: 0,
  snapshot: null,
  partialSnapshot: null,
});

export const lastIndexOf = (disk: TestDisk): number => disk.base.index + disk.entries.length;

export const entryAt = (disk: TestDisk, index: number): Entry | undefined => disk.entries[index - disk.base.index - 1];

const readerOf = (disk: TestDisk): LogReader => ({
  read(fromIndex, maxBytes) {
    const read: Entry[] = [];
    let bytes = 0;
    for (let entry = entryAt(disk, fromIndex); entry !== undefined; entry = entryAt(disk, entry.index + 1)) {
      bytes += entry.data.length;
      if (read.length > 0 && bytes > maxBytes) break;
      read.push(entry);
    }
    return read;
  },
  termAt: (index) => (index === disk.base.index ? disk.base.term : entryAt(disk, index)?.term),
});

/** The initial Raft state that a node loads from this disk. */
export function loadInitialState(
  disk: TestDisk,
  self: MemberId,
  recovering: boolean,
  featureLevel: number,
): RaftInitialState {
  const configurations = disk.entries
    .filter(({ kind }) => kind === 'configuration')
    .map(({ index, data }) => ({ index, configuration: JSON.parse(data) as Configuration }));
  return {
    self,
    hardState: disk.hardState,
    configurations: [disk.baseConfiguration, ...configurations],
    log: readerOf(disk),
    base: disk.base,
    lastIndex: lastIndexOf(disk),
    lastTerm: disk.entries.at(-1)?.term ?? disk.base.term,
    appliedIndex: disk.appliedIndex,
    recovering,
    featureLevel,
  };
}

export function writeLog(disk: TestDisk, { hardState, entries }: Extract<Effect, { type: 'persist' }>): void {
  if (hardState !== undefined) disk.hardState = hardState;
  const first = entries[0];
  if (first === undefined) return;
  disk.entries.length = first.index - disk.base.index - 1;
  disk.entries.push(...entries);
}

/** Drops the log's tail, as if the disk had acknowledged an fsync without performing it. */
export function loseLogAfter(disk: TestDisk, index: number): void {
  disk.entries.length = Math.max(0, index - disk.base.index);
  disk.appliedIndex = Math.min(disk.appliedIndex, lastIndexOf(disk));
}

function configurationAtBase(disk: TestDisk, index: number): IndexedConfiguration {
  const placed = disk.entries.findLast((entry) => entry.kind === 'configuration' && entry.index <= index);
  return placed === undefined
    ? disk.baseConfiguration
    : { index: placed.index, configuration: JSON.parse(placed.data) as Configuration };
}

export function compactThrough(disk: TestDisk, index: number): number {
  const term = index === disk.base.index ? disk.base.term : entryAt(disk, index)?.term;
  if (term === undefined) throw new Error(`entry ${index} is not in the log`);
  disk.baseConfiguration = configurationAtBase(disk, index);
  disk.entries.splice(0, index - disk.base.index);
  disk.base = { index, term };
  return term;
}

export function installSnapshot(disk: TestDisk, { configuration, ...head }: SnapshotMetadata): void {
  disk.base = { index: head.index, term: head.term };
  disk.baseConfiguration = { index: head.index, configuration };
  disk.entries = [];
  disk.appliedIndex = head.index;
  disk.snapshot = head;
  disk.partialSnapshot = null;
}
