import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pino } from 'pino';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { SettingValues } from '../../../src/server/config/settings.ts';
import { createScheduledBackups } from '../../../src/server/scheduled-backups.ts';
import { forceNewCluster } from '../../../src/store/repair/force-new-cluster.ts';
import { NOTIFICATION_TAG } from '../../../src/tasks/notifications/notification-tag.ts';
import { createTemporaryDirectory, runCliInProcess } from '../../cli/cli-harness.ts';
import { createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { until } from '../../harness/wait.ts';

function createInstallation(t: TestContext) {
  const directory = createTemporaryDirectory(t);
  const at = (name: string): string => join(directory, name);
  const values = { backupTo: at('backups'), backupInterval: 3_600_000, backupKeep: 1 } as SettingValues;
  /** Runs a node until it has attempted one scheduled backup. Returns the log of that attempt. */
  async function backUp(name: string, prepare?: (node: SchedulerNode) => Promise<unknown>): Promise<string> {
    let log = '';
    const node = await startReadyNode(at(name));
    const settings = { ...values, dataDir: at(name) };
    const scheduler = createScheduledBackups(node, settings, {}, pino({}, { write: (line) => (log += line) }));
    try {
      await prepare?.(node);
      scheduler?.start();
      await until(
        () => log !== '',
        () => 'no backup was attempted',
      );
      return log;
    } finally {
      await scheduler?.stop();
      await node.stop();
    }
  }
  const restore = (source: string, name: string) =>
    runCliInProcess(['store', 'restore', at(source), '--data-dir', at(name)]);
  const listBackups = () =>
    readdirSync(at('backups'))
      .sort()
      .map((name) => join('backups', name));
  return { at, backUp, restore, listBackups };
}

const createTask = (node: SchedulerNode) => createTaskOn(node, {});

test('a replacement node backs up no notifications, and its other backups make a restore ask', async (t) => {
  const { backUp, restore, listBackups } = createInstallation(t);
  await backUp('lost', createTask);
  const log = await backUp('replacement', (node) => createTaskOn(node, { tags: [NOTIFICATION_TAG] }));
  assert.match(log, /this cluster has no tasks/);
  assert.match(await backUp('replacement', createTask), /was stored/);
  const [lost = '', replacement = ''] = listBackups();
  const { code, err } = await restore('backups', 'restored');
  assert.equal(code, 1);
  assert.ok(err.includes(lost) && err.includes(replacement), err);
  assert.equal((await restore(lost, 'restored')).code, 0);
});

test('a restore asks for the backup if the newest is from a copy that ran beside its original', async (t) => {
  const { at, backUp, restore, listBackups } = createInstallation(t);
  await backUp('production', createTask);
  await restore('backups', 'drill');
  rmSync(at(listBackups()[0] ?? ''));
  await backUp('production');
  await backUp('drill');
  const [production = '', drill = ''] = listBackups();
  const { code, out, err } = await restore('backups', 'restored');
  assert.deepEqual([code, out.includes(production), /the test of a restore/.test(err)], [1, true, true], out + err);
  assert.equal((await restore(drill, 'restored')).code, 0);
});

test('restores, a quorum-loss recovery and a rescue continue a lineage', async (t) => {
  const { at, backUp, restore, listBackups } = createInstallation(t);
  await backUp('first', createTask);
  await restore('backups', 'second');
  await backUp('second');
  await restore('backups', 'third');
  assert.ok(forceNewCluster(at('third'), true).ok);
  await backUp('third');
  await runCliInProcess(['store', 'rescue', at('rescued'), '--backup', at(listBackups()[2] ?? '')]);
  await restore('rescued', 'fourth');
  await backUp('fourth');
  const { code, out, err } = await restore('backups', 'fifth');
  assert.equal(code, 0, err);
  assert.ok(out.includes(`Restoring the newest backup: ${at(listBackups()[3] ?? '')}`), out);
});
