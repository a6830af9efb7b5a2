import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import Database from 'better-sqlite3';
import type { InstanceId } from '../../../src/raft/types.ts';
import { lockDirectory } from '../../../src/store/exclusive-lock.ts';
import { freeDiskSpace } from '../../../src/store/repair/free-space.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { logEntries, logEntry } from '../../contract/log-store.ts';
import { replayEntries } from '../../contract/projection.ts';
import { Scenario } from '../../tasks/scenario.ts';
import { cluster, instanceOf } from '../log/corrupt-log.ts';
import { removeDirectory, temporaryDirectory } from '../log-directory.ts';
import { openSnapshotNode } from '../snapshot-node.ts';

/** Creates the directory of a stopped node whose state and snapshot contain three entries. */
async function createStore(t: TestContext, { baseIndex = 0, lastIndex = 5 } = {}) {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const paths = groupPaths(directory);
  const { log, projection, close } = await openSnapshotNode(directory);
  const instance = instanceOf(directory) as InstanceId;
  const configuration = cluster(instance);
  log.persist({
    entries: [logEntry(1, 0, JSON.stringify(configuration), 'configuration'), ...logEntries(2, lastIndex, 0)],
  });
  if (baseIndex > 0) log.compact(baseIndex, configuration, lastIndex);
  const given = new Scenario().create();
  const olderState = `${paths.state}.older`;
  await replayEntries(projection, given.entries);
  await projection.copyTo(olderState);
  await replayEntries(projection, given.create().create().entries);
  await projection.copyTo(paths.snapshot);
  await close();
  const free = (): void => freeDiskSpace(directory, instance);
  function assertRefused(message: RegExp): void {
    const readCopies = () => [readFileSync(paths.snapshot), readFileSync(paths.log)];
    const before = readCopies();
    assert.throws(free, message);
    assert.ok(isDeepStrictEqual(readCopies(), before), 'a copy has changed');
  }
  return { directory, paths, olderState, free, assertRefused };
}

function execute(file: string, sql: string): void {
  new Database(file).exec(sql).close();
}

test('freeing space deletes the snapshot only once the node has stopped', async (t) => {
  const { directory, paths, free, assertRefused } = await createStore(t);
  const lock = lockDirectory(directory);
  assertRefused(/in use/);
  lock.close();
  free();
  assert.equal(existsSync(paths.snapshot), false);
});

test('freeing space keeps the snapshot while another is being installed', async (t) => {
  const { paths, free } = await createStore(t);
  writeFileSync(paths.installMarker, '');
  free();
  assert.ok(existsSync(paths.snapshot));
});

test('freeing space is refused if the state has lost rows', async (t) => {
  const { paths, assertRefused } = await createStore(t);
  execute(paths.state, 'DELETE FROM tasks');
  assertRefused(/state\.db/);
});

test('freeing space is refused if the state is older than the snapshot', async (t) => {
  const { paths, olderState, assertRefused } = await createStore(t);
  writeFileSync(paths.state, readFileSync(olderState));
  assertRefused(/older than snapshot\.db/);
});

test('freeing space is refused if the log is corrupt', async (t) => {
  const { paths, assertRefused } = await createStore(t);
  execute(paths.log, "UPDATE entries SET data = 'other' WHERE idx = 4");
  assertRefused(/checksum/);
});

test('freeing space is refused unless the log continues from the state', async (t) => {
  (await createStore(t, { baseIndex: 4 })).assertRefused(/the log begins after 4/);
  (await createStore(t, { lastIndex: 2 })).assertRefused(/the log ends at 2/);
});
