import { createReadStream } from 'node:fs';
import { lstat, mkdir, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { assertRoom, BLOCK_BYTES, measureDisk } from '../../store/disk-space.ts';
import { writeSparseFile } from '../../store/sparse-file.ts';
import { type BackupDestination, type OpenBackup, parseBackupNames } from './backup-destination.ts';

const PARTIAL_SUFFIX = '.partial';

/** Stores backups in a directory. All I/O is asynchronous, because a network file system can hang. */
export function createBackupDirectory(directory: string): BackupDestination {
  const locate = (name: string): string => join(directory, name);
  const create = () => mkdir(directory, { recursive: true, mode: 0o700 });
  const list = (): Promise<string[]> =>
    readdir(directory).catch((error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? [] : Promise.reject(error)));

  async function removePartialFiles(clusterId: string): Promise<void> {
    const partial = (await list()).filter((file) => file.endsWith(PARTIAL_SUFFIX));
    for (const stale of parseBackupNames(partial.map((file) => file.slice(0, -PARTIAL_SUFFIX.length))))
      if (stale.clusterId === clusterId) await rm(locate(`${stale.name}${PARTIAL_SUFFIX}`), { force: true });
  }

  /** Some mounts, such as rclone's, accept only sequential writes, and each has its own error code for the others. */
  async function writeContent(file: string, backup: OpenBackup, signal: AbortSignal): Promise<void> {
    try {
      await writeSparseFile(file, backup.read(), signal);
    } catch (error) {
      if (signal.aborted || (error as NodeJS.ErrnoException).code === 'ENOSPC') throw error;
      await rm(file, { force: true });
      assertRoom(file, backup.bytes, await measureDisk(directory));
      await writeFile(file, backup.read(), { flag: 'wx', mode: 0o600, flush: true, signal });
    }
  }

  async function syncEntries(): Promise<void> {
    // Windows cannot flush a directory.
    if (process.platform === 'win32') return;
    const handle = await open(directory, 'r');
    await handle.sync().finally(() => handle.close());
  }

  return {
    locate,
    list,
    removePartialFiles,
    async measureOn(path, names) {
      await create();
      if ((await stat(directory)).dev !== (await stat(path)).dev) return null;
      return Promise.all(names.map(async (name) => (await lstat(locate(name))).blocks * BLOCK_BYTES));
    },
    size: async (name) => (await stat(locate(name))).size,
    async write(name, backup, signal) {
      await create();
      assertRoom(locate(name), backup.allocatedBytes ?? backup.bytes, await measureDisk(directory));
      const partial = locate(`${name}${PARTIAL_SUFFIX}`);
      try {
        await writeContent(partial, backup, signal);
        await rename(partial, locate(name));
        await syncEntries();
      } finally {
        await rm(partial, { force: true });
      }
    },
    read: (name, signal) => createReadStream(locate(name), { signal }),
    remove: (name) => rm(locate(name), { force: true }),
  };
}
