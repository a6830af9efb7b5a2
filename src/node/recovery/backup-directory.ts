import { createReadStream } from 'node:fs';
import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { assertRoom, measureDisk } from '../../store/disk-space.ts';
import { writeSparseFile } from '../../store/sparse-file.ts';
import { type BackupDestination, parseBackupNames } from './backup-destination.ts';

const PARTIAL_SUFFIX = '.partial';

/** Stores backups in a directory. All I/O is asynchronous, because a network file system can hang. */
export function createBackupDirectory(directory: string): BackupDestination {
  const locate = (name: string): string => join(directory, name);

  /** Removes the partial files that a killed node of the same cluster left behind. */
  async function removePartialFiles(name: string): Promise<void> {
    const partial = (await readdir(directory)).filter((file) => file.endsWith(PARTIAL_SUFFIX));
    const [current] = parseBackupNames([name]);
    for (const stale of parseBackupNames(partial.map((file) => file.slice(0, -PARTIAL_SUFFIX.length))))
      if (stale.clusterId === current?.clusterId) await rm(locate(`${stale.name}${PARTIAL_SUFFIX}`), { force: true });
  }

  async function syncEntries(): Promise<void> {
    // Windows cannot flush a directory.
    if (process.platform === 'win32') return;
    const handle = await open(directory, 'r');
    await handle.sync().finally(() => handle.close());
  }

  return {
    locate,
    list: () =>
      readdir(directory).catch((error: NodeJS.ErrnoException) =>
        error.code === 'ENOENT' ? [] : Promise.reject(error),
      ),
    size: async (name) => (await stat(locate(name))).size,
    async write(name, backup, signal) {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      await removePartialFiles(name);
      assertRoom(locate(name), backup.allocatedBytes ?? backup.bytes, await measureDisk(directory));
      const partial = locate(`${name}${PARTIAL_SUFFIX}`);
      try {
        await writeSparseFile(partial, backup.read(), signal);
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
