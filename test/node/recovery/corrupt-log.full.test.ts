import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { checkStore } from '../../../src/store/repair/store-check.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { collectFailures } from '../../support/ignored-events.ts';

/** In these tests, a single node is killed and the disk then corrupts one byte of its most recent log writes. */
const TASKS = 12;
const OVERFLOW_MARKER = 'only once';

async function listTaskNames(node: SchedulerNode): Promise<readonly (string | null)[]> {
  const listed = await node.read('tasks', { filter: {}, after: null, limit: 100 });
  return listed.ok ? listed.value.map(({ definition }) => definition.name) : [];
}

describe('startup with one corrupt byte in the log of a killed node', () => {
  const root = mkdtempSync(join(tmpdir(), 'xcron-damaged-log-'));
  const killed = join(root, 'killed');
  const names = Array.from({ length: TASKS }, (_, nth) => `task ${nth}`);

  before(async () => {
    const directory = join(root, 'running');
    const node = await startReadyNode(directory);
    for (const name of names) {
      // The overflow part of a text that is longer than a page is written only once. Everything else is rewritten with
      // the next entry.
      const body = name === 'task 5' ? `"${' '.repeat(9_000)}${OVERFLOW_MARKER}"` : null;
      const callback = { url: 'http://127.0.0.1:9/', method: 'POST', headers: {}, body } as const;
      await createTaskOn(node, { name, schedule: NEVER_DUE, callback });
    }
    await until(
      () => node.metrics().durableIndex === node.metrics().appliedIndex,
      () => 'the state is not written',
    );
    cpSync(directory, killed, { recursive: true, filter: (file) => !file.endsWith('journal.new') });
    await node.stop();
  });
  after(() => removeOwn(root));

  function createCorruptCopy(name: string): string {
    const directory = join(root, name);
    cpSync(killed, directory, { recursive: true });
    const { wal } = groupPaths(directory);
    const bytes = readFileSync(wal);
    const at = bytes.indexOf(OVERFLOW_MARKER);
    assert.ok(at > 0 && bytes.indexOf(OVERFLOW_MARKER, at + 1) === -1);
    bytes[at] = 0;
    writeFileSync(wal, bytes);
    assert.equal(checkStore(directory).kind, 'damaged');
    return directory;
  }
  const copiesIn = (directory: string): readonly string[] =>
    readdirSync(groupPaths(directory).directory).filter((name) => name.startsWith('damaged-'));

  test('a node starts despite a corrupt log entry that its state has already applied, and saves and reports the corrupt files', async () => {
    const directory = createCorruptCopy('regained');
    const reportedCopies: string[] = [];
    const failures: Error[] = [];
    const events = { ...collectFailures(failures), logSalvaged: (_: Error, copy: string) => reportedCopies.push(copy) };
    const node = await startReadyNode(directory, failures, undefined, { events });
    try {
      assert.deepEqual(await listTaskNames(node), names);
      await createTaskOn(node, { name: 'later', schedule: NEVER_DUE });
    } finally {
      await node.stop();
    }
    assert.deepEqual(
      copiesIn(directory).map((name) => join(groupPaths(directory).directory, name)),
      reportedCopies,
    );
    assert.equal(reportedCopies.length, 1);
    assert.equal(checkStore(directory).kind, 'whole');
    const again = await startReadyNode(directory, failures);
    assert.deepEqual(await listTaskNames(again), [...names, 'later']);
    await again.stop();
    assert.deepEqual(failures, []);
  });

  test('a node starts and accepts writes when only the SQLite freelist of its log database is corrupt', async () => {
    const directory = join(root, 'free-pages');
    const node = await startReadyNode(directory);
    const body = JSON.stringify(' '.repeat(9_000));
    const callback = { url: 'http://127.0.0.1:9/', method: 'POST', headers: {}, body } as const;
    for (const name of names) await createTaskOn(node, { name, schedule: NEVER_DUE, callback });
    assert.equal(await node.compactLog(), null);
    await node.stop();
    const { log } = groupPaths(directory);
    const bytes = readFileSync(log);
    assert.ok(bytes.readUInt32BE(36) > 0, 'there are free pages');
    bytes[38] = 32;
    writeFileSync(log, bytes);
    const failures: Error[] = [];
    const again = await startReadyNode(directory, failures);
    await createTaskOn(again, { name: 'later', schedule: NEVER_DUE });
    assert.deepEqual(await listTaskNames(again), [...names, 'later']);
    await again.stop();
    assert.deepEqual(failures, []);
    assert.equal(copiesIn(directory).length, 1);
  });

  test('a node refuses to start, and changes no file, if a corrupt log entry is not yet included in its state', async () => {
    const directory = createCorruptCopy('lost');
    const { state, snapshot, wal } = groupPaths(directory);
    for (const file of [state, `${state}-wal`, `${state}-shm`, snapshot]) rmSync(file, { force: true });
    const before = readFileSync(wal);
    await assert.rejects(startReadyNode(directory), { name: 'StorageRefused', code: 'damaged' });
    assert.deepEqual(copiesIn(directory), []);
    assert.ok(readFileSync(wal).equals(before));
  });
});
