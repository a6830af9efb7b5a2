import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import Database from 'better-sqlite3';
import { closeOnError, closing } from './closing.ts';
import { ioError, StorageRefused } from './log/log-store.ts';
import { diagnoseIncompatibleBinary } from './sqlite-support.ts';
import { lockPath } from './store-layout.ts';

/** Closing it releases the lock. */
type DirectoryLock = { close(): void } & Disposable;

/**
 * Takes an exclusive lock on a data directory, because two processes would vote under the same identity (invariant I8).
 * The lock is an open exclusive transaction on an empty SQLite database, so the operating system releases it when the
 * process exits for any reason. Throws immediately if the directory is in use.
 */
export function lockDirectory(directory: string): DirectoryLock {
  const path = lockPath(directory);
  try {
    return closeOnError(new Database(path, { timeout: 0 }), (database) => {
      // A journal file could not be written on a full disk.
      database.pragma('journal_mode = MEMORY');
      database.pragma('locking_mode = EXCLUSIVE');
      database.exec('BEGIN EXCLUSIVE');
      return closing(database);
    });
  } catch (error) {
    throwKnownLockError(directory, error);
    assertDirectoryAccess(directory);
    const remedy = `Make ${resolve(directory)} a directory that this user can write, on a local file system.`;
    throw ioError(`cannot lock ${path}`, remedy, error);
  }
}

/**
 * Takes a shared lock that prevents a node from starting in this directory. Throws if a node is running. Writes
 * nothing, so it also works on a read-only disk. Does nothing if the lock file is missing or corrupt.
 */
export function lockDirectoryReadOnly(directory: string): DirectoryLock {
  let database: Database.Database | undefined;
  try {
    database = new Database(lockPath(directory), { timeout: 0, readonly: true, fileMustExist: true });
    database.exec('BEGIN');
    // SQLite takes the lock only when the transaction reads something.
    database.prepare('SELECT count(*) FROM sqlite_schema').get();
    return closing(database);
  } catch (error) {
    database?.close();
    throwKnownLockError(directory, error);
    return closing({ close: () => undefined });
  }
}

/**
 * Throws `StorageRefused` if the directory or its lock file belongs to another user, for example after a start with
 * sudo. Without this check, SQLite only reports that it cannot open the file, and files in an unsearchable directory
 * appear to be missing.
 */
export function assertDirectoryAccess(directory: string): void {
  for (const path of [directory, lockPath(directory)].filter((one) => existsSync(one))) {
    try {
      accessSync(path, constants.R_OK | constants.W_OK | (path === directory ? constants.X_OK : 0));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EACCES') return;
      const user = process.getuid === undefined ? 'this user' : `this user (id ${process.getuid()})`;
      const remedy = `Run xcron as the owner (id ${statSync(path).uid}), or make ${user} the owner of the directory and all files in it.`;
      throw new StorageRefused('io', `this user has no write permission for ${resolve(path)}`, remedy, error);
    }
  }
}

/** Throws `StorageRefused` if the error means that the directory is in use, or that SQLite cannot run here. */
function throwKnownLockError(directory: string, error: unknown): void {
  if (error instanceof Database.SqliteError && /^SQLITE_(?:BUSY|LOCKED)/.test(error.code))
    throw new StorageRefused(
      'locked',
      `the data directory ${resolve(directory)} is in use by another xcron process`,
      `Stop that process (\`fuser ${lockPath(directory)}\` names it), or give this one a data directory of its own with --data-dir.`,
      error,
    );
  const incompatible = diagnoseIncompatibleBinary(error);
  if (incompatible !== null) throw incompatible;
}
