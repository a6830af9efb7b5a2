import { resolve } from 'node:path';
import type { Logger } from 'pino';
import { draftLegacyTask } from '../api/http/requests/task-draft.ts';
import type { Clock } from '../lib/base/clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import type { CallbackRules } from '../node/delivery/validate-callback.ts';
import { hasLegacyData, markLegacyMigrationPending } from '../node/startup/detect-data-dir.ts';
import type { SettingValues } from './config/settings.ts';
import type { LegacyMigration, MigrationEvents } from './legacy/migrate.ts';

interface LegacyMigrationOptions {
  readonly node: SchedulerNode;
  readonly clock: Clock;
  readonly log: Logger;
  readonly values: SettingValues;
  readonly rules: CallbackRules;
}

export function prepareLegacyMigration(directory: string): void {
  try {
    markLegacyMigrationPending(directory);
  } catch {
    // The directory is not writable. Node startup, which follows, reports this with a better message.
  }
}

/** Migrates the pending tasks of the original xcron, if its log is in the data directory. */
export async function startLegacyMigration(options: LegacyMigrationOptions): Promise<LegacyMigration | null> {
  const { node, clock, log, values, rules } = options;
  const directory = resolve(values.dataDir);
  if (!hasLegacyData(directory)) return null;
  const { startLegacyMigration: startMigration } = await import('./legacy/migrate.ts');
  const defaults = { timezone: values.defaultTimezone };
  const draft = (text: string, format: string) => draftLegacyTask(text, format, defaults, rules);
  return startMigration({ node, directory, clock, draft, events: createMigrationEventLogger(log) });
}

/** The maximum number of unmigrated tasks that the process log names. The report file lists more. */
const LOGGED_TASKS_MAX = 5;

const createMigrationEventLogger = (log: Logger): MigrationEvents => ({
  onDirectoryInUse: (pid) =>
    log.warn(
      { pid },
      'the original xcron is still running on this data directory: its tasks will be migrated as soon as it stops',
    ),
  onMigrated({ created, existing, old, left, leftFirst, damage, list }) {
    log.info(
      { created, existing, older_than_7_days: old },
      'migrated the pending tasks of the original xcron; each has its old id as its key',
    );
    if (left > 0)
      log.warn(
        { tasks: left, first: leftFirst.slice(0, LOGGED_TASKS_MAX), list },
        'some tasks of the original xcron were not migrated: create them again if you still need them',
      );
    if (damage !== null)
      log.error(
        { damage, list },
        'part of the log of the original xcron cannot be read, so tasks may be missing: restore raft.db and snapshots from a backup, write {} into the file that `list` names, and restart the node',
      );
  },
  onMigrationSkipped: (list) =>
    log.info(
      { list },
      'the tasks in raft.db of the original xcron are not migrated, because this node was started here before it could migrate them: if you still need them and have not created them again, write {} into the file that `list` names, and restart the node',
    ),
  onError: (why) =>
    log.error(
      { why },
      'not all tasks of the original xcron could be migrated from its log raft.db: fix the problem that `why` names, and restart the node',
    ),
});
