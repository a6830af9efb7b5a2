import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { describe, type TestContext, test } from 'node:test';
import { defineJob, type JobMiddleware, type JobRun, NonRetryableError, SnoozeError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { randomizedTest } from '../support/randomized.ts';
import { createTestRandom } from '../support/seeds.ts';

const customer = new AsyncLocalStorage<string>();
const read = defineJob('read', { run: () => customer.getStore() ?? 'nobody' });

async function startClient(t: TestContext, options: Parameters<typeof startNode>[0] = {}) {
  const node = await startNode({ dataDir: null, log() {}, ...options });
  t.after(node.stop);
  return node.client;
}

// Each test has its own node, so they can wait for startups and snoozes together.
describe('the async context of a job', { concurrency: true }, () => {
  test('later jobs do not see the customer of a job that ended with progress(100)', async (t) => {
    const client = await startClient(t);
    const report = defineJob('report', {
      async run({ progress }) {
        // After a request, no poll is scheduled, so the progress report causes the next one.
        await client.get({ key: 'any' });
        customer.run('ada', () => progress(100));
      },
    });
    const app = client.app('shop', { report, read });
    const worker = await app.work();
    await (await app.report.enqueue()).result();
    const seen = await Promise.all(Array.from({ length: 20 }, async () => (await app.read.enqueue()).result()));
    await worker.stop();
    assert.deepEqual(seen, Array(20).fill('nobody'));
  });

  for (const kind of ['polling', 'in-process'])
    test(`a job sees nothing of the callers that start and stop its ${kind} worker`, async (t) => {
      const seen: unknown[] = [];
      const started = Promise.withResolvers<void>();
      const hang = defineJob('hang', {
        async run({ signal }) {
          seen.push(customer.getStore());
          signal.addEventListener('abort', () => seen.push(customer.getStore()));
          started.resolve();
          await once(signal, 'abort');
        },
      });
      const client = await startClient(t, kind === 'polling' ? {} : { clock: movableClock('2027-01-01T00:00:00Z') });
      const app = client.app('shop', { hang });
      const worker = await customer.run('starter', () => app.work());
      await customer.run('sender', () => app.hang.enqueue());
      await started.promise;
      await customer.run('stopper', () => worker.stop({ timeout: 0 }));
      assert.deepEqual(seen, [undefined, undefined]);
    });

  randomizedTest('no handler, middleware or onError sees the context of another job', async (t) => {
    const random = createTestRandom('async-context');
    const client = await startClient(t);
    const children = client.app('children', { read });
    const childWorker = await children.work({ concurrency: 4 });
    const leaks: unknown[] = [];
    const expect = (place: string, expected?: string, seen = customer.getStore()): void => {
      if (seen !== expected) leaks.push({ place, expected, seen });
    };
    const steps: readonly ((run: JobRun<number>) => unknown)[] = [
      ({ progress }) => progress(100),
      () => children.read.enqueue(undefined, { key: 'shared' }),
      () => Promise.all([children.read.enqueue(), children.read.enqueue()]),
      async () => expect('child', 'nobody', await (await children.read.enqueue()).result()),
      () => Promise.reject(new NonRetryableError('planned')),
      () => Promise.reject(new SnoozeError(1)),
    ];
    const middleware: JobMiddleware = ({ id }, next) => {
      expect('middleware');
      return customer.run(id, next);
    };
    async function runJobs(useFetch: boolean): Promise<void> {
      const plans = Array.from({ length: 30 }, () =>
        Array.from({ length: 1 + random.below(3) }, () => random.pick(steps)),
      );
      const mix = defineJob('mix', {
        async run(run: JobRun<number>) {
          for (let step = plans[run.data]?.pop(); step !== undefined; step = plans[run.data]?.pop()) {
            await step(run);
            expect('handler', run.id);
          }
        },
      });
      const app = client.app(useFetch ? 'fetch-shop' : 'shop', { mix }, { middleware });
      const options = { useFetch, concurrency: 1 + random.below(8), onError: () => expect('onError') };
      const worker = await customer.run('starter', () => app.work(options));
      const jobs = await Promise.all(plans.map((_, number) => app.mix.enqueue(number)));
      await Promise.all(
        jobs.map((job) => job.result().catch((error: Error) => assert.match(error.message, /planned/))),
      );
      await worker.stop();
    }
    await Promise.all([runJobs(false), runJobs(true)]);
    await childWorker.stop();
    assert.deepEqual(leaks, []);
  });
});
