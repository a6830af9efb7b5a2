import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { verifyState } from '../../../src/node/recovery/verify-state.ts';
import { readIdentity } from '../../../src/store/data-directory.ts';
import { recomputeStateHash } from '../../../src/store/state/projection-verify.ts';
import { STORE_FORMAT_VERSION } from '../../../src/store/store-format.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { runCliInProcess } from '../../cli/cli-harness.ts';
import { createSingleNode, type SingleNode } from '../../faults/scenarios/single-node.ts';
import { sendJson } from '../../harness/client.ts';
import { runXcron } from '../../harness/run-xcron.ts';
import type { UpgradeOptions } from './upgrade-steps.ts';
import { writeVariedHistory } from './varied-history.ts';

async function createNode(t: TestContext, directory: string): Promise<SingleNode> {
  mkdirSync(directory);
  const single = await createSingleNode({ directory }, 'n1', { onLogLine: () => {} }, 'true');
  t.after(() => single.node.stop('SIGKILL'));
  return single;
}

/** Asserts that this version computes the stored state from the log, and returns the hash. */
async function assertReplays({ node }: SingleNode): Promise<string> {
  const report = await verifyState(node.dataDirectory, () => {});
  assert.ok(report.kind === 'same' && report.entries > 0, JSON.stringify(report));
  return report.recorded;
}

async function listTaskIds({ node }: SingleNode): Promise<readonly string[]> {
  const { items } = await sendJson<{ readonly items: readonly { readonly id: string }[] }>(
    'GET',
    `${node.url}/v1/tasks?limit=100`,
  );
  return items.map(({ id }) => id);
}

/**
 * A release writes a directory and its backup. This version must replay the log to the hash that the release has
 * stored, restore the backup to that hash, and continue on both with every task.
 */
export async function checkStoredData(
  t: TestContext,
  { directory, released, current, entryVersion }: UpgradeOptions,
): Promise<void> {
  const upgraded = await createNode(t, join(directory, 'upgraded'));
  const restored = await createNode(t, join(directory, 'restored'));
  upgraded.node.program = released;
  await upgraded.start();
  const { taskIds, waitForNextRun } = await writeVariedHistory(t, upgraded.node.url, entryVersion);
  assert.equal((await upgraded.node.stop('SIGTERM')).status, 0);
  const backup = join(directory, 'xcron.backup');
  const saved = await runXcron(['store', 'backup', backup, '--data-dir', upgraded.node.dataDirectory], {}, released);
  assert.equal(saved.code, 0, saved.output);

  const hash = await assertReplays(upgraded);
  const loaded = await runCliInProcess([
    'store',
    'restore',
    backup,
    '--nothing-ran-since-backup',
    '--data-dir',
    restored.node.dataDirectory,
  ]);
  assert.equal(loaded.code, 0, loaded.err);
  assert.equal((await recomputeStateHash(groupPaths(restored.node.dataDirectory).state)).recorded, hash);

  upgraded.node.program = current;
  for (const single of [upgraded, restored]) {
    await single.start();
    assert.equal(readIdentity(single.node.dataDirectory)?.format, STORE_FORMAT_VERSION);
    const listed = await listTaskIds(single);
    assert.deepEqual(
      taskIds.filter((id) => !listed.includes(id)),
      [],
    );
    await waitForNextRun();
    assert.equal((await single.node.stop('SIGTERM')).status, 0);
  }
  await assertReplays(upgraded);
  assert.ok((await recomputeStateHash(groupPaths(restored.node.dataDirectory).state)).isIntact);
}
