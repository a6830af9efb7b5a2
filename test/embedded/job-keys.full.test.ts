import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { defineJob } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

async function start(t: TestContext, options: Parameters<typeof startNode>[0] = {}) {
  const node = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {}, ...options });
  t.after(node.stop);
  return node;
}

async function startApp(t: TestContext) {
  const clock = movableClock('2027-03-01T09:00:00Z');
  const node = await start(t, { clock });
  const ran: unknown[] = [];
  const app = node.client.app('a', { j: defineJob<unknown>('j', { run: ({ data }) => void ran.push(data) }) });
  await app.work();
  return { clock, node, ran, app, job: app.j };
}

async function post(url: string, body: object | string, token = '') {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  return (await fetch(url, { method: 'POST', headers, body: text })).json();
}

const postJobs = (url: string, ...jobs: object[]) =>
  post(`${url}/v1/jobs`, { jobs: jobs.map((job) => ({ app: 'a', job: 'j', ...job })) });

test('a delay can be zero, below a second or above a year', async (t) => {
  const { clock, job } = await startApp(t);
  for (const key of [undefined, 'k'])
    for (const [delay, ms] of Object.entries({ '500ms': 500, '9600h': 400 * 86_400_000 }))
      assert.equal(Number((await job.schedule(1, { key, delay })).nextAt) - Number(clock.now()), ms);
  for (const key of [undefined, 'k']) await (await job.schedule(1, { key, delay: '0s' })).result();
});

test('a debounce runs after its maximum wait', async (t) => {
  const { clock, job, ran } = await startApp(t);
  for (let call = 0; call < 7; call += 1) {
    await job.schedule(call, { key: 'k', debounce: '30s', maxWait: '50s' });
    await clock.advance('20s');
  }
  await clock.advance('1m');
  assert.deepEqual(ran, [2, 5, 6]);
});

test('250 concurrent debounce calls take two requests, with one key or with many', async (t) => {
  const { clock, job, ran } = await startApp(t);
  const { mock } = t.mock.method(globalThis, 'fetch');
  const debounceAll = (keyOf: (call: number) => string, debounce: string) =>
    Promise.all(Array.from({ length: 250 }, (_, call) => job.schedule(call, { key: keyOf(call), debounce })));
  assert.equal(new Set((await debounceAll(String, '1h')).map(({ id }) => id)).size, 250);
  assert.equal(mock.callCount(), 2);
  await debounceAll(() => 'one', '1s');
  assert.equal(mock.callCount(), 4);
  await clock.advance('2s');
  assert.deepEqual(ran, [249]);
});

test('a rejected call does not replace the concurrent call before it', async (t) => {
  const { clock, job, ran } = await startApp(t);
  const payloads = [1, Infinity, 2, 'x'.repeat(800_000)];
  const calls = await Promise.allSettled(payloads.map((data) => job.schedule(data, { key: 'k', debounce: '1s' })));
  assert.deepEqual(
    calls.map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled', 'rejected'],
  );
  await clock.advance('2s');
  assert.deepEqual(ran, [2]);
});

test('J2: an instant that has started does not run again, and one that has not started does', async (t) => {
  const { clock, job, ran } = await startApp(t);
  const at = (hour: number) => job.schedule(hour, { key: 'k', at: `2027-03-01T${hour}:00:00Z` });
  for (const hour of [10, 11, 10]) await at(hour);
  await clock.advance('90m');
  for (const hour of [12, 10]) await at(hour);
  await clock.advance('2h');
  for (const hour of [10, 12, 11, 10]) await at(hour);
  await clock.advance('1h');
  assert.deepEqual(ran, [10, 12, 11]);
});

test('J3: a repeated request has no effect, and the items of a key apply in order', async (t) => {
  const { clock, node, ran } = await startApp(t);
  const jobs = ['created', 'updated'].map((data) => ({ key: 'k', data, request_id: data, delay: '1m' }));
  for (let round = 0; round < 2; round += 1) {
    const { items } = await postJobs(node.url, ...jobs, { data: 'no key', request_id: 'r' });
    assert.deepEqual(
      items.map(({ run }) => run),
      [1, 1, 1],
    );
    await clock.advance('1h');
  }
  assert.deepEqual(ran, ['no key', 'updated']);
  assert.equal((await postJobs(node.url, { ...jobs[1], data: 'other' })).items[0].error.code, 'idempotency_key_reused');
});

test('a call replaces all settings, and the payload keeps its text', async (t) => {
  const { node } = await startApp(t);
  const options = { delivery: 'at_most_once', retry: { attempts: 1 }, tags: ['old'], deadline: '7h' } as const;
  const { id } = await node.client.enqueue({ app: 'a', job: 'j', key: 'k', delay: '1h', options });
  await post(
    `${node.url}/v1/jobs`,
    '{"jobs":[{"app":"a","job":"j","key":"k","delay":"1h","data":12345678901234567890}]}',
  );
  const text = await (await fetch(`${node.url}/v1/tasks/${id}`)).text();
  assert.match(text, /\{"job":"j","data":12345678901234567890\}/);
  assert.doesNotMatch(text, /at_most_once|"old"|"attempts":1\b|"7h"/);
});

