import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { z } from 'zod';
import { connect, defineJob, type JobRun, NonRetryableError, RetryAfterError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

const START = '2027-03-10T12:00:00Z';
const quiet = { onError: () => {} };

/** Starts a node with one job, which records its payloads and then calls `run`. */
async function startApp(t: TestContext, run: (run: JobRun<string>) => unknown = ({ data }) => data) {
  const clock = movableClock(START);
  const node = await startNode({ clock, namespace: 'clinic' });
  t.after(node.stop);
  const seen: string[] = [];
  const job = defineJob('job', {
    run(attempt: JobRun<string>) {
      seen.push(`${attempt.data} ${clock.now().toISOString().slice(8, 19)}`);
      return run(attempt);
    },
  });
  const app = node.client.app('app', { job });
  const worker = await app.work({ concurrency: 4, ...quiet });
  return { clock, node, seen, app, job: app.job, worker };
}

test('jobs run immediately, after a delay and at an instant, and return their results', async (t) => {
  const { clock, seen, job } = await startApp(t);
  assert.equal(await (await job.enqueue('now')).result(), 'now');
  const delayed = await job.schedule('delayed', { delay: '2 days' });
  await job.schedule('at', { at: '2027-03-11T09:00:00+01:00' });
  assert.deepEqual(delayed.nextAt, new Date('2027-03-12T12:00:00Z'));
  await assert.rejects(delayed.result({ timeoutMs: 20 }), {
    name: 'TimeoutError',
    message: /app:job did not finish within 20 ms/,
  });
  await clock.advance('72h');
  assert.deepEqual(seen, ['now 10T12:00:00', 'at 11T08:00:00', 'delayed 12T12:00:00']);
  assert.equal(await delayed.result(), 'delayed');
});

test('another process can wait for a run by its id, within a namespace', async (t) => {
  const { node, job } = await startApp(t, ({ id }) => id);
  const id = String(await (await job.enqueue('x')).result());
  assert.equal((await node.client.executionById(id, { wait: '2s' }))?.result, id);
  assert.equal(await node.client.executionById(`${id}0`), null);
});

test('a job that is moved into the past runs once and loses its old time', async (t) => {
  const { clock, seen, job } = await startApp(t);
  await job.schedule('old', { key: 'a', at: '2027-03-12T00:00:00Z' });
  for (const _ of ['first', 'repeated'])
    assert.equal(await (await job.schedule('new', { key: 'a', at: '2027-03-10T08:00:00Z' })).result(), 'new');
  const earlier = await job.schedule('earlier', { key: 'a', at: '2027-03-10T07:00:00Z' });
  assert.equal(await earlier.result(), 'earlier');
  await clock.advance('72h');
  assert.deepEqual(seen, ['new 10T12:00:00', 'earlier 10T12:00:00']);
});

test('ifPast: skip drops a job whose time has passed, together with its old time', async (t) => {
  const { clock, seen, job } = await startApp(t);
  await job.schedule('old', { key: 'a', at: '2027-03-12T00:00:00Z' });
  const skipped = await job.schedule('new', { key: 'a', at: '2027-03-10T08:00:00Z', ifPast: 'skip' });
  await assert.rejects(skipped.result(), { name: 'JobFailedError', state: 'skipped' });
  await clock.advance('72h');
  assert.deepEqual(seen, []);
});

test('debounce runs the last payload once, and every caller gets its result', async (t) => {
  const { clock, seen, job } = await startApp(t);
  const first = await job.schedule('1', { key: 'a', debounce: '30s' });
  await clock.advance('20s');
  await Promise.all(['2', '3', '4'].map((data) => job.schedule(data, { key: 'a', debounce: '30s' })));
  await clock.advance('1h');
  assert.deepEqual(seen, ['4 10T12:00:50']);
  assert.equal(await first.result(), '4');
});

test('cancel stops a job by key, and the job can be scheduled again after its time has passed', async (t) => {
  const { clock, seen, job } = await startApp(t);
  const options = { key: 'a/b c', at: '2027-03-10T13:00:00Z' };
  const cancelled = await job.schedule('x', options);
  assert.deepEqual([await job.cancel('a/b c'), await job.cancel('a/b c'), await job.cancel('b')], [true, false, false]);
  await assert.rejects(cancelled.result(), { name: 'JobFailedError', state: 'cancelled' });
  await clock.advance('2h');
  assert.equal(await (await job.schedule('x', options)).result(), 'x');
  assert.deepEqual(seen, ['x 10T14:00:00']);
});

test('a key whose run has finished runs again, even with the same payload at the same instant', async (t) => {
  const { seen, job } = await startApp(t);
  for (const _ of [1, 2, 3]) await (await job.enqueue('x', { key: 'a' })).result();
  assert.equal(seen.length, 3);
});

test('a key whose run is in flight gets one more run, which starts after the first has ended', async (t) => {
  const started = Promise.withResolvers<void>();
  const proceed = Promise.withResolvers<void>();
  const { clock, seen, job } = await startApp(t, async ({ data }) => {
    started.resolve();
    await proceed.promise;
    return data;
  });
  const first = await job.enqueue('1', { key: 'a' });
  await started.promise;
  const second = await job.enqueue('2', { key: 'a' });
  await job.enqueue('3', { key: 'a' });
  proceed.resolve();
  await clock.advance('1s');
  assert.deepEqual([await first.result(), await second.result(), seen.length], ['1', '3', 2]);
});

test('a keyed enqueue replaces a run that waits for its retry', async (t) => {
  const { clock, seen, job } = await startApp(t, ({ data }) => {
    if (data === 'old') throw new RetryAfterError('10m');
    return data;
  });
  const old = await job.enqueue('old', { key: 'a' });
  await clock.advance('1m');
  await job.enqueue('new', { key: 'a' });
  await clock.advance('1h');
  assert.deepEqual([await old.result(), seen], ['new', ['old 10T12:00:00', 'new 10T12:01:00']]);
});

for (const clock of [undefined, movableClock(START)]) {
  test(`cancel aborts the signal of a running job ${clock ? 'with' : 'without'} a movable clock`, async (t) => {
    const node = await startNode({ dataDir: null, ...(clock && { clock }) });
    const started = Promise.withResolvers<void>();
    const aborted = Promise.withResolvers<unknown>();
    const slow = defineJob('slow', {
      async run({ signal }) {
        started.resolve();
        aborted.resolve(await once(signal, 'abort'));
      },
    });
    const app = node.client.app('app', { slow });
    const worker = await app.work();
    t.after(() => worker.stop({ timeout: 0 }).then(node.stop));
    const job = await app.slow.enqueue(undefined, { key: 'a' });
    await started.promise;
    assert.equal(await app.slow.cancel('a'), true);
    await aborted.promise;
    await assert.rejects(job.result(), { state: 'cancelled' });
  });
}

test('with concurrent producers and a polling worker, a run starts after every keyed enqueue', async (t) => {
  const node = await startNode({ dataDir: null });
  let version = 0;
  let running = 0;
  let runningMax = 0;
  const refresh = defineJob('refresh', {
    async run() {
      const seen = version;
      runningMax = Math.max(runningMax, ++running);
      await node.client.get({ key: 'any' });
      running -= 1;
      return seen;
    },
  });
  const createProducer = () => connect({ url: node.url, token: node.token }).app('app', { refresh });
  const worker = await createProducer().work({ concurrency: 4 });
  t.after(() => worker.stop().then(node.stop));
  const produce = async (app: ReturnType<typeof createProducer>): Promise<void> => {
    for (let round = 0; round < 15; round += 1) {
      const written = ++version;
      assert.ok((await (await app.refresh.enqueue(undefined, { key: 'a' })).result()) >= written);
    }
  };
  await Promise.all(Array.from({ length: 6 }, createProducer).map(produce));
  assert.equal(runningMax, 1);
});

test('errors are retried, retried later or final, and result() reports the reason', async (t) => {
  const { clock, seen, job } = await startApp(t, ({ data, attempt }) => {
    if (data === 'final') throw new NonRetryableError('no recipient');
    if (attempt === 1) throw data === 'later' ? new RetryAfterError('10m') : new Error('busy');
    return attempt;
  });
  await assert.rejects((await job.enqueue('final')).result(), { state: 'failed', message: /no recipient/ });
  const retried = [await job.enqueue('later'), await job.enqueue('flaky')];
  await clock.advance('1h');
  assert.deepEqual(await Promise.all(retried.map((one) => one.result())), [2, 2]);
  assert.deepEqual([seen.length, seen.at(-1)], [5, 'later 10T12:10:00']);
});

test('stop() of an in-process worker aborts its job after the timeout', async (t) => {
  let isAborted = false;
  const { job, seen, worker } = await startApp(t, async ({ signal }) => {
    await once(signal, 'abort');
    isAborted = true;
  });
  await job.enqueue('x');
  await until(() => seen.length === 1, seen.join.bind(seen));
  await worker.stop({ timeout: '10ms' });
  await until(() => isAborted, seen.join.bind(seen));
});

test('stopping an embedded node lets its polling worker deliver the running job', async () => {
  const node = await startNode({ dataDir: null });
  const started = Promise.withResolvers<void>();
  const proceed = Promise.withResolvers<void>();
  const errors: string[] = [];
  const slow = defineJob('slow', {
    async run() {
      started.resolve();
      await proceed.promise;
      await node.client.get({ key: 'any' });
    },
  });
  const app = node.client.app('app', { slow });
  await app.work({ onError: (message) => errors.push(message) });
  await app.slow.enqueue();
  await started.promise;
  const stopped = node.stop();
  proceed.resolve();
  await stopped;
  assert.deepEqual(errors, []);
  await assert.rejects(app.work(), { code: 'node_stopped' });
});

test('a schema validates the payload on both sides, and transforms it once', async (t) => {
  const node = await startNode({ dataDir: null });
  t.after(node.stop);
  const input = z.object({ text: z.string().transform((text) => `${text}!`) });
  const app = node.client.app('app', { shout: defineJob('shout', { input, run: ({ data }) => data.text }) });
  await app.work(quiet);
  assert.equal(await (await app.shout.enqueue({ text: 'hi' })).result(), 'hi!');
  await assert.rejects(app.shout.enqueue({ text: 7 as never }), { code: 'validation_failed', message: /\/text: / });
  const unchecked = node.client.app('app', { shout: defineJob<number>('shout', { run() {} }) });
  await assert.rejects((await unchecked.shout.enqueue(7)).result(), { state: 'failed', message: /is invalid/ });
});

test('work() registers schedules and cancels none, and only sync() with prune does', async (t) => {
  const { clock, node, job } = await startApp(t);
  const daily = (name: string) => defineJob(name, { schedule: '@daily', run() {} });
  const kept = daily('kept');
  const removed = daily('removed');
  const before = node.client.app('shop', { kept, removed });
  await (await before.work()).stop();
  await node.client.app('other', { removed }).sync();
  await before.removed.schedule(undefined, { key: 'a', delay: '100h' });
  await job.schedule('x', { delay: '100h' });
  const after = node.client.app('shop', { kept });
  await after.work();
  const unchanged = { created: [], changed: [], unchanged: ['shop:kept'], pruned: [] };
  assert.deepEqual(await after.sync(), unchanged);
  assert.deepEqual(await after.sync({ prune: true }), { ...unchanged, pruned: ['shop:removed'] });
  assert.deepEqual(await after.sync({ prune: true }), unchanged);
  assert.equal((await Array.fromAsync(node.client.list({ state: 'scheduled' }))).length, 4);
  await clock.advance('48h');
  const runs = await Array.fromAsync(node.client.executions({ key: 'shop:kept' }));
  assert.deepEqual(
    runs.map(({ state }) => state),
    ['succeeded', 'succeeded'],
  );
});

test('invalid definitions and options are rejected with their cause', async (t) => {
  const { node, app, job } = await startApp(t);
  const valid = defineJob('a', { run() {} });
  assert.throws(() => defineJob('a b', { run() {} }), /not a job name/);
  assert.throws(() => defineJob('a', { input: {} as never, run() {} }), /not a Standard Schema/);
  assert.throws(() => defineJob('a', { timezone: 'UTC', run() {} } as never), /timezone .* needs a schedule/);
  assert.throws(() => node.client.app('Shop', {}), /not an app name/);
  assert.throws(() => node.client.app('shop', { one: valid, two: valid }), /two jobs with the name a/);
  assert.throws(() => node.client.app('shop', { work: valid } as never), /reserved/);
  assert.throws(() => app.handler({ secret: 'c2VjcmV0' }), /endpoint/);
  await assert.rejects(app.work({ concurrency: 0 }), /concurrency/);
  await assert.rejects(job.schedule('x', {} as never), /exactly one/);
  await assert.rejects(job.schedule('x', { debounce: '1s' } as never), /needs a key/);
  await assert.rejects(job.schedule('x', { delay: 5 as never }), /with a unit/);
  await assert.rejects(job.schedule('x', { at: 5 as never }), /must be a Date/);
  await assert.rejects(job.schedule('x', { at: '@daily' }), { status: 400 });
  await assert.rejects(job.schedule('x', { at: new Date('never') }), /invalid Date/);
  await assert.rejects(job.enqueue('x', { key: '' }), /non-empty/);
  await assert.rejects(job.enqueue('x', { delay: 60_000 } as never), /enqueue\(\) has no option delay/);
  await assert.rejects(job.schedule('x', { delay: '1s', jobId: 'a' } as never), /no option jobId; allowed: .*key/);
  await assert.rejects(app.work({ concurency: 2 } as never), /no option concurency/);
  await assert.rejects(job.schedule('x', { key: 'old', at: '2027-03-01T00:00:00Z' }), { code: 'instant_past' });
  assert.equal((await job.schedule('x', { key: 'old', at: '2027-03-01T00:00:00Z', ifPast: 'skip' })).nextAt, null);
});

test('a job is not reported as enqueued by a server that is not an xcron node', async (t) => {
  const server = createServer((_request, response) => response.end('{}')).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const app = connect({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }).app('app', {
    job: defineJob('job', { schedule: '@daily', run() {} }),
  });
  await assert.rejects(app.job.enqueue(), /not an xcron node/);
  await assert.rejects(app.sync(), /not an xcron node/);
});
