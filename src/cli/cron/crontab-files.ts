import { readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readSmallTextFile } from '../../server/config/read-text-file.ts';
import type { CronOptions } from './cron-options.ts';
import { findSettingsText } from './line-settings.ts';
import { type CrontabFile, checkCrontabFile } from './load-crontab.ts';
import { findPathThatOthersCanWrite } from './path-ownership.ts';

/** Debian's rule for /etc/cron.d, which excludes the backups of editors and package managers (cron(8)). */
const FILE_NAME = /^[\w-]+$/;
const STABLE_CHECKS = 2;
/** One minute. `generate > crontab` leaves the file empty for as long as the generator needs for its first line. */
const STABLE_CHECKS_IF_EMPTY = 12;

/** Keeps the comments that hold settings. */
const stripComments = (text: string): string =>
  text.replace(/^[ \t]*(#.*)/gm, (line, comment: string) => (findSettingsText(comment) === null ? '' : line));

interface SeenFile {
  readonly state: string;
  /** How many checks have found the file unchanged. */
  checks: number;
  /** The number of such checks at which the file is read. */
  requiredChecks: number;
}

/** Keeps the last good version of each file that the arguments name, directly or as a directory. */
export class CrontabFiles {
  readonly #paths: readonly string[];
  readonly #options: CronOptions;
  readonly #print: (message: string) => void;
  readonly #used = new Map<string, CrontabFile>();
  /** Each file as the last check found it. */
  readonly #seen = new Map<string, SeenFile>();

  constructor(paths: readonly string[], options: CronOptions, print: (message: string) => void) {
    this.#paths = paths.map((path) => join(path).replace(/(?<=.)\/$/, ''));
    this.#options = options;
    this.#print = print;
  }

  get files(): readonly CrontabFile[] {
    return [...this.#used.values()];
  }

  /** Reads every file, and returns the paths of those that cannot be used. */
  load(): readonly string[] {
    return this.#list().filter((path) => {
      this.#seen.set(path, { state: describeState(path), checks: STABLE_CHECKS, requiredChecks: STABLE_CHECKS });
      return !this.#read(path, false);
    });
  }

  /**
   * Reads the files that have changed and then stayed unchanged. Returns whether that has changed the crontab. The
   * runner calls this every five seconds. The lines of an emptied file keep running until it is read, after a minute or
   * at once on SIGHUP, and then count as removed.
   */
  check(): boolean {
    const before = this.files;
    const paths = this.#list();
    for (const path of this.#seen.keys()) if (!paths.includes(path)) this.#seen.delete(path);
    for (const path of paths) {
      const state = describeState(path);
      const seen = this.#seen.get(path);
      if (seen?.state !== state) this.#seen.set(path, { state, checks: 0, requiredChecks: STABLE_CHECKS });
      else {
        seen.checks += 1;
        if (seen.checks === seen.requiredChecks) this.#read(path, true);
      }
    }
    return !this.isUsing(before);
  }

  isUsing(files: readonly CrontabFile[]): boolean {
    return files.length === this.#used.size && files.every((file) => this.#used.get(file.path) === file);
  }

  isArgument(path: string): boolean {
    return this.#paths.includes(path);
  }

  /** Includes the files in use that have disappeared. A path that cannot be listed counts as a file. */
  #list(): readonly string[] {
    const listed = this.#paths.flatMap((path) => {
      try {
        return readdirSync(path).flatMap((name) => (FILE_NAME.test(name) ? [join(path, name)] : []));
      } catch {
        return [path];
      }
    });
    return [...new Set([...listed, ...this.#used.keys()])];
  }

  #read(path: string, isAutomatic: boolean): boolean {
    const used = this.#used.get(path)?.text ?? undefined;
    const refuse = (reason: string): false => {
      this.#print(`${path} ${reason}${used === undefined ? '' : '; the previous one stays in use'}`);
      if (!this.#used.has(path)) this.#used.set(path, { path, text: null, modifiedAtMs: 0, entries: [] });
      return false;
    };
    const isArgument = this.isArgument(path);
    try {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) {
        // A directory that is missing as a whole may only be unmounted, or in the middle of a replacement.
        if (isArgument || statSync(dirname(path), { throwIfNoEntry: false }) === undefined)
          return refuse('does not exist');
        this.#used.delete(path);
        return true;
      }
      // A pipe would be empty the second time.
      if (!stats.isFile() && (!isArgument || used !== undefined || isAutomatic)) return refuse('is not a regular file');
      const writable = isAutomatic || !isArgument ? findPathThatOthersCanWrite(path) : null;
      if (writable !== null)
        return refuse(
          `is not ${isArgument ? 'reloaded without SIGHUP' : 'loaded'}: users other than root can write to ${writable}`,
        );
      const text = readSmallTextFile(path, stripComments) ?? '';
      const seen = this.#seen.get(path);
      if (isAutomatic) {
        if (text === used || describeState(path) !== seen?.state) return true;
        const isComplete = text.endsWith('\n');
        if (!isComplete && text.trim() !== '')
          return refuse('is not reloaded without SIGHUP: it does not end in a newline, so it may be incomplete');
        if (!isComplete && seen.checks < STABLE_CHECKS_IF_EMPTY) {
          seen.requiredChecks = STABLE_CHECKS_IF_EMPTY;
          return refuse('is empty, so it may be incomplete: it is reloaded if it stays empty for a minute');
        }
      }
      const entries = checkCrontabFile(path, text, this.#options, this.#print);
      if (entries === null)
        return used === undefined && isArgument ? false : refuse('is not loaded because of its errors');
      this.#used.set(path, { path, text, modifiedAtMs: stats.mtimeMs, entries });
      return true;
    } catch (error) {
      return refuse(`cannot be read: ${(error as Error).message}`);
    }
  }
}

/** Changes whenever the content of the file, or the right to load it, may have changed. */
function describeState(path: string): string {
  try {
    const stats = statSync(path);
    return stats.isFile()
      ? JSON.stringify([stats.ino, stats.size, stats.ctimeMs, findPathThatOthersCanWrite(path)])
      : '';
  } catch (error) {
    return (error as Error).message;
  }
}
