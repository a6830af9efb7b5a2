import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { verifyCallback } from '../../src/webhook/webhook.ts';
import { NEVER_DUE } from '../harness/schedules.ts';

test('an in-process worker receives callbacks without listening on a port, at the due times of the manually advanced test clock', async () => {
  const clock = movableClock('2027-01-31T08:00:00Z');
  const closed: string[] = [];
  const node = await startNode({
    clock,
    receivers: {
      billing: ({ path, json, scheduledAt }) => void closed.push(`${path} ${json} ${scheduledAt.toISOString()}`),
      broken: () => {
        throw new Error('no room');
      },
    },
  });
  await node.client.create({ schedule: '@monthly', callback: { url: 'xcron://billing/close', body: 'month' } });
  const failing = await node.client.create({
    schedule: '@monthly',
    callback: { url: 'xcron://broken/' },
    retry: { attempts: 1 },
  });
  await clock.advance('2027-03-02T00:00:00Z');
  assert.deepEqual(closed, ['/close undefined 2027-02-01T00:00:00.000Z', '/close undefined 2027-03-01T00:00:00.000Z']);
  const [run] = await Array.fromAsync(node.client.executions(failing.id));
  assert.deepEqual([run?.state, run?.attempts[0]?.status, run?.attempts[0]?.excerpt], ['failed', 500, 'no room']);
  await node.stop();
});

test('during shutdown, client calls fail immediately, so that a callback cannot block the stop', async () => {
  const task = { schedule: NEVER_DUE, callback: { url: 'xcron://job/' } };
  const [started, proceed, finished] = [1, 2, 3].map(() => Promise.withResolvers<unknown>());
  const node = await startNode({
    dataDir: null,
    receivers: {
      job: async () => {
        started?.resolve(null);
        await proceed?.promise;
        await node.client.create(task).catch((error) => finished?.resolve(error.code));
      },
    },
  });
  const { id } = await node.client.create(task);
  await node.client.run(id);
  await started?.promise;
  const stopped = node.stop();
  proceed?.resolve(null);
  assert.equal(await finished?.promise, 'node_stopped');
  await stopped;
  await assert.rejects(node.client.get(id), { code: 'node_stopped' });
});

test('the signature setting signs all callbacks, including those of tasks without their own signature', async () => {
  const secret = Buffer.alloc(32, 7).toString('base64');
  const clock = movableClock('2027-01-31T08:00:00Z');
  const received: string[] = [];
  const node = await startNode({
    clock,
    secrets: { common: secret },
    settings: { signature: 'common' },
    receivers: {
      any: ({ headers, text }) => void received.push(verifyCallback({ headers, body: text, secret }).taskId),
    },
  });
  const { id } = await node.client.create({ schedule: '@monthly', callback: { url: 'xcron://any/', body: {} } });
  await clock.advance('2027-02-02T00:00:00Z');
  assert.deepEqual(received, [id]);
  await node.stop();
});

for (const ending of ['stop', 'timeout'] as const)
  test(`a receiver gets its slot back after each ${ending}`, async (t) => {
    const runs = 70;
    const allAborted = Promise.withResolvers<void>();
    const aborted = new Set<string>();
    const node = await startNode({
      dataDir: null,
      log() {},
      receivers: {
        async hang({ taskId, signal }): Promise<void> {
          const abort = signal.aborted || once(signal, 'abort');
          if (ending === 'stop') await node.client.cancelRun({ task_id: taskId, run: 1 });
          await abort;
          if (aborted.add(taskId).size === runs) allAborted.resolve();
        },
      },
    });
    t.after(node.stop);
    const task = { schedule: '2099-01-01T00:00:00Z', callback: { url: 'xcron://hang/' } };
    for (let count = 0; count < runs; count += 1) {
      const { id } = await node.client.create({ ...task, timeout: ending === 'stop' ? '5m' : '1s' });
      await node.client.run(id);
    }
    await allAborted.promise;
    assert.equal(aborted.size, runs);
  });
