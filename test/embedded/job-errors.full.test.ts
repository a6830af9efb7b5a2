import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { z } from 'zod';
import { defineJob, JobFailedError, type JobRun, SnoozeError } from '../../src/client/client.ts';
import { describeError } from '../../src/client/worker/handler-error.ts';
import { movableClock, type NodeOptions, startNode } from '../../src/embedded/embedded.ts';
import { formatSecretReference } from '../../src/tasks/callbacks/redact-secrets.ts';
import { until } from '../harness/wait.ts';

const SECRET = 'zq7-a-secret-that-is-long-enough-to-be-cut-in-its-middle';
const once = { retry: { attempts: 1 } };
const waitFor = (condition: () => boolean | Promise<boolean>) => until(condition, () => String(condition), 50_000);

async function start(t: TestContext, options: NodeOptions = {}) {
  const node = await startNode({ dataDir: null, settings: { insecure_open: true }, ...options });
  t.after(node.stop);
  const log: string[] = [];
  return { client: node.client, url: node.url, log, onError: (message: string) => void log.push(message) };
}

test('an error keeps its type, stack and cause in the history, the result and the log', async (t) => {
  const { client, log, onError } = await start(t);
  const load = defineJob('load', {
    retry: { attempts: 2, backoff: '1s' },
    run: () => Promise.reject(new TypeError('fetch failed', { cause: new Error('certificate has expired') })),
  });
  const app = client.app('shop', { load });
  await app.work({ onError });
  const error = await (await app.load.enqueue()).result().catch((thrown: unknown) => thrown);
  assert.ok(error instanceof JobFailedError);
  assert.match(error.message, /fetch failed: certificate has expired$/);
  const [first, last] = error.execution?.attempts ?? [];
  assert.deepEqual([error.cause?.name, first?.error_type, first?.error_stack], ['TypeError', 'TypeError', undefined]);
  for (const stack of [error.cause?.stack, last?.error_stack, log[0]])
    assert.match(stack ?? '', /TypeError: fetch failed\n.*job-errors.*\nCaused by: Error: certificate has expired/s);
});

for (const worker of ['polling', 'in-process'])
  test(`an error is redacted, also where it was truncated (${worker})`, async (t) => {
    const clock = worker === 'in-process' ? { clock: movableClock('2027-03-10T12:00:00Z') } : {};
    const { client, onError } = await start(t, { secrets: { api: SECRET }, ...clock });
    const run = ({ headers: { key = '' } }: JobRun) =>
      Promise.reject(Object.assign(new Error(`é ${key.repeat(200)}`, { cause: new Error('root') }), { name: key }));
    await client.app('shop', { leak: defineJob('leak', { run }) }).work({ onError });
    const key = formatSecretReference('api');
    const callback = { url: 'xcron://shop/leak', headers: { key }, body: { job: 'leak' } };
    const { id } = await client.create({ schedule: 'now', callback, ...once });
    await waitFor(async () => (await client.execution(id, 1))?.state === 'failed');
    const attempt = (await client.execution(id, 1))?.attempts.at(-1);
    assert.equal(attempt?.error_type, key);
    assert.match(attempt?.error_stack ?? '', /é .*\[truncated\].*\nCaused by: Error: root/s);
    assert.doesNotMatch(JSON.stringify(attempt), /zq7-/);
  });

test('a node truncates the error of any worker', async (t) => {
  const { client, url } = await start(t);
  const { id } = await client.create({ schedule: 'now', callback: { url: 'xcron://raw/' } });
  const request = { method: 'POST', headers: { 'content-type': 'application/json' } };
  const poll = async (body: object) =>
    (await fetch(`${url}/v1/receivers/raw/poll`, { ...request, body: JSON.stringify(body) })).json();
  const { jobs } = await poll({ id: '1', take: 1, wait_ms: 25_000 });
  const error = { type: 'T'.repeat(500), stack: '€'.repeat(9_000) };
  await poll({ id: '2', results: [{ lease: jobs[0].lease, status: 422, error }] });
  const attempt = (await client.execution(id, 1))?.attempts.at(-1);
  assert.deepEqual([attempt?.error_type, attempt?.error_stack], ['T'.repeat(100), '€'.repeat(1_365)]);
});

test('dead letters are grouped and retried by job and error type', async (t) => {
  const { client, onError } = await start(t);
  const run = ({ data }: JobRun<string>) => Promise.reject(Object.assign(new Error('no'), { name: data }));
  const app = client.app('shop', { a: defineJob('a', { ...once, run }), b: defineJob('b', { ...once, run }) });
  await app.work({ onError });
  for (const job of await Promise.all([app.a.enqueue('X'), app.a.enqueue('X'), app.a.enqueue('Y'), app.b.enqueue('X')]))
    await assert.rejects(job.result());
  const causes = await Array.fromAsync(client.failureCauses({}));
  assert.deepEqual(causes.map((one) => `${one.job} ${one.error_type} ${one.runs}`).sort(), ['a X 2', 'a Y 1', 'b X 1']);
  assert.equal((await Array.fromAsync(client.failureGroups({ error_type: 'Y' }))).length, 1);
  assert.equal((await client.retryFailures({ error_type: '-' })).done, 0);
  assert.equal((await client.retryFailures({ job: 'a', error_type: 'X' })).done, 2);
});

test('a polling worker defers and snoozes an at_most_once job', async (t) => {
  const { client, onError } = await start(t);
  const calls = { validate: 0, run: 0 };
  const run = ({ attempt }: JobRun<string>) => (calls.run++ === 0 ? Promise.reject(new SnoozeError(0)) : attempt);
  const version = (input: z.ZodString) =>
    client.app('shop', { job: defineJob('job', { input, delivery: 'at_most_once', run }) });
  await version(z.string().refine(() => calls.validate++ > 0)).work({ onError });
  const job = await version(z.string()).job.enqueue('x');
  assert.equal(await job.result(), 1);
  const reasons = (await client.execution(job.id, 1))?.attempts.flatMap(({ deferred }) => deferred ?? []);
  assert.deepEqual(reasons, ['rejected', 'snoozed']);
});

test('a handler that blocks past its lease is reported', async (t) => {
  const { client, log, onError } = await start(t);
  const run = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  const app = client.app('shop', { job: defineJob('job', { timeout: '1s', run }) });
  await app.work({ onError });
  await app.job.enqueue();
  await waitFor(() => log.some((message) => /outlasted its lease.*timeout of 1000 ms/.test(message)));
});

test('any thrown value has a type and a message', () => {
  class PaymentError extends Error {}
  const loop = new Error('loop');
  loop.cause = loop;
  const unreadable = new Proxy({}, { get: () => assert.fail('unreadable') });
  for (const [value, expected] of [
    [new AggregateError([new Error('v4'), new Error('v6')]), 'AggregateError v4: v6'],
    [new PaymentError('failed: card', { cause: new Error('card') }), 'PaymentError failed: card'],
    [{ code: 7 }, 'Object {"code":7}'],
    [undefined, 'Error undefined'],
    [loop, 'Error loop'],
    [unreadable, 'Error the handler threw a value that has no text'],
  ]) {
    const { type, message } = describeError(value);
    assert.equal(`${type} ${message}`, expected);
  }
});

test('a long message displaces neither its frames nor its causes', () => {
  const { stack } = describeError(new Error('€'.repeat(9_000), { cause: new Error('root') }));
  assert.ok(Buffer.byteLength(stack) <= 4_096);
  assert.match(stack, /€\[truncated\]\n +at .*job-errors.*\nCaused by: Error: root\n/s);
});
