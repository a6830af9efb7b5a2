import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect, XcronError } from '../../../src/client/client.ts';
import { createNodePool } from '../../../src/client/requests/node-pool.ts';
import { problemResponse, startFakeNode } from '../../cli/cli-harness.ts';

/** Starts a server that accepts requests but never responds, like a suspended process. */
async function startFrozenNode(t: TestContext) {
  const requests: string[] = [];
  const waiters = new Set<() => void>();
  const server = createServer(({ method, url }) => {
    requests.push(`${method} ${url}`);
    for (const wake of waiters) wake();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const waitForRequests = async (times: number): Promise<void> => {
    while (requests.length < times) await new Promise<void>((resolve) => waiters.add(resolve));
  };
  return { url: `http://127.0.0.1:${port}`, server, requests, waitForRequests };
}

const taskResponse = () => ({ status: 200, body: '{"id":"1"}' });

const HEDGE_DELAY_MS = 3_000;
const RETRY_DELAY_MS = 1_000;

/**
 * Ends the client's first hedge delay when `isDue` resolves, and postpones the later ones, so that a slow response
 * causes no further hedge. Also shortens the retry delay.
 */
function hedgeOnce(t: TestContext, isDue: Promise<void>): void {
  const { setTimeout: real } = globalThis;
  let hedges = 0;
  const controlledSetTimeout = (run: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
    if (ms !== HEDGE_DELAY_MS) return real(run, ms === RETRY_DELAY_MS ? 10 : ms, ...args);
    hedges += 1;
    if (hedges === 1) void isDue.then(() => run(...args));
    return real(run, 60_000, ...args);
  };
  t.mock.method(globalThis, 'setTimeout', controlledSetTimeout as typeof setTimeout);
}

test('an unresponsive node delays only the client’s first call, and later calls skip that node', async (t) => {
  const frozen = await startFrozenNode(t);
  const healthy = await startFakeNode(t, taskResponse);
  const xcron = connect({ url: [frozen.url, healthy.url] });
  hedgeOnce(t, frozen.waitForRequests(1));
  assert.equal((await xcron.get('1'))?.id, '1');
  assert.equal((await xcron.put('a', { schedule: '@daily', callback: { url: frozen.url } })).task.id, '1');
  await Promise.all(Array.from({ length: 10 }, () => xcron.pause('1')));
  assert.deepEqual(frozen.requests, ['GET /v1/tasks/1']);
});

test('an enqueue is hedged after the hedge delay, and its losing copy is aborted', async (t) => {
  const frozen = await startFrozenNode(t);
  const healthy = await startFakeNode(t, () => ({ status: 200, body: '{"items":[{"id":"7"}]}' }));
  const closed = once(frozen.server, 'request').then(([, response]) => once(response, 'close'));
  hedgeOnce(t, frozen.waitForRequests(1));
  const receipt = await connect({ url: [frozen.url, healthy.url] }).enqueue({ app: 'shop', job: 'mail', data: 1 });
  assert.deepEqual([receipt.id, healthy.requests[0]?.headers['xcron-request-retry']], ['7', 'true']);
  await closed;
});

test('a non-idempotent call probes /livez first and goes to a responsive node', async (t) => {
  const frozen = await startFrozenNode(t);
  const healthy = await startFakeNode(t, taskResponse);
  hedgeOnce(t, frozen.waitForRequests(1));
  await connect({ url: [frozen.url, healthy.url] }).skip('1');
  assert.deepEqual(frozen.requests, ['GET /livez']);
  assert.deepEqual(
    healthy.requests.map(({ url }) => url),
    ['/livez', '/v1/tasks/1/skip'],
  );
});

test('a slow node’s response is still used after the request was hedged to the next node', async (t) => {
  const frozen = await startFrozenNode(t);
  const slow = await startFakeNode(t, async () => {
    await frozen.waitForRequests(1);
    return taskResponse();
  });
  hedgeOnce(t, Promise.resolve());
  assert.equal((await connect({ url: [slow.url, frozen.url] }).get('1'))?.id, '1');
  assert.equal(slow.requests.length, 1);
});

test('the client retries a node that has no leader while its request to an unresponsive node is still pending', async (t) => {
  const frozen = await startFrozenNode(t);
  const voting = await startFakeNode(t, () =>
    voting.requests.length < 3 ? problemResponse(503, 'no_leader', 'there is no leader') : taskResponse(),
  );
  hedgeOnce(t, frozen.waitForRequests(1));
  assert.equal((await connect({ url: [frozen.url, voting.url] }).get('1'))?.id, '1');
  assert.deepEqual([voting.requests.length, frozen.requests.length], [3, 1]);
});

test('an abort signal or timeout ends a call, and the closing signal stops all retries', async (t) => {
  const frozen = await startFrozenNode(t);
  const one = new AbortController();
  const closing = new AbortController();
  const read = connect({ url: frozen.url }).get('1', { signal: one.signal });
  await frozen.waitForRequests(1);
  one.abort(new Error('no longer needed'));
  await assert.rejects(read, /no longer needed/);
  const stopping = await startFakeNode(t, () => problemResponse(503, 'stopping', 'it stops'));
  const xcron = connect({ url: stopping.url, closing: closing.signal });
  const waiting = xcron.get('1');
  while (stopping.requests.length === 0) await new Promise((resolve) => setImmediate(resolve));
  closing.abort(new Error('the program ends'));
  await assert.rejects(waiting, /the program ends/);
  await assert.rejects(xcron.get('1'), /the program ends/);
  assert.equal(stopping.requests.length, 1);
  const late = connect({ url: frozen.url }).get('1', { timeoutMs: 20 });
  await assert.rejects(late, (error: unknown) => error instanceof XcronError && error.code === 'not_reached');
});

test('after a call that ends before its hedge, the next call starts at another node', async (t) => {
  const frozen = await startFrozenNode(t);
  const healthy = await startFakeNode(t, taskResponse);
  const xcron = connect({ url: [frozen.url, healthy.url] });
  hedgeOnce(t, new Promise(() => {}));
  await assert.rejects(xcron.get('1', { timeoutMs: 50 }), XcronError);
  assert.equal((await xcron.get('1'))?.id, '1');
});

test('a write that times out does not count as a response of its node', async (t) => {
  t.mock.method(globalThis, 'fetch', async () => new Response('ok'));
  const nodes = createNodePool(['a', 'b']);
  const caller = new AbortController();
  const timeOut = async () => {
    caller.abort();
    return { result: null, isRetryable: false };
  };
  await nodes.request(timeOut, false, caller.signal);
  assert.equal(nodes.preferred, 'b');
  await nodes.request(timeOut, false, caller.signal);
  assert.equal(nodes.preferred, 'b', 'a call that had already ended says nothing about a node');
});

test('a cancelled long poll leaves its node preferred', async () => {
  const nodes = createNodePool(['a', 'b']);
  const caller = new AbortController();
  const poll = nodes.request(async () => ({ result: null, isRetryable: true }), true, caller.signal, 2_000);
  caller.abort();
  await poll;
  assert.equal(nodes.preferred, 'a');
});
