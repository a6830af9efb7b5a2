import { readdirSync, rmSync } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { BLOCK_BYTES } from '../../store/disk-space.ts';
import { computeSha256, type OpenBackup } from './backup-destination.ts';
import { writeBackup } from './offline-backup.ts';
import type { OnlineBackupOptions } from './online-backup.ts';

/** Takes a verified backup that is to leave the node, and opens it. On failure, the error gives the reason. */
export type BackupStager = () => Promise<Result<OpenBackup, string>>;

export const STAGED_PREFIX = 'staged-backup-';
const CHUNK_BYTES = 256 * 1_024;

/**
 * Also removes the staged files of a process that was killed during a backup. An open backup has no name in the
 * directory, so its handle is in `unlinkedFiles` for as long as it takes space.
 */
export function createBackupStager(
  { directory, log, projection, clock }: OnlineBackupOptions,
  unlinkedFiles: Set<FileHandle>,
): BackupStager {
  for (const name of readdirSync(directory.path))
    if (name.startsWith(STAGED_PREFIX) && name.includes('.tmp')) rmSync(join(directory.path, name), { force: true });
  let count = 0;

  async function stage(file: string): Promise<OpenBackup> {
    let handle: FileHandle | undefined;
    try {
      await writeBackup(projection, log, file, directory, clock.nowMs());
      handle = await open(file, 'r');
      return await toOpenBackup(handle, unlinkedFiles);
    } catch (error) {
      await handle?.close();
      throw error;
    } finally {
      await rm(file, { force: true });
    }
  }

  return () => {
    count += 1;
    return stage(join(directory.path, `${STAGED_PREFIX}${count}.tmp`)).then(ok, (error: unknown) =>
      refused(`no backup was made: ${error instanceof Error ? error.message : String(error)}`),
    );
  };
}

async function toOpenBackup(handle: FileHandle, unlinkedFiles: Set<FileHandle>): Promise<OpenBackup> {
  const { size: bytes, blocks } = await handle.stat();
  const allocatedBytes = Math.min(bytes, blocks * BLOCK_BYTES);
  async function* read(chunkBytes = CHUNK_BYTES): AsyncIterable<Buffer> {
    for (let position = 0; position < bytes; position += chunkBytes) {
      const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, bytes - position));
      const { bytesRead } = await handle.read(chunk, 0, chunk.length, position);
      if (bytesRead !== chunk.length) throw new Error('the staged backup could not be read completely');
      yield chunk;
    }
  }
  const sha256 = await computeSha256(read());
  unlinkedFiles.add(handle);
  return {
    bytes,
    allocatedBytes,
    sha256,
    read,
    close: () => handle.close().finally(() => unlinkedFiles.delete(handle)),
  };
}
