import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { ClusterId, NodeId } from '../../src/raft/types.ts';
import { openDataDirectory } from '../../src/store/data-directory.ts';
import { StorageRefused } from '../../src/store/log/log-store.ts';
import { openLogStore } from '../../src/store/log/sqlite-log-store.ts';
import { startReadyNode } from '../harness/running-node.ts';

test('a node that joined a cluster but has no log entries yet refuses to start as a single node, and explains how to rejoin', async () => {
  const path = mkdtempSync(join(tmpdir(), 'xcron-node-'));
  const open = () => openDataDirectory(path, 'n1' as NodeId);
  const joining = open();
  openLogStore(joining).close();
  joining.joinCluster('of-others' as ClusterId);
  joining.close();
  const started = startReadyNode(path).then((node) => node.stop());
  await assert.rejects(started, (error) => {
    assert.ok(error instanceof StorageRefused, String(error));
    for (const word of [path, 'n1', '--join', '--peers', 'empty the directory'])
      assert.ok(`${error.message} ${error.remedy}`.includes(word), word);
    return true;
  });
  const after = open();
  const log = openLogStore(after);
  assert.deepEqual([after.identity.clusterId, log.lastIndex], ['of-others', 0]);
  log.close();
  after.close();
  removeOwn(path);
});
