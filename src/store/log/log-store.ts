import { invariant } from '../../lib/base/invariant.ts';
import type { Configuration, Entry, EntryKind, HardState, LogIndex, Term } from '../../raft/types.ts';
import { isNonNegativeInteger } from '../checksummed-json.ts';

/**
 * The storage interface of the Raft log. It has an SQLite implementation (`sqlite-log-store.ts`) and an in-memory one
 * (`memory-log-store.ts`), which share a contract test suite.
 */

/**
 * A batch that is written in one transaction with one fsync. The batch is durable when `persist` returns. If `persist`
 * throws, the store rejects all further writes.
 */
export interface LogWrite {
  /** Set if term or vote have changed. */
  readonly hardState?: HardState;
  /**
   * Consecutive entries. If the log already has an entry at one of these indexes, that entry and all later
   * ones are replaced (paper §5.3).
   */
  readonly entries: readonly Entry[];
}

/** The last entry included in a state or snapshot, and the configuration in effect at that index (paper Figure 13). */
export interface LastIncluded {
  readonly index: LogIndex;
  readonly term: Term;
  /** The cluster configuration, or null if the log had none yet. */
  readonly configuration: Configuration | null;
}

/** The entry before the first one in the log, usually the last one of a snapshot. */
export interface LogBase extends LastIncluded {
  /** The checksum from which the next entry continues, as 8 hex digits. */
  readonly checksum: string;
}

export interface LogStore {
  /** The last hard state written, or the one loaded when the log was opened. */
  readonly hardState: HardState;
  readonly base: LogBase;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The total data size of all entries in the log. */
  readonly sizeBytes: number;

  persist(write: LogWrite): void;
  /**
   * Reads entries in order from `fromIndex` and verifies their checksums. Returns at most `maxBytes` of data, possibly
   * less, but always one entry if any exists. Throws a RangeError for compacted entries.
   */
  read(fromIndex: LogIndex, maxBytes: number): readonly Entry[];
  /** Returns undefined if `index` is before `base.index` or after `lastIndex`. */
  termAt(index: LogIndex): Term | undefined;
  /** The newest entry of this kind at or before `throughIndex`. */
  lastOfKind(kind: EntryKind, throughIndex: LogIndex): Entry | undefined;
  /**
   * Log compaction: discards the entries up to and including `throughIndex`. The base moves immediately, so
   * `configuration` must be the one in effect at that index. Rows are deleted incrementally: each call deletes at most
   * `maxRows`, and no more bytes than fit into one turn (invariant I10). Returns true if rows remain to be deleted.
   */
  compact(throughIndex: LogIndex, configuration: Configuration, maxRows: number): boolean;
  /**
   * Empties the log after a snapshot has replaced the state, so that the log starts after the snapshot (paper §7). The
   * change is atomic and durable. Term and vote are unchanged. `compact` deletes the old rows incrementally.
   */
  resetTo(end: LastIncluded): void;
  /**
   * True if part of the log was lost, possibly including entries that this node has acknowledged. The node then does
   * not vote until it has caught up (known bug 30). The flag survives restarts.
   */
  readonly lostTail: boolean;
  /** Durably sets `lostTail`. Called when the leader detects that this log has lost entries. */
  markTailLost(): void;
  /** Durably clears `lostTail` once the node has caught up. Must be called before the node may vote again. */
  markRecovered(): void;
  /** A checkpoint is needed, and `maintain` should be called soon. */
  readonly checkpointDue: boolean;
  /** Called about once a second. Fsyncs the guard file and, if necessary, moves the WAL into the database. */
  maintain(): void;
  close(): void;
}

/**
 * Thrown when a write or an fsync fails. The process must stop, because the content of the disk is unknown until the
 * next start (known bug 24).
 */
