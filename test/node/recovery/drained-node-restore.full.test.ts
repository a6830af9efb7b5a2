import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { NodeId } from '../../../src/raft/types.ts';
import { forceNewCluster } from '../../../src/store/repair/force-new-cluster.ts';
import { restoreStore } from '../../../src/store/repair/store-restore.ts';
import { by, startReadyNode } from '../../harness/running-node.ts';

test('a restore or force-new-cluster clears the drained flag of a node, and a restart does not', async () => {
  const path = mkdtempSync(join(tmpdir(), 'xcron-node-'));
  const first = join(path, 'first');
  const restored = join(path, 'restored');
  const drain = { type: 'drain-node', nodeId: 'n1', acceptNoSender: true } as const;
  /**
   * Starts a node, then drains it and backs it up. Returns the backup file, and whether the node was already drained at
   * startup.
   */
  const startAndDrain = async (directory: string): Promise<{ readonly drained: boolean | undefined; file: string }> => {
    const node = await startReadyNode(directory);
    try {
      const drained = node.status().members[0]?.drained;
      assert.equal((await node.operate(drain, by, null)).outcome, 'done');
      const backup = await node.backUp();
      assert.ok(backup.ok);
      return { drained, file: backup.value.file };
    } finally {
      await node.stop();
    }
  };
  const { file } = await startAndDrain(first);
  assert.equal((await startAndDrain(first)).drained, true);
  assert.ok((await restoreStore(file, restored, 'n1' as NodeId)).ok);
  assert.ok(forceNewCluster(first, true).ok);
  for (const directory of [restored, first]) {
    assert.equal((await startAndDrain(directory)).drained, false, directory);
    assert.equal((await startAndDrain(directory)).drained, true, 'drained since');
  }
  removeOwn(path);
});
