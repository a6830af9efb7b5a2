import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { defineJob, WorkerStoppingError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

for (const kind of ['a polling worker', "the test clock's worker"])
  test(`stopping ${kind} uses no attempt, and does not restart an at_most_once job`, async (t) => {
    const clock = kind === 'a polling worker' ? undefined : movableClock();
    const node = await startNode({ log() {}, ...(clock && { clock }) });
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
    const [index, charge] = [await app.index.enqueue(), await app.charge.enqueue()];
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
