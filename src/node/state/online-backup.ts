import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../clock.ts';
import { ok, type Result, refused } from '../../result.ts';
import type { DataDirectory } from '../../store/data-directory.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import { UNFINISHED_BACKUP_SUFFIX } from '../../store/repair/backup-file.ts';
import type { Projection } from '../../store/state/projection.ts';
import { BACKUPS_KEPT_MAX } from '../limits.ts';
import { backUpTo } from './backup-store.ts';

/**
 * A backup that a node makes while it runs. It is the same file as `xcron store backup` makes, in `backups/` of its
 * data directory.
 */
export interface BackupMade {
  readonly file: string;
  readonly bytes: number;
  readonly index: number;
  readonly stateHash: string;
  readonly madeAtMs: number;
}

/** The error says why no backup was made. */
export type BackUp = () => Promise<Result<BackupMade, string>>;

interface OnlineBackupOptions {
  readonly directory: DataDirectory;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly clock: Clock;
}

const ENDING = '.backup';

export function createOnlineBackup({ directory, log, projection, clock }: OnlineBackupOptions): BackUp {
  const { nodeId } = directory.identity;
  let atWork = false;
  /**
   * Whether this is an unfinished backup that a kill left behind, which can be as large as the state. It can be
   * deleted, because only this node writes under its name, and it makes only one backup at a time.
   */
  const isCutShort = (name: string): boolean =>
    name.startsWith(`${nodeId}-`) && name.includes(`${ENDING}${UNFINISHED_BACKUP_SUFFIX}`);

  async function make(): Promise<Result<BackupMade, string>> {
    const folder = join(directory.path, 'backups');
    mkdirSync(folder, { recursive: true });
    const found = readdirSync(folder);
    for (const name of found) if (isCutShort(name)) rmSync(join(folder, name));
    const kept = found.filter((name) => name.endsWith(ENDING));
    if (kept.length >= BACKUPS_KEPT_MAX) {
      return refused(`${folder} already contains ${kept.length} backups, which is the maximum: move or delete some`);
    }
    const madeAtMs = clock.nowMs();
    const file = join(folder, `${nodeId}-${new Date(madeAtMs).toISOString().replaceAll(':', '')}${ENDING}`);
    const { index, stateHash } = await backUpTo(projection, log, file, directory, madeAtMs);
    return ok({ file, bytes: statSync(file).size, index, stateHash, madeAtMs });
  }

  return async () => {
    if (atWork) return refused('another backup is being made');
    atWork = true;
    try {
      return await make();
    } catch (error) {
      return refused(`no backup was made: ${error instanceof Error ? error.message : String(error)}`);
    } finally {
      atWork = false;
    }
  };
}
