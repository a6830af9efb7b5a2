import { existsSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import type { HardState, InstanceId, LogIndex } from '../../raft/types.ts';
import { formatChecksum, parseChecksummedJson } from '../checksummed-json.ts';
import { closing } from '../closing.ts';
import { groupPaths } from '../store-layout.ts';
import { type GuardReadResult, type GuardRecord, readGuard } from './guard-file.ts';
import {
  baseToLogTail,
  decodeHardState,
  decodeLogBase,
  EMPTY_LOG_CHECKSUM,
  ENTRY_COLUMNS,
  EntryDamaged,
  type EntryRow,
  LOG_FORMAT_VERSION,
  LOST_TAIL_META_KEY,
  type LogTail,
  readVerifiedRows,
  rowToLogTail,
  type StoredLogBase,
} from './log-rows.ts';
import { type LastIncluded, StorageRefused } from './log-store.ts';
import { scanWal, type WalScan } from './wal-scan.ts';

/**
 * The result of a read-only check of the log files. With a corrupt log, a single node refuses to start and a cluster
 * member starts in recovery. `xcron store check` prints this result. The caller must hold the directory lock.
 */
export type LogInspection =
  /** No log was ever created in this directory. */
  | { readonly kind: 'absent' }
  /** The log has an unknown format or belongs to another data directory. */
  | { readonly kind: 'foreign'; readonly message: string }
  /** `xcron store truncate` was interrupted. Running it again completes it, and so does the next start. */
  | { readonly kind: 'unfinished-truncation' }
  | {
      readonly kind: 'whole';
      readonly hardState: HardState;
      readonly base: StoredLogBase;
      readonly tail: LogTail;
      /** The oldest row in the file. It is below the base while a compaction is in progress. */
      readonly firstRow: LogIndex;
      /** True if the log lost entries and the node has not caught up since. */
      readonly lostTail: boolean;
      readonly wal: WalScan;
    }
  | {
      readonly kind: 'damaged';
      readonly corruptions: readonly LogCorruption[];
      /** The following values may be missing, because the files are corrupt. */
      readonly guard: GuardRecord | undefined;
      readonly hardState: HardState | undefined;
      readonly base: StoredLogBase | undefined;
      /** The index of the last row that SQLite returns, whether or not its checksum is valid. */
      readonly lastIndex: LogIndex | undefined;
    };

export type CorruptInspection = LogInspection & { kind: 'damaged' };

export type LogCorruption =
  | { readonly kind: 'missing-file'; readonly file: 'log.db' | 'guard' }
  | { readonly kind: 'wal'; readonly offsetBytes: number; readonly reason: string }
  | { readonly kind: 'guard' }
  | { readonly kind: 'database'; readonly reason: string }
  | { readonly kind: 'hard-state'; readonly reason: string }
  | { readonly kind: 'base' }
  | { readonly kind: 'entry'; readonly index: LogIndex; readonly reason: string }
  /** The log ends before the entry recorded in the guard file, or has a different entry at that index. */
  | { readonly kind: 'behind-guard'; readonly reason: string }
  /** The log entry at the applied index differs from the last entry that the state applied. */
  | { readonly kind: 'other-than-state'; readonly appliedIndex: LogIndex; readonly reason: string };

interface InspectionOptions {
  /**
   * The first row to verify now. Earlier rows are verified only when they are read. By default, all rows are verified.
   */
  readonly verifyFrom?: LogIndex;
  /** If set, a log that was created for another instance is reported as foreign. */
  readonly instance?: InstanceId;
  /** The last entry applied to the state in the same directory, if known. */
  readonly stateEnd?: LastIncluded | null;
}

export function inspectLog(directory: string, options: InspectionOptions = {}): LogInspection {
  const paths = groupPaths(directory);
  if (existsSync(paths.newLog)) return { kind: 'unfinished-truncation' };
  const guard = readGuard(paths.guard);
  const logExists = existsSync(paths.log);
  if (!logExists && guard.kind === 'absent') return { kind: 'absent' };

  const corruptions: LogCorruption[] = [];
  if (!logExists) corruptions.push({ kind: 'missing-file', file: 'log.db' });
  if (guard.kind === 'absent') corruptions.push({ kind: 'missing-file', file: 'guard' });
  if (guard.kind === 'damaged') corruptions.push({ kind: 'guard' });
  const wal = scanWal(paths.wal);
  if (wal.kind === 'damaged') corruptions.push({ kind: 'wal', offsetBytes: wal.offsetBytes, reason: wal.reason });

  const rows: RowInspection = logExists
    ? readLogFile(paths.log, (database) => inspectRows(database, guard, options))
    : { corruptions: [] };
  if (rows.foreign !== undefined) return { kind: 'foreign', message: rows.foreign };
  corruptions.push(...rows.corruptions);
  const { hardState, base, tail } = rows;
  if (corruptions.length > 0 || hardState === undefined || base === undefined || tail === undefined)
    return {
      kind: 'damaged',
      corruptions,
      guard: guard.kind === 'read' ? guard.record : undefined,
      hardState,
      base,
      lastIndex: tail?.index,
    };
  return {
    kind: 'whole',
    hardState,
    base,
    tail,
    firstRow: rows.firstRow ?? base.index + 1,
    lostTail: rows.lostTail === true,
    wal,
  };
}

/**
 * SQLite error codes that do not indicate corruption. An operator must not be advised to discard entries only because a
 * file could not be opened.
 */
const NON_CORRUPTION_CODES =
  /^SQLITE_(CANTOPEN|PERM|READONLY|BUSY|LOCKED|FULL|NOMEM|MISUSE|IOERR_(SHM|WRITE|FSYNC|TRUNCATE|LOCK|ACCESS|NOMEM))/;

interface RowInspection {
  readonly corruptions: readonly LogCorruption[];
  readonly foreign?: string;
  readonly hardState?: HardState | undefined;
  readonly base?: StoredLogBase | undefined;
  readonly tail?: LogTail;
  readonly firstRow?: LogIndex;
  readonly lostTail?: boolean;
}

/** Opens the file read-only. SQLite then recovers the WAL only in memory and does not change the files. */
function readLogFile(path: string, read: (database: Database.Database) => RowInspection): RowInspection {
  try {
    using database = closing(new Database(path, { readonly: true, fileMustExist: true }));
    return read(database);
  } catch (error) {
    if (!(error instanceof Database.SqliteError) || NON_CORRUPTION_CODES.test(error.code)) throw error;
    return { corruptions: [{ kind: 'database', reason: error.message }] };
  } finally {
    rmSync(`${path}-shm`, { force: true });
  }
}

function inspectRows(database: Database.Database, guard: GuardReadResult, options: InspectionOptions): RowInspection {
  const corruptions: LogCorruption[] = [];
  const meta = (name: string): string =>
    database.prepare<[string], string>('SELECT value FROM meta WHERE name = ?').pluck().get(name) ?? '';

  const foreign = foreignReason(meta('log'), options.instance);
  if (foreign === 'damaged') corruptions.push({ kind: 'database', reason: 'its description fails its checksum' });
  else if (foreign !== undefined) return { corruptions: [], foreign };

  const hardState = decodeHardState(meta('hard-state'));
  if (hardState === undefined) corruptions.push({ kind: 'hard-state', reason: 'term and vote fail their checksum' });
  const base = decodeLogBase(meta('base'));
  if (base === undefined) corruptions.push({ kind: 'base' });
  if (hardState !== undefined && guard.kind === 'read') corruptions.push(...compareHardState(hardState, guard.record));
  if (base === undefined) return { corruptions, hardState };

  const lastRow = database
    .prepare<[], EntryRow>(`SELECT ${ENTRY_COLUMNS} FROM entries ORDER BY idx DESC LIMIT 1`)
    .get();
  const firstRow = database.prepare<[], number>('SELECT idx FROM entries ORDER BY idx LIMIT 1').pluck().get();
  const tail = lastRow === undefined || lastRow.idx <= base.index ? baseToLogTail(base) : rowToLogTail(lastRow);

  const entryCorruption = verifyChain(database, base, tail.index, options.verifyFrom ?? 0);
  if (entryCorruption !== undefined) corruptions.push(entryCorruption);
  if (guard.kind === 'read') corruptions.push(...compareWithGuard(database, base, tail, guard.record));
  if (options.stateEnd) corruptions.push(...compareWithState(database, base, tail, options.stateEnd));
  // The marker counts even if its value is corrupt: when in doubt, the node must not vote.
  const lostTail = meta(LOST_TAIL_META_KEY) !== '';
  return { corruptions, hardState, base, tail, firstRow: firstRow ?? base.index + 1, lostTail };
}

function foreignReason(text: string, instance: InstanceId | undefined): string | undefined {
  const description = parseChecksummedJson(text);
  if (description === undefined) return 'damaged';
  if (description.format !== LOG_FORMAT_VERSION)
    return `log.db has format ${String(description.format)}; this xcron supports ${LOG_FORMAT_VERSION}`;
  if (instance !== undefined && description.instance !== instance)
    return `log.db belongs to instance ${String(description.instance)}, but this directory to instance ${instance}`;
  return undefined;
}

function compareHardState(log: HardState, guard: GuardRecord): LogCorruption[] {
  if (guard.term < log.term) return [];
  if (guard.term === log.term && (guard.votedFor === null || guard.votedFor === log.votedFor)) return [];
  const describe = (state: HardState): string => `term ${state.term} and a vote for ${state.votedFor ?? 'no member'}`;
  return [{ kind: 'hard-state', reason: `the log has ${describe(log)}, but the guard file has ${describe(guard)}` }];
}

/** Checks all rows from `verifyFrom` on, and always the last one. */
function verifyChain(
  database: Database.Database,
  base: StoredLogBase,
  lastIndex: LogIndex,
  verifyFrom: LogIndex,
): (LogCorruption & { kind: 'entry' }) | undefined {
  const from = Math.max(base.index + 1, Math.min(verifyFrom, lastIndex));
  if (from > lastIndex) return undefined;
  try {
    const previous = checksumAt(database, base, from - 1);
    if (previous === undefined) throw new EntryDamaged(from - 1, 'is missing');
    for (const row of readVerifiedRows(database, from, lastIndex, previous)) void row;
    return undefined;
  } catch (error) {
    if (error instanceof EntryDamaged) return { kind: 'entry', index: error.index, reason: error.message };
    throw error;
  }
}

function compareWithGuard(
  database: Database.Database,
  base: StoredLogBase,
  tail: LogTail,
  guard: GuardRecord,
): LogCorruption[] {
  const behindGuard = (reason: string): LogCorruption[] => [{ kind: 'behind-guard', reason }];
  if (guard.lastIndex > tail.index)
    return behindGuard(`the log ends at entry ${tail.index}, but entry ${guard.lastIndex} was written`);
  // After a power failure, the guard may be one second old. If it is older than the base, there is no entry to compare.
  if (guard.lastIndex < base.index) return [];
  const checksum = checksumAt(database, base, guard.lastIndex);
  if (checksum === guard.checksum) return [];
  return behindGuard(
    `entry ${guard.lastIndex} has checksum ${formatChecksum(checksum ?? EMPTY_LOG_CHECKSUM)}, ` +
      `but ${formatChecksum(guard.checksum)} was written`,
  );
}

function compareWithState(
  database: Database.Database,
  base: StoredLogBase,
  tail: LogTail,
  end: LastIncluded,
): LogCorruption[] {
  const { index } = end;
  // If the applied index is outside the log, the indexes alone reveal the mismatch.
  if (index < base.index || index > tail.index) return [];
  const termAt = database.prepare<[number], number>('SELECT term FROM entries WHERE idx = ?').pluck();
  const term = index === base.index ? base.term : termAt.get(index);
  if (term === end.term) return [];
  const reason = `entry ${index} has term ${term}, but the state applied an entry with term ${end.term}`;
  return [{ kind: 'other-than-state', appliedIndex: index, reason }];
}

function checksumAt(database: Database.Database, base: StoredLogBase, index: LogIndex): number | undefined {
  if (index === base.index) return baseToLogTail(base).checksum;
  return database.prepare<[number], number>('SELECT checksum FROM entries WHERE idx = ?').pluck().get(index);
}

/** Marks a log as corrupt that is intact in itself but does not match its projection. */
export const toCorruptInspection = (inspection: LogInspection & { kind: 'whole' }): CorruptInspection => ({
  kind: 'damaged',
  corruptions: [],
  guard: { ...inspection.hardState, lastIndex: inspection.tail.index, checksum: inspection.tail.checksum },
  hardState: inspection.hardState,
  base: inspection.base,
  lastIndex: inspection.tail.index,
});

/** Builds the error for a node that cannot start because of its log. */
export function toLogStartupError(
  inspection: Exclude<LogInspection, { kind: 'whole' }>,
  directory: string,
): StorageRefused {
  const absolutePath = resolve(directory);
  switch (inspection.kind) {
    case 'damaged':
      return new StorageRefused(
        'damaged',
        `the log in ${absolutePath} is corrupt: ${inspection.corruptions.map(describeLogCorruption).join('; ')}`,
        corruptLogRemedy(absolutePath),
      );
    case 'absent':
      return new StorageRefused(
        'damaged',
        `the log in ${absolutePath} is missing: neither log.db nor its guard file exists, but this node had a log`,
        `Restore the directory group-0 from a backup. In a cluster, empty ${absolutePath}: the node then rejoins.`,
      );
    case 'foreign':
      return new StorageRefused(
        'format',
        `${absolutePath}: ${inspection.message}`,
        'Run the xcron that wrote it, or restore the files that belong to this directory.',
      );
    case 'unfinished-truncation':
      return new StorageRefused(
        'damaged',
        `\`xcron store truncate\` was interrupted in ${absolutePath}`,
        corruptLogRemedy(absolutePath),
      );
  }
}

const corruptLogRemedy = (directory: string): string =>
  `Check what remains with \`xcron store check --data-dir ${shellQuote(directory)}\`. Then restore a backup, or keep the intact entries and ` +
  `lose the rest with \`xcron store truncate --accept-loss --data-dir ${shellQuote(directory)}\`.`;

export function describeLogCorruption(corruption: LogCorruption): string {
  switch (corruption.kind) {
    case 'missing-file':
      return `the file ${corruption.file} is missing`;
    case 'wal':
      return `log.db-wal at byte ${corruption.offsetBytes}: ${corruption.reason}`;
    case 'guard':
      return 'both slots of the guard file fail their checksum';
    case 'database':
      return `log.db: ${corruption.reason}`;
    case 'base':
      return 'the log base record fails its checksum';
    case 'hard-state':
    case 'entry':
    case 'behind-guard':
    case 'other-than-state':
      return corruption.reason;
  }
}

/** Converts an error from reading an open log into a `StorageRefused`. Other errors pass through unchanged. */
export function toLogReadError(error: unknown, path: string): unknown {
  if (error instanceof EntryDamaged)
    return new StorageRefused('damaged', `${path}: ${error.message}`, READ_CORRUPTION_REMEDY, error);
  if (error instanceof Database.SqliteError)
    return error.code.startsWith('SQLITE_CORRUPT') || error.code === 'SQLITE_NOTADB'
      ? new StorageRefused('damaged', `${path}: ${error.message}`, READ_CORRUPTION_REMEDY, error)
      : new StorageRefused('io', `${path}: ${error.message}`, 'Check the disk, and start again.', error);
  return error;
}
const READ_CORRUPTION_REMEDY =
  'Restart the node: it then no longer reads entries that its state already contains. If it does not start, run `xcron store check` on its data ' +
  'directory.';
