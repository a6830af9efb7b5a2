import { existsSync } from 'node:fs';
import type { Entry, EntryKind, LogIndex, Term } from '../../../raft/types.ts';
import { parseChecksum } from '../../../store/checksummed-json.ts';
import { areBothSlotsIntact, readGuard } from '../../../store/log/guard-file.ts';
import { computeEntryChecksum, decodeLogBase, EMPTY_LOG_CHECKSUM } from '../../../store/log/log-rows.ts';
import { scanWal } from '../../../store/log/wal-scan.ts';
import type { GroupPaths } from '../../../store/store-layout.ts';
import { openSqlitePages, type PageImage, type SqlitePages } from './sqlite-pages.ts';
import { readPageRows, type SqliteValue } from './sqlite-rows.ts';

/** What was found at one index of a log that may be corrupt anywhere. */
export type SalvagedEntry =
  | { readonly kind: 'whole'; readonly entry: Entry }
  /** The entry is corrupt or cannot be verified. Its remaining text may show which tasks it affected. */
  | { readonly kind: 'damaged'; readonly index: LogIndex; readonly text: string }
  | { readonly kind: 'missing'; readonly from: LogIndex; readonly through: LogIndex }
  /**
   * An intact entry that was compacted away, found in a free page. The entries around it are missing and are reported
   * as such afterwards, so its tasks' later history is lost, possibly for a long period.
   */
  | { readonly kind: 'leftover'; readonly entry: Entry };

export interface SalvagedLog {
  /** Yields the findings after `index`, in order. */
  after(index: LogIndex): Generator<SalvagedEntry>;
  /** Whether it is certain that nothing was written after `index`. Valid only after all entries have been read. */
  isKnownEnd(index: LogIndex): boolean;
  close(): void;
}

/** The log of a backup, which is complete without one. */
export const EMPTY_SALVAGED_LOG: SalvagedLog = {
  *after() {},
  isKnownEnd: () => true,
  close() {},
};

interface Row {
  readonly entry: Entry;
  readonly checksum: number;
}

/**
 * Salvages entries from a corrupt log by scanning all pages of `log.db` and its WAL. A frequently written page is in
 * the WAL several times, so one version may be intact where another is corrupt. The checksum chain shows which rows are
 * valid, and their order. Throws if a file is not readable.
 */
export function openSalvagedLog(paths: GroupPaths): SalvagedLog {
  const pages = openSqlitePages(paths.log);
  const rows = scanRows(pages);
  const guard = readGuard(paths.guard);
  const writtenIndex = guard.kind === 'read' ? guard.record.lastIndex : 0;
  rows.checksums.set(0, EMPTY_LOG_CHECKSUM);
  if (guard.kind === 'read') rows.checksums.set(writtenIndex, guard.record.checksum);
  /** The highest index of an entry that no adjacent entry confirms. */
  let unconfirmedIndex = 0;
  return {
    after: (index) =>
      walkChain(index, rows, writtenIndex, (one) => {
        unconfirmedIndex = Math.max(unconfirmedIndex, one);
      }),
    // After a power failure, the guard file may be a second old. An entry beyond a lost page then shows that more was
    // written.
    isKnownEnd: (index) =>
      unconfirmedIndex <= index && (areBothSlotsIntact(paths.guard) || areFilesIntact(paths, pages)),
    close: pages.close,
  };
}

/**
 * If one slot of the guard file is lost, the other may be stale. The log files must then be intact to show where the
 * log ends.
 */
function areFilesIntact({ wal }: GroupPaths, pages: SqlitePages): boolean {
  return (!existsSync(wal) || scanWal(wal).kind === 'whole') && pages.hasAllPages();
}

type RowReader = ReturnType<typeof scanRows>;

function scanRows(pages: SqlitePages) {
  /** The pages in which each entry was found, oldest version first. */
  const locations = new Map<LogIndex, Omit<PageImage, 'bytes'>[]>();
  /** Checksums known from sources other than the rows, for the start and the end of the log. */
  const checksums = new Map<LogIndex, number>();
  /** The log was compacted up to this entry. */
  let baseIndex = 0;
  for (const image of pages.allVersions()) {
    const { page, age } = image;
    for (const row of readPageRows(image, pages)) {
      const index = Number(row.rowId ?? 0);
      const known = locations.get(index);
      if (row.rowId === null) {
        const [name, value] = row.values() ?? [];
        const base = name === 'base' && typeof value === 'string' ? decodeLogBase(value) : undefined;
        if (base === undefined) continue;
        checksums.set(base.index, parseChecksum(base.checksum) ?? 0);
        baseIndex = Math.max(baseIndex, base.index);
      } else if (known !== undefined) known.push({ page, age });
      // The first page contains the list of tables, not entries.
      else if (index > 0 && page !== 1) locations.set(index, [{ page, age }]);
    }
  }

  /** All versions of an entry, newest first. */
  function* at(index: LogIndex): Generator<Row> {
    for (const { page, age } of (locations.get(index) ?? []).toReversed()) {
      const bytes = pages.read(page, age);
      if (bytes === undefined) continue;
      for (const stored of readPageRows({ page, age, bytes }, pages)) {
        const row = stored.rowId === BigInt(index) ? parseEntryRow(index, stored.values()) : undefined;
        if (row !== undefined) yield row;
      }
    }
  }
  return {
    indexes: [...locations.keys()].sort((a, b) => a - b),
    baseIndex,
    at,
    checksums,
    /** All candidate checksums of the entry, whether or not its row is intact. */
    checksumsAt(index: LogIndex): readonly number[] {
      const known = checksums.get(index);
      return known === undefined ? [...new Set([...at(index)].map(({ checksum }) => checksum))] : [known];
    },
  };
}

