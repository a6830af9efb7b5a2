import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { backupStore } from '../../src/node/recovery/offline-backup.ts';
import type { Configuration, InstanceId, NodeId } from '../../src/raft/types.ts';
import { openDataDirectory, readIdentity } from '../../src/store/data-directory.ts';
import { readLastIncludedAt, StorageRefused } from '../../src/store/log/log-store.ts';
import { forceNewCluster } from '../../src/store/repair/force-new-cluster.ts';
import { checkStore } from '../../src/store/repair/store-check.ts';
import { restoreStore } from '../../src/store/repair/store-restore.ts';
import { STORE_FORMAT_VERSION } from '../../src/store/store-format.ts';
import { applyEntry, type EntryContent } from '../../src/tasks/log/entry.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { logEntry } from '../contract/log-store.ts';
import { referenceHash, replayEntries } from '../contract/projection.ts';
import { InMemoryEntities } from '../tasks/in-memory-entities.ts';
import { Scenario } from '../tasks/scenario.ts';
import { checkEachCrashPoint } from './crash-points.ts';
import { openLog, removeDirectory, temporaryDirectory, testNode } from './log-directory.ts';
import { openSnapshotNode } from './snapshot-node.ts';

const NOW_MS = Date.UTC(2026, 10, 24);
const TERM = 5;
const ignoreProgress = (): void => undefined;

/** A history in which nodes have started, one claim is open, and there is one more task. */
function history(): readonly EntryContent[] {
  const given = new Scenario();
  given.apply({
    requires: [],
    events: [
      { type: 'NodeStarted', nodeId: 'n1', instance: 'i1', incarnation: 4 },
      { type: 'NodeStarted', nodeId: 'n2', instance: 'i2', incarnation: 9 },
    ],
    by: 'test',
  });
  given.sender.nodeId = 'n2';
  given.sender.incarnation = 9;
  given.create({ schedule: '* * * * * *' }).after(1_000);
  given.claim();
  given.create();
  return given.entries;
}

