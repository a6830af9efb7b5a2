import { crc32 } from 'node:zlib';
import type Database from 'better-sqlite3';
import type { Configuration, Entry, EntryKind, HardState, LogIndex, MemberId, Term } from '../../raft/types.ts';
import {
  formatChecksum,
  isNonNegativeInteger,
  parseChecksum,
  parseChecksummedJson,
  toChecksummedJson,
} from '../checksummed-json.ts';
import type { LastIncluded, LogBase } from './log-store.ts';

/** The schema of `log.db` and the functions that read it. A row with an invalid checksum is never used. */

export const LOG_FORMAT_VERSION = 1;

/**
 * Derived columns of the `entries` table:
 * - `end_bytes`: the cumulative data size from the very first entry through this one. The size of the log is the
 *   difference of two such values.
 * - `configuration_at`, `term_started_at`: the index of the latest entry of that kind at or before this one, or 0 if
 *   there was none since the log began. These columns replace an SQL index, because a corrupt index could silently hide
 *   entries.
 */
export const LOG_SCHEMA = `
  CREATE TABLE meta (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
  CREATE TABLE entries (
    idx INTEGER PRIMARY KEY,
    term INTEGER NOT NULL,
    kind TEXT NOT NULL,
    data TEXT NOT NULL,
    end_bytes INTEGER NOT NULL,
    configuration_at INTEGER NOT NULL,
    term_started_at INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  ) STRICT;
`;

/** The name of a row in `meta` that exists while the node may be missing entries that it has acknowledged. */
export const LOST_TAIL_META_KEY = 'lost-tail';

export const ENTRY_COLUMNS = 'idx, term, kind, data, end_bytes, configuration_at, term_started_at, checksum';
export const INSERT_ENTRY_SQL = `INSERT INTO entries (${ENTRY_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`;

export interface EntryRow {
  readonly idx: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly data: string;
  readonly end_bytes: number;
  readonly configuration_at: LogIndex;
  readonly term_started_at: LogIndex;
  readonly checksum: number;
}

/** The position that the next row follows: the last row, or the base if the log is empty. */
export interface LogTail {
  readonly index: LogIndex;
  readonly term: Term;
  readonly endBytes: number;
  readonly configurationAt: LogIndex;
  readonly termStartedAt: LogIndex;
  readonly checksum: number;
}

/**
 * Log entries form a checksum chain: each checksum also covers the previous one. This detects missing, swapped and
 * foreign rows as well as flipped bits. SQLite's own pages have no checksums.
 */

/** The checksum that precedes the first entry of a log that was never compacted. */
export const EMPTY_LOG_CHECKSUM = 0;

/** `previous` is the checksum of entry `index - 1`, or of the base. */
export const computeEntryChecksum = (previous: number, entry: Entry): number =>
  crc32(`${entry.index} ${entry.term} ${entry.kind}\n${entry.data}`, previous);

/**
 * The checksum that precedes the first entry of a log that starts after a snapshot. It is derived from the last
 * included entry, because earlier entries are not available.
 */
const resetChecksum = (end: { readonly index: LogIndex; readonly term: Term }): number =>
  crc32(`${end.index} ${end.term} last included`);

export interface StoredLogBase extends LogBase {
  readonly endBytes: number;
}

export const EMPTY_LOG_BASE: StoredLogBase = {
  index: 0,
  term: 0,
  checksum: formatChecksum(EMPTY_LOG_CHECKSUM),
  configuration: null,
  endBytes: 0,
};
/** Returns the base of a log that starts after a snapshot. */
export const snapshotToLogBase = (end: LastIncluded): StoredLogBase => ({
  index: end.index,
  term: end.term,
  checksum: formatChecksum(resetChecksum(end)),
  configuration: end.configuration,
  endBytes: 0,
});

/**
 * Thrown when a log row is missing or fails its checksum. Every caller converts it into an error message or a result.
 */
export class EntryDamaged extends Error {
  readonly index: LogIndex;
  constructor(index: LogIndex, reason: string) {
    super(`entry ${index} ${reason}`);
    this.name = 'EntryDamaged';
    this.index = index;
  }
}

