import { existsSync, renameSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import type { Configuration, Entry, HardState, InstanceId, LogIndex, Term } from '../../raft/types.ts';
import { formatChecksum } from '../checksummed-json.ts';
import type { DataDirectory } from '../data-directory.ts';
import { syncDirectory, writeFileDurably } from '../durable-file.ts';
import type { GroupPaths } from '../store-layout.ts';
import { openGuardFile } from './guard-file.ts';
import { type CorruptInspection, type LogInspection, toCorruptInspection } from './log-inspection.ts';
import {
  baseToLogTail,
  buildNextRow,
  type EntryRow,
  INSERT_ENTRY_SQL,
  insertEntryRow,
  type LogTail,
  readVerifiedRows,
  rowToEntry,
  rowToLogTail,
  type StoredLogBase,
  snapshotToLogBase,
} from './log-rows.ts';
import { type LastIncluded, type LogStore, logContainsAppliedPosition, StorageRefused } from './log-store.ts';
import { createLogFile } from './sqlite-log-file.ts';

/**
 * Log recovery for a cluster member that has lost the tail of its log. The node continues with the intact prefix and
 * does not vote until it has caught up (known bug 30).
 *
 * The node must know its last vote for certain. Term and vote come from the guard file, which is fsynced whenever they
 * change. Lost entries that the node had acknowledged are in the leader's log. The Raft core restores the vote once the
 * node has received them all again.
 *
 * The state may be ahead of the remaining log, or conflict with it. For example, SQLite returns an older log if the WAL
 * is missing, and that log may have a different entry at the applied index. The state is kept, because it contains only
 * committed entries. The log then starts after the state, as it does after a snapshot. For this purpose, state.db
 * stores the term of its last entry and the configuration at that index.
 *
 * Both values must be exact. With a term that is too high, this node could win elections against more complete logs.
 * With a term that is too low, it could vote for less complete logs. With an old configuration, it would count the
 * wrong majority. By Leader Completeness, every later leader has the same entry at that index, so the leader's entries
 * follow on from it.
 */
export interface AppliedPosition {
  readonly appliedIndex: LogIndex;
  readonly lastIncluded: LastIncluded | null;
}

const EMPTY_STATE: AppliedPosition = { appliedIndex: 0, lastIncluded: null };

/** Inspects the log. If the log has lost entries and it is safe to continue, repairs the log first. */
export function inspectAndRecoverLog(
  directory: DataDirectory,
  paths: GroupPaths,
  inspect: () => LogInspection,
  state: AppliedPosition = EMPTY_STATE,
): LogInspection {
  const inspection = inspect();
  const lost = findLoss(inspection, state);
  return lost !== undefined && recoverLog(directory, paths, lost, state) ? inspect() : inspection;
}

/**
 * Returns the corruption to recover from, or undefined if the log is complete. An intact log that ends before the
 * applied index of the state is also incomplete.
 */
function findLoss(inspection: LogInspection, { appliedIndex }: AppliedPosition): CorruptInspection | undefined {
  if (inspection.kind === 'damaged') return inspection;
  return inspection.kind === 'whole' && appliedIndex > inspection.tail.index
    ? toCorruptInspection(inspection)
    : undefined;
}

/**
 * Rewrites the log to contain only its intact prefix. Throws `StorageRefused` without changing anything if that is
 * unsafe. Returns false if no other voters are known: the node then has no peer to catch up from, and an operator must
 * decide whether to accept the loss.
 */
function recoverLog(
  directory: DataDirectory,
  paths: GroupPaths,
  corrupt: CorruptInspection,
  state: AppliedPosition,
): boolean {
  const { instance } = directory.identity;
  const recoveryError = (reason: string): StorageRefused =>
    new StorageRefused(
      'damaged',
      `the log in ${resolve(directory.path)} has lost its last entries, and ${reason}`,
      'If other nodes of this cluster have the same tasks, empty the directory: the node then rejoins them. If there is no other node, keep the ' +
        'directory as it is, and restore a backup into another one (`xcron store restore`).',
    );
  const prefix = findIntactPrefix(paths.log, corrupt);
  const end = recoveredLogEnd(prefix, state);
  if (end === undefined)
    throw recoveryError(`its state has no reliable record of its last applied entry (${state.appliedIndex})`);
  if (!hasOtherVoters(end.configuration, instance)) return false;
  // Without the guard file, the node might have forgotten a vote and could vote twice in one term (invariant I8).
  if (corrupt.guard === undefined) throw recoveryError('the guard file, which has the last vote, cannot be read');
  const hardState = planHardState(corrupt, prefix);
  if (end.term > hardState.term)
    throw recoveryError(`its entries have term ${end.term}, but its vote has term ${hardState.term}`);
  rewriteLog(paths, { instance, hardState, base: end.base, throughIndex: end.index, lostTail: () => true });
  finishLogReplacement(paths);
  return true;
}

function recoveredLogEnd(
  prefix: IntactPrefix | undefined,
  { appliedIndex, lastIncluded }: AppliedPosition,
): (LastIncluded & { readonly base: StoredLogBase }) | undefined {
  if (prefix !== undefined && prefixContainsAppliedPosition(prefix, appliedIndex, lastIncluded)) {
    const { base, tail, configuration } = prefix;
    return { index: tail.index, term: tail.term, configuration, base };
  }
  return lastIncluded?.index === appliedIndex ? { ...lastIncluded, base: snapshotToLogBase(lastIncluded) } : undefined;
}

/**
 * The hard state for a rewritten log, and its source. `invented` means that neither the log nor the guard file was
 * readable. The term is then higher than every known term, and there is no vote.
 */
export interface PlannedHardState extends HardState {
  readonly from: 'log' | 'guard' | 'invented';
}

/** Uses the term and vote of the log or of the guard file, whichever is later (invariant I8). */
export function planHardState(inspection: CorruptInspection, prefix: IntactPrefix | undefined): PlannedHardState {
  const { hardState: log, guard } = inspection;
  if (guard !== undefined && (log === undefined || isLaterHardState(guard, log)))
    return { term: guard.term, votedFor: guard.votedFor, from: 'guard' };
  if (log !== undefined) return { ...log, from: 'log' };
  return { term: (prefix?.tail.term ?? 0) + 1, votedFor: null, from: 'invented' };
}

export const isLaterHardState = (a: HardState, b: HardState): boolean =>
  a.term > b.term || (a.term === b.term && a.votedFor !== null && b.votedFor === null);

/** The longest intact prefix of a log, starting at its base. */
export interface IntactPrefix {
  readonly base: StoredLogBase;
  readonly tail: LogTail;
  /** The configuration in effect at the end of the prefix. */
  readonly configuration: Configuration | null;
  /** Returns undefined if `index` is before the base or after the tail. */
  termAt(index: LogIndex): Term | undefined;
}

export const prefixContainsAppliedPosition = (
  { base, tail, termAt }: IntactPrefix,
  appliedIndex: LogIndex,
  end: LastIncluded | null,
): boolean => logContainsAppliedPosition({ baseIndex: base.index, lastIndex: tail.index, termAt }, appliedIndex, end);

/**
 * Finds the intact prefix of a corrupt log without modifying it. Returns undefined if the base is corrupt, because no
 * row can then be verified.
 */
export function findIntactPrefix(path: string, inspection: CorruptInspection): IntactPrefix | undefined {
  const { base } = inspection;
  if (base === undefined) return undefined;
  let tail = baseToLogTail(base);
  let configuration = base.configuration;
  /** The first index of each term. */
  const terms = [{ from: base.index, term: base.term }];
  readIntactRows(path, base, inspection.lastIndex ?? base.index, (row) => {
    tail = rowToLogTail(row);
    if (row.term !== terms.at(-1)?.term) terms.push({ from: row.idx, term: row.term });
    if (row.kind === 'configuration') configuration = JSON.parse(row.data) as Configuration;
  });
  const termAt = (index: LogIndex): Term | undefined =>
    index > tail.index ? undefined : terms.findLast(({ from }) => from <= index)?.term;
  return { base, tail, configuration, termAt };
}

/**
 * Calls `onRow` for each intact row after the base, in order, and stops at the first corrupt row. Reports no error,
 * because the inspection has already found the corruption.
 */
function readIntactRows(path: string, base: StoredLogBase, through: LogIndex, onRow: (row: EntryRow) => void): void {
  let database: Database.Database | undefined;
  let rows: Generator<EntryRow> | undefined;
  let tail = baseToLogTail(base);
  try {
    database = new Database(path, { readonly: true, fileMustExist: true });
    rows = readVerifiedRows(database, base.index + 1, through, tail.checksum);
    for (let next = nextRow(rows); next !== undefined; next = nextRow(rows)) {
      // The checksum does not cover all columns, so the remaining columns are recomputed.
      const row = buildNextRow(tail, rowToEntry(next));
      tail = rowToLogTail(row);
      onRow(row);
    }
  } finally {
    // With an open query, `close` would throw and hide the error of `onRow`.
    rows?.return(undefined);
    database?.close();
  }
}

/** Returns the base that an intact log has after a compaction through `index`. */
export function readBaseAt(path: string, base: StoredLogBase, index: LogIndex): StoredLogBase {
  let moved = base;
  readIntactRows(path, base, index, ({ idx, term, kind, data, checksum, end_bytes }) => {
    const configuration = kind === 'configuration' ? (JSON.parse(data) as Configuration) : moved.configuration;
    moved = { index: idx, term, checksum: formatChecksum(checksum), configuration, endBytes: end_bytes };
  });
  return moved;
}

function nextRow(rows: Generator<EntryRow>): EntryRow | undefined {
  try {
    const next = rows.next();
    return next.done === true ? undefined : next.value;
  } catch {
    return undefined;
  }
}

/** The part of a corrupt log that is retained when the log is rewritten. */
interface RetainedLog {
  readonly instance: InstanceId;
  readonly hardState: HardState;
  readonly base: StoredLogBase;
  /** Rows up to this index are copied from the corrupt file. No rows are copied if it equals the base index. */
  readonly throughIndex: LogIndex;
  /** The entries after the base, if they come from a source other than an SQLite read of the corrupt file. */
  readonly entries?: readonly Entry[];
  /** Whether the node must start in recovery, given the configuration at the end of the retained part. */
  lostTail(configuration: Configuration | null): boolean;
}

/** The number of rows that one transaction copies. */
const COPY_BATCH_ROWS = 10_000;

/**
 * Whether the configuration has voters other than this node. Those voters may have entries that this node lost, so this
 * node must not vote until it has them again.
 */
export const hasOtherVoters = (configuration: Configuration | null, self: InstanceId): boolean =>
  [...(configuration?.members ?? []), ...(configuration?.outgoing ?? [])].some(
    ({ kind, instance }) => kind === 'voter' && instance !== self,
  );

/**
 * Durably writes the replacement log and changes nothing else. `finishLogReplacement` then renames it over the old log.
 */
export function rewriteLog(paths: GroupPaths, retained: RetainedLog): LogTail {
  const { base, throughIndex, instance, entries } = retained;
  const { term, votedFor } = retained.hardState;
  const forEachRetainedRow = (onRow: (row: EntryRow) => void): LogTail => {
    let tail = baseToLogTail(base);
    if (throughIndex === base.index) return tail;
    const retain = (row: EntryRow): void => {
      tail = rowToLogTail(row);
      onRow(row);
    };
    if (entries === undefined) readIntactRows(paths.log, base, throughIndex, retain);
    else for (const entry of entries) retain(buildNextRow(tail, entry));
    // The disk returned different data than in the previous read. Nothing has been replaced yet, so aborting is safe.
    if (tail.index !== throughIndex)
      throw new Error(`entry ${tail.index + 1} was readable a moment ago, but is no longer readable`);
    return tail;
  };

  rmSync(paths.newGuard, { force: true });
  let { configuration } = base;
  const tail = forEachRetainedRow((row) => {
    if (row.kind === 'configuration') configuration = JSON.parse(row.data) as Configuration;
  });
  openGuardFile(paths.newGuard, { term, votedFor, lastIndex: tail.index, checksum: tail.checksum }).close();
  const lostTail = retained.lostTail(configuration);
  createLogFile(paths.newLog, { instance, hardState: { term, votedFor }, base, lostTail }, (database) => {
    const insert = database.prepare(INSERT_ENTRY_SQL);
    database.exec('BEGIN');
    forEachRetainedRow((row) => {
      insertEntryRow(insert, row);
      if (row.idx % COPY_BATCH_ROWS === 0) database.exec('COMMIT; BEGIN');
    });
    database.exec('COMMIT');
  });
  return tail;
}

/**
 * Atomically replaces the log with the replacement log. The files cannot simply be renamed one after the other, because
 * SQLite would apply the old WAL to the new database. The complete new log is therefore written under another name
 * first, and the next process that opens the directory finishes the swap with this function. Every step is idempotent.
 * The log is renamed last, so the swap is unfinished as long as the replacement file exists.
 */
export function finishLogReplacement(paths: GroupPaths): void {
  if (!existsSync(paths.newLog)) return;
  rmSync(paths.wal, { force: true });
  rmSync(`${paths.log}-shm`, { force: true });
  syncDirectory(paths.directory);
  if (existsSync(paths.newGuard)) renameSync(paths.newGuard, paths.guard);
  syncDirectory(paths.directory);
  renameSync(paths.newLog, paths.log);
  syncDirectory(paths.directory);
}

/**
 * Records that a read found a corrupt row in an old part of the log. Startup does not read that part, because the state
 * already contains it durably. Without the marker, the node would crash-loop: it would restart, read the row again at
 * the leader's request, and stop. With the marker, the next start compacts all entries that the state contains,
 * including the corrupt one. No acknowledged entry is lost.
 */
export function writeCorruptionMarker({ corruptionMarker }: GroupPaths): void {
  try {
    writeFileDurably(
      corruptionMarker,
      'A corrupt row was found in the log. The next start begins a new log after the state.\n',
    );
  } catch {
    // The disk may no longer accept writes. The corruption is the more important error to report.
  }
}

export const hasCorruptionMarker = ({ corruptionMarker }: GroupPaths): boolean => existsSync(corruptionMarker);

export const removeCorruptionMarker = ({ corruptionMarker }: GroupPaths): void =>
  rmSync(corruptionMarker, { force: true });

/** Compacts the log up to the applied index, if the last entry of the state is known exactly and matches the log. */
export function compactToAppliedIndex(log: LogStore, { appliedIndex, lastIncluded }: AppliedPosition): void {
  if (lastIncluded === null || lastIncluded.index !== appliedIndex || lastIncluded.configuration === null) return;
  if (appliedIndex <= log.base.index || log.termAt(appliedIndex) !== lastIncluded.term) return;
  while (log.compact(appliedIndex, lastIncluded.configuration, Number.MAX_SAFE_INTEGER));
}
