import assert from 'node:assert/strict';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

for (const flushes of ['one flush', 'a flush per entry'])
  test(`only former owners and tasks of entry version 9 get a tag for their key, with ${flushes}`, async (t) => {
    const directory = temporaryDirectory();
    t.after(() => removeDirectory(directory));
    const given = new Scenario();
    given.version = 9;
    const old = given.create({ key: 'old' }).taskId;
    given.version = 10;
    const former = given.create({ key: 'nightly' }).taskId;
    given.when({ type: 'CancelTask', version: null });
    const owner = given.create({ key: 'nightly' }).taskId;
    const renamed = given.create({ key: 'before' }).taskId;
    given.when({ type: 'UpdateTask', version: null, changes: { key: 'after' } });

    const projection = await openManualFlushProjection(directory);
    for (const [at, content] of given.entries.entries()) {
      await applyToProjection(projection, at + 1, content);
      if (flushes !== 'one flush') await projection.flush();
    }
    await projection.flush();
    const lists = ['old', 'nightly', 'before', 'after'].map((key) => projection.listTasks({ key: { key } }, null, 9));
    const found = (await Promise.all(lists)).map((tasks) => tasks.map(({ taskId }) => taskId));
    await projection.close();
    assert.deepEqual(found, [[old], [former, owner], [], [renamed]]);

    const { state } = groupPaths(directory);
    assert.deepEqual(verifyStateFile(state).examples, []);
    const database = new Database(state);
    const tagged = database.prepare("DELETE FROM tags WHERE tag LIKE 'key%' RETURNING CAST(task_id AS TEXT)").pluck();
    assert.deepEqual(tagged.all().toSorted(), [old, former]);
    database.close();
    assert.deepEqual(verifyStateFile(state).examples, [`definition ${old}`, `definition ${former}`]);
  });
