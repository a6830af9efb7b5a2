import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { NewTask } from '../../src/client/types.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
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
  const dataDir = mkdtempSync(join(tmpdir(), 'xcron-off-'));
  let node = await startNode({ clock, dataDir, settings: firstSettings });
  t.after(async () => {
    await node.stop();
    await target.close();
    removeOwn(dataDir);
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
  };
}