describe('xcron store backup, restore and force-new-cluster', () => {
  let root: string;
  let directory: string;
  let file: string;
  const entries = history();
  beforeEach(() => {
    root = temporaryDirectory();
    directory = join(root, 'source');
    file = join(root, 'backup');
  });
  afterEach(() => removeDirectory(root));

  /** Creates a directory with `entries` in its log and a state that has applied them up to `applied`. */
  async function makeStore(others: readonly string[], applied: number): Promise<Configuration> {
    const node = await openSnapshotNode(directory);
    const self = { nodeId: testNode, instance: node.directory.identity.instance, kind: 'voter' } as const;
    const members = others.map((id) => ({
      nodeId: id as NodeId,
      instance: `${id}-i` as InstanceId,
      kind: 'voter' as const,
    }));
    const configuration: Configuration = { members: [self, ...members], featureLevel: ENTRY_VERSION };
    const written = [
      ...entries.map((content, at) => logEntry(at + 1, TERM, JSON.stringify(content))),
      logEntry(entries.length + 1, TERM, JSON.stringify(configuration), 'configuration'),
    ];
    node.log.persist({ hardState: { term: TERM, votedFor: null }, entries: written });
    node.projection.attachLog(node.log);
    await replayEntries(node.projection, entries.slice(0, applied));
    if (applied > entries.length) node.projection.markApplied(applied);
    await node.projection.flush();
    await node.close();
    return configuration;
  }
  const backup = async () => {
    const done = await backupStore(directory, file, NOW_MS, ignoreProgress);
    assert.ok(done.ok, JSON.stringify(done));
    return done.value;
  };

  test('a backup of the only voter includes the whole log, applied or not', async () => {
    const configuration = await makeStore([], 1);
    const { record, lastIndex } = await backup();
    assert.deepEqual([record.index, record.term, lastIndex], [entries.length + 1, TERM, entries.length + 1]);
    assert.deepEqual(record.configuration, configuration);
    assert.equal(record.clusterId, readIdentity(directory)?.clusterId);
    assert.equal(record.stateHash, await referenceHash(entries));
    assert.deepEqual(readdirSync(root).sort(), ['backup', 'source'], 'nothing else is left');
    assert.equal(checkStore(directory).kind, 'whole');
  });

  test('a backup of a cluster member includes only known committed entries and reports the last index', async () => {
    await makeStore(['n2'], 2);
    const { record, lastIndex } = await backup();
    assert.deepEqual([record.index, lastIndex], [2, entries.length + 1]);
    assert.equal(record.stateHash, await referenceHash(entries.slice(0, 2)));
  });

  test('a backup fails if the file exists, the store is missing, or a node is running', async () => {
    await makeStore([], 1);
    writeFileSync(file, 'mine');
    assert.equal((await backupStore(directory, file, NOW_MS, ignoreProgress)).ok, false);
    assert.equal(readFileSync(file, 'utf8'), 'mine');
    assert.equal((await backupStore(join(root, 'none'), join(root, 'b'), NOW_MS, ignoreProgress)).ok, false);
    const opened = openDataDirectory(directory, testNode);
    const isLocked = (error: unknown): boolean => error instanceof StorageRefused && error.code === 'locked';
    await assert.rejects(backupStore(directory, join(root, 'b'), NOW_MS, ignoreProgress), isLocked);
    assert.throws(() => forceNewCluster(directory, true), isLocked);
    opened.close();
    assert.equal(existsSync(join(root, 'b')), false);
  });

  test('a restore creates a single-voter cluster with the same state, a new id and a higher incarnation', async () => {
    await makeStore(['n2', 'n3'], entries.length + 1);
    const { record } = await backup();
    const target = join(root, 'target');
    const done = await restoreStore(file, target, 'n7' as NodeId);
    assert.ok(done.ok, JSON.stringify(done));
    const identity = readIdentity(target);
    assert.equal(identity?.nodeId, 'n7');
    assert.equal(identity.format, STORE_FORMAT_VERSION);
    assert.notEqual(identity?.clusterId, record.clusterId);
    assert.equal(checkStore(target).kind, 'whole');
    rmSync(join(target, 'lock.db'), { force: true });
    const node = await openSnapshotNode(target, 'n7' as NodeId);
    const { log, projection } = node;
    assert.deepEqual(await projection.stateHash(), { index: record.index, hash: await referenceHash(entries) });
    assert.deepEqual(
      [log.base.index, log.base.term, log.hardState],
      [record.index, TERM, { term: TERM, votedFor: null }],
    );
    const configuration = {
      members: [{ nodeId: 'n7', instance: node.directory.identity.instance, kind: 'voter' }],
      featureLevel: ENTRY_VERSION,
    };
    assert.deepEqual(log.base.configuration, configuration);
    assert.deepEqual(projection.lastIncluded?.configuration, configuration, 'needed if the log is lost');
    assert.equal(node.directory.identity.incarnation, 10, 'higher than every incarnation in the state');
    log.persist({ entries: [logEntry(record.index + 1, TERM)] });
    const state = new InMemoryEntities();
    for (const content of entries) applyEntry(state, content);
    assert.equal((await projection.openClaims(null, 10)).length, 1);
    await node.close();
  });

  test('an empty state can be backed up and restored', async () => {
    openLog(directory).close();
    const { record } = await backup();
    assert.equal(record.index, 0);
    const target = join(root, 'target');
    mkdirSync(target);
    assert.ok((await restoreStore(file, target, testNode)).ok);
    const node = await openSnapshotNode(target);
    assert.equal(node.log.base.configuration?.members.length, 1);
    await node.close();
  });

  test('a restore requires an empty directory and an intact backup, and otherwise creates nothing', async () => {
    await makeStore([], entries.length);
    await backup();
    const target = join(root, 'target');
    assert.equal((await restoreStore(file, directory, testNode)).ok, false);
    assert.equal((await restoreStore(join(root, 'none'), target, testNode)).ok, false);
    const intact = readFileSync(file);
    const at = intact.indexOf('"version":');
    const flipped = Buffer.from(intact);
    flipped[at + 10] = (flipped[at + 10] ?? 0) ^ 1;
    const record = Buffer.from(intact);
    const clusterId = record.indexOf('"clusterId":"');
    record[clusterId + 13] = (record[clusterId + 13] ?? 0) ^ 1;
    const isRefused = (error: unknown): boolean => error instanceof StorageRefused;
    for (const [content, label] of [
      [flipped, 'a flipped bit in a row'],
      [record, 'a flipped bit in the record'],
      [intact.subarray(0, intact.length / 2), 'half of it'],
      [Buffer.from('rubbish'), 'rubbish'],
    ] as const) {
      writeFileSync(file, content);
      await assert.rejects(restoreStore(file, target, testNode), isRefused, label);
      assert.equal(existsSync(target), false, label);
    }
    const plain = join(root, 'plain');
    cpSync(join(directory, 'group-0', 'state.db'), plain);
    await assert.rejects(restoreStore(plain, target, testNode), isRefused, 'a state is no backup');
  });

  test('a crash during a restore leaves a directory that is empty, rejected at startup, or fully restored', async (t) => {
    await makeStore([], entries.length);
    await backup();
    removeDirectory(directory);
    const outcomes = { empty: 0, refused: 0, restored: 0 };
    // These files are not opened before the identity exists, so SQLite's own writes to them add no cases.
    const group = ['guard', 'log.db.new', 'log.db'];
    const kills = await checkEachCrashPoint({
      script: fileURLToPath(new URL('./store-restore-process.ts', import.meta.url)),
      before: root,
      paths: [
        ...['identity.new', 'identity', 'identity.copy.new', 'identity.copy'].map((name) => `data/${name}`),
        ...group.map((name) => `data/group-0/${name}`),
      ],
      async check(path, ended) {
        const data = join(path, 'data');
        const began = existsSync(join(data, 'identity')) || existsSync(join(data, 'identity.copy'));
        if (!began) {
          assert.equal(existsSync(join(data, 'group-0')), false, 'the identity comes first');
          outcomes.empty += 1;
          return;
        }
        try {
          const node = await openSnapshotNode(data);
          assert.equal((await node.projection.stateHash()).hash, await referenceHash(entries));
          assert.equal(node.log.base.index, entries.length + 1);
          await node.close();
          outcomes.restored += 1;
        } catch (error) {
          assert.ok(error instanceof StorageRefused && error.remedy.includes('xcron store restore'), String(error));
          assert.equal(ended, false);
          outcomes.refused += 1;
        }
      },
    });
    t.diagnostic(`${kills} kills: ${JSON.stringify(outcomes)}`);
    assert.ok(outcomes.empty > 0 && outcomes.refused > 0 && outcomes.restored > 0);
  });

  test('force-new-cluster keeps the log, sets one voter and a new cluster id, and requires confirmation', async () => {
    await makeStore(['n2', 'n3'], 2);
    const log = openLog(directory);
    log.store.markTailLost();
    log.close();
    const before = readIdentity(directory);
    const dryRun = forceNewCluster(directory, false);
    assert.ok(!dryRun.ok);
    assert.deepEqual(
      dryRun.error.would?.removedVoters.map(({ nodeId }) => nodeId),
      ['n2', 'n3'],
    );
    assert.equal(readIdentity(directory)?.clusterId, before?.clusterId);
    const done = forceNewCluster(directory, true);
    assert.ok(done.ok);
    assert.equal(done.value.lostTail, true);
    const after = readIdentity(directory);
    assert.notEqual(after?.clusterId, before?.clusterId);
    assert.equal(after?.instance, before?.instance);
    assert.equal(after?.format, STORE_FORMAT_VERSION);
    const { store, close } = openLog(directory);
    assert.equal(store.lastIndex, entries.length + 2);
    assert.equal(store.lostTail, false, 'there is no peer to catch up from');
    assert.deepEqual(readLastIncludedAt(store, store.lastIndex)?.configuration, {
      members: [{ nodeId: testNode, instance: before?.instance, kind: 'voter' }],
      featureLevel: ENTRY_VERSION,
    });
    close();
    assert.equal(forceNewCluster(join(root, 'none'), true).ok, false);
  });

  test('force-new-cluster can be repeated after a crash, and never leaves one voter under the old id', async (t) => {
    await makeStore(['n2'], 2);
    const old = readIdentity(directory)?.clusterId;
    const kills = await checkEachCrashPoint({
      script: fileURLToPath(new URL('./force-new-cluster-process.ts', import.meta.url)),
      before: directory,
      paths: ['identity', 'identity.new', 'identity.copy', 'identity.copy.new', 'group-0/guard'],
      check(path, ended) {
        const voters = (): number => {
          const { store, close } = openLog(path);
          const { configuration } = readLastIncludedAt(store, store.lastIndex) ?? {};
          close();
          return configuration?.members.length ?? 0;
        };
        if (voters() === 1) assert.notEqual(readIdentity(path)?.clusterId, old);
        else assert.equal(ended, false);
        assert.ok(forceNewCluster(path, true).ok);
        assert.equal(voters(), 1);
        assert.notEqual(readIdentity(path)?.clusterId, old);
      },
    });
    t.diagnostic(`${kills} kills`);
    assert.ok(kills > 8);
  });
});
