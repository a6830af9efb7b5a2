import { statfs } from 'node:fs/promises';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Logger } from 'pino';
import { shellQuote } from '../lib/text/shell-quote.ts';
import { toDiskSpace } from '../node/recovery/disk-access.ts';
import type { StorageRefused } from '../node/recovery/offline-commands.ts';

export interface StorageDiagnosis {
  readonly message: string;
  /** What the user should do about the error. */
  readonly remedy: string;
  /**
   * The files are intact, but need another version of xcron or another platform. There is nothing to investigate, so
   * the error is printed on one line.
   */
  readonly isIncompatible?: true;
}

/**
 * Explains a storage error and suggests a remedy. Returns null for any other error, which is then a bug. Errors are
 * matched by name and code, because their classes load better-sqlite3, which a command that fails early never does.
 * `dataDir` is the directory that the error concerns.
 */
export function diagnoseStorageError(error: unknown, dataDir?: string): StorageDiagnosis | null {
  if (!(error instanceof Error)) return null;
  // On a failing disk, closing a file can throw after the work has thrown.
  if (error instanceof SuppressedError)
    return diagnoseStorageError(error.suppressed, dataDir) ?? diagnoseStorageError(error.error, dataDir);
  const { message } = error;
  const addRescueAdvice = (remedy: string): string =>
    dataDir === undefined ? remedy : `${addDataDirFlag(remedy, dataDir)} ${formatRescueAdvice(dataDir)}`;
  if (isDiskFullError(error)) return { message, remedy: formatDiskFullRemedy(dataDir) };
  if (isStorageRefused(error)) {
    const mayBeCorruption =
      error.code === 'damaged' || (error.code === 'io' && !ACCESS_ERROR_CODES.test(codeOf(error.cause)));
    const diagnosis = { message, remedy: mayBeCorruption ? addRescueAdvice(error.remedy) : error.remedy };
    const isIncompatible = error.code === 'unfit_binary' || /\bxcron\b.* wrote it|newer xcron/.test(error.remedy);
    return isIncompatible ? { ...diagnosis, isIncompatible } : diagnosis;
  }
  const code = codeOf(error);
  if (error.name !== 'StorageFailed' && !DISK_ERROR_CODES.test(code)) return null;
  if (ACCESS_ERROR_CODES.test(code)) return { message, remedy: 'Give this user access to the file, and restart.' };
  if (/^E[MN]FILE$/.test(code)) return { message, remedy: 'Raise the file descriptor limit (ulimit -n), and restart.' };
  return {
    message,
    remedy: addRescueAdvice('Repair the disk, or give this user access to the files, and restart.'),
  };
}

function formatDiskFullRemedy(dataDir: string | undefined): string {
  const remedy = 'Free some disk space, and restart.';
  if (dataDir === undefined) return remedy;
  const command = `xcron store defrag --disk-full --data-dir ${shellQuote(resolve(dataDir))}`;
  return `${remedy} If the node's own data fills the disk, stop it and run \`${command}\`.`;
}

/** Returns the last-resort advice to run `xcron store rescue`. */
export const formatRescueAdvice = (dataDir: string): string =>
  `If nothing else helps: \`xcron store rescue FILE --data-dir ${shellQuote(resolve(dataDir))}\` saves every intact task, and changes ` +
  'nothing in that directory.';

/**
 * Adds `--data-dir` to the commands in a remedy, because the store does not always know the directory. Without the
 * flag, the command would operate on a different directory.
 */
export const addDataDirFlag = (remedy: string, dataDir: string): string =>
  remedy.replace(
    /([`'"])(xcron (?:store (?:check|truncate|rebuild)|verify-state)(?: --accept-loss)?)\1/g,
    (_, quote: string, command: string) => `${quote}${command} --data-dir ${shellQuote(resolve(dataDir))}${quote}`,
  );

const codeOf = (error: unknown): string =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : '';

/**
 * Error codes for a wrong path or missing permissions. They do not indicate corruption, so there is nothing to rescue.
 */
const ACCESS_ERROR_CODES = /^(?:EACCES|EPERM|ENOENT|EEXIST|ENOTDIR)$/;
const DISK_ERROR_CODES =
  /^(?:SQLITE_(?:FULL|IOERR|READONLY|CANTOPEN|CORRUPT|NOTADB)|ENOSPC|EIO|EROFS|EDQUOT|EACCES|EMFILE|ENFILE)/;

const isStorageRefused = (error: Error): error is StorageRefused =>
  error.name === 'StorageRefused' && 'remedy' in error;

/**
 * The free space required for a restart, or a tenth of the disk if that is less. It lets the log grow, so that the node
 * does not restart for only a few writes.
 */
const RESTART_FREE_BYTES = 64 * 1_024 * 1_024;
const RESTART_FREE_FRACTION = 0.1;
/**
 * How often a node with a full disk checks whether it can start again. If the disk is full at its first start,
 * `xcron serve` waits only if it has a URL for problems, and otherwise exits with code 74.
 */
export const DISK_POLL_INTERVAL_MS = 30_000;
const NO_FREE_SPACE = { freeBytes: 0, totalBytes: 1 };

/**
 * Whether a write failed only because the disk is full. Any other disk failure requires an operator. An exhausted disk
 * quota of the user is also reported as a full disk, although the disk has space.
 */
export function isDiskFullError(error: unknown): boolean {
  for (let cause = error; cause instanceof Error; cause = cause.cause)
    if ('code' in cause && /^(?:SQLITE_FULL|SQLITE_IOERR_SHMSIZE|ENOSPC|EDQUOT)$/.test(String(cause.code))) return true;
  return false;
}

/**
 * Polls until the disk has free space again, and resolves to whether the node should restart. Does not keep the process
 * alive.
 */
export async function waitForDiskSpace(
  directory: string,
  log: Logger,
  mayRestart: () => boolean,
  pollIntervalMs = DISK_POLL_INTERVAL_MS,
): Promise<boolean> {
  for (;;) {
    await pause(pollIntervalMs, undefined, { ref: false });
    const space = await statfs(directory).then(toDiskSpace, () => NO_FREE_SPACE);
    if (space === null || space.freeBytes >= Math.min(RESTART_FREE_BYTES, space.totalBytes * RESTART_FREE_FRACTION))
      break;
  }
  if (!mayRestart()) return false;
  log.info('the disk has free space again: the node restarts');
  return true;
}
