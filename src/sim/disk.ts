import type { SnapshotMetadata } from '../raft/messages.ts';
import type { LogReader, RaftInitialState } from '../raft/ports.ts';
import type { Entry, HardState, IndexedConfiguration, LogIndex, Term } from '../raft/types.ts';
import type { EventQueue } from './event-queue.ts';
import type { Random } from './random.ts';

/** The state at an applied index, as a flush or a snapshot stores it. */
export interface StoredState {
  readonly index: LogIndex;
  readonly term: Term;
  readonly hash: number;
  readonly configuration: IndexedConfiguration | null;
}

export type DiskWrite =
  | { readonly kind: 'log'; readonly hardState?: HardState; readonly entries: readonly Entry[] }
  | { readonly kind: 'install'; readonly head: SnapshotMetadata; readonly state: StoredState };

/** The faults that can be injected into a disk while it is in use. */
export interface FailingDisk {
  stalledUntilMs: number;
  /**
   * Makes the next write fail. With `lost` its data does not reach the disk, and with `written` it does. With `full`,
   * every write fails and is lost until the fault is cleared.
   */
  failing: 'lost' | 'written' | 'full' | null;
  /** Whether a row has been corrupted since it was written, without being detected yet. */
  readonly isCorrupt?: boolean;
}

export type DiskPart = 'log' | 'state' | 'directory';

/** Thrown when a row fails its checksum. The process stops, and the next startup checks for further corruption. */
export class RowDamaged extends Error {
  constructor(index: LogIndex) {
    super(`row ${index} is corrupt`);
    this.name = 'RowDamaged';
  }
}

const EMPTY_STATE: StoredState = { index: 0, term: 0, hash: 0, configuration: null };

const WRITE_MS_MIN = 0.2;
const WRITE_MS_MAX = 2;

/**
 * The simulated disk of one node. Writes that are not yet durable are lost in a crash. The guard record tracks the last
 * durable entry, so that a later loss of durable data is detected (known bug 30).
 */
export class SimulatedDisk implements FailingDisk {
  hardState: HardState = { term: 0, votedFor: null };
  base: StoredState = EMPTY_STATE;
  entries: Entry[] = [];
  state: StoredState = EMPTY_STATE;
  /** The snapshots that were created on this disk, newest last. */
  snapshots: { readonly snapshotId: string; readonly state: StoredState }[] = [];
  stalledUntilMs = 0;
  /** The factor by which write latency is multiplied. */
  slowness = 1;
  failing: FailingDisk['failing'] = null;
  readonly #corruptIndexes = new Set<LogIndex>();
  /** Whether a read has found a corrupt row, so that the next startup checks all rows. */
  #needsFullCheck = false;
  #guard = { lastIndex: 0, lastTerm: 0 };
  /**
   * Whether the node is recovering. The flag is stored with the guard record, and survives restarts until the log is
   * complete again.
   */
  #recovering = false;
  #pending: { readonly write: DiskWrite; readonly done: () => void }[] = [];
  #lastDoneMs = 0;
  /** The number of times that the whole directory was restored. */
  #restored = 0;
  /** Incremented on each crash, so that writes scheduled before the crash never complete. */
  #generation = 0;
  readonly #queue: EventQueue;
  readonly #random: Random;
  readonly #onDurable: (write: DiskWrite) => void;

  constructor(queue: EventQueue, random: Random, onDurable: (write: DiskWrite) => void) {
    this.#queue = queue;
    this.#random = random;
    this.#onDurable = onDurable;
  }

  /** Writes the first entry of a new cluster. All initial voters write the same entry. */
  bootstrap(entry: Entry): void {
    this.#commitWrite({ kind: 'log', entries: [entry] });
  }

  get lastIndex(): LogIndex {
    return this.base.index + this.entries.length;
  }
  get lastTerm(): Term {
    return this.entries.at(-1)?.term ?? this.base.term;
  }

  /** Queues a write. Returns false if it failed; nothing may then be written until a restart (known bug 24). */
  write(write: DiskWrite, done: () => void): boolean {
    this.#pending.push({ write, done });
    if (this.failing !== null) {
      this.crash(this.failing === 'written' ? this.#pending.length : this.#pending.length - 1);
      if (this.failing !== 'full') this.failing = null;
      return false;
    }
    const { nowMs } = this.#queue;
    const doneMs = Math.max(
      this.#lastDoneMs,
      this.stalledUntilMs,
      nowMs + this.#random.between(WRITE_MS_MIN, WRITE_MS_MAX) * this.slowness,
    );
    this.#lastDoneMs = doneMs;
    const generation = this.#generation;
    this.#queue.after(doneMs - nowMs, () => {
      if (generation !== this.#generation) return;
      const first = this.#pending.shift();
      if (first === undefined) return;
      this.#commitWrite(first.write);
      first.done();
    });
    return true;
  }

  /**
   * Simulates a process crash. The first `surviving` pending writes still reach the disk, but are never acknowledged.
   */
  crash(surviving: number): void {
    this.#generation += 1;
    for (const { write } of this.#pending.splice(0).slice(0, surviving)) this.#commitWrite(write);
    this.#lastDoneMs = 0;
  }

  get pendingWrites(): number {
    return this.#pending.length;
  }

  #commitWrite(write: DiskWrite): void {
    if (write.kind === 'log') {
      const first = write.entries[0];
      if (first !== undefined) {
        this.#truncateAfter(first.index - 1);
        this.entries.push(...write.entries);
      }
      if (write.hardState !== undefined) this.hardState = write.hardState;
    } else {
      this.state = write.state;
      this.#resetTo(write.state);
    }
    this.#guard = { lastIndex: this.lastIndex, lastTerm: this.lastTerm };
    this.#onDurable(write);
  }

