import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import type { ClusterId } from '../../../src/raft/types.ts';
import { toChecksummedJson } from '../../../src/store/checksummed-json.ts';
import { openDataDirectory } from '../../../src/store/data-directory.ts';
import { EMPTY_LOG_BASE } from '../../../src/store/log/log-rows.ts';
import { addBackupRecord, type BackupRecord } from '../../../src/store/repair/backup-file.ts';
import { restoreStore } from '../../../src/store/repair/store-restore.ts';
import { recomputeStateHash } from '../../../src/store/state/projection-verify.ts';
import { STORE_FORMAT_VERSION } from '../../../src/store/store-format.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import { replayEntries } from '../../contract/projection.ts';
import { Scenario } from '../../tasks/scenario.ts';
import { testNode } from '../log-directory.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../projection-directory.ts';
import { openSnapshotNode } from '../snapshot-node.ts';

describe('restoring a backup', () => {
  let root: string;
  let backup: string;
  let record: BackupRecord;
  before(async () => {
    root = temporaryDirectory();
    backup = join(root, 'backup');
    const given = new Scenario().create({ name: 'nightly' });
    given.apply({
      requires: [],
      events: [
        { type: 'NodeStarted', nodeId: testNode, instance: 'i1', incarnation: 4 },
        { type: 'NodeStarted', nodeId: 'n2', instance: 'i2', incarnation: 9 },
        { type: 'TokenCreated', name: 'deploy', role: 'editor', hash: '00' },
      ],
      by: 'test',
    });
    const projection = await openManualFlushProjection(root);
    await replayEntries(projection, given.entries);
    await projection.copyTo(backup);
    await projection.close();
    const metadata = {
      format: STORE_FORMAT_VERSION,
      clusterId: 'ab'.repeat(16) as ClusterId,
      nodeId: testNode,
      madeAtMs: 0,
    };
    const configuration = { members: [], featureLevel: ENTRY_VERSION };
    record = addBackupRecord(backup, metadata, { index: given.entries.length, term: 5, configuration });
  });
  after(() => removeDirectory(root));

  function editCopy(name: string, sql: string): string {
    const file = join(root, `${name}.backup`);
    copyFileSync(backup, file);
    new Database(file).exec(sql).close();
    return file;
  }
  const setRecord = (changes: Partial<BackupRecord>): string =>
    `UPDATE backup SET record = '${toChecksummedJson({ ...record, ...changes })}'`;

  test('creates a new cluster that owns no old claim, is paused on request, and names its tokens', async () => {
    const target = join(root, 'restored');
    const restored = await restoreStore(backup, target, testNode, { isPaused: true });
    assert.ok(restored.ok);
    assert.deepEqual(restored.value.tokens, ['deploy']);
    assert.ok((await recomputeStateHash(groupPaths(target).state)).isIntact);
    const { directory, log, projection, close } = await openSnapshotNode(target);
    try {
      assert.notEqual(directory.identity.clusterId, record.clusterId);
      assert.equal(directory.identity.incarnation, 10);
      assert.equal(log.base.configuration?.featureLevel, ENTRY_VERSION);
      assert.equal(projection.entities.meta().schedulingPaused, true);
    } finally {
      await close();
    }
  });

  test('starts an empty state with an empty log and one voter, and assumes no feature level', async () => {
    const source = join(root, 'empty');
    const file = join(root, 'empty.backup');
    mkdirSync(source);
    const projection = await openManualFlushProjection(source);
    await projection.copyTo(file);
    await projection.close();
    addBackupRecord(file, record, { index: 0, term: 0, configuration: null });
    const target = join(root, 'restored-empty');
    assert.ok((await restoreStore(file, target, testNode)).ok);
    const { directory, log, close } = await openSnapshotNode(target);
    try {
      const members = [{ nodeId: testNode, instance: directory.identity.instance, kind: 'voter' }];
      assert.deepEqual([log.base.checksum, log.base.configuration], [EMPTY_LOG_BASE.checksum, { members }]);
    } finally {
      await close();
    }
  });

  test('leaves a directory that is not empty unchanged', async () => {
    const target = join(root, 'occupied');
    mkdirSync(target);
    writeFileSync(join(target, 'notes'), '');
    assert.equal((await restoreStore(backup, target, testNode)).ok, false);
    assert.deepEqual(readdirSync(target), ['notes']);
  });

  for (const [name, toSql, message] of [
    [
      'a changed row',
      () => `UPDATE definitions SET definition = replace(definition, 'nightly', 'Nightly')`,
      /rows of the state are corrupt/,
    ],
    ['the rows of another state', () => setRecord({ stateHash: '0'.repeat(16) }), /not the ones that were backed up/],
    ['another last entry', () => setRecord({ index: 3 }), /ends at entry 2 instead of 3/],
    ['an invalid term', () => setRecord({ term: -1 }), /invalid values/],
    ['the next store format', () => setRecord({ format: STORE_FORMAT_VERSION + 1 }), /format \d+/],
    [
      'a changed record',
      () => `UPDATE backup SET record = replace(record, '"term":5', '"term":4')`,
      /fails its checksum/,
    ],
    ['no record', () => 'DROP TABLE backup', /is not a backup/],
  ] as const)
    test(`refuses a file with ${name}, and creates nothing`, async () => {
      const target = join(root, name);
      await assert.rejects(restoreStore(editCopy(name, toSql()), target, testNode), message);
      assert.equal(existsSync(target), false);
    });

  test('lets no node start in the directory after a failure halfway', async () => {
    const file = editCopy(
      'failing',
      `CREATE TRIGGER fail BEFORE UPDATE ON meta BEGIN SELECT raise(FAIL, 'disk full'); END`,
    );
    const target = join(root, 'interrupted');
    await assert.rejects(restoreStore(file, target, testNode, { isPaused: true }), /disk full/);
    assert.throws(() => openDataDirectory(target, testNode), /a restore into .* was interrupted/);
  });
});
