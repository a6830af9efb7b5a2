import { resolve } from 'node:path';
import type { Logger } from 'pino';
import type { Clock } from '../../clock.ts';
import { draftLegacyTask } from '../../http/requests/task-draft.ts';
import type { SchedulerNode } from '../../node/api.ts';
import { hasLegacyData, markLegacyMigrationPending } from '../../node/holds-node.ts';
import type { CallbackRules } from '../../node/sending/callback-guard.ts';
import type { TakingOver, TakingOverEvents } from '../../original/taking-over.ts';
import type { SettingValues } from './settings.ts';

interface TakingOverOriginal {
  readonly node: SchedulerNode;
  readonly clock: Clock;
  readonly log: Logger;
  readonly values: SettingValues;
  readonly rules: CallbackRules;
}

export function expectOriginalIn(directory: string): void {
  try {
    markLegacyMigrationPending(directory);
  } catch {
    // Nothing can be written here. The start of the node, which comes next, says that better.
  }
}

/** Takes over the tasks that wait in the original xcron, if it has left its log in the data directory. */
export async function takeOverOriginal(options: TakingOverOriginal): Promise<TakingOver | null> {
  const { node, clock, log, values, rules } = options;
  const directory = resolve(values.dataDir);
  if (!hasLegacyData(directory)) return null;
  const { takeOver } = await import('../../original/taking-over.ts');
  const defaults = { timezone: values.defaultTimezone };
  const draft = (text: string, format: string) => draftLegacyTask(text, format, defaults, rules);
  return takeOver({ node, directory, clock, draft, events: eventsIn(log) });
}

/** How many tasks are named in the log. The file has more of them. */
const NAMED_MAX = 5;

const eventsIn = (log: Logger): TakingOverEvents => ({
  inUse: (pid) =>
    log.warn(
      { pid },
      'the original xcron still runs on this data directory: its tasks are taken over as soon as it is stopped',
    ),
  takenOver({ created, existing, old, left, leftFirst, damage, list }) {
    log.info(
      { created, existing, older_than_7_days: old },
      'took over the tasks that waited in the original xcron; each has its old id as its key',
    );
    if (left > 0)
      log.warn(
        { tasks: left, first: leftFirst.slice(0, NAMED_MAX), list },
        'some tasks of the original xcron were not taken over: create them again if you still need them',
      );
    if (damage !== null)
      log.error(
        { damage, list },
        'part of the log of the original xcron cannot be read, so tasks may be missing: put back raft.db and snapshots from a copy, write {} into the list, and start again',
      );
  },
  leftAlone: (list) =>
    log.info(
      { list },
      'the tasks in raft.db of the original xcron are left alone, because this node was started here before it could take them over: if you still need them and have not created them again, write {} into the list, and start again',
    ),
  failed: (why) =>
    log.error(
      { why },
      'not all tasks of the original xcron could be taken over from its log raft.db: fix the problem that `why` names, and start again',
    ),
});
