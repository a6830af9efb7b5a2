import { resolve } from 'node:path';
import type { Logger } from 'pino';
import { systemClock } from '../lib/base/clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import { createBackupBucket } from '../node/recovery/backup-bucket.ts';
import type { BackupDestination } from '../node/recovery/backup-destination.ts';
import { createBackupDirectory } from '../node/recovery/backup-directory.ts';
import { parseBackupLocation } from '../node/recovery/backup-location.ts';
import { BackupScheduler } from '../node/recovery/backup-scheduler.ts';
import { NOTIFICATION_TAG } from '../tasks/notifications/notification-tag.ts';
import type { SettingValues } from './config/settings.ts';

/** Creates the scheduler for `--backup-to`. Returns null if that setting is absent. */
export function createScheduledBackups(
  node: SchedulerNode,
  values: SettingValues,
  environment: Readonly<Record<string, string | undefined>>,
  log: Logger,
): BackupScheduler | null {
  const destination = createBackupDestination(values, environment);
  if (destination === null) return null;
  return new BackupScheduler({
    source: {
      dataDirectory: resolve(values.dataDir),
      measureDisk: () => node.measureDisk(),
      leadership() {
        const { role, clusterId, term } = node.status();
        return role === 'leader' && node.health().ready ? { clusterId, term } : null;
      },
      async isInUse() {
        const read = await node.read('taskSummaries', { filter: { without: NOTIFICATION_TAG }, after: null, limit: 1 });
        if (!read.ok) throw new Error(`the tasks could not be read (${read.reason})`);
        return read.value.length > 0 && !node.status().schedulingPaused;
      },
      open: () => node.stageBackup(),
    },
    destination,
    intervalMs: values.backupInterval,
    keep: values.backupKeep,
    clock: systemClock,
    events: {
      stored: (file, bytes) => log.info({ file, bytes }, 'a scheduled backup was stored and verified'),
      failed: (why, retryMs) => log.warn({ why, retry_ms: retryMs }, 'a scheduled backup failed'),
      rotationFailed: (why) => log.warn({ why }, 'old backups could not be deleted'),
    },
  });
}

export function createBackupDestination(
  values: SettingValues,
  environment: Readonly<Record<string, string | undefined>>,
): BackupDestination | null {
  const location = values.backupTo === null ? null : parseBackupLocation(values.backupTo);
  if (location === null) return null;
  if (location.kind === 'path') return createBackupDirectory(resolve(location.path));
  const { backupS3Endpoint: endpoint, backupS3Region: region, backupS3Addressing: addressing } = values;
  const { bucket, key: prefix } = location;
  return createBackupBucket({ bucket, prefix, endpoint, region, addressing, environment });
}
