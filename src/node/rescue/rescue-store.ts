import { existsSync, readdirSync, realpathSync, renameSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { systemClock } from '../../clock.ts';
import type { ClusterId, LogIndex, NodeId } from '../../raft/types.ts';
import { ok, type Result, refused } from '../../result.ts';
import { readIdentity } from '../../store/data-directory.ts';
import { syncDirectory } from '../../store/durable-file.ts';
import { lockDirectoryReadOnly } from '../../store/exclusive-lock.ts';
import { StorageRefused } from '../../store/log/log-store.ts';
import { withTempDir } from '../../store/own-folder.ts';
import {
  addBackupRecord,
  assertNotArchive,
  type BackupRecord,
  UNFINISHED_BACKUP_SUFFIX,
} from '../../store/repair/backup-file.ts';
import { openProjection, type SqliteProjection } from '../../store/state/sqlite-projection.ts';
import { NewerDataError, STORE_FORMAT } from '../../store/store-format.ts';
import { groupPaths } from '../../store/store-layout.ts';
import { createRescueFold, type Folded } from './rescue-fold.ts';
import { NO_LOG, openRescuedLog, type RescuedEntry, type RescuedLog } from './rescued-log.ts';
import { openRescuedState, type RescuedState } from './rescued-state.ts';

export interface Rescue extends Folded {
  readonly record: BackupRecord;
  readonly tasks: number;
}

/**
 * `xcron store rescue`: makes a backup of all tasks that are left in a data directory or in another backup, however
 * damaged it is. It writes nothing there, and SQLite does not open any of its files. Throws StorageRefused if this user
 * may not read a file.
 */
export async function rescueStore(
  from: string,
  file: string,
  nowMs: number,
  progress: (text: string) => void,
): Promise<Result<Rescue, string>> {
  if (existsSync(file)) return refused(`${file} already exists, and a rescue does not overwrite files`);
  if (!existsSync(from)) return refused(`${from} does not exist`);
  const folder = dirname(resolve(file));
  if (!existsSync(folder)) return refused(`the directory ${folder} does not exist`);
  if (isWithin(realpathSync(from), realpathSync(folder)))
    return refused(`${file} is inside the directory that is rescued: choose a place outside of it`);
  assertNotArchive(from);
  const hold = isFile(from) ? null : lockDirectoryReadOnly(from);
  try {
    return await withTempDir(`${resolve(file)}${UNFINISHED_BACKUP_SUFFIX}-`, async (work) => {
      const rescue = await rescueInto(work, from, nowMs, progress);
      if (rescue === null) return refused(`no task is left in ${resolve(from)}`);
      renameSync(join(work, BACKUP), file);
      syncDirectory(folder);
      return ok(rescue);
    });
  } finally {
    hold?.release();
  }
}

const BACKUP = 'backup';

const isWithin = (directory: string, path: string): boolean => !relative(directory, path).startsWith('..');

async function rescueInto(
  work: string,
  from: string,
  nowMs: number,
  progress: (text: string) => void,
): Promise<Rescue | null> {
  const origin = originOf(from);
  const opened: RescuedState[] = [];
  const paths = groupPaths(from);
  const log = isFile(from) ? NO_LOG : await reading(paths.log, () => openRescuedLog(paths));
  const projection = await openProjection({ directory: work, clock: systemClock });
  try {
    for (const [number, path] of (isFile(from) ? [from] : stateFiles(from)).entries()) {
      if (opened.some((copy) => copy.isWhole && reaches(log, copy.index))) break;
      // Copies that are older than state.db only help if the log does not reach back to its first entry.
      if (number > 0 && tellsAll(log)) break;
      progress(`reading ${path}`);
      const copy = await reading(path, () => openRescuedState(path, join(work, `rows-${number}`)));
      if (copy !== null) opened.push(copy);
    }
    const folded = await fold(opened, log, projection, progress);
    const tasks = Object.values(projection.counts.tasks).reduce((sum, count) => sum + count, 0);
    if (tasks === 0 && folded.missing.length === 0 && folded.index === 0) return null;
    const { index } = await projection.copyTo(join(work, BACKUP));
    const { term, configuration } = folded;
    const record = addBackupRecord(join(work, BACKUP), { ...origin, madeAtMs: nowMs }, { index, term, configuration });
    return { ...folded, record, tasks };
  } finally {
    await projection.close({ flush: false });
    for (const copy of opened) copy.close();
    log.close();
  }
}

async function fold(
  copies: readonly RescuedState[],
  log: RescuedLog,
  projection: SqliteProjection,
  progress: (text: string) => void,
): Promise<Folded> {
  const byIndex = copies.flatMap((copy) => placed(copy, log)).toSorted((a, b) => a.index - b.index);
  const start = byIndex.findLast(({ isWhole }) => isWhole);
  const later = byIndex.filter(({ index, isWhole }) => !isWhole && index >= (start?.index ?? 0));
  const rescue = createRescueFold(projection);
  if (start !== undefined) await rescue.begin(start);
  let last = start?.index ?? 0;
  for (const found of partedAt(log.after(last), later)) {
    if (found.kind === 'leftover') {
      await rescue.take(found);
      continue;
    }
    const index = found.kind === 'whole' ? found.entry.index : found.kind === 'damaged' ? found.index : found.through;
    while (later[0] !== undefined && later[0].index < index) await rescue.layOver(later.shift() as RescuedState);
    await rescue.take(found);
    last = index;
    if (index % PROGRESS_ENTRIES === 0) progress(`entry ${index} of the log`);
  }
  for (const copy of later) {
    if (copy.index > last) await rescue.take({ kind: 'missing', from: last + 1, through: copy.index });
    last = Math.max(last, copy.index);
    await rescue.layOver(copy);
  }
  const folded = await rescue.finish();
  if (log.knowsEnd(last)) return folded;
  return { ...folded, lostEntries: [...folded.lostEntries, { from: last + 1, through: null }] };
}
const PROGRESS_ENTRIES = 1_000;

/**
 * A copy that does not tell its entry is at least as new as the beginning of the log, because the log only deletes
 * entries that are in the state. Without a log, it counts as older than all that is lost.
 */
function placed(copy: RescuedState, log: RescuedLog): readonly RescuedState[] {
  if (copy.index > 0) return [copy];
  let begin: LogIndex | null = null;
  for (const found of log.after(0)) {
    if (found.kind === 'leftover') continue;
    if (begin !== null) return [{ ...copy, index: begin }];
    // A log that begins with the first entry tells more than a copy of which nobody knows how old it is.
    if (found.kind !== 'missing') return [];
    begin = found.through;
  }
  return [copy];
}

/** Splits a gap in the log at each copy that lies inside it, because such a copy has everything up to its own entry. */
function* partedAt(entries: Iterable<RescuedEntry>, copies: readonly RescuedState[]): Generator<RescuedEntry> {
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
function reaches(log: RescuedLog, index: LogIndex): boolean {
  for (const { kind } of log.after(index)) return kind === 'whole' || kind === 'damaged';
  return log.knowsEnd(index);
}

/** Whether the log has every entry since the first one. */
function tellsAll(log: RescuedLog): boolean {
  let entries = 0;
  for (const found of log.after(0)) {
    if (found.kind !== 'whole') return false;
    entries += 1;
  }
  return entries > 0;
}

const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

/**
 * The most promising files come first: the state, the copies for other members and for a rebuild, files that were set
 * aside, and backups.
 */
function stateFiles(dataDirectory: string): readonly string[] {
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

/** A file that this user may not read is not damaged, so its content must not be given up. */
async function reading<T>(path: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    if (code !== 'EACCES' && code !== 'EPERM') throw error;
    throw new StorageRefused(
      'io',
      `this user may not read ${path}`,
      'Run the command as the owner of the file, or as root.',
      error,
    );
  }
}

const UNKNOWN = 'unknown';

/** Throws `NewerData`, because this version would drop what it does not know. */
function originOf(dataDirectory: string): Pick<BackupRecord, 'format' | 'clusterId' | 'nodeId'> {
  try {
    const identity = readIdentity(dataDirectory);
    if (identity !== undefined) {
      const { format, clusterId, nodeId } = identity;
      return { format, clusterId, nodeId };
    }
  } catch (error) {
    if (error instanceof NewerDataError) throw error;
  }
  // The tasks can be saved without that. They may have the newest content.
  return { format: STORE_FORMAT, clusterId: UNKNOWN as ClusterId, nodeId: UNKNOWN as NodeId };
}
