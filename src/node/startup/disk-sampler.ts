import { type FileHandle, readdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { type DiskUsage, toDiskSpace } from '../../store/disk-space.ts';
import { UNFINISHED_BACKUP_SUFFIX } from '../../store/repair/backup-file.ts';
import type { Projection } from '../../store/state/projection.ts';
import { groupPaths } from '../../store/store-layout.ts';
import { STAGED_PREFIX } from '../recovery/staged-backup.ts';
import type { DiskStatus } from '../rpc/messages.ts';
import { RAFT_GROUP_ID } from './open-stores.ts';

/** The unit of `st_blocks` (stat(2)). The size of a file would include its holes. */
const BLOCK_BYTES = 512;
/** With this much free space beside three copies of the state, no detail can cause a warning. */
const AMPLE_BYTES = 1e9;

/** Returns a function that gives the latest sample and starts the next one, so that a hung disk blocks no caller. */
export function createDiskSampler(
  directory: string,
  projection: Pick<Projection, 'readUsedBytes'>,
  unlinkedFiles: ReadonlySet<FileHandle>,
): () => DiskStatus | null {
  const paths = groupPaths(directory, RAFT_GROUP_ID);
  let latest: DiskStatus | null = null;
  let usedBytes: number | null = null;
  // A busy state thread must not delay the sample of the free space.
  const refreshUsedBytes = skipWhileRunning(async () => {
    usedBytes = await projection.readUsedBytes().catch(() => null);
  });

  async function measureUsage(stateBytes: number): Promise<DiskUsage> {
    refreshUsedBytes();
    const [staged, unfinished] = await Promise.all([
      listFiles(directory, STAGED_PREFIX),
      listFiles(join(directory, 'backups'), UNFINISHED_BACKUP_SUFFIX),
    ]);
    const [snapshotBytes, logBytes, temporaryBytes] = await Promise.all([
      measureFiles([paths.snapshot]),
      measureFiles([paths.log, paths.wal, `${paths.state}-wal`]),
      measureFiles([`${paths.snapshot}.new`, paths.partial, ...staged, ...unfinished, ...unlinkedFiles]),
    ]);
    return { usedBytes: usedBytes ?? stateBytes, snapshotBytes, logBytes, temporaryBytes };
  }

  const refresh = skipWhileRunning(async () => {
    const stateBytes = (await stat(paths.state).catch(() => null))?.size ?? 0;
    const isAmple = latest !== null && latest.freeBytes > AMPLE_BYTES + 3 * stateBytes;
    const usage = isAmple ? null : await measureUsage(stateBytes);
    const space = await statfs(directory).then(toDiskSpace, () => null);
    latest = space && { ...space, stateBytes, ...(usage && { usage }) };
  });
  return () => {
    refresh();
    return latest;
  };
}

function skipWhileRunning(work: () => Promise<void>): () => void {
  let isRunning = false;
  return () => {
    if (isRunning) return;
    isRunning = true;
    void work().finally(() => {
      isRunning = false;
    });
  };
}

async function listFiles(directory: string, namePart: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch(() => []);
  return names.filter((name) => name.includes(namePart)).map((name) => join(directory, name));
}

async function measureFiles(files: readonly (string | FileHandle)[]): Promise<number> {
  const stats = await Promise.all(
    files.map((file) => (typeof file === 'string' ? stat(file) : file.stat()).catch(() => null)),
  );
  return stats.reduce((sum, one) => sum + (one?.blocks ?? 0) * BLOCK_BYTES, 0);
}