export class StorageFailed extends Error {
  readonly operation: string;
  constructor(operation: string, cause: unknown) {
    super(`${operation}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
    this.name = 'StorageFailed';
    this.operation = operation;
  }
}

/**
 * Thrown when the data directory is unusable in its current state. `remedy` is the advice for the operator. The exit
 * code is 74.
 */
export class StorageRefused extends Error {
  readonly code: 'locked' | 'damaged' | 'format' | 'not_durable' | 'unfit_binary' | 'io';
  readonly remedy: string;
  constructor(code: StorageRefused['code'], message: string, remedy: string, cause?: unknown) {
    super(message, { cause });
    this.name = 'StorageRefused';
    this.code = code;
    this.remedy = remedy;
  }
}

/** Reports a failed file operation, followed by the message of its cause. */
export const ioError = (problem: string, remedy: string, cause: unknown): StorageRefused =>
  new StorageRefused('io', `${problem}: ${cause instanceof Error ? cause.message : String(cause)}`, remedy, cause);

/** Whether the error reports corrupt data, of which an intact copy may exist elsewhere. */
export const isCorruptionError = (error: unknown): error is StorageRefused =>
  error instanceof StorageRefused && error.code === 'damaged';

/** The state of the log against which a write is validated. */
interface LogEnd {
  readonly hardState: HardState;
  readonly baseIndex: LogIndex;
  readonly lastIndex: LogIndex;
  termAt(index: LogIndex): Term | undefined;
}

/**
 * Validates a write and throws before anything is written. An invalid write indicates a bug in the Raft core, not a
 * disk fault.
 */
export function assertWritable(write: LogWrite, log: LogEnd): void {
  if (write.hardState !== undefined) assertVote(write.hardState, log.hardState);
  const first = write.entries[0];
  if (first === undefined) return;
  invariant(
    first.index > log.baseIndex && first.index <= log.lastIndex + 1,
    'I2',
    `entry ${first.index} is not contiguous with a log of ${log.baseIndex + 1}…${log.lastIndex}`,
  );
  let index = first.index;
  let term = log.termAt(first.index - 1) ?? 0;
  for (const entry of write.entries) {
    invariant(entry.index === index, 'I2', `got entry ${entry.index}, but expected entry ${index}`);
    invariant(
      Number.isSafeInteger(entry.term) && entry.term >= term,
      'I2',
      `entry ${entry.index} has term ${entry.term}, but the previous entry has term ${term}`,
    );
    // SQLite stores text as UTF-8, which would replace a lone surrogate by another character.
    invariant(entry.data.isWellFormed(), 'I4', `entry ${entry.index} holds a lone surrogate`);
    index += 1;
    term = entry.term;
  }
}

/**
 * Validates a reset of the log. Entries up to the base are committed, so the base must not move backwards. No entry may
 * have a later term than the hard state.
 */
export function assertResettable(end: LastIncluded, log: Pick<LogStore, 'hardState' | 'base'>): void {
  invariant(
    Number.isSafeInteger(end.index) && end.index > 0 && end.index >= log.base.index,
    'I2',
    `a log that begins after ${log.base.index} cannot begin after ${end.index}`,
  );
  invariant(
    end.term >= log.base.term && end.term <= log.hardState.term,
    'I8',
    `a log of term ${log.base.term} cannot begin in term ${end.term}, while this node is in term ${log.hardState.term}`,
  );
}

export const isSameHardState = (a: HardState, b: HardState): boolean => a.term === b.term && a.votedFor === b.votedFor;

/** Asserts that the term never decreases and that there is only one vote per term (paper §5.1, §5.2). */
function assertVote(next: HardState, current: HardState): void {
  invariant(
    Number.isSafeInteger(next.term) && next.term >= current.term,
    'I8',
    `term ${next.term} after term ${current.term}`,
  );
  invariant(
    next.term > current.term || current.votedFor === null || next.votedFor === current.votedFor,
    'I8',
    `a vote for ${next.votedFor ?? 'no member'} in term ${next.term}, in which this node already voted for ${current.votedFor ?? ''}`,
  );
}

/** The members of a log store that `readLastIncludedAt` needs. */
export type LastIncludedSource = Pick<LogStore, 'base' | 'termAt' | 'lastOfKind'>;

/** Returns the term and configuration at `index`, or null if the log does not have that entry. */
export function readLastIncludedAt(log: LastIncludedSource, index: LogIndex): LastIncluded | null {
  const term = log.termAt(index);
  if (term === undefined) return null;
  const entry = log.lastOfKind('configuration', index);
  return {
    index,
    term,
    configuration: entry === undefined ? log.base.configuration : (JSON.parse(entry.data) as Configuration),
  };
}

/**
 * Whether the log reaches the applied index and contains the entries from which the state was built. Comparing lengths
 * is not enough: if an older version of the log file was restored, it may have an entry at that index that was later
 * replaced. Comparing index and term detects this (Log Matching).
 */
export function logContainsAppliedPosition(
  log: { readonly baseIndex: LogIndex; readonly lastIndex: LogIndex; termAt(index: LogIndex): Term | undefined },
  appliedIndex: LogIndex,
  end: LastIncluded | null,
): boolean {
  if (appliedIndex > log.lastIndex) return false;
  // There is nothing to compare if the state does not record its last entry, or if the log starts after that entry.
  if (end?.index !== appliedIndex || appliedIndex < log.baseIndex) return true;
  return log.termAt(appliedIndex) === end.term;
}

/** Parses a stored `LastIncluded`. Returns null if the record is missing or describes another index. */
export function parseLastIncluded(text: string | undefined, index: LogIndex): LastIncluded | null {
  if (text === undefined) return null;
  const { index: at, term, configuration } = (JSON.parse(text) ?? {}) as Partial<LastIncluded>;
  return at === index && isNonNegativeInteger(term) && configuration !== undefined
    ? { index, term, configuration }
    : null;
}
