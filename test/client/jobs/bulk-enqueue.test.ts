import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { z } from 'zod';
import { connect, defineJob, type EnqueuedJob, type NewJob, XcronError } from '../../../src/client/client.ts';
import { problemResponse, startFakeNode } from '../../cli/cli-harness.ts';

type SentJob = NewJob & { readonly request_id: string };
type FakeResponse = ReturnType<typeof problemResponse>;

const mail = defineJob<unknown>('mail', { run() {} });
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const toItems = (length: number) => range(length).map((data) => ({ data }));
const toReceipt = ({ data }: SentJob) => ({ id: String(data), run: 1, next_at: null });
const respondWith = (items: readonly object[]): FakeResponse => ({ status: 200, body: JSON.stringify({ items }) });
const summarize = (outcome: EnqueuedJob | Error): string =>
  outcome instanceof XcronError ? outcome.code : outcome instanceof Error ? outcome.name : outcome.id;

/** By default, the node accepts every job and uses its payload as the id. */
async function startApp(t: TestContext, respond?: (jobs: SentJob[], index: number) => FakeResponse | null | undefined) {
  const batches: SentJob[][] = [];
  const node = await startFakeNode(t, ({ method, body }) => {
    if (method === 'GET') return problemResponse(404, 'task_not_found', 'no such task');
    const { jobs } = JSON.parse(body);
    batches.push(jobs);
    const response = respond?.(jobs, batches.length - 1);
    return response === undefined ? respondWith(jobs.map(toReceipt)) : response;
  });
  const xcron = connect({ url: node.url });
  return { xcron, node, batches, app: xcron.app('shop', { mail }) };
}

test('an iterable is read a batch at a time, also with call options', async (t) => {
  let read = 0;
  const readAtRequest: number[] = [];
  const { app, batches } = await startApp(t, () => void readAtRequest.push(read));
  function* generate() {
    while (read < 300) yield { data: read++ };
  }
  const outcomes = await app.mail.enqueueMany(generate(), { timeoutMs: 60_000 });
  assert.deepEqual(outcomes.map(summarize), range(300).map(String));
  assert.deepEqual(readAtRequest, [125, 250, 300]);
  assert.equal(new Set(batches.flat().map(({ request_id }) => request_id)).size, 300);
  assert.deepEqual(await app.mail.enqueueMany([]), []);
});

test('large payloads share requests that fit the default limit of nginx', async (t) => {
  const { app, node } = await startApp(t, (jobs) => respondWith(jobs.map(() => ({ id: '1', next_at: null }))));
  const outcomes = await app.mail.enqueueMany(range(40).map(() => ({ data: '€'.repeat(40_000) })));
  assert.deepEqual(new Set(outcomes.map(summarize)), new Set(['1']));
  assert.equal(node.requests.length, 8);
  assert.ok(node.requests.every(({ body }) => Buffer.byteLength(body) < 1_024 * 1_024));
});

test('neither a slow schema nor reuse of the array changes what is sent', async (t) => {
  const { xcron, batches } = await startApp(t);
  const input = z.number().refine(async (value) => value % 2 === 1 || (await setImmediate(true)));
  const items = toItems(130);
  const enqueued = xcron.app('shop', { slow: defineJob('slow', { input, run() {} }) }).slow.enqueueMany(items);
  items.length = 0;
  await enqueued;
  assert.deepEqual(
    batches.map((jobs) => jobs.map(({ data }) => data)),
    [range(125), range(130).slice(125)],
  );
});

test('a temporary error of one item is retried with the same request id', async (t) => {
  const error = { code: 'overloaded', status: 503 };
  const { app, batches } = await startApp(t, (jobs, index) =>
    index === 0 ? respondWith(jobs.map((job) => (job.data === 1 ? { error } : toReceipt(job)))) : undefined,
  );
  assert.deepEqual((await app.mail.enqueueMany(toItems(3))).map(summarize), ['0', '1', '2']);
  assert.deepEqual(batches.slice(1), [[batches[0]?.[1]]]);
});

test('after a request has failed, the later items are not sent', async (t) => {
  const controller = new AbortController();
  const cases = [
    ['not_reached', { timeoutMs: 100 }, () => null],
    ['unauthorized', {}, () => problemResponse(401, 'unauthorized', 'wrong token')],
    ['AbortError', { signal: controller.signal }, () => void controller.abort()],
  ] as const;
  for (const [failure, options, respond] of cases) {
    const { app, batches } = await startApp(t, respond);
    const outcomes = await app.mail.enqueueMany(toItems(1_000), options);
    assert.deepEqual(
      outcomes.map(summarize),
      range(1_000).map((at) => (at < 125 ? failure : 'not_sent')),
    );
    assert.ok(batches.flat().every(({ data }) => Number(data) < 125));
  }
  const { app } = await startApp(t);
  const aborted = await app.mail.enqueueMany(toItems(2), { signal: controller.signal });
  assert.deepEqual(aborted.map(summarize), ['not_sent', 'not_sent']);
});

test('the writes of a key keep the order of the calls, even from a late batch', async (t) => {
  const { app, batches, node } = await startApp(t);
  const keyed = (data: string, delay: string) => ({ data, key: 'k', delay });
  await Promise.all([
    app.mail.enqueue('a', { key: 'k' }),
    app.mail.enqueueMany([keyed('b', '1s'), keyed('c', '2s'), ...toItems(400), keyed('d', '3s')]),
    app.mail.enqueueMany([keyed('e', '4s'), ...toItems(200), keyed('f', '5s')]),
    app.mail.enqueue('g', { key: 'k' }),
  ]);
  const written = batches.flat().filter(({ key }) => key === 'k');
  assert.equal(written.map(({ data }) => data).join(''), 'abcdefg');

  node.requests.splice(0);
  await Promise.all([app.mail.enqueueMany([...toItems(400), keyed('h', '1s')]), app.mail.cancel('k')]);
  const writeAt = node.requests.findIndex(({ body }) => body.includes('"h"'));
  assert.ok(writeAt < node.requests.findIndex(({ method }) => method === 'GET'));
});

test('the call rejects for invalid arguments, and after the items that an iterable yields before it throws', async (t) => {
  const { app, batches } = await startApp(t);
  for (const items of [undefined, 'text', { data: 1 }, (async function* () {})()])
    await assert.rejects(app.mail.enqueueMany(items as never), /needs an array or another synchronous iterable/);
  await assert.rejects(app.mail.enqueueMany([], { delay: '1s' } as never), /has no option delay/);
  function* broken() {
    yield* toItems(2);
    throw new Error('the cursor is closed');
  }
  await assert.rejects(app.mail.enqueueMany(broken()), /the cursor is closed/);
  assert.equal(batches.flat().length, 2);
});
