import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

test('store rescue prints "No task is missing" only if it can verify that no data was lost', async (t) => {
  const directory = createTemporaryDirectory(t);
  const at = (name: string): string => join(directory, name);
  const node = await startReadyNode(at('d'));
  const createMany = async (count: number): Promise<void> => {
    for (let nth = 0; nth < count; nth += 1) await createTaskOn(node, { name: `task ${nth}`, schedule: '0 9 * * *' });
  };
  await createMany(40);
  assert.equal(await node.compactLog(), null);
  await createMany(3);
  await node.stop();
  assert.equal((await runCliInProcess(['store', 'backup', at('b'), '--data-dir', at('d')])).code, 0);

  const intact = await runCliInProcess(['store', 'rescue', at('whole'), '--data-dir', at('d')]);
  assert.deepEqual([intact.code, /43 tasks, every row verified\.\nNo task is missing\./.test(intact.out)], [0, true]);

  const { state, snapshot } = groupPaths(at('d'));
  for (const file of [state, snapshot]) writeFileSync(file, '');
  const emptied = await runCliInProcess(['store', 'rescue', at('saved'), '--data-dir', at('d')]);
  assert.equal(emptied.code, 74);
  assert.match(emptied.out, /Everything before entry \d+ is lost: it is unknown which tasks are affected\./);
  assert.doesNotMatch(emptied.out, /No task is missing/);

  writeFileSync(at('cut'), readFileSync(at('b')).subarray(0, 8_192));
  const truncated = await runCliInProcess(['store', 'rescue', at('of-cut'), '--backup', at('cut')]);
  assert.equal(truncated.code, 74);
  assert.match(truncated.out, /Missing: up to 43\. It is unknown which ones/);
});
