import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { runEmbeddedNode } from '../../src/embedded/run.ts';
import type { LogEntry } from '../../src/embedded/types.ts';
import { createTemporaryDirectory } from '../cli/cli-harness.ts';
import { createTask, tryCreateTask, YEARLY_TASK } from '../harness/client.ts';
import { until } from '../harness/wait.ts';

const POLL_INTERVAL_MS = 5;

/** Starts a node and fails one of its writes with a full disk. Its restarts then fail with `disk.errorCode`. */
async function fillDisk(t: TestContext, errorCode: string) {
  const entries: LogEntry[] = [];
  const failures: Error[] = [];
  const options = {
    dataDir: createTemporaryDirectory(t),
    settings: { insecure_open: true },
    log: (entry: LogEntry) => entries.push(entry),
    onFailed: (error: Error) => failures.push(error),
  };
  const node = await runEmbeddedNode(options, POLL_INTERVAL_MS);
  t.after(node.stop);
  const { taskId } = await createTask(node.url, YEARLY_TASK);

  const disk = { errorCode: errorCode as string | null, failedStarts: 0 };
  const { pragma } = Database.prototype;
  t.mock.method(Database.prototype, 'pragma', function (this: Database.Database, ...args: Parameters<typeof pragma>) {
    // In this thread, only the opening of the log sets this pragma.
    if (disk.errorCode === null || args[0] !== 'fullfsync = ON') return pragma.apply(this, args);
    disk.failedStarts += 1;
    throw new Database.SqliteError('the write failed', disk.errorCode);
  });
  const memory = new Database(':memory:');
  const statements: Database.Statement = Object.getPrototypeOf(memory.prepare('SELECT 1'));
  memory.close();
  t.mock.method(statements, 'run').mock.mockImplementationOnce(() => {
    throw new Database.SqliteError('database or disk is full', 'SQLITE_FULL');
  });
  await tryCreateTask(node.url, YEARLY_TASK).catch(() => undefined);
  const waitUntil = (condition: () => boolean | Promise<boolean>) => until(condition, () => JSON.stringify(entries));
  return { node, options, taskId, disk, failures, waitUntil };
}

const hasTask = (url: string, taskId: string): Promise<boolean> =>
  fetch(`${url}/v1/tasks/${taskId}`).then(
    ({ ok }) => ok,
    () => false,
  );

test('an embedded node whose disk fills again during its restart waits for space', async (t) => {
  const { node, taskId, disk, failures, waitUntil } = await fillDisk(t, 'SQLITE_FULL');
  await waitUntil(() => disk.failedStarts >= 3);
  disk.errorCode = null;
  await waitUntil(() => hasTask(node.url, taskId));
  await createTask(node.url, YEARLY_TASK);
  assert.deepEqual(failures, []);
});

test('stop ends the wait for space, and releases the directory', async (t) => {
  const { node, options, taskId, disk, failures, waitUntil } = await fillDisk(t, 'SQLITE_FULL');
  await waitUntil(() => disk.failedStarts >= 2);
  await node.stop();
  disk.errorCode = null;
  const next = await runEmbeddedNode(options);
  t.after(next.stop);
  assert.ok(await hasTask(next.url, taskId));
  assert.deepEqual(failures, []);
});

test('an embedded node whose restart fails for another reason stops, and calls onFailed once', async (t) => {
  const { node, taskId, disk, failures, waitUntil } = await fillDisk(t, 'SQLITE_IOERR_WRITE');
  await waitUntil(() => failures.length > 0);
  await assert.rejects(node.client.get(taskId), { code: 'node_stopped' });
  await node.stop();
  assert.deepEqual([failures.length, disk.failedStarts], [1, 1]);
  assert.match(String(failures[0]), /the write failed/);
});
