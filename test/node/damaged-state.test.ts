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
import { removeOwn } from '../../ops/scripts/remove-own.mjs';
import { type Clock, systemClock } from '../../src/clock.ts';
import type { SchedulerNode } from '../../src/node/api.ts';
import { rebuildState } from '../../src/node/state/rebuild-state.ts';
import { checkStore } from '../../src/store/repair/store-check.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { isThorough } from '../thorough.ts';
import { until } from '../whole/serving.ts';
import { openSink, type Sink } from '../whole/sink.ts';
import { by, create, nodeOn } from './running-node.ts';

/**
 * A worn disk changes one byte while the node is stopped. Whichever byte it is, every task is sent at its time. If all
 * copies of one task are damaged, every other task is.
 */
const DUE_MS = Date.UTC(2027, 0, 1);
const TASKS = 12;

function clockFrom(nowMs: number): Clock {
  const offsetMs = nowMs - systemClock.nowMs();
  return { ...systemClock, nowMs: () => systemClock.nowMs() + offsetMs };
}

describe('one byte of the state is damaged', () => {
  const root = mkdtempSync(join(tmpdir(), 'xcron-damaged-'));
  let sink: Sink;
  let ids: readonly TaskId[] = [];
  /** One directory has its whole log. In the other, the log was compacted after half of the tasks. */
  const directories = { whole: join(root, 'whole'), compacted: join(root, 'compacted') };

  before(async () => {
    sink = await openSink();
    for (const [name, directory] of Object.entries(directories)) {
      const node = await nodeOn(directory, [], clockFrom(DUE_MS - 3_600_000));
      const made: TaskId[] = [];
      for (let nth = 0; nth < TASKS; nth += 1) {
        if (nth === TASKS / 2 && name === 'compacted') assert.equal(await node.compactLog(), null);
        const callback = { url: `${sink.url}/${name}/${nth}`, method: 'POST', headers: {}, body: `"${nth}"` } as const;
        const named = nth % 3 === 0 ? { name: `Task ${nth}`, tags: ['a'] } : {};
        made.push(await create(node, { ...named, schedule: nth % 2 === 0 ? '0 0 1 1 *' : String(DUE_MS), callback }));
      }
      await node.stop();
      if (name === 'compacted') ids = made;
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

  async function startedOn(directory: string, work: (node: SchedulerNode) => Promise<void>): Promise<void> {
    const failures: Error[] = [];
    const node = await nodeOn(directory, failures, clockFrom(DUE_MS - 300));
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

  /** Bytes of the header, and then some all over the file: tables, indexes and free pages. */
  const places = (bytes: number): readonly number[] => [
    ...[18, 30, 47, 60, 105],
    ...Array.from({ length: 7 }, (_, nth) => Math.floor((bytes * (nth + 0.6)) / 7)),
  ];

  for (const name of ['whole', 'compacted'] as const)
    test(`with the log ${name}: every task is sent`, async () => {
      const { length } = readFileSync(groupPaths(directories[name]).state);
      // `npm run verify` damages each of these places. With a whole log, all damage is repaired in the same way, so fewer places are enough.
      const every = isThorough ? 1 : name === 'compacted' ? 4 : 8;
      for (const place of places(length).filter((_, nth) => nth % every === 0)) {
        const directory = join(root, 'spoiled');
        cpSync(directories[name], directory, { recursive: true });
        const { state } = groupPaths(directory);
        const bytes = readFileSync(state);
        bytes[place] = (bytes[place] ?? 0) ^ 0x04;
        writeFileSync(state, bytes);
        const from = sink.received.length;
        await startedOn(directory, () =>
          until(
            () => sentOf(name, from).size === TASKS,
            () => `byte ${place} of ${length}: ${sentOf(name, from).size} of ${TASKS} were sent`,
          ),
        );
        removeOwn(directory);
      }
    });

  test('what a kill left in the midst of a mend is gone after the next start, and nothing else', async () => {
    const directory = join(root, 'killed');
    cpSync(directories.whole, directory, { recursive: true });
    const { directory: within, repairDirPrefix } = groupPaths(directory);
    const own = mkdtempSync(repairDirPrefix);
    writeFileSync(join(own, 'rows-0'), 'a');
    const others = ['mending-by-hand', 'mending-a.b.c.', 'mending', 'notes'];
    for (const name of others) mkdirSync(join(within, name));
    symlinkSync(join(within, 'notes'), `${repairDirPrefix}abcdef`);
    writeFileSync(join(within, 'notes', 'mine'), 'b');
    await startedOn(directory, async () => undefined);
    assert.deepEqual([...foldersIn(directory)].toSorted(), others.toSorted());
    assert.ok(existsSync(join(`${repairDirPrefix}abcdef`, 'mine')));
  });

  test('found by the check, mended by the command that it leads to', async () => {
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
    await startedOn(directory, () =>
      until(
        () => sentOf('compacted', from).size === TASKS,
        () => `${sentOf('compacted', from).size} were sent`,
      ),
    );
    assert.equal(checkStore(directory).kind, 'whole');
  });

  test('the same task in every copy, and a state that cannot be opened: a start, or a rebuild, brings all others', async () => {
    const directory = join(root, 'unreadable');
    cpSync(directories.compacted, directory, { recursive: true });
    const { state, snapshot, lostTasks } = groupPaths(directory);
    for (const file of [state, snapshot])
      writeFileSync(file, readFileSync(file, 'latin1').replaceAll('/compacted/3"', '/compacted/x"'), 'latin1');
    writeFileSync(state, readFileSync(state, 'latin1').replace('SQLite', 'sqlite'), 'latin1');
    const from = sink.received.length;
    await startedOn(directory, () =>
      until(
        () => sentOf('compacted', from).size === TASKS - 1,
        () => `${sentOf('compacted', from).size} were sent`,
      ),
    );
    assert.match(readFileSync(lostTasks, 'utf8'), new RegExp(`^${ids[3]} "task 3"\n$`));
  });

  test('the only copy does not tell its entry: nothing is put in its place', async () => {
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
    await assert.rejects(nodeOn(directory, [], clockFrom(DUE_MS - 300)), { name: 'StorageRefused', code: 'damaged' });
    assert.ok(readFileSync(state).equals(bytes));
  });

  test('the same task in every copy: all others are sent, and it is named until that was read', async () => {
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
    await startedOn(directory, async (node) => {
      await until(
        () => sentOf('compacted', from).size === TASKS - 1,
        () => `${sentOf('compacted', from).size} were sent`,
      );
      const warned = (): string => (node.health().warnings ?? []).join();
      assert.ok(node.health().ready);
      assert.match(warned(), new RegExp(`${lost}.*task 3.*${lostTasks}`));
      assert.deepEqual(await node.readTask(lost), { ok: true, value: undefined });
      const listed = await node.listTasks({}, null, 100);
      assert.equal(listed.ok && listed.value.length, TASKS - 1);
      // Everything that makes a copy of the state still works.
      assert.equal(await node.compactLog(), null);
      assert.ok((await node.backUp()).ok);
      assert.ok((await node.submit({ type: 'PauseTask', taskId: ids[4] as TaskId, version: null }, by)).outcome);
      rmSync(lostTasks);
      assert.equal(warned(), '');
    });
    assert.deepEqual(foldersIn(directory), []);
    assert.ok(readFileSync(`${state}.damaged`, 'latin1').includes('/compacted/x"'), 'what is left of it stays');
  });
});
