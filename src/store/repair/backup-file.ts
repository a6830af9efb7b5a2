import { readSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import type { ClusterId, NodeId } from '../../raft/types.ts';
import { isNonNegativeInteger, parseChecksummedJson, toChecksummedJson } from '../checksummed-json.ts';
import { closing, openFile } from '../closing.ts';
import { syncFile } from '../durable-file.ts';
import { type LastIncluded, StorageRefused } from '../log/log-store.ts';
import { readSnapshotMetadata } from '../snapshots/snapshot-reader.ts';
import { writeLastIncluded } from '../state/projection-file.ts';
import { recomputeStateHash } from '../state/projection-verify.ts';
import { newerFormatError, STORE_FORMAT_VERSION } from '../store-format.ts';
import { computeSettingsChecksums } from './settings-checksums.ts';

/**
 * The metadata of a backup. A backup is a single file: a copy of the state plus this record, which identifies the
 * cluster and the last entry. Each row has a checksum, and the record contains the hash of all rows.
 */
export interface BackupRecord extends LastIncluded {
  /** The store format of the source directory (see `store-format.ts`). */
  readonly format: number;
  readonly clusterId: ClusterId;
  /** The node that made the backup. */
  readonly nodeId: NodeId;
  readonly stateHash: string;
  readonly madeAtMs: number;
}

const NOT_A_BACKUP_REMEDY = 'Specify a file that `xcron store backup` wrote.';

/** The file name suffix of a backup that is in progress or was interrupted by a kill. */
export const UNFINISHED_BACKUP_SUFFIX = '.unfinished';

/**
 * Converts a copy of the state into a backup in place, by durably adding the backup record. `copyTo` must have verified
 * the copy.
 */
export function addBackupRecord(
  copy: string,
  metadata: Omit<BackupRecord, 'stateHash' | keyof LastIncluded>,
  end: LastIncluded,
): BackupRecord {
  const { appliedIndex, hash: stateHash, meta } = readSnapshotMetadata(copy);
  if (appliedIndex !== end.index)
    throw corruptBackupError(copy, `it ends at entry ${appliedIndex} instead of ${end.index}`);
  const record: BackupRecord = { ...metadata, ...end, stateHash };
  {
    using database = closing(new Database(copy, { fileMustExist: true }));
    database.exec('CREATE TABLE backup (record TEXT NOT NULL) STRICT');
    const settings = computeSettingsChecksums(meta);
    database.prepare('INSERT INTO backup VALUES (?)').run(toChecksummedJson({ ...record, settings }));
  }
  syncFile(copy);
  return record;
}

/** Reads and verifies the whole backup file. Throws `StorageRefused` if it differs from what was backed up. */
export async function verifyBackup(file: string): Promise<BackupRecord> {
  try {
    return await readAndVerify(file);
  } catch (error) {
    if (!(error instanceof StorageRefused) || error.code !== 'damaged') throw error;
    const rescue = `xcron store rescue FILE --backup ${shellQuote(resolve(file))}`;
    const remedy = `Restore another backup. If there is none: \`${rescue}\` saves every intact task from this one.`;
    throw new StorageRefused('damaged', error.message, remedy, error);
  }
}

async function readAndVerify(file: string): Promise<BackupRecord> {
  assertNotArchive(file);
  assertSqliteFile(file);
  readSnapshotMetadata(file);
  const record = readRecord(file);
  const { appliedIndex, hash, isIntact, corruptRows, examples } = await recomputeStateHash(file);
  if (!isIntact)
    throw corruptBackupError(file, `${corruptRows} rows of the state are corrupt (${examples.join(', ')})`);
  if (appliedIndex !== record.index)
    throw corruptBackupError(file, `it ends at entry ${appliedIndex} instead of ${record.index}`);
  if (hash !== record.stateHash) throw corruptBackupError(file, 'its rows are not the ones that were backed up');
  return record;
}

const SQLITE_MAGIC = 'SQLite format 3\0';

/** Throws `StorageRefused` if the file is not an SQLite database, which SQLite would misreport as corruption. */
function assertSqliteFile(file: string): void {
  const stats = statSync(file);
  const problem = stats.isDirectory() ? 'a directory' : stats.size === 0 ? 'empty' : null;
  if (problem !== null) throw new StorageRefused('format', `${file} is ${problem}`, NOT_A_BACKUP_REMEDY);
  if (readLeadingBytes(file, SQLITE_MAGIC.length).toString('latin1') !== SQLITE_MAGIC)
    throw new StorageRefused(
      'damaged',
      `${file} is not an xcron backup, or its header is corrupt`,
      NOT_A_BACKUP_REMEDY,
    );
}

function readLeadingBytes(path: string, bytes: number): Buffer {
  const start = Buffer.alloc(bytes);
  using file = openFile(path, 'r');
  readSync(file.fd, start, 0, bytes, 0);
  return start;
}

/**
 * Removes the backup record, so that the file can serve as the state of a data directory whose log starts after `end`.
 */
export function removeBackupRecord(copy: string, end: LastIncluded): void {
  using database = closing(new Database(copy, { fileMustExist: true }));
  database.exec('DROP TABLE backup');
  writeLastIncluded(database, end);
}

function readRecord(file: string): BackupRecord {
  using database = closing(new Database(file, { readonly: true, fileMustExist: true }));
  const isBackup = database.prepare("SELECT count(*) FROM sqlite_schema WHERE name = 'backup'").pluck().get() === 1;
  if (!isBackup) throw new StorageRefused('format', `${file} is not a backup`, NOT_A_BACKUP_REMEDY);
  const text: unknown = database.prepare('SELECT record FROM backup').pluck().get();
  const record = typeof text === 'string' ? parseChecksummedJson(text) : undefined;
  if (record === undefined) throw corruptBackupError(file, 'its record fails its checksum');
  const { format } = record;
  if (!isNonNegativeInteger(format) || format > STORE_FORMAT_VERSION)
    throw newerFormatError(file, format, STORE_FORMAT_VERSION);
  if (!isNonNegativeInteger(record.index) || !isNonNegativeInteger(record.term))
    throw corruptBackupError(file, 'its record has invalid values');
  // Only `store rescue` reads the checksums of the settings.
  const { settings: _, ...metadata } = record;
  return metadata as unknown as BackupRecord;
}

const corruptBackupError = (file: string, reason: string): StorageRefused =>
  new StorageRefused('damaged', `${file}: ${reason}`, 'Take another backup.');

/** The magic bytes of each archive format, and the program that extracts it. */
const ARCHIVE_FORMATS: readonly (readonly [name: string, bytes: string, program: string])[] = [
  ['gzip', '1f8b', 'gunzip'],
  ['zstd', '28b52ffd', 'unzstd'],
  ['xz', 'fd377a585a00', 'unxz'],
  ['zip', '504b0304', 'unzip'],
  ['bzip2', '425a68', 'bunzip2'],
];
const TAR = { name: 'tar', at: 257, bytes: 'ustar', program: 'tar -xf' } as const;

/**
 * Throws `StorageRefused` if the file is an archive. Backups are often compressed before they are copied off the host.
 */
export function assertNotArchive(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return;
  const start = readLeadingBytes(path, TAR.at + TAR.bytes.length);
  const isTar = start.toString('latin1').endsWith(TAR.bytes);
  const archive = ARCHIVE_FORMATS.find(([, bytes]) => start.toString('hex').startsWith(bytes));
  if (archive === undefined && !isTar) return;
  const [name, , program] = archive ?? [TAR.name, '', TAR.program];
  throw new StorageRefused(
    'format',
    `${path}: the file is an archive (${name})`,
    `Unpack it first: \`${program} ${shellQuote(resolve(path))}\``,
  );
}
