import { statfs } from 'node:fs/promises';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Logger } from 'pino';
import type { StorageRefused } from '../../node/maintenance.ts';
import { shellWord } from '../../shell-word.ts';
import { EXIT, type ExitCode } from '../action.ts';
import { printable, type Terminal } from '../terminal.ts';

export interface StorageTrouble {
  readonly message: string;
  /** The remedy, for the user. */
  readonly remedy: string;
  /**
   * The files are intact, but need another version of xcron or another machine. There is nothing to investigate, so one
   * line is enough.
   */
  readonly isForeign?: true;
}

/**
 * Explains an error of the disk. Null for any other error, which is then a bug. The check goes by name and code,
 * because the error classes are loaded with better-sqlite3, and a command that fails early does not load that.
 * `dataDir` is the directory that the error is about.
 */
export function storageTrouble(error: unknown, dataDir?: string): StorageTrouble | null {
  if (!(error instanceof Error)) return null;
  const { message } = error;
  const withRescue = (remedy: string): string =>
    dataDir === undefined ? remedy : `${withPlace(remedy, dataDir)} ${rescueAdvice(dataDir)}`;
  if (isFull(error)) return { message, remedy: 'Free some disk space, and start again.' };
  if (isRefused(error)) {
    const mayBeDamage = error.code === 'damaged' || (error.code === 'io' && !NO_ACCESS.test(codeOf(error.cause)));
    const trouble = { message, remedy: mayBeDamage ? withRescue(error.remedy) : error.remedy };
    const isForeign = error.code === 'unfit_binary' || /\bxcron\b.* wrote it|newer xcron/.test(error.remedy);
    return isForeign ? { ...trouble, isForeign } : trouble;
  }
  const code = codeOf(error);
  if (error.name !== 'StorageFailed' && !DISK_CODES.test(code)) return null;
  if (NO_ACCESS.test(code)) return { message, remedy: 'Give this user access to the file, and start again.' };
  if (/^E[MN]FILE$/.test(code))
    return { message, remedy: 'Allow this process more open files (ulimit -n), and start again.' };
  return { message, remedy: withRescue('Repair the disk, or give this user access to the files, and start again.') };
}

/** The last resort, if all other advice fails. */
export const rescueAdvice = (dataDir: string): string =>
  `If nothing else helps: \`xcron store rescue FILE --data-dir ${shellWord(resolve(dataDir))}\` saves every undamaged task, and changes ` +
  'nothing in that directory.';

/**
 * Adds the data directory to the commands in a remedy, because the store does not always know it. Without it, the
 * command would look into another directory.
 */
export const withPlace = (remedy: string, dataDir: string): string =>
  remedy.replace(
    /([`'"])(xcron (?:store (?:check|truncate|rebuild)|verify-state)(?: --accept-loss)?)\1/g,
    (_, quote: string, command: string) => `${quote}${command} --data-dir ${shellWord(resolve(dataDir))}${quote}`,
  );

const codeOf = (error: unknown): string =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : '';

/** The path is wrong, or belongs to somebody else. Nothing in it is damaged, so there is nothing to rescue. */
const NO_ACCESS = /^(?:EACCES|EPERM|ENOENT|EEXIST|ENOTDIR)$/;
const DISK_CODES =
  /^(?:SQLITE_(?:FULL|IOERR|READONLY|CANTOPEN|CORRUPT|NOTADB)|ENOSPC|EIO|EROFS|EDQUOT|EACCES|EMFILE|ENFILE)/;

const isRefused = (error: Error): error is StorageRefused => error.name === 'StorageRefused' && 'remedy' in error;

export function sayStorageTrouble(terminal: Terminal, { message, remedy, isForeign }: StorageTrouble): ExitCode {
  const lines = isForeign === true ? [`${message}. ${remedy}`] : [message, remedy];
  for (const line of [`xcron: ${lines[0]}`, ...lines.slice(1)]) terminal.err(printable(line));
  return EXIT.storage;
}

/** Enough for a log to grow, so that a node does not start again for a few writes. Of a small disk, a tenth. */
const ROOM_BYTES = 64 * 1_024 * 1_024;
const ROOM_PART = 0.1;
const LOOK_EVERY_MS = 30_000;
const NONE = { bavail: 0, blocks: 1, bsize: 1 };

/** Whether a write failed only because there was no room. After any other failure, a person has to look at the disk. */
export function isFull(error: unknown): boolean {
  for (let one = error; one instanceof Error; one = one.cause)
    if ('code' in one && /^(?:SQLITE_FULL|ENOSPC|EDQUOT)$/.test(String(one.code))) return true;
  return false;
}

/** Resolves once the disk has free space again, to whether the node should restart. It does not keep the process alive. */
export async function waitForRoom(
  directory: string,
  log: Logger,
  mayRestart: () => boolean,
  lookEveryMs = LOOK_EVERY_MS,
): Promise<boolean> {
  for (;;) {
    await pause(lookEveryMs, undefined, { ref: false });
    const { bavail, blocks, bsize } = await statfs(directory).catch(() => NONE);
    if (bavail * bsize >= Math.min(ROOM_BYTES, blocks * bsize * ROOM_PART)) break;
  }
  if (!mayRestart()) return false;
  log.info('the disk has room again: the node starts anew');
  return true;
}
