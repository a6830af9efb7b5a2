import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { startReadyNode } from '../../harness/running-node.ts';

test('an online backup first removes the unfinished backups that a kill left behind', async () => {
  const path = mkdtempSync(join(tmpdir(), 'xcron-node-'));
  const folder = join(path, 'backups');
  mkdirSync(folder);
  const finished = 'n1-1.backup';
  const unfinished = 'n1-2.backup.unfinished';
  const unrelated = 'mine.backup.unfinished';
  for (const name of [finished, unfinished, `${unfinished}.new`, unrelated]) writeFileSync(join(folder, name), '');
  const node = await startReadyNode(path);
  const backup = await node.backUp();
  await node.stop();
  assert.ok(backup.ok, JSON.stringify(backup));
  assert.deepEqual(readdirSync(folder).sort(), [basename(backup.value.file), finished, unrelated].sort());
  removeOwn(path);
});
