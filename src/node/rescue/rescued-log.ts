import { existsSync } from 'node:fs';
import type { Entry, EntryKind, LogIndex, Term } from '../../raft/types.ts';
import { hasBothSlots, readGuard } from '../../store/log/guard-file.ts';
import { decodeLogBase, EMPTY_LOG_CHECKSUM, entryChecksum } from '../../store/log/log-rows.ts';
import { scanWal } from '../../store/log/wal-scan.ts';
import { parseChecksum } from '../../store/sealed-json.ts';
import type { GroupPaths } from '../../store/store-layout.ts';
import { openSqlitePages, type SqlitePages } from './sqlite-pages.ts';
import { rowsOf, type SqliteValue } from './sqlite-rows.ts';

/** The finding at one index of a log that may be damaged anywhere. */
export type RescuedEntry =
  | { readonly kind: 'whole'; readonly entry: Entry }
  /**
   * The entry is damaged, or nothing is left to check it by. The rest of its text may show which tasks it was about.
   */
  | { readonly kind: 'damaged'; readonly index: LogIndex; readonly text: string }
  | { readonly kind: 'missing'; readonly from: LogIndex; readonly through: LogIndex }
  /**
   * An undamaged entry that was compacted away, from a page that is free. Others are missing around it, and are told as
   * such afterwards: what became of its tasks is lost, perhaps for a long time.
   */
  | { readonly kind: 'leftover'; readonly entry: Entry };

export interface RescuedLog {
  /** Everything after `index`, in order. */
  after(index: LogIndex): Generator<RescuedEntry>;
  /**
   * Whether the end of the log is known: after everything behind this entry was read, it is certain
   * that nothing more was written.
   */
  knowsEnd(index: LogIndex): boolean;
  close(): void;
}

/** For a backup, which is complete without a log. */
export const NO_LOG: RescuedLog = {
  *after() {},
  knowsEnd: () => true,
  close() {},
};

interface Row {
  readonly entry: Entry;
  readonly checksum: number;
}

/**
 * Rescues entries from a damaged log. It searches all pages of `log.db` and its WAL. A page that was written often is
 * in the WAL several times, so if one version of it is damaged, another may not be. The chain of checksums shows which
 * rows are right and in which order they belong. Throws if a file may not be read.
 */
export function openRescuedLog(paths: GroupPaths): RescuedLog {
  const pages = openSqlitePages(paths.log);
  const found = placesIn(pages);
  const guard = readGuard(paths.guard);
  const written = guard.kind === 'read' ? guard.record.lastIndex : 0;
  found.checksums.set(0, EMPTY_LOG_CHECKSUM);
  if (guard.kind === 'read') found.checksums.set(written, guard.record.checksum);
  /** The highest index of an entry that no neighbour confirms. */
  let unplaced = 0;
  return {
    after: (index) =>
      follow(index, createRows(pages, found), written, (one) => {
        unplaced = Math.max(unplaced, one);
      }),
    // After a power cut the guard may be a second old. Then an entry behind a lost page shows that there was more.
    knowsEnd: (index) => unplaced <= index && (hasBothSlots(paths.guard) || isWholeFile(paths, pages)),
    close: pages.close,
  };
}

/**
 * If half of the guard file is lost, the other half may be old. Then the files of the log have to show where it ends.
 */
function isWholeFile({ wal }: GroupPaths, pages: SqlitePages): boolean {
  return (!existsSync(wal) || scanWal(wal).kind === 'whole') && pages.hasAll();
}

interface Place {
  readonly page: number;
  readonly age: number;
}
interface Found {
  /** The places where an entry was found, oldest version first. */
  readonly places: ReadonlyMap<LogIndex, readonly Place[]>;
  /** Checksums that are known from elsewhere, for the beginning and the end of the log. */
  readonly checksums: Map<LogIndex, number>;
  /** The log was compacted up to this entry. */
  readonly begin: LogIndex;
}

function placesIn(pages: SqlitePages): Found {
  const places = new Map<LogIndex, Place[]>();
  const checksums = new Map<LogIndex, number>();
  let begin = 0;
  for (const image of pages.everything()) {
    const { page, age } = image;
    for (const row of rowsOf(image, pages)) {
      const index = Number(row.rowId ?? 0);
      const known = places.get(index);
      if (row.rowId === null) {
        const [name, value] = row.values() ?? [];
        const base = name === 'base' && typeof value === 'string' ? decodeLogBase(value) : undefined;
        if (base === undefined) continue;
        checksums.set(base.index, parseChecksum(base.checksum) ?? 0);
        begin = Math.max(begin, base.index);
      } else if (known !== undefined) known.push({ page, age });
      // The first page contains the list of tables, not entries.
      else if (index > 0 && page !== 1) places.set(index, [{ page, age }]);
    }
  }
  return { places, checksums, begin };
}