  /** Stores whether the log is known to be incomplete. */
  recovering(recovering: boolean): void {
    this.#recovering = recovering;
  }

  flush(state: StoredState): void {
    this.state = state;
  }

  compact(through: StoredState): void {
    this.entries.splice(0, through.index - this.base.index);
    this.base = through;
    for (const index of this.#corruptIndexes) if (index <= through.index) this.#corruptIndexes.delete(index);
  }

  #truncateAfter(lastIndex: LogIndex): void {
    this.entries.length = Math.min(this.entries.length, Math.max(0, lastIndex - this.base.index));
    for (const index of this.#corruptIndexes) if (index > lastIndex) this.#corruptIndexes.delete(index);
  }

  #resetTo(state: StoredState): void {
    this.base = state;
    this.entries = [];
    this.#corruptIndexes.clear();
  }

  /** Drops the last entries even though they were durable. Returns the last index that the disk still covers. */
  loseTail(count: number): LogIndex {
    this.#truncateAfter(this.lastIndex - count);
    return Math.max(this.lastIndex, this.state.index);
  }

  /** Corrupts the row that is `back` entries from the end of the log. Returns false if that row does not exist. */
  corruptRow(back: number): boolean {
    const index = this.lastIndex - back;
    const entry = this.entries[index - this.base.index - 1];
    if (entry === undefined) return false;
    this.entries[index - this.base.index - 1] = { ...entry, data: `${entry.data}\u0000` };
    this.#corruptIndexes.add(index);
    return true;
  }

  get isCorrupt(): boolean {
    return this.#corruptIndexes.size > 0;
  }

  /**
   * Handles corrupt rows at startup. Startup reads only the configurations and the entries that must be reapplied. If
   * one of those is corrupt, the log is truncated before it and the node is recovering. Other corrupt rows go
   * undetected until a peer needs them; the next startup then compacts the log up to the state, which removes them.
   * Returns the last index that the disk covers, or null if nothing was lost.
   */
  dropCorruptRows(): LogIndex | null {
    const kindAt = (index: LogIndex): string | undefined => this.entries[index - this.base.index - 1]?.kind;
    if (this.#needsFullCheck && this.state.index > this.base.index && this.state.index <= this.lastIndex)
      this.compact(this.state);
    this.#needsFullCheck = false;
    const noticed = [...this.#corruptIndexes].filter(
      (index) => index > this.state.index || kindAt(index) === 'configuration',
    );
    if (noticed.length === 0) return null;
    this.#truncateAfter(Math.min(...noticed) - 1);
    this.#recovering = true;
    return Math.max(this.lastIndex, this.state.index);
  }

  /**
   * Captures a part of the disk, and returns a function that restores it. That function returns false and changes
   * nothing if the log and state would be inconsistent, because a node would refuse to start with them. It also rejects
   * a part captured before the whole directory was last restored.
   */
  capturePart(part: DiskPart): () => boolean {
    const { base, state, hardState, isCorrupt } = this;
    const entries = [...this.entries];
    const guard = this.#guard;
    const recovering = this.#recovering;
    const restored = this.#restored;
    return () => {
      const laterState = part === 'log' ? this.state : state;
      const laterBase = part === 'state' ? this.base : base;
      if (isCorrupt || this.isCorrupt || laterState.index < laterBase.index || restored !== this.#restored)
        return false;
      this.state = laterState;
      if (part === 'state') return true;
      this.base = base;
      this.entries = [...entries];
      if (part === 'log') return true;
      [this.hardState, this.#guard, this.#recovering] = [hardState, guard, recovering];
      this.#restored += 1;
      return true;
    };
  }

  termAt(index: LogIndex): Term | undefined {
    return index === this.base.index ? this.base.term : this.entries[index - this.base.index - 1]?.term;
  }

  /** Reads an entry and verifies its checksum, like every row read. */
  entryAt(index: LogIndex): Entry | undefined {
    if (this.#corruptIndexes.has(index)) {
      this.#needsFullCheck = true;
      throw new RowDamaged(index);
    }
    return this.entries[index - this.base.index - 1];
  }

  /** Returns the state that a process loads at startup. */
  read(): Omit<RaftInitialState, 'self' | 'featureLevel'> {
    const { lastIndex, lastTerm } = this.#guard;
    if (this.lastIndex < lastIndex || this.termAt(lastIndex) !== lastTerm) this.#recovering = true;
    // The state is ahead of the log or does not match it, so the log is reset to start after the state, as after a
    // snapshot install.
    if (this.termAt(this.state.index) !== this.state.term) {
      this.#recovering = true;
      this.#resetTo(this.state);
    }
    const first = this.base.configuration;
    const configurations: IndexedConfiguration[] = first === null ? [] : [first];
    for (const { index, kind, data } of this.entries) {
      if (kind === 'configuration') configurations.push({ index, configuration: JSON.parse(data) });
    }
    return {
      hardState: this.hardState,
      configurations,
      log: this.#reader(),
      base: { index: this.base.index, term: this.base.term },
      lastIndex: this.lastIndex,
      lastTerm: this.lastTerm,
      appliedIndex: this.state.index,
      recovering: this.#recovering,
    };
  }

  #reader(): LogReader {
    return {
      termAt: (index) => {
        if (index > this.base.index && index < this.lastIndex) this.entryAt(index);
        return this.termAt(index);
      },
      read: (fromIndex, maxBytes) => {
        const found: Entry[] = [];
        let bytes = 0;
        for (let index = fromIndex; index <= this.lastIndex; index += 1) {
          const entry = this.entryAt(index);
          if (entry === undefined) break;
          bytes += entry.data.length;
          if (found.length > 0 && bytes > maxBytes) break;
          found.push(entry);
        }
        return found;
      },
    };
  }
}
