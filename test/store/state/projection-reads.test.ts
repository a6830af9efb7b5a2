import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskFilter } from '../../../src/store/state/task-filter.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { draft, Scenario } from '../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../projection-directory.ts';

test('after an update, a task is found by its new name and tags and not by its old ones', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const projection = await openManualFlushProjection(directory);
  t.after(() => projection.close());
  const given = new Scenario();
  let applied = 0;
  const isFound = async (filter: TaskFilter): Promise<boolean> => {
    for (const content of given.entries.slice(applied)) await applyToProjection(projection, ++applied, content);
    await projection.flush();
    return (await projection.listTasks(filter, null, 10)).length === 1;
  };

  given.when({ type: 'CreateTask', draft: draft({ name: 'Report', tags: ['mail', 'ops'] }), idempotency: null });
  assert.ok(await isFound({ tag: 'mail', name: 'report' }));
  given.when({ type: 'PauseTask', version: null });
  assert.ok(await isFound({ tag: 'mail', name: 'report', state: 'paused' }));
  given.when({ type: 'UpdateTask', version: null, changes: { tags: ['ops'] } });
  assert.deepEqual([await isFound({ tag: 'mail' }), await isFound({ tag: 'ops' })], [false, true]);
  given.when({ type: 'UpdateTask', version: null, changes: { name: 'Invoice' } });
  assert.deepEqual([await isFound({ name: 'report' }), await isFound({ name: 'invoice' })], [false, true]);
});

test('listTasks caches the listed tasks only if the forChange option is set', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const given = new Scenario();
  for (let task = 0; task < 3; task += 1)
    given.when({ type: 'CreateTask', draft: draft({ tags: ['mail'] }), idempotency: null });
  const before = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries()) await applyToProjection(before, at + 1, content);
  await before.close();

  const projection = await openManualFlushProjection(directory);
  t.after(() => projection.close());
  const countMissing = async (filter: TaskFilter): Promise<number> => {
    const listed = await projection.listTasks(filter, null, 10);
    assert.equal(listed.length, 3);
    return projection.findMissing(listed.map(({ taskId }) => ({ kind: 'task', taskId }))).length;
  };
  assert.deepEqual([await countMissing({ tag: 'mail' }), await countMissing({ tag: 'mail', forChange: true })], [3, 0]);
});