function parseEntryRow(index: LogIndex, values: readonly SqliteValue[] | undefined): Row | undefined {
  const [, term, kind, data, , , , checksum] = values ?? [];
  if (typeof term !== 'bigint' || typeof kind !== 'string' || typeof data !== 'string') return undefined;
  const entry = { index, term: Number(term) as Term, kind: kind as EntryKind, data };
  return { entry, checksum: typeof checksum === 'bigint' ? Number(checksum) : -1 };
}

/** Walks the checksum chain and yields a finding for each index. The log is known to have reached `writtenIndex`. */
function* walkChain(
  after: LogIndex,
  rows: RowReader,
  writtenIndex: LogIndex,
  onUnconfirmed: (index: LogIndex) => void,
): Generator<SalvagedEntry> {
  let reportedIndex = after;
  let term = 0;
  /** The index of the previous entry. `links` contains its possible checksums. */
  let before = after;
  let links = rows.checksumsAt(after);
  for (const index of rows.indexes) {
    if (index <= after) continue;
    if (index > before + 1) links = rows.checksumsAt(index - 1);
    const { intact, newest, isIndexConfirmed } = verifyEntry(index, links, term, rows);
    // This is a leftover in a free page of an entry that a later leader overwrote: its term is lower than the previous
    // entry's.
    if (newest !== undefined && newest.entry.term < term) continue;
    before = index;
    links = intact === undefined ? rows.checksumsAt(index) : [intact.checksum];
    if (index <= rows.baseIndex && (intact === undefined || index > reportedIndex + 1)) {
      if (intact !== undefined) yield { kind: 'leftover', entry: intact.entry };
      continue;
    }
    // If no adjacent entry confirms this index, the index itself may be corrupt.
    if (!isIndexConfirmed && index > reportedIndex + 1) {
      onUnconfirmed(index);
      continue;
    }
    if (index > reportedIndex + 1) yield { kind: 'missing', from: reportedIndex + 1, through: index - 1 };
    reportedIndex = index;
    if (intact === undefined) yield { kind: 'damaged', index, text: newest?.entry.data ?? '' };
    else {
      ({ term } = intact.entry);
      yield { kind: 'whole', entry: intact.entry };
    }
  }
  if (writtenIndex > reportedIndex) yield { kind: 'missing', from: reportedIndex + 1, through: writtenIndex };
}

interface EntryVerification {
  /** The entry, if it is definitely intact. */
  readonly intact?: Row;
  readonly newest: Row | undefined;
  /** Whether an adjacent entry confirms that there was an entry at this index. */
  readonly isIndexConfirmed: boolean;
}

/**
 * Verifies an entry. It is intact if its checksum follows from the previous entry's. If its own checksum is corrupt,
 * the next entry or an independently known checksum can confirm it. If the previous entry is lost, nothing can: the
 * checksum also covers the previous one, so it could match any text.
 */
function verifyEntry(index: LogIndex, links: readonly number[], term: Term, rows: RowReader): EntryVerification {
  let newest: Row | undefined;
  for (const row of rows.at(index)) {
    if (newest === undefined || row.entry.term > newest.entry.term) newest = row;
    if (row.entry.term < term) continue;
    if (links.some((link) => computeEntryChecksum(link, row.entry) === row.checksum))
      return { intact: row, newest, isIndexConfirmed: true };
  }
  if (newest === undefined) return { newest, isIndexConfirmed: false };
  const { entry, checksum } = newest;
  const isConfirmed = (one: number): boolean =>
    rows.checksums.get(index) === one ||
    [...rows.at(index + 1)].some((next) => computeEntryChecksum(one, next.entry) === next.checksum);
  const confirmed = links.map((link) => computeEntryChecksum(link, entry)).find(isConfirmed);
  if (confirmed !== undefined) return { intact: { entry, checksum: confirmed }, newest, isIndexConfirmed: true };
  return { newest, isIndexConfirmed: isConfirmed(checksum) };
}