test('a key has a schedule or a one-time job, and neither replaces the other', async (t) => {
  const { clock, node, app, job, ran } = await startApp(t);
  const weekly = { key: 'acme', cron: '0 8 * * TUE', timezone: 'Asia/Tokyo' };
  const { id, nextAt } = await job.schedule('old', weekly);
  assert.deepEqual(nextAt, new Date('2027-03-01T23:00:00Z'));
  for (const data of ['new', 'new']) await job.schedule(data, weekly);
  assert.equal((await node.client.get(id))?.version, 2);
  await assert.rejects(job.enqueue('now', { key: 'acme' }), { code: 'key_taken', taskId: id });
  assert.deepEqual((await app.sync({ prune: true })).pruned, []);
  await clock.advance('8d');
  assert.deepEqual(ran, ['new', 'new']);
  assert.equal(await job.cancel('acme'), true);
  await job.schedule('once', { key: 'acme', delay: '1h' });
  await assert.rejects(job.schedule('x', weekly), { code: 'key_taken' });
});

test('an invalid item fails alone, and its error names its own field', async (t) => {
  const { node } = await startApp(t);
  const many = Object.fromEntries(Array.from({ length: 5_000 }, (_, at) => [`f${at}`, 0]));
  const cases = [
    [undefined, { data: many }],
    ['/options', { options: many }],
    ['/app', { app: 'A b' }],
    ['/dealy', { dealy: '1s' }],
    ['/at', { at: '@daily' }],
    ['/at', { at: '2027-02-30T09:00:00Z' }],
    ['/at', { at: '2020-01-01T09:00:00Z', key: 'old' }],
    ['/if_past', { at: '2027-04-01T09:00:00Z', if_past: 'x' }],
    ['/delay', { delay: '-1s' }],
    ['/delay', { delay: '99999999999999999999d' }],
    ['/delay', { delay: '1s', at: '2027-04-01T09:00:00Z' }],
    ['/max_wait', { delay: '1s', max_wait: '1m' }],
    ['/max_wait', { key: 'k', delay: '1s', max_wait: 'soon' }],
    ['/cron', { cron: '@daily' }],
    ['/cron', { key: 'k', cron: 'now' }],
    ['/timezone', { key: 'k', cron: '@daily', timezone: 'Mars' }],
    ['/key', { key: 'k'.repeat(197) }],
    ['/data', { data: 'x'.repeat(800_000) }],
    ['/url', { url: 'nonsense' }],
    ['/options/overlap', { options: { overlap: 'allow' } }],
    ['/options/limit', { options: { limit: 'unknown' } }],
    ['/options/retry/attempts', { options: { retry: { attempts: 0 } } }],
  ] as const;
  const { items } = await postJobs(node.url, ...cases.map(([, job]) => job));
  assert.deepEqual(
    items.map(({ error }) => error?.errors[0].path),
    cases.map(([path]) => path),
  );
  assert.doesNotMatch(JSON.stringify(items), /\/callback|\/schedule\b/);
  const { items: malformed } = await post(`${node.url}/v1/jobs`, { jobs: [null, 1, []] });
  assert.deepEqual(
    malformed.map(({ error }) => error.status),
    [400, 400, 400],
  );
});

test('J1: a key that is written continually runs behind a backlog, and its last payload runs', async (t) => {
  const node = await start(t);
  const ran: number[] = [];
  const job = defineJob<number>('job', {
    async run({ data }) {
      if (data > 0) ran.push(data);
      else if (ran.length < 5) await app.job.enqueue(0);
    },
  });
  const app = node.client.app('shop', { job });
  await Promise.all(Array.from({ length: 12 }, () => app.job.enqueue(0)));
  await app.work();
  let calls = 0;
  while (ran.length < 5) {
    calls += 1;
    assert.ok(calls < 3_000, `${ran.length} runs`);
    await app.job.enqueue(calls, { key: 'hot' });
  }
  await until(
    () => ran.at(-1) === calls,
    () => String(ran),
  );
});

test('J5: after a cancellation, the next run of the key waits for the old handler', async (t) => {
  const node = await start(t);
  const events: string[] = [];
  const release = Promise.withResolvers<void>();
  const job = defineJob<string>('job', {
    timeout: '5m',
    async run({ data }) {
      events.push(data);
      if (data === 'old') await release.promise.then(() => events.push('old returned'));
    },
  });
  const app = node.client.app('shop', { job });
  await app.work({ concurrency: 4, onError() {} });
  await app.job.enqueue('old', { key: 'k' });
  await until(
    () => events.length === 1,
    () => String(events),
  );
  await app.job.cancel('k');
  const next = await app.job.enqueue('new', { key: 'k' });
  await (await app.job.enqueue('other')).result();
  release.resolve();
  await next.result();
  assert.deepEqual(events, ['old', 'other', 'old returned', 'new']);
});
