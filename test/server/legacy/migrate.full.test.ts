import assert from 'node:assert/strict';
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { ok, refused } from '../../../src/lib/base/result.ts';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { markLegacyMigrationPending } from '../../../src/node/startup/detect-data-dir.ts';
import { type MigrationReport, startLegacyMigration } from '../../../src/server/legacy/migrate.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTemporaryDirectory } from '../../cli/cli-harness.ts';
import { withNode } from '../../harness/running-node.ts';
import { until } from '../../harness/wait.ts';
import { startHttpTarget } from '../../node/delivery/http/test-servers.ts';
import { draft } from '../../tasks/scenario.ts';
import { writeLegacyLog } from './legacy-log-writer.ts';

const HOUR = 3_600_000;

/** Runs the migration of one directory on a node. Resolves to null if the log was already migrated. */
async function migrate(
  node: Pick<SchedulerNode, 'read' | 'submit'>,
  directory: string,
): Promise<MigrationReport | string | null> {
  let result: MigrationReport | string | null = null;
  const migration = startLegacyMigration({
    node,
    directory,
    clock: systemClock,
    draft: (text, format) => {
      const { url } = JSON.parse(text).callback;
      if (url === 'refused') return refused('not there');
      return ok(draft({ schedule: format, callback: { url, method: 'POST', headers: {}, body: null } }));
    },
    events: {
      onDirectoryInUse: () => assert.fail('no process uses the directory'),
      onMigrated: (report) => {
        result = report;
      },
      onError: (reason) => {
        result = reason;
      },
      onMigrationSkipped: () => {
        result = 'left alone';
      },
    },
  });
  await migration.done;
  return result;
}

const countsOf = (result: MigrationReport | string | null) =>
  result === null || typeof result === 'string' ? result : [result.created, result.existing, result.left];

/** Creates a directory that the original xcron has used, and in which a node is now starting. */
function createLegacyDirectory(directory: string, tasks: Parameters<typeof writeLegacyLog>[1]): string {
  const path = writeLegacyLog(directory, tasks);
  markLegacyMigrationPending(directory);
  return path;
}

const resetReport = (directory: string): void => writeFileSync(join(directory, 'taken-over.json'), '{}');

function createCopies(t: TestContext, tasks: Parameters<typeof writeLegacyLog>[1]): readonly string[] {
  const directories = [1, 2, 3].map(() => createTemporaryDirectory(t));
  for (const directory of directories) createLegacyDirectory(directory, tasks);
  return directories;
}

test('migrating three copies of one legacy log creates each task once and fires an overdue task once', async (t) => {
  const target = await startHttpTarget(t);
  const now = Date.now();
  const tasks = [
    { id: '11', dueAt: now + HOUR },
    { id: '12', dueAt: now - HOUR, url: target.url },
    { id: '13', dueAt: now - HOUR, state: 3 },
    { id: '14', dueAt: now - HOUR, state: 2 },
    { id: '15', dueAt: now + HOUR, url: 'refused' },
    { id: '16', dueAt: now - 30 * 24 * HOUR },
  ];
  const [first = '', ...others] = createCopies(t, tasks);
  await withNode(async (node) => {
    const result = await Promise.all([first, others[0] ?? ''].map((directory) => migrate(node, directory)));
    assert.deepEqual(
      result.map((one) =>
        typeof one === 'object' && one !== null ? [one.created + one.existing, one.left, one.old] : one,
      ),
      [
        [2, 2, 1],
        [2, 2, 1],
      ],
    );
    assert.equal(
      result.reduce((sum, one) => sum + (typeof one === 'object' ? (one?.created ?? 0) : 0), 0),
      2,
    );
    await until(
      () => target.received.length === 1,
      () => `${target.received.length} calls`,
    );
    const waiting = await node.read('task', { key: '11' });
    assert.ok(waiting.ok && waiting.value?.nextAtMs === Math.floor((now + HOUR) / 1_000) * 1_000);
    // A task that was cancelled since is not recreated, and one that has fired does not fire again.
    await node.submit({ type: 'CancelTask', taskId: waiting.value.taskId, version: null }, { by: 'test' });
    const third = others[1] ?? '';
    // A node that migrates concurrently does not see the task yet.
    const read: SchedulerNode['read'] = async () => ok(undefined);
    assert.deepEqual(countsOf(await migrate({ read, submit: node.submit.bind(node) }, third)), [0, 2, 2]);
    resetReport(third);
    // After a day, the idempotency keys have expired.
    const submit: SchedulerNode['submit'] = (command, requestContext) =>
      node.submit(command.type === 'CreateTask' ? { ...command, idempotency: null } : command, requestContext);
    assert.deepEqual(countsOf(await migrate({ read: node.read, submit }, third)), [0, 2, 2]);
    assert.equal(await migrate(node, first), null);
    assert.equal(target.received.length, 1);
  });
});

