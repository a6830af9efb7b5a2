import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { connect, XcronError } from '../../src/client/client.ts';
import { problemResponse, startFakeNode } from '../cli/running.ts';

/** Takes connections and requests, and says nothing, as a stopped process does. */
async function frozenNode(t: TestContext) {
  const asked: string[] = [];
  const heard = new Set<() => void>();
  const server = createServer(({ method, url }) => {
    asked.push(`${method} ${url}`);
    for (const hear of heard) hear();
  });
  await new Promise<void>((listens) => server.listen(0, '127.0.0.1', listens));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const whenAsked = async (times: number): Promise<void> => {
    while (asked.length < times) await new Promise<void>((hears) => heard.add(hears));
  };
  return { url: `http://127.0.0.1:${port}`, asked, whenAsked };
}

const isTask = () => ({ status: 200, body: '{"id":"1"}' });

/** The client waits for seconds until it takes a node for a frozen one. Here, these are tenths. */
function hurry(t: TestContext): void {
  const { setTimeout: real } = globalThis;
  const hurried = (run: (...about: unknown[]) => void, ms = 0, ...about: unknown[]) =>
    real(run, ms >= 1_000 && ms < 5_000 ? ms / 10 : ms, ...about);
  t.mock.method(globalThis, 'setTimeout', hurried as typeof setTimeout);
}

test('a frozen node costs the first call a few seconds, and the next ones nothing', async (t) => {
  const frozen = await frozenNode(t);
  const well = await startFakeNode(t, isTask);
  const xcron = connect({ url: [frozen.url, well.url] });
  hurry(t);
  assert.equal((await xcron.get('1'))?.id, '1');
  assert.equal((await xcron.put('a', { schedule: '@daily', callback: { url: frozen.url } })).task.id, '1');
  await Promise.all(Array.from({ length: 10 }, () => xcron.pause('1')));
  assert.deepEqual(frozen.asked, ['GET /v1/tasks/1']);
});

test('a call that must not be done twice goes to a node that is awake', async (t) => {
  const frozen = await frozenNode(t);
  const well = await startFakeNode(t, isTask);
  hurry(t);
  await connect({ url: [frozen.url, well.url] }).skip('1');
  assert.deepEqual(frozen.asked, ['GET /livez']);
  assert.deepEqual(
    well.requests.map(({ url }) => url),
    ['/livez', '/v1/tasks/1/skip'],
  );
});

test('a slow answer still counts after the next node was asked', async (t) => {
  const frozen = await frozenNode(t);
  const slow = await startFakeNode(t, async () => {
    await frozen.whenAsked(1);
    return isTask();
  });
  hurry(t);
  assert.equal((await connect({ url: [slow.url, frozen.url] }).get('1'))?.id, '1');
  assert.equal(slow.requests.length, 1);
});

test('while one node is frozen and no other leads, these are asked again', async (t) => {
  const frozen = await frozenNode(t);
  const voting = await startFakeNode(t, () =>
    voting.requests.length < 3 ? problemResponse(503, 'no_leader', 'nobody leads') : isTask(),
  );
  hurry(t);
  assert.equal((await connect({ url: [frozen.url, voting.url] }).get('1'))?.id, '1');
  assert.deepEqual([voting.requests.length, frozen.asked.length], [3, 1]);
});

test('a signal ends a call at once, and that of the client ends all that try again', async (t) => {
  const frozen = await frozenNode(t);
  const [one, closing] = [new AbortController(), new AbortController()];
  const read = connect({ url: frozen.url }).get('1', { signal: one.signal });
  await frozen.whenAsked(1);
  one.abort(new Error('no longer needed'));
  await assert.rejects(read, /no longer needed/);
  const away = await startFakeNode(t, () => problemResponse(503, 'stopping', 'it stops'));
  const xcron = connect({ url: away.url, closing: closing.signal });
  const waiting = xcron.get('1');
  while (away.requests.length === 0) await new Promise((turned) => setImmediate(turned));
  closing.abort(new Error('the program ends'));
  await assert.rejects(waiting, /the program ends/);
  await assert.rejects(xcron.get('1'), /the program ends/);
  assert.equal(away.requests.length, 1);
  const late = connect({ url: frozen.url }).get('1', { timeoutMs: 20 });
  await assert.rejects(late, (error: unknown) => error instanceof XcronError && error.code === 'not_reached');
});
