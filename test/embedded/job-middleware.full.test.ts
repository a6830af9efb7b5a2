import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Webhook } from 'standardwebhooks';
import { connect, defineJob, type JobMiddleware, type JobRun, NonRetryableError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

const SECRET = Buffer.alloc(32, 1).toString('base64');
const session = new AsyncLocalStorage<string>();
const charge = defineJob('charge', {
  retry: { attempts: 1 },
  async run({ data }: JobRun<boolean>) {
    await setImmediate();
    if (!data) throw new Error('declined');
    return session.getStore() ?? 'no session';
  },
});

for (const [kind, options] of Object.entries({ polling: {}, 'in-process': { clock: movableClock() } }))
  test(`middleware wraps the jobs of ${kind} workers, and sees their errors`, async (t) => {
    const node = await startNode({ dataDir: null, ...options });
    t.after(node.stop);
    const errors: string[] = [];
    const middleware: JobMiddleware = ({ job, attempt }, next) =>
      session.run(`${job} ${attempt}`, next).catch((error: Error) => errors.push(error.message));
    const shop = node.client.app('shop', { charge }, { middleware });
    await shop.work({ onError() {} });
    assert.equal(await (await shop.charge.enqueue(true)).result(), 'charge 1');
    await assert.rejects((await shop.charge.enqueue(false)).result(), /declined/);
    assert.deepEqual(errors, ['declined']);
  });

async function callHandler(middleware: JobMiddleware, payload: object): Promise<string> {
  const endpoint = { url: 'http://127.0.0.1:1/charge', signature: 'shop' };
  const shop = connect({ url: 'http://127.0.0.1:1' }).app('shop', { charge }, { endpoint, middleware });
  const body = JSON.stringify(payload);
  const at = new Date();
  const headers = {
    'webhook-id': '1',
    'webhook-timestamp': String(Math.floor(at.getTime() / 1_000)),
    'webhook-signature': new Webhook(SECRET).sign('1', at, body),
  };
  const handle = shop.handler({ secret: SECRET, onError() {} });
  const response = await handle(new Request(endpoint.url, { method: 'POST', headers, body }));
  return `${response.status} ${await response.text()}`;
}

test('middleware can replace an error, but cannot lose the outcome of a job', async () => {
  const [paid, declined] = [true, false].map((data) => ({ job: 'charge', data })) as [object, object];
  const forgetsToAwait: JobMiddleware = (_, next) => void next();
  const givesUp: JobMiddleware = (_, next) => next().catch(() => Promise.reject(new NonRetryableError('gave up')));
  assert.equal(await callHandler((_, next) => session.run('open', next), paid), '200 "open"');
  assert.equal(await callHandler(forgetsToAwait, paid), '200 "no session"');
  assert.equal(await callHandler(forgetsToAwait, declined), '500 declined');
  assert.equal(await callHandler(givesUp, declined), '422 gave up');
  assert.match(await callHandler(() => {}, paid), /^500 the middleware did not call next/);
  await assert.rejects(callHandler([givesUp] as never, paid), /must be a function/);
});

test('next() does not start the job after the middleware has returned', async () => {
  const { promise: late, resolve } = Promise.withResolvers<() => Promise<unknown>>();
  const response = await callHandler((_, next) => resolve(next), { job: 'charge', data: true });
  assert.match(response, /^500 the middleware did not call next/);
  await assert.rejects(await late, /in time/);
});

test('the unsigned path of a request to handler() does not select a job for a notification', async () => {
  assert.match(await callHandler((_, next) => next(), { type: 'execution.failed' }), /^422 the body of a job/);
});
