import { existsSync, readdirSync, realpathSync, renameSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { systemClock } from '../../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import type { ClusterId, LogIndex, NodeId } from '../../../raft/types.ts';
import { readIdentity } from '../../../store/data-directory.ts';
import { syncDirectory } from '../../../store/durable-file.ts';
import { lockDirectoryReadOnly } from '../../../store/exclusive-lock.ts';
import { StorageRefused } from '../../../store/log/log-store.ts';
import {
  addBackupRecord,
  assertNotArchive,
  type BackupRecord,
  UNFINISHED_BACKUP_SUFFIX,
} from '../../../store/repair/backup-file.ts';
import { openProjection, type SqliteProjection } from '../../../store/state/sqlite-projection.ts';
import { NewerDataError, STORE_FORMAT_VERSION } from '../../../store/store-format.ts';
import { groupPaths } from '../../../store/store-layout.ts';
import { withTempDir } from '../../../store/temp-dir.ts';
import { EMPTY_SALVAGED_LOG, openSalvagedLog, type SalvagedEntry, type SalvagedLog } from './log-reader.ts';
import { createSalvageReplay, type SalvageResult } from './replay.ts';
import { applySafeguards, type Safeguards } from './safeguards.ts';
import { openSalvagedState, type SalvagedState } from './state-reader.ts';

export interface RescueReport extends SalvageResult, Safeguards {
  readonly record: BackupRecord;
  readonly tasks: number;
}

/**
 * `xcron store rescue`: writes a backup of all tasks that can be salvaged from a data directory or another backup,
 * however corrupt. The source is never written to, and SQLite opens none of its files. Throws StorageRefused if a file
 * is not readable by this user.
 */
export async function rescueStore(
  from: string,
  file: string,
  nowMs: number,
  progress: (text: string) => void,
): Promise<Result<RescueReport, string>> {
  if (existsSync(file)) return refused(`${file} already exists, and a rescue does not overwrite files`);
  if (!existsSync(from)) return refused(`${from} does not exist`);
  const folder = dirname(resolve(file));
  if (!existsSync(folder)) return refused(`the directory ${folder} does not exist`);
  if (isWithin(realpathSync(from), realpathSync(folder)))
    return refused(`${file} is inside the directory being rescued: choose a path outside it`);
  assertNotArchive(from);
  using _lock = isFile(from) ? null : lockDirectoryReadOnly(from);
  return await withTempDir(`${resolve(file)}${UNFINISHED_BACKUP_SUFFIX}-`, async (workDir) => {
    const rescue = await rescueInto(workDir, from, nowMs, progress);
    if (rescue === null) return refused(`no recoverable task was found in ${resolve(from)}`);
    renameSync(join(workDir, BACKUP_FILE), file);
    syncDirectory(folder);
    return ok(rescue);
  });
}

const BACKUP_FILE = 'backup';

const isWithin = (directory: string, path: string): boolean => !relative(directory, path).startsWith('..');

async function rescueInto(
  workDir: string,
  from: string,
  nowMs: number,
  progress: (text: string) => void,
): Promise<RescueReport | null> {
  const origin = readOrigin(from);
  const opened: SalvagedState[] = [];
  const paths = groupPaths(from);
  const log = isFile(from) ? EMPTY_SALVAGED_LOG : await readOrRefuse(paths.log, () => openSalvagedLog(paths));
  const projection = await openProjection({ directory: workDir, clock: systemClock });
  try {
    for (const [number, path] of (isFile(from) ? [from] : listStateFiles(from)).entries()) {
      if (opened.some((copy) => copy.isIntact && logContinuesFrom(log, copy.index))) break;
      // Copies older than state.db help only if the log does not go back to its first entry.
      if (number > 0 && isLogComplete(log)) break;
      progress(`reading ${path}`);
      const copy = await readOrRefuse(path, () => openSalvagedState(path, join(workDir, `rows-${number}`)));
      if (copy !== null) opened.push(copy);
    }
    const result = await replayAll(opened, log, projection, progress);
    const tasks = Object.values(projection.counts.tasks).reduce((sum, count) => sum + count, 0);
    if (tasks === 0 && result.missing.length === 0 && result.index === 0) return null;
    const safeguards = await applySafeguards(projection, result);
    const { index } = await projection.copyTo(join(workDir, BACKUP_FILE));
    const { term, configuration } = result;
    const format = projection.entities.meta().lostCalendars === undefined ? origin.format : STORE_FORMAT_VERSION;
    const clusterId = (isFile(from) ? opened[0]?.clusterId : undefined) ?? origin.clusterId;
    const record = addBackupRecord(
      join(workDir, BACKUP_FILE),
      { ...origin, format, clusterId, madeAtMs: nowMs },
      { index, term, configuration },
    );
    return { ...result, ...safeguards, record, tasks };
  } finally {
    await projection.close({ flush: false });
    for (const copy of opened) copy.close();
    log.close();
  }
}

async function replayAll(
  copies: readonly SalvagedState[],
  log: SalvagedLog,
  projection: SqliteProjection,
  progress: (text: string) => void,
): Promise<SalvageResult> {
  const byIndex = copies.flatMap((copy) => locateCopy(copy, log)).toSorted((a, b) => a.index - b.index);
  const start = byIndex.findLast(({ isIntact }) => isIntact);
  const later = byIndex.filter(({ index, isIntact }) => !isIntact && index >= (start?.index ?? 0));
  const replay = createSalvageReplay(projection);
  if (start !== undefined) await replay.start(start);
  let last = start?.index ?? 0;
  for (const found of splitGapsAt(log.after(last), later)) {
    if (found.kind === 'leftover') {
      await replay.applyFinding(found);
      continue;
    }
    const index = found.kind === 'whole' ? found.entry.index : found.kind === 'damaged' ? found.index : found.through;
    while (later[0] !== undefined && later[0].index < index) await replay.overlay(later.shift() as SalvagedState);
    await replay.applyFinding(found);
    last = index;
    if (index % PROGRESS_INTERVAL_ENTRIES === 0) progress(`entry ${index} of the log`);
  }
  for (const copy of later) {
    if (copy.index > last) await replay.applyFinding({ kind: 'missing', from: last + 1, through: copy.index });
    last = Math.max(last, copy.index);
    await replay.overlay(copy);
  }
  const result = await replay.finish();
  if (log.isKnownEnd(last)) return result;
  return { ...result, lostEntries: [...result.lostEntries, { from: last + 1, through: null }] };
}
const PROGRESS_INTERVAL_ENTRIES = 1_000;

/**
 * Estimates the index of a copy that does not record it. The copy is at least as new as the start of the log, because
 * compaction only deletes applied entries. Without a log, it counts as older than everything lost.
 */
function locateCopy(copy: SalvagedState, log: SalvagedLog): readonly SalvagedState[] {
  if (copy.index > 0) return [copy];
  let startIndex: LogIndex | null = null;
  for (const found of log.after(0)) {
    if (found.kind === 'leftover') continue;
    if (startIndex !== null) return [{ ...copy, index: startIndex }];
    // A log that starts at the first entry is more reliable than a copy of unknown age.
    if (found.kind !== 'missing') return [];
    startIndex = found.through;
  }
  return [copy];
}

/** Splits each gap in the log at the copies inside it, because a copy contains everything up to its own index. */
function* splitGapsAt(entries: Iterable<SalvagedEntry>, copies: readonly SalvagedState[]): Generator<SalvagedEntry> {
  const indexes = copies.map(({ index }) => index);
  for (const found of entries) {
    if (found.kind !== 'missing') {
      yield found;
      continue;
    }
    let { from } = found;
    for (const index of indexes) {
      if (index < from || index >= found.through) continue;
      yield { kind: 'missing', from, through: index };
      from = index + 1;
    }
    yield { ...found, from };
  }
}

/** Whether the log continues where the copy ends. */
function logContinuesFrom(log: SalvagedLog, index: LogIndex): boolean {
  for (const { kind } of log.after(index)) return kind === 'whole' || kind === 'damaged';
  return log.isKnownEnd(index);
}

/** Whether the log has every entry, intact, from the first one. */
function isLogComplete(log: SalvagedLog): boolean {
  let entries = 0;
  for (const found of log.after(0)) {
    if (found.kind !== 'whole') return false;
    entries += 1;
  }
  return entries > 0;
}

const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

/**
 * Lists the candidate state files, most promising first: the state, the snapshots for other members and for a rebuild,
 * files that were set aside, and backups.
 */
function listStateFiles(dataDirectory: string): readonly string[] {
  const { directory, state, snapshot, partial } = groupPaths(dataDirectory);
  const namesIn = (folder: string): readonly string[] => {
    try {
      return readdirSync(folder).toSorted().toReversed();
    } catch {
      return [];
    }
  };
  const others = namesIn(directory).flatMap((name) => {
    if (name.startsWith('state.db.damaged') && !/-(?:wal|shm)$/.test(name)) return [join(directory, name)];
    return name.startsWith('damaged-') ? [join(directory, name, 'state.db')] : [];
  });
  const backups = namesIn(join(dataDirectory, 'backups')).map((name) => join(dataDirectory, 'backups', name));
  return [state, partial, snapshot, ...others, ...backups].filter((path) => isFile(path) || isFile(`${path}-wal`));
}

/**
 * Turns a permission error into StorageRefused. An unreadable file is not corrupt, so its content must not be treated
 * as lost.
 */
async function readOrRefuse<T>(path: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    if (code !== 'EACCES' && code !== 'EPERM') throw error;
    throw new StorageRefused(
      'io',
      `this user has no read permission for ${path}`,
      'Run the command as the owner of the file, or as root.',
      error,
    );
  }
}

const UNKNOWN = 'unknown';

/**
 * Reads the directory's format and identity. Throws `NewerDataError` for a newer format, because this version would
 * drop unknown data.
 */
function readOrigin(dataDirectory: string): Pick<BackupRecord, 'format' | 'clusterId' | 'nodeId'> {
  try {
    const identity = readIdentity(dataDirectory);
    if (identity !== undefined) {
      const { format, clusterId, nodeId } = identity;
      return { format, clusterId, nodeId };
    }
  } catch (error) {
    if (error instanceof NewerDataError) throw error;
  }
  // The tasks can be salvaged without the identity. Assume the newest format, which they may use.
  return { format: STORE_FORMAT_VERSION, clusterId: UNKNOWN as ClusterId, nodeId: UNKNOWN as NodeId };
}
