import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { crc32 } from 'node:zlib';
import Database from 'better-sqlite3';
import { inspectLog } from '../../../src/store/log/log-inspection.ts';
import { recomputeStateHash } from '../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { by, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { draft } from '../../tasks/scenario.ts';
import { CLI_ENTRY, createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

const TASKS = 20;
const BODY_CHARS = 30_000;

const defrag = (directory: string, ...flags: readonly string[]) =>
  runCliInProcess(['store', 'defrag', '--data-dir', directory, ...flags]);

/** Creates the directory of a stopped node, whose tasks have large bodies. */
async function createStore(t: TestContext) {
  const directory = join(createTemporaryDirectory(t), 'data');
  const node = await startReadyNode(directory);
  const callback = { ...draft().callback, body: JSON.stringify('x'.repeat(BODY_CHARS)) };
  const taskIds: TaskId[] = [];
  for (let number = 0; number < TASKS; number += 1)
    taskIds.push(
      await createTaskOn(node, { name: `task ${number}`, key: `k${number}`, schedule: NEVER_DUE, callback }),
    );
  await node.stop();
  return { directory, taskIds, state: groupPaths(directory).state };
}

/** Returns the checksums of the state, the log and their neighbors. Each offline command rewrites the identity file. */
function checksumStore(directory: string): Readonly<Record<string, number>> {
  const folder = groupPaths(directory).directory;
  return Object.fromEntries(readdirSync(folder).map((name) => [name, crc32(readFileSync(join(folder, name)))]));
}

describe('xcron store defrag', () => {
  test('shrinks the state after deletions and keeps its hash, and the node starts with all tasks', async (t) => {
    const { directory, taskIds, state } = await createStore(t);
    const node = await startReadyNode(directory);
    const changes = { callback: draft().callback };
    for (const taskId of taskIds)
      assert.equal(
        (await node.submit({ type: 'UpdateTask', taskId, version: null, changes }, by)).outcome,
        'committed',
      );
    await node.stop();
    const bytes = statSync(state).size;
    const verification = await recomputeStateHash(state);
    chmodSync(state, 0o640);

    const { code, out, err } = await defrag(directory);
    assert.equal(code, 0, err);
    assert.equal(statSync(state).mode & 0o777, 0o640);
    assert.match(out, /^state\.db had 0\.\d MB, and now has 0\.2 MB\./);
    assert.ok(statSync(state).size < bytes / 2, `${bytes} bytes became ${statSync(state).size}`);
    assert.deepEqual(await recomputeStateHash(state), { ...verification, isIntact: true });

    const failures: Error[] = [];
    const restarted = await startReadyNode(directory, failures);
    const added = await createTaskOn(restarted, { schedule: NEVER_DUE });
    const tasks = await restarted.read(
      'tasks',
      { filter: {}, after: null, limit: TASKS + 2 },
      { consistency: 'stale' },
    );
    await restarted.stop();
    assert.deepEqual(tasks.ok && tasks.value.map(({ taskId }) => taskId), [...taskIds, added]);
    assert.deepEqual(failures, []);
    assert.match((await runCliInProcess(['verify-state', '--data-dir', directory])).out, /: identical\./);
  });

  test('advises to repeat the command if the runs of an older version are not converted yet', async (t) => {
    const { directory } = await createStore(t);
    assert.doesNotMatch((await defrag(directory)).out, /not converted yet/);
    const older = join(directory, 'older');
    mkdirSync(older);
    execFileSync('tar', [
      '-xzf',
      join(import.meta.dirname, '../../fixtures/data-directories/entries-9.tgz'),
      '-C',
      older,
    ]);
    assert.match((await defrag(older)).out, /not converted yet.*xcron_runs_conversion_pending/);
  });

  test('replaces the partial copy that an interrupted run has left', async (t) => {
    const { directory, state } = await createStore(t);
    const verification = await recomputeStateHash(state);
    writeFileSync(`${state}.new`, readFileSync(state).subarray(0, 10_000));
    const { code, err } = await defrag(directory);
    assert.equal(code, 0, err);
    assert.equal(existsSync(`${state}.new`), false);
    assert.deepEqual(await recomputeStateHash(state), verification);
  });

  test('refuses the directory of a running node', async (t) => {
    const { directory, state } = await createStore(t);
    const node = await startReadyNode(directory);
    try {
      const { ino } = statSync(state);
      const { code, err } = await defrag(directory);
      assert.equal(code, 74);
      assert.match(err, /is in use by another xcron process/);
      assert.match((await defrag(directory, '--disk-full')).err, /is in use by another xcron process/);
      assert.deepEqual([statSync(state).ino, existsSync(`${state}.new`)], [ino, false]);
      await createTaskOn(node, { schedule: NEVER_DUE });
    } finally {
      await node.stop();
    }
  });

  test('refuses a missing directory, an empty directory and an empty state file, and creates nothing', async (t) => {
    const root = createTemporaryDirectory(t);
    mkdirSync(join(root, 'empty'));
    const { directory, state } = await createStore(t);
    writeFileSync(state, '');
    const files = checksumStore(directory);
    for (const path of [join(root, 'missing'), join(root, 'empty'), directory]) {
      const { code, err } = await defrag(path);
      const message = `${path} contains no state: give the node's data directory, which contains group-0, with --data-dir`;
      assert.deepEqual([code, err], [1, `xcron: nothing was changed: ${message}`]);
    }
    assert.deepEqual(readdirSync(root, { recursive: true }), ['empty']);
    assert.deepEqual(checksumStore(directory), files);
  });

  for (const [part, corrupt, cause] of [
    ['row', (text: string) => text.replaceAll('"task 7"', '"tusk 7"'), /is corrupt: definition \d+/],
    ['header', (text: string) => text.replace('SQLite', 'SQLate'), /is corrupt: file is not a database/],
  ] as const)
    test(`refuses a state with a corrupt ${part}, and leaves it unchanged`, async (t) => {
      const { directory, state } = await createStore(t);
      writeFileSync(state, corrupt(readFileSync(state, 'latin1')), 'latin1');
      const files = checksumStore(directory);
      const { code, err } = await defrag(directory);
      assert.equal(code, 74);
      assert.match(err, cause);
      assert.match(err, /xcron store rebuild --data-dir/);
      assert.deepEqual(checksumStore(directory), files);
    });

  test('reports the space that it needs if the copy does not fit', async (t) => {
    const { directory } = await createStore(t);
    const files = checksumStore(directory);
    const command = [process.execPath, CLI_ENTRY, 'store', 'defrag', '--data-dir', directory];
    const limited = ['-c', 'ulimit -f 128 && exec "$@"', 'sh', ...command];
    const { status, stderr } = spawnSync('sh', limited, { encoding: 'utf8', env: { PATH: process.env.PATH } });
    assert.equal(status, 1, stderr);
    assert.match(
      stderr,
      /nothing was changed: cannot write \S+state\.db\.new: .* needs up to 1 MB of free disk space\. To make room, add --disk-full\n$/,
    );
    assert.deepEqual(checksumStore(directory), files);
  });
});

describe('xcron store defrag --disk-full', () => {
  /** Creates a store with a snapshot, and with one more task that is in the log but not yet in the state. */
  async function createLaggingStore(t: TestContext) {
    const { directory, taskIds, state } = await createStore(t);
    const paths = groupPaths(directory);
    const backup = await runCliInProcess(['store', 'backup', paths.snapshot, '--data-dir', directory]);
    assert.equal(backup.code, 0, backup.err);
    const olderState = readFileSync(state);
    const node = await startReadyNode(directory);
    taskIds.push(await createTaskOn(node, { name: 'unapplied', schedule: NEVER_DUE }));
    await node.stop();
    const newerState = join(directory, 'newer.db');
    copyFileSync(state, newerState);
    writeFileSync(state, olderState);
    return { directory, taskIds, paths, newerState };
  }

  test('deletes the snapshot and the applied entries, and keeps the vote and the other entries', async (t) => {
    const { directory, taskIds, paths } = await createLaggingStore(t);
    const before = inspectLog(directory);
    for (const round of ['first', 'repeated']) {
      const { code, err } = await defrag(directory, '--disk-full');
      assert.equal(code, 0, `${round}: ${err}`);
    }
    assert.equal(existsSync(paths.snapshot), false);
    assert.ok(statSync(paths.log).size < BODY_CHARS);
    const after = inspectLog(directory);
    assert.ok(before.kind === 'whole' && after.kind === 'whole');
    assert.deepEqual([after.hardState, after.tail.checksum], [before.hardState, before.tail.checksum]);

    const node = await startReadyNode(directory);
    const tasks = await node.read('tasks', { filter: {}, after: null, limit: TASKS + 2 }, { consistency: 'stale' });
    await node.stop();
    assert.deepEqual(tasks.ok && tasks.value.map(({ taskId }) => taskId), taskIds);
  });

  test('names the missing space if the disk fills while the old log is being read', async (t) => {
    const { directory } = await createLaggingStore(t);
    const database = new Database(':memory:');
    const statement = Object.getPrototypeOf(database.prepare('SELECT 1'));
    database.close();
    const { run } = statement;
    t.mock.method(statement, 'run', function (this: Database.Statement, ...values: unknown[]) {
      if (this.source.includes('INTO entries')) throw new Database.SqliteError('disk is full', 'SQLITE_FULL');
      return run.apply(this, values);
    });
    const { code, err } = await defrag(directory, '--disk-full');
    assert.equal(code, 74, err);
    assert.match(err, /Move or delete 2 MB of other files/);
  });

  type LaggingStore = Awaited<ReturnType<typeof createLaggingStore>>;
  const corrupt = (file: string, text: string): void =>
    writeFileSync(file, readFileSync(file, 'latin1').replaceAll(text, text.toUpperCase()), 'latin1');
  const faults: readonly (readonly [string, (store: LaggingStore) => void, RegExp])[] = [
    ['the state is corrupt', ({ paths }) => corrupt(paths.state, 'task 7'), /is corrupt: definition/],
    ['the log is corrupt', ({ paths }) => corrupt(paths.log, 'unapplied'), /checksum/],
    ['the snapshot is newer', ({ paths, newerState }) => copyFileSync(newerState, paths.snapshot), /older than snap/],
  ];
  for (const [fault, arrange, cause] of faults)
    test(`deletes no copy if ${fault}`, async (t) => {
      const store = await createLaggingStore(t);
      arrange(store);
      const { state, snapshot, log } = store.paths;
      const checksumCopies = () => [state, snapshot, log].map((file) => crc32(readFileSync(file)));
      const before = checksumCopies();
      const { code, err } = await defrag(store.directory, '--disk-full');
      assert.equal(code, 74);
      assert.match(err, cause);
      assert.deepEqual(checksumCopies(), before);
    });
});
