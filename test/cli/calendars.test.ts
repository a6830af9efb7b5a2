import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from './cli-harness.ts';
import { startInMemoryNode } from './in-memory-node.ts';

test('xcron calendar sets a calendar from a file, and shows, lists and removes it', async (t) => {
  const { url } = await startInMemoryNode(t);
  const file = join(createTemporaryDirectory(t), 'days.txt');
  const calendar = (...args: readonly string[]) => runCliInProcess(['calendar', ...args, '--server', url]);
  const setFrom = (text: string) => {
    writeFileSync(file, text);
    return calendar('set', 'de', file);
  };
  assert.match(
    (await setFrom('2027-05-17\n2027-12-24/2027-12-26\n')).out,
    /^de has 2 days and ranges, the last on 2027-12-26/,
  );
  assert.match((await setFrom('2027-05-17 Whit Monday\r\n2027-12-24/2027-12-26')).out, /^de already had 2 days/);
  const empty = await setFrom('\n \n');
  assert.deepEqual([empty.code, empty.err.trim()], [2, `xcron: ${file} is empty`]);
  assert.equal((await calendar('show', 'de')).out.trim(), '2027-05-17\n2027-12-24/2027-12-26');
  assert.match((await calendar('list')).out, /^de +- +2 +2027-12-26$/m);
  assert.equal((await calendar('remove', 'de')).out.trim(), 'removed de');
  assert.equal((await calendar('show', 'de')).code, 1);
});