interface Rows {
  readonly indexes: readonly LogIndex[];
  readonly begin: LogIndex;
  /** All versions of an entry, newest first. */
  at(index: LogIndex): Generator<Row>;
  /** The checksum of the entry, if it is known from elsewhere than the row itself. */
  known(index: LogIndex): number | undefined;
  /** All checksums that the entry may have, whether its row is undamaged or not. */
  checksumsAt(index: LogIndex): readonly number[];
}

function createRows(pages: SqlitePages, { places, checksums, begin }: Found): Rows {
  function* at(index: LogIndex): Generator<Row> {
    for (const { page, age } of (places.get(index) ?? []).toReversed()) {
      const bytes = pages.read(page, age);
      if (bytes === undefined) continue;
      for (const stored of rowsOf({ page, age, bytes }, pages)) {
        const row = stored.rowId === BigInt(index) ? entryRow(index, stored.values()) : undefined;
        if (row !== undefined) yield row;
      }
    }
  }
  return {
    indexes: [...places.keys()].sort((a, b) => a - b),
    begin,
    at,
    known: (index) => checksums.get(index),
    checksumsAt(index) {
      const known = checksums.get(index);
      return known === undefined ? [...new Set([...at(index)].map(({ checksum }) => checksum))] : [known];
    },
  };
}

function entryRow(index: LogIndex, values: readonly SqliteValue[] | undefined): Row | undefined {
  const [, term, kind, data, , , , checksum] = values ?? [];
  if (typeof term !== 'bigint' || typeof kind !== 'string' || typeof data !== 'string') return undefined;
  const entry = { index, term: Number(term) as Term, kind: kind as EntryKind, data };
  return { entry, checksum: typeof checksum === 'bigint' ? Number(checksum) : -1 };
}

/** `written` is an index that the log certainly reached. */
function* follow(
  after: LogIndex,
  rows: Rows,
  written: LogIndex,
  foundUnplaced: (index: LogIndex) => void,
): Generator<RescuedEntry> {
  let told = after;
  let term = 0;
  /** The index of the previous entry. `links` contains its possible checksums. */
  let before = after;
  let links = rows.checksumsAt(after);
  for (const index of rows.indexes) {
    if (index <= after) continue;
    if (index > before + 1) links = rows.checksumsAt(index - 1);
    const { whole, newest, isPlaced } = judge(index, links, term, rows);
    // This entry was replaced by a later leader and is a leftover in a free page. Its term is earlier
    // than that of the entry before it.
    if (newest !== undefined && newest.entry.term < term) continue;
    before = index;
    links = whole === undefined ? rows.checksumsAt(index) : [whole.checksum];
    if (index <= rows.begin && (whole === undefined || index > told + 1)) {
      if (whole !== undefined) yield { kind: 'leftover', entry: whole.entry };
      continue;
    }
    // If no neighbour confirms this index, the index itself may be damaged.
    if (!isPlaced && index > told + 1) {
      foundUnplaced(index);
      continue;
    }
    if (index > told + 1) yield { kind: 'missing', from: told + 1, through: index - 1 };
    told = index;
    if (whole === undefined) yield { kind: 'damaged', index, text: newest?.entry.data ?? '' };
    else {
      ({ term } = whole.entry);
      yield { kind: 'whole', entry: whole.entry };
    }
  }
  if (written > told) yield { kind: 'missing', from: told + 1, through: written };
}

interface Judged {
  /** The entry, if it is certainly undamaged. */
  readonly whole?: Row;
  readonly newest: Row | undefined;
  /** Whether a neighbour shows that an entry stood at this index. */
  readonly isPlaced: boolean;
}

/**
 * Decides whether an entry is undamaged. It is if its checksum follows from the previous entry. If its own checksum is
 * damaged, the next entry can confirm it, or a checksum that is known from elsewhere. If the previous entry is lost,
 * nothing can: its own checksum fits any text then, because it also covers the one before it.
 */
function judge(index: LogIndex, links: readonly number[], term: Term, rows: Rows): Judged {
  let newest: Row | undefined;
  for (const row of rows.at(index)) {
    if (newest === undefined || row.entry.term > newest.entry.term) newest = row;
    if (row.entry.term < term) continue;
    if (links.some((link) => entryChecksum(link, row.entry) === row.checksum))
      return { whole: row, newest, isPlaced: true };
  }
  if (newest === undefined) return { newest, isPlaced: false };
  const { entry, checksum } = newest;
  const isConfirmed = (one: number): boolean =>
    rows.known(index) === one ||
    [...rows.at(index + 1)].some((next) => entryChecksum(one, next.entry) === next.checksum);
  const confirmed = links.map((link) => entryChecksum(link, entry)).find(isConfirmed);
  if (confirmed !== undefined) return { whole: { entry, checksum: confirmed }, newest, isPlaced: true };
  return { newest, isPlaced: isConfirmed(checksum) };
}
