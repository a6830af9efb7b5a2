import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { type RescueReport, rescueStore } from '../../../../src/node/recovery/salvage/rescue-command.ts';
import type { Configuration } from '../../../../src/raft/types.ts';
import { openDataDirectory } from '../../../../src/store/data-directory.ts';
import { StorageRefused } from '../../../../src/store/log/log-store.ts';
import { restoreStore } from '../../../../src/store/repair/store-restore.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import type { Task } from '../../../../src/tasks/task.ts';
import { encodeTaskKeyRowKey } from '../../../../src/tasks/task-key.ts';
import { logEntry } from '../../../contract/log-store.ts';
import { replayEntries } from '../../../contract/projection.ts';
import { removeDirectory, temporaryDirectory, testNode } from '../../../store/log-directory.ts';
import { readSnapshotEntities } from '../../../store/snapshot-entities.ts';
import { openSnapshotNode } from '../../../store/snapshot-node.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';

const NOW_MS = Date.UTC(2027, 0, 2);
const TASKS = 60;

/** A history of tasks that were fired, paused or cancelled. Some bodies are longer than an SQLite page. */
function history(): Scenario {
  const given = new Scenario();
  for (let number = 0; number < TASKS; number += 1) {
    const body = JSON.stringify('x'.repeat(number % 10 === 0 ? 9_000 : 40));
    const callback = { url: 'http://127.0.0.1:9000/', method: 'POST', headers: {}, body } as const;
    const tags = number % 2 === 0 ? ['even'] : [];
    given.create({ key: `k${number}`, name: `Task ${number}`, schedule: '* * * * * *', tags, callback });
    given.after(1_000);
    if (number % 3 !== 0) given.claim();
    if (number % 3 === 1) given.outcome(1, responseOutcome(200));
    if (number % 7 === 2) given.when({ type: 'PauseTask', version: null });
    if (number % 7 === 3) given.when({ type: 'CancelTask', version: null });
  }
  return given;
}

