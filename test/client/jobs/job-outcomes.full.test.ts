import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { defineJob, type JobRun } from '../../../src/client/client.ts';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';

const cycle: unknown[] = [];
cycle.push(cycle);
const RESULTS = { cycle, bigint: 1n, large: 'é'.repeat(8_192), huge: 'x'.repeat(2_000_000) };

for (const kind of ['a polling worker', "the test clock's worker"]) {
  const createClock = () => (kind === 'a polling worker' ? {} : { clock: movableClock() });

  test(`with ${kind}, a job succeeds even if its result cannot be stored`, async (t) => {
    const { client, stop } = await startNode({ dataDir: null, log() {}, ...createClock() });
    t.after(stop);
    const mail = defineJob('mail', { run: ({ data }: JobRun<keyof typeof RESULTS>) => RESULTS[data] });
    const app = client.app('shop', { mail });
    await app.work({ onError() {} });
    for (const [data, cause] of [
      ['cycle', /circular/],
      ['bigint', /BigInt/],
      ['large', /16384 bytes/],
      ['huge', /16384 bytes/],
    ] as const) {
      const job = await app.mail.enqueue(data);
      await assert.rejects(job.result(), { code: 'result_not_stored', message: cause, taskId: job.id });
      const view = await app.mail.get(job.id);
      assert.deepEqual([view?.state, view?.attempt, view?.result, view?.error], ['succeeded', 1, undefined, null]);
      assert.match(view?.result_error ?? '', cause);
    }
    assert.deepEqual(await Array.fromAsync(client.failures()), []);
  });

  test(`a job that leaves its loop because ${kind} stops runs again`, async (t) => {
    const options = createClock();
    const { client, stop } = await startNode({ dataDir: null, log() {}, ...options });
    t.after(stop);
    const started = Promise.withResolvers<void>();
    let starts = 0;
    async function run({ signal }: JobRun): Promise<string> {
      if (++starts > 1) return 'complete';
      started.resolve();
      while (!signal.aborted) await setImmediate();
      return 'partial';
    }
    const app = client.app('shop', { copy: defineJob('copy', { retry: { attempts: 1 }, run }) });
    const worker = await app.work();
    const job = await app.copy.enqueue();
    await started.promise;
    await worker.stop({ timeout: 0 });
    await app.work();
    await options.clock?.advance('1s');
    assert.equal(await job.result(), 'complete');
  });
}

test("a job's failed Response reaches its middleware, and does not pause its schedule", async (t) => {
  const clock = movableClock('2030-01-01T00:30:00Z');
  const { client, stop } = await startNode({ clock, log() {} });
  t.after(stop);
  const errors: string[] = [];
  const ping = defineJob('ping', { schedule: '0 * * * *', run: () => new Response('', { status: 410 }) });
  const app = client.app(
    'shop',
    { ping },
    { middleware: (_, next) => next().catch((error) => errors.push(error.message)) },
  );
  await app.work({ onError() {} });
  await clock.advance('2h');
  assert.deepEqual(errors, Array(2).fill('the handler returned a response with status 410'));
  const task = await client.get({ key: 'shop:ping' });
  assert.deepEqual([task?.state, task?.last_run?.state], ['scheduled', 'failed']);
});
