import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { defineJob, WorkerStoppingError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

for (const kind of ['a polling worker', "the test clock's worker"])
  test(`stopping ${kind} uses no attempt, and does not restart an at_most_once job`, async (t) => {
    const clock = kind === 'a polling worker' ? undefined : movableClock();
    const node = await startNode({ dataDir: null, log() {}, ...(clock && { clock }) });
    t.after(node.stop);
    const started: string[] = [];
    const reasons: unknown[] = [];
    async function run({ taskId, attempt, signal }: { taskId: string; attempt: number; signal: AbortSignal }) {
      if (started.push(taskId) > 2) return attempt;
      await once(signal, 'abort');
      reasons.push(signal.reason instanceof WorkerStoppingError);
      throw signal.reason;
    }
    const app = node.client.app('shop', {
      index: defineJob('index', { retry: { attempts: 1 }, run }),
      charge: defineJob('charge', { delivery: 'at_most_once', run }),
    });
    const worker = await app.work({ concurrency: 2 });
    const index = await app.index.enqueue();
    const charge = await app.charge.enqueue();
    await until(
      () => started.length === 2,
      () => 'the jobs have not started',
    );
    await worker.stop({ timeout: 0 });
    await app.work();
    await clock?.advance('1s');
    await index.result();
    await assert.rejects(charge.result(), { name: 'JobFailedError' });
    assert.deepEqual([reasons, started.slice(2)], [[true, true], [index.id]]);
  });

for (const [size, padding] of [
  ['small', ''],
  ['large', 'x'.repeat(5_000)],
])
  test(`a deploy after cancelQueued() does not drop a running job with a key and a ${size} payload`, async (t) => {
    const node = await startNode({ dataDir: null, log() {} });
    t.after(node.stop);
    const started: string[] = [];
    async function run({ data, signal }) {
      if (started.push(data.cart) > 1) return data.cart;
      await once(signal, 'abort');
      throw signal.reason;
    }
    const app = node.client.app('shop', { price: defineJob('price', { run }) });
    const worker = await app.work();
    const job = await app.price.enqueue({ cart: 'old', padding }, { key: 'cart' });
    await until(
      () => started.length === 1,
      () => 'the job has not started',
    );
    await app.price.enqueue({ cart: 'new', padding }, { key: 'cart' });
    assert.equal(await app.price.cancelQueued(), 1);
    await worker.stop({ timeout: 0 });
    await app.work();
    if (size === 'small') assert.equal(await job.result(), 'old');
    else {
      await assert.rejects(job.result(), { name: 'JobFailedError' });
      assert.equal((await node.client.execution(job.id, 1))?.attempts.at(-1)?.error, 'replacement_lost');
      await assert.rejects(node.client.retry({ task_id: job.id, run: 1 }), /has lost its payload/);
    }
    assert.deepEqual(started, size === 'small' ? ['old', 'old'] : ['old']);
  });