test('tasks that the original xcron created after a migration are migrated at the next start', async (t) => {
  const directory = createTemporaryDirectory(t);
  const task = { id: '21', dueAt: Date.now() + HOUR };
  createLegacyDirectory(directory, [task]);
  await withNode(async (node) => {
    assert.deepEqual(countsOf(await migrate(node, directory)), [1, 0, 0]);
    writeLegacyLog(directory, [task, ...Array.from({ length: 40 }, (_, at) => ({ ...task, id: `${30 + at}` }))]);
    assert.deepEqual(countsOf(await migrate(node, directory)), [40, 1, 0]);
  });
});

test('the legacy migration reports a corrupt legacy log, and does not read it again unless the user requests it', async (t) => {
  const directory = createTemporaryDirectory(t);
  const dueAt = Date.now() + HOUR;
  const path = createLegacyDirectory(
    directory,
    Array.from({ length: 40 }, (_, at) => ({ id: `${30 + at}`, dueAt })),
  );
  await withNode(async (node) => {
    const intact = await migrate(node, directory);
    assert.deepEqual(countsOf(intact), [40, 0, 0]);
    resetReport(directory);
    truncateSync(path, 5_000);
    const result = await migrate(node, directory);
    assert.ok(typeof result === 'object' && result !== null && result.damage !== null);
    // Otherwise a later start would recreate tasks that were cancelled long ago.
    assert.equal(await migrate(node, directory), null);
    resetReport(directory);
    truncateSync(path, 50);
    assert.match(String(await migrate(node, directory)), /no valid BoltDB header/);
  });
});

test('the migration retries until the node has a leader', async (t) => {
  const directory = createTemporaryDirectory(t);
  createLegacyDirectory(directory, [{ id: '41', dueAt: Date.now() + HOUR }]);
  await withNode(async (node) => {
    let submitCount = 0;
    const submit: SchedulerNode['submit'] = async (command, by) => {
      submitCount += 1;
      if (submitCount === 1) return { outcome: 'unavailable', reason: 'no_leader', retryAfterMs: 1 };
      const outcome = await node.submit(command, by);
      return submitCount === 2 ? { outcome: 'unknown', taskId: null } : outcome;
    };
    assert.deepEqual(countsOf(await migrate({ read: node.read, submit }, directory)), [0, 1, 0]);
  });
});

test('a repeated migration counts an already migrated task as existing, not as skipped', async (t) => {
  const directory = createTemporaryDirectory(t);
  const target = await startHttpTarget(t);
  const dueAt = Date.now() - HOUR;
  createLegacyDirectory(directory, [{ id: '51', dueAt, url: target.url }]);
  await withNode(async (node) => {
    assert.deepEqual(countsOf(await migrate(node, directory)), [1, 0, 0]);
    // The original xcron was started again, so its log shows that it was running after the task's due time.
    writeLegacyLog(directory, [
      { id: '51', dueAt, url: target.url },
      { id: '52', dueAt, createdAt: Date.now(), state: 3 },
    ]);
    resetReport(directory);
    assert.deepEqual(countsOf(await migrate(node, directory)), [0, 1, 0]);
  });
});

test('a node that was created before the migration feature existed migrates legacy tasks only on request', async (t) => {
  const directory = createTemporaryDirectory(t);
  writeLegacyLog(directory, [{ id: '61', dueAt: Date.now() + HOUR }]);
  mkdirSync(groupPaths(directory).directory, { recursive: true });
  writeFileSync(groupPaths(directory).log, '');
  markLegacyMigrationPending(directory);
  await withNode(async (node) => {
    assert.equal(await migrate(node, directory), 'left alone');
    resetReport(directory);
    assert.deepEqual(countsOf(await migrate(node, directory)), [1, 0, 0]);
  });
});
