import assert from 'node:assert/strict';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { type Clock, systemClock } from '../../../src/lib/base/clock.ts';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { rebuildState } from '../../../src/node/recovery/rebuild-state.ts';
import { checkStore } from '../../../src/store/repair/store-check.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { by, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { openSink, type Sink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { isThorough } from '../../support/thorough.ts';

/**
 * In these tests, the disk corrupts one byte while the node is stopped. Whichever byte it is, every task is sent on
 * time. If all copies of one task are corrupt, every other task is still sent.
 */
const DUE_MS = Date.UTC(2027, 0, 1);
const TASKS = 12;

function clockFrom(nowMs: number): Clock {
  const offsetMs = nowMs - systemClock.nowMs();
  return { ...systemClock, nowMs: () => systemClock.nowMs() + offsetMs };
}

describe('startup with one corrupt byte in the state', () => {
  const root = mkdtempSync(join(tmpdir(), 'xcron-damaged-'));
  let sink: Sink;
  let ids: readonly TaskId[] = [];
  /** One directory has its complete log. In the other, the log was compacted after half of the tasks. */
  const directories = { whole: join(root, 'whole'), compacted: join(root, 'compacted') };

  before(async () => {
    sink = await openSink();
    for (const [name, directory] of Object.entries(directories)) {
      const node = await startReadyNode(directory, [], clockFrom(DUE_MS - 3_600_000));
      const created: TaskId[] = [];
      for (let nth = 0; nth < TASKS; nth += 1) {
        if (nth === TASKS / 2 && name === 'compacted') assert.equal(await node.compactLog(), null);
        const callback = { url: `${sink.url}/${name}/${nth}`, method: 'POST', headers: {}, body: `"${nth}"` } as const;
        const named = nth % 3 === 0 ? { name: `Task ${nth}`, tags: ['a'] } : {};
        created.push(
          await createTaskOn(node, { ...named, schedule: nth % 2 === 0 ? '0 0 1 1 *' : String(DUE_MS), callback }),
        );
      }
      await node.stop();
      if (name === 'compacted') ids = created;
    }
  });
  after(async () => {
    await sink.close();
    removeOwn(root);
  });

  const sentOf = (name: string, from: number): ReadonlySet<string> =>
    new Set(
      sink.received
        .slice(from)
        .filter(({ path }) => path.startsWith(`/${name}/`))
        .map(({ path }) => path),
    );

  async function withStartedNode(directory: string, work: (node: SchedulerNode) => Promise<void>): Promise<void> {
    const failures: Error[] = [];
    const node = await startReadyNode(directory, failures, clockFrom(DUE_MS - 300));
    try {
      await work(node);
      assert.deepEqual(failures, []);
    } finally {
      await node.stop();
    }
  }

  const foldersIn = (directory: string): readonly string[] =>
    readdirSync(groupPaths(directory).directory, { withFileTypes: true }).flatMap((found) =>
      found.isDirectory() ? [found.name] : [],
    );

  /** Offsets in the header, and then offsets throughout the file: tables, indexes and free pages. */
  const offsetsFor = (bytes: number): readonly number[] => [
    ...[18, 30, 47, 60, 105],
    ...Array.from({ length: 7 }, (_, nth) => Math.floor((bytes * (nth + 0.6)) / 7)),
  ];

  for (const name of ['whole', 'compacted'] as const)
    randomizedTest(`every task is sent despite a corrupt byte in state.db, with the log ${name}`, async () => {
      const { length } = readFileSync(groupPaths(directories[name]).state);
      // The `properties` check corrupts the offsets that the full tier skips. With a complete log, all corruption is
      // repaired in the same way, so fewer offsets are enough.
      const stride = name === 'compacted' ? 4 : 8;
      for (const offset of offsetsFor(length).filter((_, nth) => (nth % stride === 0) !== isThorough)) {
        const directory = join(root, 'spoiled');
        cpSync(directories[name], directory, { recursive: true });
        const { state } = groupPaths(directory);
        const bytes = readFileSync(state);
        bytes[offset] = (bytes[offset] ?? 0) ^ 0x04;
        writeFileSync(state, bytes);
        const from = sink.received.length;
        await withStartedNode(directory, () =>
          until(
            () => sentOf(name, from).size === TASKS,
            () => `byte ${offset} of ${length}: ${sentOf(name, from).size} of ${TASKS} were sent`,
          ),
        );
        removeOwn(directory);
      }
    });

  test('startup removes the temporary directory of an interrupted repair, and nothing else', async () => {
    const directory = join(root, 'killed');
    cpSync(directories.whole, directory, { recursive: true });
    const { directory: groupDirectory, repairDirPrefix } = groupPaths(directory);
    const own = mkdtempSync(repairDirPrefix);
    writeFileSync(join(own, 'rows-0'), 'a');
    const others = ['mending-by-hand', 'mending-a.b.c.', 'mending', 'notes'];
    for (const name of others) mkdirSync(join(groupDirectory, name));
    symlinkSync(join(groupDirectory, 'notes'), `${repairDirPrefix}abcdef`);
    writeFileSync(join(groupDirectory, 'notes', 'mine'), 'b');
    await withStartedNode(directory, async () => undefined);
    assert.deepEqual([...foldersIn(directory)].toSorted(), others.toSorted());
    assert.ok(existsSync(join(`${repairDirPrefix}abcdef`, 'mine')));
  });

  test('store check finds a corrupt definition, and store rebuild repairs it', async () => {
    const directory = join(root, 'checked');
    cpSync(directories.compacted, directory, { recursive: true });
    const { state } = groupPaths(directory);
    assert.equal(checkStore(directory).kind, 'whole');
    writeFileSync(state, readFileSync(state, 'latin1').replaceAll('/compacted/3"', '/compacted/x"'), 'latin1');
    const report = checkStore(directory);
    assert.ok(report.kind === 'damaged');
    assert.match(JSON.stringify(report.corruptions), new RegExp(`projection-unreadable.*definition ${ids[3]}`));
    assert.equal((await rebuildState(directory)).from, 'snapshot');
    const from = sink.received.length;
    await withStartedNode(directory, () =>
      until(
        () => sentOf('compacted', from).size === TASKS,
        () => `${sentOf('compacted', from).size} were sent`,
      ),
    );
    assert.equal(checkStore(directory).kind, 'whole');
  });

  test('if the state file cannot be opened and one task is corrupt in every stored copy, startup recovers all other tasks', async () => {
    const directory = join(root, 'unreadable');
    cpSync(directories.compacted, directory, { recursive: true });
    const { state, snapshot, lostTasks } = groupPaths(directory);
    for (const file of [state, snapshot])
      writeFileSync(file, readFileSync(file, 'latin1').replaceAll('/compacted/3"', '/compacted/x"'), 'latin1');
    writeFileSync(state, readFileSync(state, 'latin1').replace('SQLite', 'sqlite'), 'latin1');
    const from = sink.received.length;
    await withStartedNode(directory, () =>
      until(
        () => sentOf('compacted', from).size === TASKS - 1,
        () => `${sentOf('compacted', from).size} were sent`,
      ),
    );
    assert.match(readFileSync(lostTasks, 'utf8'), new RegExp(`^${ids[3]} "task 3"\n$`));
  });

  test('rebuild and startup fail without changing any file if the only copy of the state has lost its applied index', async () => {
    const directory = join(root, 'without-entry');
    cpSync(directories.compacted, directory, { recursive: true });
    const { state, snapshot } = groupPaths(directory);
    rmSync(snapshot);
    const bytes = readFileSync(state);
    const pageBytes = bytes.readUInt16BE(16);
    const page = Math.floor(bytes.indexOf('applied_index') / pageBytes);
    assert.ok(page > 0);
    bytes.fill(0, page * pageBytes, (page + 1) * pageBytes);
    writeFileSync(state, bytes);
    await assert.rejects(rebuildState(directory), { name: 'StorageRefused', code: 'damaged' });
    await assert.rejects(startReadyNode(directory, [], clockFrom(DUE_MS - 300)), {
      name: 'StorageRefused',
      code: 'damaged',
    });
    assert.ok(readFileSync(state).equals(bytes));
  });

  test('a task that is corrupt in every copy is dropped with a warning, and all other tasks are sent', async () => {
    const directory = join(root, 'in-every-copy');
    cpSync(directories.compacted, directory, { recursive: true });
    const { state, snapshot, lostTasks } = groupPaths(directory);
    for (const file of [state, snapshot]) {
      const text = readFileSync(file, 'latin1');
      assert.ok(text.includes('/compacted/3"'));
      writeFileSync(file, text.replaceAll('/compacted/3"', '/compacted/x"'), 'latin1');
    }
    const lost = ids[3] as TaskId;
    const from = sink.received.length;
    await withStartedNode(directory, async (node) => {
      await until(
        () => sentOf('compacted', from).size === TASKS - 1,
        () => `${sentOf('compacted', from).size} were sent`,
      );
      const warningsText = (): string => (node.health().warnings ?? []).join();
      assert.ok(node.health().ready);
      assert.match(warningsText(), new RegExp(`${lost}.*task 3.*${lostTasks}`));
      assert.deepEqual(await node.read('task', lost), { ok: true, value: undefined });
      const listed = await node.read('tasks', { filter: {}, after: null, limit: 100 });
      assert.equal(listed.ok && listed.value.length, TASKS - 1);
      // All operations that copy the state still work.
      assert.equal(await node.compactLog(), null);
      assert.ok((await node.backUp()).ok);
      assert.ok((await node.submit({ type: 'PauseTask', taskId: ids[4] as TaskId, version: null }, by)).outcome);
      rmSync(lostTasks);
      assert.equal(warningsText(), '');
    });
    assert.deepEqual(foldersIn(directory), []);
    assert.ok(readFileSync(`${state}.damaged`, 'latin1').includes('/compacted/x"'), 'the corrupt file is kept');
  });
});