describe('xcron store rescue', () => {
  const stored = history();
  const { entries, state } = stored;
  let root: string;
  let directory: string;
  let paths: ReturnType<typeof groupPaths>;
  beforeEach(() => {
    root = temporaryDirectory();
    directory = join(root, 'data');
    paths = groupPaths(directory);
  });
  afterEach(() => removeDirectory(root));

  /** Creates a store whose state has applied most of the log. A compacted log starts in the middle. */
  async function makeStore(compacted: boolean, { entries } = stored): Promise<void> {
    const node = await openSnapshotNode(directory);
    const { instance } = node.directory.identity;
    const configuration: Configuration = { members: [{ nodeId: testNode, instance, kind: 'voter' }] };
    const written = entries.map((content, at) => logEntry(at + 1, 1, JSON.stringify(content)));
    for (const one of written) node.log.persist({ hardState: { term: 1, votedFor: null }, entries: [one] });
    node.projection.attachLog(node.log);
    const middle = Math.floor(entries.length / 2);
    await replayEntries(node.projection, entries.slice(0, middle));
    if (compacted) {
      await node.projection.copyTo(paths.snapshot);
      while (node.log.compact(middle, configuration, 1_000));
    }
    await replayEntries(node.projection, entries.slice(0, -9));
    await node.projection.flush();
    await node.close();
  }

  let rescues = 0;
  async function rescue(from = directory): Promise<RescueReport & { readonly file: string }> {
    rescues += 1;
    const file = join(root, `saved-${rescues}`);
    const done = await rescueStore(from, file, NOW_MS, () => undefined);
    assert.ok(done.ok, JSON.stringify(done));
    return { ...done.value, file };
  }
  /** Returns the salvaged tasks, and asserts that each still has its key. */
  function tasksIn(file: string): Map<string, Task> {
    const saved = [...readSnapshotEntities(file)];
    const holders = new Map(saved.flatMap(({ keys }) => keys.map(({ key, taskId }) => [key, taskId] as const)));
    const tasks = saved.flatMap((batch) => batch.tasks);
    for (const { taskId, definition } of tasks)
      assert.equal(holders.get(encodeTaskKeyRowKey(definition.key ?? '')), taskId, definition.key);
    return new Map(tasks.map((task) => [task.taskId, task] as const));
  }

  test('if only a partly destroyed state file remains, rescue saves the intact tasks and lists the others', async () => {
    await makeStore(false);
    for (const file of [
      paths.log,
      paths.wal,
      paths.guard,
      ...['', '.copy'].map((end) => join(directory, `identity${end}`)),
    ])
      rmSync(file, { force: true });
    const bytes = readFileSync(paths.state);
    // Corrupts the header, the schema and part of the data.
    bytes.fill(0, 0, 4096);
    bytes.fill(0xff, Math.floor(bytes.length / 2), Math.floor(bytes.length * 0.7));
    writeFileSync(paths.state, bytes);
    const { file, tasks, missing, lostEntries } = await rescue();
    const found = tasksIn(file);
    assert.ok(tasks > 0 && missing.length > 0, `${tasks} saved, ${missing.length} missing`);
    assert.equal(found.size, tasks);
    assert.deepEqual(lostEntries, [{ from: entries.length - 8, through: null }]);
    for (const { taskId, definition } of found.values()) assert.deepEqual(definition, state.task(taskId)?.definition);
    assert.deepEqual(
      missing.filter(({ taskId }) => found.has(taskId) || state.task(taskId) === undefined),
      [],
    );
    assert.ok(missing.some(({ name }) => name?.startsWith('task ')));
    const restored = await restoreStore(file, join(root, 'restored'), testNode);
    assert.ok(restored.ok, JSON.stringify(restored));
  });

  test('without a log, rescue uses the earlier snapshot to recover tasks that are missing from a corrupt state', async () => {
    await makeStore(true);
    for (const file of [paths.log, paths.wal]) rmSync(file, { force: true });
    const bytes = readFileSync(paths.state);
    const page = Math.floor(bytes.indexOf('"name":"Task 5"') / 4096) * 4096;
    writeFileSync(paths.state, bytes.fill(0, page, page + 4096));
    const { file, missing, doubtful, lostEntries } = await rescue();
    const created = entries.slice(0, -9).filter(({ pairs }) => pairs[0]?.events[0]?.type === 'TaskCreated');
    assert.deepEqual([tasksIn(file).size, missing, doubtful], [created.length, [], []]);
    assert.deepEqual(lostEntries, [{ from: entries.length - 8, through: entries.length }]);
  });

  test('rescue saves all tasks when the state has lost its applied index and the log is compacted', async () => {
    await makeStore(true);
    rmSync(paths.snapshot);
    const bytes = readFileSync(paths.state);
    const page = Math.floor(bytes.indexOf('applied_index') / 4096) * 4096;
    assert.ok(page > 0);
    writeFileSync(paths.state, bytes.fill(0, page, page + 4096));
    rmSync(`${paths.state}-wal`, { force: true });
    const { file, missing } = await rescue();
    const found = tasksIn(file);
    assert.deepEqual([found.size, missing], [TASKS, []]);
    for (const { taskId, definition } of found.values()) assert.deepEqual(definition, state.task(taskId)?.definition);
  });

  test('without a state, rescue saves the tasks created after a corrupt log entry', async () => {
    await makeStore(false);
    rmSync(paths.state);
    const bytes = readFileSync(paths.log);
    const name = bytes.indexOf('Task 30');
    assert.ok(name > 0);
    bytes.write('Tusk 30', name);
    writeFileSync(paths.log, bytes);
    const { file, missing, doubtful, lostEntries } = await rescue();
    const found = tasksIn(file);
    assert.deepEqual([found.size, missing, lostEntries.length], [TASKS, [], 1]);
    assert.deepEqual(
      doubtful.map((task) => task.name),
      ['Tusk 30'],
    );
    assert.equal(found.get(doubtful[0]?.taskId ?? '')?.state, 'paused');
  });

  test('a manual task has no due time after a backup or a salvage, even if it once had times', async () => {
    const given = new Scenario().create({ key: 'was-timed' }).after(60_000);
    given.claim();
    given.outcome(1, responseOutcome(200));
    given.when({ type: 'UpdateTask', version: null, changes: { schedule: '@manual' } });
    for (let number = 0; number < 20; number += 1)
      given.create({ key: `k${number}`, name: `Task ${number}`, schedule: '@manual' });
    await makeStore(false, given);
    const assertManual = ({ file }: { readonly file: string }): void =>
      assert.deepEqual(
        [...tasksIn(file).values()].map(({ nextAtMs, finishedAtMs }) => [nextAtMs, finishedAtMs]),
        Array(21).fill([null, null]),
      );
    const backup = await rescue();
    assertManual(await rescue(backup.file));
    assert.ok((await restoreStore(backup.file, join(root, 'restored'), testNode)).ok);
    assertManual(await rescue(join(root, 'restored')));

    const bytes = readFileSync(paths.log);
    bytes.write('Tusk 15', bytes.indexOf('Task 15'));
    writeFileSync(paths.log, bytes);
    writeFileSync(paths.state, readFileSync(paths.state).fill(0, 0, 4096));
    assertManual(await rescue());

    for (const file of [paths.log, paths.wal]) rmSync(file, { force: true });
    writeFileSync(paths.state, readFileSync(paths.state, 'latin1').replaceAll('Task 5', 'Tusk 5'), 'latin1');
    const tasks = [...tasksIn((await rescue()).file).values()];
    assert.equal(tasks.find(({ definition }) => definition.key === 'was-timed')?.nextAtMs, null);
  });

  /** Zeroes the page that contains the text. */
  function zeroPage(file: string, text: string): void {
    const bytes = readFileSync(file);
    const page = Math.floor(bytes.indexOf(text) / 4096) * 4096;
    assert.ok(page > 0);
    writeFileSync(file, bytes.fill(0, page, page + 4096));
  }

  test('if state.db and the snapshot are both empty, store rescue reports all entries before the start of the log as lost', async () => {
    await makeStore(true);
    for (const file of [paths.state, paths.snapshot]) writeFileSync(file, '');
    const { tasks, lostEntries, hasSettings } = await rescue();
    assert.deepEqual([lostEntries, hasSettings], [[{ from: 1, through: Math.floor(entries.length / 2) }], false]);
    assert.ok(tasks > 0 && tasks < TASKS, String(tasks));
  });

  test('rescue of a truncated backup reports the number of missing tasks, or that it is unknown', async () => {
    await makeStore(false);
    const intact = await rescue();
    const bytes = readFileSync(intact.file);
    for (const kept of [0.5, 0.1]) {
      writeFileSync(join(root, 'cut'), bytes.subarray(0, bytes.length * kept));
      const { tasks, missingAtMost } = await rescue(join(root, 'cut'));
      assert.equal(tasks + (missingAtMost ?? TASKS - tasks), TASKS);
    }
  });

  let lostTaskNumber = 20;
  /** Zeroes a log page so that the next entry, which creates a task, cannot be verified against the checksum chain. */
  async function findEntryAfterLostPage(): Promise<{ readonly bytes: Buffer; readonly at: number }> {
    await makeStore(false);
    rmSync(paths.state);
    const log = readFileSync(paths.log);
    for (; lostTaskNumber < TASKS; lostTaskNumber += 1) {
      writeFileSync(paths.log, log);
      zeroPage(paths.log, `"Task ${lostTaskNumber}"`);
      const { doubtful } = await rescue();
      const first = doubtful.find(({ doubt }) => doubt === 'creation');
      const bytes = readFileSync(paths.log);
      if (first !== undefined) return { bytes, at: bytes.indexOf(`"name":"${first.name}"`) };
    }
    return assert.fail('behind each page, the first entry creates no task');
  }

  test('store rescue pauses and flags a task whose creating log entry cannot be verified because an earlier page is lost', async () => {
    const { bytes, at } = await findEntryAfterLostPage();
    bytes.write(':9001', bytes.indexOf(':9000', at));
    writeFileSync(paths.log, bytes);
    const { file, doubtful } = await rescue();
    const changed = [...tasksIn(file).values()].filter(({ definition }) => definition.callback.url.includes(':9001'));
    assert.deepEqual(
      changed.map(({ state }) => state),
      ['paused'],
    );
    assert.ok(doubtful.some(({ taskId, doubt }) => taskId === changed[0]?.taskId && doubt === 'creation'));
  });

  for (const [what, from, to] of [
    ['a quotation mark', '"name":"', '"name"; '],
    ['the name of a field', '"schedule"', '"schedula"'],
    ['a policy', '"delivery":"at_least_once"', '"delivery":"at_lea3t_once"'],
  ] as const)
    test(`rescue saves the other tasks when ${what} is corrupt in an unverifiable entry`, async () => {
      const { bytes, at } = await findEntryAfterLostPage();
      const offset = bytes.indexOf(from, at);
      assert.ok(offset >= at && offset < at + 1_000);
      bytes.write(to, offset);
      writeFileSync(paths.log, bytes);
      const { tasks, missing, doubtful, lostEntries } = await rescue();
      assert.ok(tasks > TASKS / 2, String(tasks));
      assert.ok(lostEntries.length > 0);
      if (what === 'a policy') assert.ok(doubtful.some(({ wrong }) => wrong.join() === 'delivery'));
      else assert.ok(missing.length > 0);
    });

  test('rescue does not write into the data directory or overwrite files', async () => {
    await makeStore(true);
    truncateSync(paths.state, 5_000);
    const names = (): readonly string[] => readdirSync(directory, { recursive: true, encoding: 'utf8' }).toSorted();
    const before = names();
    const { file } = await rescue();
    assert.deepEqual(names(), before);
    const rescueError = async (target: string, from = directory): Promise<string> => {
      const done = await rescueStore(from, target, NOW_MS, () => undefined);
      return done.ok ? 'done' : done.error;
    };
    assert.match(await rescueError(file), /does not overwrite files/);
    assert.match(await rescueError(join(directory, 'backups')), /outside it/);
    assert.match(await rescueError(join(root, 'new'), join(root, 'none')), /does not exist/);
    mkdirSync(join(root, 'empty'));
    assert.match(await rescueError(join(root, 'new'), join(root, 'empty')), /no recoverable task was found/);
    const opened = openDataDirectory(directory, testNode);
    const isLocked = (error: unknown): boolean => error instanceof StorageRefused && error.code === 'locked';
    await assert.rejects(rescueError(join(root, 'new')), isLocked);
    opened.close();
    assert.equal(existsSync(join(root, 'new')), false);
  });
});
