import type { Configuration, Entry, EntryKind, HardState, LogIndex, Term } from '../../../src/raft/types.ts';
import { formatChecksum, parseChecksum } from '../../../src/store/checksummed-json.ts';
import type { GuardRecord } from '../../../src/store/log/guard-file.ts';
import { type AppliedPosition, isLaterHardState } from '../../../src/store/log/log-recovery.ts';
import {
  computeEntryChecksum,
  EMPTY_LOG_BASE,
  INITIAL_HARD_STATE,
  snapshotToLogBase,
} from '../../../src/store/log/log-rows.ts';
import {
  assertResettable,
  assertWritable,
  type LastIncluded,
  type LogBase,
  type LogStore,
  type LogWrite,
  logContainsAppliedPosition,
  StorageFailed,
  StorageRefused,
} from '../../../src/store/log/log-store.ts';
import type { SqliteLogStoreOptions } from '../../../src/store/log/sqlite-log-store.ts';

/**
 * The disk of an in-memory log store, for tests and the simulator. It outlives the stores that are opened on it, and
 * can inject the failures of real disks.
 */
export interface MemoryLogDisk {
  /** Makes the next write throw. With `written`, the data reaches the disk anyway, as can happen on real disks. */
  failNextWrite(code: 'ENOSPC' | 'EIO', outcome: 'lost' | 'written'): void;
  /**
   * Drops the last `count` entries although they were acknowledged. With `guardToo`, the guard record is updated as
   * well, so that the loss is undetectable.
   */
  loseTail(count: number, guardToo?: boolean): void;
  /**
   * Saves the current content and returns a function that restores it. This simulates a lost SQLite WAL or a restored
   * copy of the files.
   */
  saveForRollback(): (guardToo?: boolean) => void;
  readonly baseIndex: LogIndex;
  /** Corrupts the data of an entry by one character. */
  corrupt(index: LogIndex): void;
}

interface StoredEntry {
  readonly entry: Entry;
  readonly checksum: number;
}

interface DiskState {
  hardState: HardState;
  base: LogBase;
  /** Oldest first. The first one has the index base.index + 1. */
  entries: StoredEntry[];
  guard: GuardRecord;
  lostTail: boolean;
  fault: { readonly code: 'ENOSPC' | 'EIO'; readonly outcome: 'lost' | 'written' } | undefined;
}

const states = new WeakMap<MemoryLogDisk, DiskState>();

export function createMemoryLogDisk(base: LogBase = emptyBase()): MemoryLogDisk {
  const state: DiskState = {
    hardState: INITIAL_HARD_STATE,
    base,
    entries: [],
    guard: { ...INITIAL_HARD_STATE, lastIndex: base.index, checksum: checksumOf(base) },
    lostTail: false,
    fault: undefined,
  };
  const disk: MemoryLogDisk = {
    failNextWrite(code, outcome) {
      state.fault = { code, outcome };
    },
    loseTail(count, guardToo = false) {
      state.entries.splice(Math.max(0, state.entries.length - count));
      if (guardToo) state.guard = guardOf(state);
    },
    saveForRollback() {
      const { hardState, base, entries, guard, lostTail } = { ...state, entries: [...state.entries] };
      return (guardToo = false) => {
        Object.assign(state, { hardState, base, entries: [...entries], lostTail, ...(guardToo ? { guard } : {}) });
      };
    },
    get baseIndex() {
      return state.base.index;
    },
    corrupt(index) {
      const at = index - state.base.index - 1;
      const stored = state.entries[at];
      if (stored === undefined) throw new RangeError(`no entry ${index} to damage`);
      state.entries[at] = { ...stored, entry: { ...stored.entry, data: `${stored.entry.data}\u0000` } };
    },
  };
  states.set(disk, state);
  return disk;
}

export type MemoryLogStoreOptions = Pick<SqliteLogStoreOptions, 'onLostTail' | 'state'>;

export function openMemoryLogStore(disk: MemoryLogDisk, options: MemoryLogStoreOptions = {}): LogStore {
  const state = states.get(disk);
  if (state === undefined) throw new TypeError('not a disk of createMemoryLogDisk');
  if (options.onLostTail === 'recover') recover(state, options.state ?? { appliedIndex: 0, lastIncluded: null });
  assertIntact(state);
  return new MemoryLog(state);
}

