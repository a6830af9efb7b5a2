import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { DataDirectory } from '../../store/data-directory.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import { UNFINISHED_BACKUP_SUFFIX } from '../../store/repair/backup-file.ts';
import type { Projection } from '../../store/state/projection.ts';
import { BACKUP_FILES_MAX } from './limits.ts';
import { writeBackup } from './offline-backup.ts';

/**
 * Describes a backup taken by a running node. The file is in `backups/` in the data directory, and has the same format
 * as `xcron store backup` writes.
 */
export interface BackupInfo {
  readonly file: string;
  readonly bytes: number;
  readonly index: number;
  readonly stateHash: string;
  readonly madeAtMs: number;
}

/** Takes an online backup. On failure, the error gives the reason. */
export type OnlineBackup = () => Promise<Result<BackupInfo, string>>;

export interface OnlineBackupOptions {
  readonly directory: DataDirectory;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly clock: Clock;
}

const FILE_EXTENSION = '.backup';

export function createOnlineBackup({ directory, log, projection, clock }: OnlineBackupOptions): OnlineBackup {
  const { nodeId } = directory.identity;
  let isRunning = false;
  /**
   * Whether a file is an unfinished backup left by a killed process, which can be as large as the state. Deleting it is
   * safe, because only this node writes under its name, one backup at a time.
   */
  const isAbandoned = (name: string): boolean =>
    name.startsWith(`${nodeId}-`) && name.includes(`${FILE_EXTENSION}${UNFINISHED_BACKUP_SUFFIX}`);

  async function createBackup(): Promise<Result<BackupInfo, string>> {
    const folder = join(directory.path, 'backups');
    mkdirSync(folder, { recursive: true });
    const found = readdirSync(folder);
    for (const name of found) if (isAbandoned(name)) rmSync(join(folder, name));
    const backups = found.filter((name) => name.endsWith(FILE_EXTENSION));
    if (backups.length >= BACKUP_FILES_MAX) {
      return refused(`${folder} already contains ${backups.length} backups, which is the maximum: move or delete some`);
    }
    const madeAtMs = clock.nowMs();
    const file = join(folder, `${nodeId}-${new Date(madeAtMs).toISOString().replaceAll(':', '')}${FILE_EXTENSION}`);
    const { index, stateHash } = await writeBackup(projection, log, file, directory, madeAtMs);
    return ok({ file, bytes: statSync(file).size, index, stateHash, madeAtMs });
  }

  return async () => {
    if (isRunning) return refused('another backup is in progress');
    isRunning = true;
    try {
      return await createBackup();
    } catch (error) {
      return refused(`no backup was made: ${error instanceof Error ? error.message : String(error)}`);
    } finally {
      isRunning = false;
    }
  };
}
