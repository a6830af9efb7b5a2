import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { startNatsServer } from '../../../ops/tools/nats-server.ts';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { PeeringOptions } from '../../../src/node/startup/start-node.ts';
import type { NodeId } from '../../../src/raft/types.ts';
import { createShiftableClock, createTaskOn, startReadyNode } from '../../harness/running-node.ts';
import { until } from '../../harness/wait.ts';

const HOUR_MS = 3_600_000;
/** The maximum skew of a signed callback's timestamp, according to Standard Webhooks. */
const TOLERANCE_MS = 5 * 60_000;

test('a node with a skewed clock uses cluster time for the webhook timestamp', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-clock-'));
  const nats = await startNatsServer();
  const failures: Error[] = [];
  const timestamps = new Map<string, number>();
  const target = createServer((request, response) => {
    timestamps.set(String(request.headers['user-agent']), Number(request.headers['webhook-timestamp']) * 1_000);
    request.resume();
    response.end();
  });
  await new Promise<void>((resolve) => target.listen(0, '127.0.0.1', resolve));
  const names = ['n1', 'n2', 'n3'] as NodeId[];
  const peering: PeeringOptions = {
    cluster: 'demo',
    access: { servers: [nats.url], credential: { kind: 'none' }, tls: null },
    secret: null,
    peers: names,
    wants: 'found',
    events: {
      connected: () => {},
      disconnected: () => {},
      refused: () => {},
      permitted: () => {},
      dropped: () => {},
      failed: (error) => failures.push(error),
    },
  };
  const skewedClock = createShiftableClock();
  skewedClock.shift(HOUR_MS);
  const nodes = await Promise.all(
    names.map((nodeId) =>
      startReadyNode(join(directory, nodeId), failures, nodeId === 'n2' ? skewedClock : undefined, {
        nodeId,
        userAgent: nodeId,
        peering,
      }),
    ),
  );
  try {
    const { port } = target.address() as AddressInfo;
    const callback = { url: `http://127.0.0.1:${port}/`, method: 'POST', headers: {}, body: null } as const;
    const [node] = nodes;
    assert.ok(node !== undefined);
    // Only the leader sends. A transfer can fail on a busy machine, so repeat until every node has sent a callback.
    for (let round = 0; round < 20 && timestamps.size < names.length; round += 1) {
      const to = names.find((name) => !timestamps.has(name)) ?? null;
      await node.operate({ type: 'transfer-leadership', to }, { by: 'test' }, null);
      const taskId = await createTaskOn(node, { schedule: new Date(Date.now() + 200).toISOString(), callback });
      // The run must also have ended in the log. A stopping node waits for that, and it requires two nodes.
      await until(
        async () => {
          const task = await node.read('task', taskId);
          return task.ok && task.value?.state === 'completed';
        },
        () => `callbacks came from ${[...timestamps.keys()].join(', ')}`,
      );
    }
    assert.deepEqual([...timestamps.keys()].sort(), names);
    for (const [name, timestampMs] of timestamps)
      assert.ok(Math.abs(timestampMs - Date.now()) < TOLERANCE_MS, `${name}: ${timestampMs}`);
    assert.deepEqual(failures, []);
  } finally {
    await Promise.all(nodes.map((each) => each.stop()));
    target.close();
    await nats.kill('SIGKILL');
    removeOwn(directory);
  }
});
