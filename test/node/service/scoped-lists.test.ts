import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listInScope } from '../../../src/node/service/reads/scope-rules.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';
import { Scenario } from '../../tasks/scenario.ts';

test('a team gets full pages of its rows behind those of others, whose tasks are not loaded', async (t) => {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  const given = new Scenario();
  const [other, own, retagged] = [['other'], ['own'], ['other']].map(
    (tags) => given.create({ tags, namespace: 'eu' }).taskId,
  );
  given.when({ type: 'UpdateTask', version: null, changes: { tags: ['own'] } });
  for (const [at, entry] of given.entries.entries()) {
    if (at === given.entries.length - 1) await projection.flush();
    await applyToProjection(projection, at + 1, entry);
  }
  const owners = new Map([
    [2_999, own],
    [3_000, retagged],
    [7_500, own],
    [7_501, own],
    [9_000, retagged],
  ]);
  const rows = Array.from({ length: 10_000 }, (_, at) => ({ at, taskId: owners.get(at) ?? other }));
  const list = async (after, limit) => rows.slice((after?.at ?? -1) + 1).slice(0, limit);
  const read = t.mock.method(projection, 'readTaskSummary');
  const readPage = (after, scope) =>
    listInScope(list, { after, limit: 3, scope }, { projection, yieldSlot: async () => {} });
  const scope = { within: ['own', 'unused'], namespace: 'eu' };
  const first = await readPage(null, scope);
  const second = await readPage(first.through, scope);
  const positions = [first, second].map((page) => page.rows.map(({ row }) => row.at));
  assert.deepEqual(
    [positions, second.through],
    [
      [
        [2_999, 3_000, 7_500],
        [7_501, 9_000],
      ],
      null,
    ],
  );
  assert.ok(read.mock.calls.every(({ arguments: [taskId] }) => taskId !== other));
  assert.deepEqual(await readPage(null, { namespace: 'us' }), { rows: [], through: null });
});
