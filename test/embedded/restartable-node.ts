import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { NewTask } from '../../src/client/types.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { backupStore, restoreStore } from '../../src/node/recovery/offline-commands.ts';
import type { NodeId } from '../../src/raft/types.ts';
import { startCallbackTarget } from './callback-target.ts';

/**
 * Starts an embedded node with a movable clock, and a callback target. `stopUntil` simulates downtime of the node.
 * `firstSettings` apply until then.
 */
export async function startRestartableNode(
  t: TestContext,
  startsAt: string,
  firstSettings: Readonly<Record<string, number | string>> = {},
) {
  const clock = movableClock(startsAt);
  const target = await startCallbackTarget();
  const root = mkdtempSync(join(tmpdir(), 'xcron-off-'));
  const backup = join(root, 'backup');
  let dataDir = join(root, 'data');
  let node = await startNode({ clock, dataDir, settings: firstSettings });
  t.after(async () => {
    await node.stop();
    await target.close();
    removeOwn(root);
  });
  return {
    clock,
    target,
    client: () => node.client,
    url: () => node.url,
    put: (key: string, task: Omit<NewTask, 'callback'>) =>
      node.client.put(key, { ...task, callback: { url: `${target.url}/${key}` } }),
    async stopUntil(instant: string) {
      await node.stop();
      await clock.advance(instant);
      node = await startNode({ clock, dataDir });
    },
    async backUp() {
      await node.stop();
      assert.ok((await backupStore(dataDir, backup, clock.now().getTime(), () => {})).ok);
      node = await startNode({ clock, dataDir });
    },
    /** Replaces the node with one that is restored from that backup. `downtime` passes before its start. */
    async restore({ lostRunsUntilMs = clock.now().getTime(), downtime = '1s' } = {}) {
      await node.stop();
      dataDir = join(root, 'restored');
      assert.ok((await restoreStore(backup, dataDir, 'n1' as NodeId, { lostRunsUntilMs })).ok);
      await clock.advance(downtime);
      node = await startNode({ clock, dataDir });
    },
  };
}