function assertIntact(state: DiskState): void {
  const last = lastOf(state);
  const { guard } = state;
  if (isBehindGuard(state) || isLaterHardState(guard, state.hardState))
    throw new StorageRefused(
      'damaged',
      `the log ends at entry ${last.index}, but entry ${guard.lastIndex} was written`,
      'A member of a cluster starts as recovering; a single node needs a backup.',
    );
  if (state.entries.length > 0) readVerified(state, last.index);
}

/** Whether the log ends before the entry in the guard record, or has a different entry at that index. */
function isBehindGuard(state: DiskState): boolean {
  const { guard, base, entries } = state;
  const at = guard.lastIndex <= base.index ? undefined : entries[guard.lastIndex - base.index - 1];
  return guard.lastIndex > lastOf(state).index || (at !== undefined && at.checksum !== guard.checksum);
}

/** Recovers the log by the same rules as `log-recovery.ts`. */
function recover(disk: DiskState, { appliedIndex, lastIncluded }: AppliedPosition): void {
  const corruptAt = disk.entries.findIndex((_, at) => !isIntact(disk, at));
  const intactCount = corruptAt < 0 ? disk.entries.length : corruptAt;
  const lastIntactIndex = disk.base.index + intactCount;
  const termAt = (index: LogIndex): Term | undefined =>
    index === disk.base.index ? disk.base.term : disk.entries[index - disk.base.index - 1]?.entry.term;
  const isStateAhead = !logContainsAppliedPosition(
    { baseIndex: disk.base.index, lastIndex: lastIntactIndex, termAt },
    appliedIndex,
    lastIncluded,
  );
  const lost =
    intactCount < disk.entries.length ||
    isBehindGuard(disk) ||
    isStateAhead ||
    isLaterHardState(disk.guard, disk.hardState);
  if (!lost) return;
  const lastConfiguration = disk.entries.slice(0, intactCount).findLast(({ entry }) => entry.kind === 'configuration');
  // The voters are no longer known, so leave the log unchanged. Opening it then fails, as it does for a single node.
  if (
    isStateAhead
      ? lastIncluded?.configuration === null
      : lastConfiguration === undefined && disk.base.configuration === null
  )
    return;
  if (isStateAhead && lastIncluded?.index !== appliedIndex)
    throw new StorageRefused(
      'damaged',
      'where the state ends is not known',
      'Empty the disk: the node then joins anew.',
    );
  const hardState = isLaterHardState(disk.guard, disk.hardState) ? disk.guard : disk.hardState;
  if (isStateAhead && lastIncluded !== null && lastIncluded.term > hardState.term)
    throw new StorageRefused('damaged', 'the last vote is not known', 'Empty the disk: the node then joins anew.');
  disk.hardState = { term: hardState.term, votedFor: hardState.votedFor };
  disk.entries.splice(intactCount);
  if (isStateAhead && lastIncluded !== null) {
    disk.base = baseOf(lastIncluded);
    disk.entries = [];
  }
  disk.guard = guardOf(disk);
  disk.lostTail = true;
}

class MemoryLog implements LogStore {
  readonly #disk: DiskState;
  #failure: StorageFailed | undefined;
  #closed = false;

  constructor(disk: DiskState) {
    this.#disk = disk;
  }

  get hardState(): HardState {
    return this.#disk.hardState;
  }
  get base(): LogBase {
    return this.#disk.base;
  }
  get lastIndex(): LogIndex {
    return lastOf(this.#disk).index;
  }
  get lastTerm(): Term {
    return lastOf(this.#disk).term;
  }
  readonly checkpointDue = false;

  get sizeBytes(): number {
    return this.#disk.entries.reduce((sum, { entry }) => sum + Buffer.byteLength(entry.data), 0);
  }

  persist(write: LogWrite): void {
    const disk = this.#disk;
    assertWritable(write, {
      hardState: disk.hardState,
      baseIndex: disk.base.index,
      lastIndex: this.lastIndex,
      termAt: (index) => this.termAt(index),
    });
    this.#write('persist', () => {
      const first = write.entries[0];
      if (first !== undefined) disk.entries.splice(first.index - disk.base.index - 1);
      let checksum = lastOf(disk).checksum;
      for (const entry of write.entries) {
        checksum = computeEntryChecksum(checksum, entry);
        disk.entries.push({ entry, checksum });
      }
      if (write.hardState !== undefined) disk.hardState = write.hardState;
    });
  }