export const buildNextRow = (tail: LogTail, entry: Entry): EntryRow => ({
  idx: entry.index,
  term: entry.term,
  kind: entry.kind,
  data: entry.data,
  end_bytes: tail.endBytes + Buffer.byteLength(entry.data),
  configuration_at: entry.kind === 'configuration' ? entry.index : tail.configurationAt,
  term_started_at: entry.kind === 'term-started' ? entry.index : tail.termStartedAt,
  checksum: computeEntryChecksum(tail.checksum, entry),
});

export const insertEntryRow = (insert: Database.Statement, row: EntryRow): void => {
  insert.run(
    row.idx,
    row.term,
    row.kind,
    row.data,
    row.end_bytes,
    row.configuration_at,
    row.term_started_at,
    row.checksum,
  );
};

export const rowToLogTail = (row: EntryRow): LogTail => ({
  index: row.idx,
  term: row.term,
  endBytes: row.end_bytes,
  configurationAt: row.configuration_at,
  termStartedAt: row.term_started_at,
  checksum: row.checksum,
});

export const baseToLogTail = (base: StoredLogBase): LogTail => ({
  index: base.index,
  term: base.term,
  endBytes: base.endBytes,
  configurationAt: 0,
  termStartedAt: 0,
  checksum: parseChecksum(base.checksum) ?? EMPTY_LOG_CHECKSUM,
});

export const rowToEntry = (row: EntryRow): Entry => ({
  index: row.idx,
  term: row.term,
  kind: row.kind,
  data: row.data,
});

/** Asserts that `row` is entry `index` and follows an entry with the checksum `previous`. */
export function verifyChainedRow(row: EntryRow | undefined, index: LogIndex, previous: number): EntryRow {
  if (row === undefined || row.idx !== index) throw new EntryDamaged(index, 'is missing');
  if (typeof row.data !== 'string' || computeEntryChecksum(previous, rowToEntry(row)) !== row.checksum)
    throw new EntryDamaged(index, `fails its checksum, or does not follow from entry ${index - 1}`);
  return row;
}

/**
 * Reads the rows from `from` to `to` in order and verifies the checksum chain. Throws `EntryDamaged` or an SQLite
 * error.
 */
export function* readVerifiedRows(
  database: Database.Database,
  from: LogIndex,
  to: LogIndex,
  previous: number,
): Generator<EntryRow> {
  const rows = database
    .prepare<[number, number], EntryRow>(`SELECT ${ENTRY_COLUMNS} FROM entries WHERE idx BETWEEN ? AND ? ORDER BY idx`)
    .iterate(from, to);
  let index = from;
  let checksum = previous;
  for (const row of rows) {
    checksum = verifyChainedRow(row, index, checksum).checksum;
    index += 1;
    yield row;
  }
  if (index <= to) throw new EntryDamaged(index, 'is missing');
}

export const encodeLogBase = (base: StoredLogBase): string => toChecksummedJson({ ...base });

export function decodeLogBase(text: string): StoredLogBase | undefined {
  const { index, term, checksum, configuration, endBytes } = parseChecksummedJson(text) ?? {};
  if (!isNonNegativeInteger(index) || !isNonNegativeInteger(term) || !isNonNegativeInteger(endBytes)) return undefined;
  if (typeof checksum !== 'string' || parseChecksum(checksum) === undefined) return undefined;
  if (typeof configuration !== 'object') return undefined;
  return { index, term, checksum, configuration: configuration as Configuration | null, endBytes };
}

/**
 * The initial Raft hard state: the node's current term and its vote in that term. The hard state is one row of
 * `log.db`, which is fsynced before the vote is sent.
 */
export const INITIAL_HARD_STATE: HardState = { term: 0, votedFor: null };

export const encodeHardState = (hardState: HardState): string => toChecksummedJson({ ...hardState });

export function decodeHardState(text: string): HardState | undefined {
  const { term, votedFor } = parseChecksummedJson(text) ?? {};
  if (!isNonNegativeInteger(term) || (votedFor !== null && typeof votedFor !== 'string')) return undefined;
  return { term, votedFor: votedFor as MemberId | null };
}