  read(fromIndex: LogIndex, maxBytes: number): readonly Entry[] {
    const { base } = this.#disk;
    if (fromIndex <= base.index)
      throw new RangeError(`entry ${fromIndex} was compacted away; the log begins at ${base.index + 1}`);
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = fromIndex; index <= this.lastIndex; index += 1) {
      const entry = readVerified(this.#disk, index);
      bytes += Buffer.byteLength(entry.data);
      if (entries.length > 0 && bytes > maxBytes) break;
      entries.push(entry);
    }
    return entries;
  }

  termAt(index: LogIndex): Term | undefined {
    const { base, entries } = this.#disk;
    return index === base.index ? base.term : entries[index - base.index - 1]?.entry.term;
  }

  lastOfKind(kind: EntryKind, throughIndex: LogIndex): Entry | undefined {
    const { base, entries } = this.#disk;
    const held = entries.slice(0, Math.max(0, throughIndex - base.index));
    return held.findLast(({ entry }) => entry.kind === kind)?.entry;
  }

  compact(throughIndex: LogIndex, configuration: Configuration, _maxRows: number): boolean {
    const disk = this.#disk;
    if (throughIndex > this.lastIndex)
      throw new RangeError(`cannot compact through ${throughIndex}: the log ends at ${this.lastIndex}`);
    const last = disk.entries[throughIndex - disk.base.index - 1];
    if (last === undefined) return false;
    this.#write('compact', () => {
      disk.entries.splice(0, throughIndex - disk.base.index);
      const { index, term } = last.entry;
      disk.base = { index, term, checksum: formatChecksum(last.checksum), configuration };
    });
    return false;
  }

  resetTo(end: LastIncluded): void {
    const disk = this.#disk;
    assertResettable(end, disk);
    this.#write('reset', () => {
      disk.base = baseOf(end);
      disk.entries = [];
    });
  }

  get lostTail(): boolean {
    return this.#disk.lostTail;
  }
  markTailLost(): void {
    if (!this.lostTail) this.#markLostTail(true);
  }
  markRecovered(): void {
    if (this.lostTail) this.#markLostTail(false);
  }
  #markLostTail(lost: boolean): void {
    this.#write('set the lost-tail marker', () => {
      this.#disk.lostTail = lost;
    });
  }

  maintain(): void {
    this.#assertUsable('maintain');
  }

  close(): void {
    this.#closed = true;
  }

  #assertUsable(operation: string): void {
    if (this.#closed) throw new StorageFailed(operation, 'the store is closed');
    if (this.#failure !== undefined)
      throw new StorageFailed(operation, `refused, because an earlier write failed (${this.#failure.message})`);
  }

  #write(operation: string, change: () => void): void {
    this.#assertUsable(operation);
    const { fault } = this.#disk;
    this.#disk.fault = undefined;
    if (fault?.outcome !== 'lost') {
      change();
      this.#disk.guard = guardOf(this.#disk);
    }
    if (fault === undefined) return;
    this.#failure = new StorageFailed(operation, Object.assign(new Error(fault.code), { code: fault.code }));
    throw this.#failure;
  }
}

interface LogEnd {
  readonly index: LogIndex;
  readonly term: Term;
  readonly checksum: number;
}

function lastOf({ base, entries }: DiskState): LogEnd {
  const last = entries.at(-1);
  return last === undefined
    ? { index: base.index, term: base.term, checksum: checksumOf(base) }
    : { index: last.entry.index, term: last.entry.term, checksum: last.checksum };
}

function isIntact({ base, entries }: DiskState, at: number): boolean {
  const stored = entries[at];
  const previous = at === 0 ? checksumOf(base) : entries[at - 1]?.checksum;
  return (
    stored !== undefined && previous !== undefined && computeEntryChecksum(previous, stored.entry) === stored.checksum
  );
}

function readVerified(disk: DiskState, index: LogIndex): Entry {
  const at = index - disk.base.index - 1;
  const stored = disk.entries[at];
  if (stored === undefined || !isIntact(disk, at))
    throw new StorageRefused('damaged', `entry ${index} fails its checksum`, 'Start from a backup.');
  return stored.entry;
}

const guardOf = (state: DiskState): GuardRecord => {
  const { index, checksum } = lastOf(state);
  return { ...state.hardState, lastIndex: index, checksum };
};

function baseOf(end: LastIncluded): LogBase {
  const { endBytes: _, ...base } = snapshotToLogBase(end);
  return base;
}

const checksumOf = (base: LogBase): number => parseChecksum(base.checksum) ?? 0;

function emptyBase(): LogBase {
  const { endBytes: _, ...base } = EMPTY_LOG_BASE;
  return base;
}
