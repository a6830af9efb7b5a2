import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SENDER_LIMITS } from '../../../../src/node/delivery/http/limits.ts';
import { createSteppedClock } from '../../../support/stepped-clock.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from './sender-fixture.ts';
import { startHttpTarget, startRawTarget } from './test-servers.ts';

/** Node and Apache send both headers. A proxy may forward only the second. */
const KEEP_ALIVE_HEADERS = ['connection: keep-alive', 'keep-alive: timeout=5'];

/** Starts a target that resets each connection at the worst moment: when the second request arrives. */
async function startClosingTarget(t: TestContext, headers: readonly string[] = []) {
  const served: string[] = [];
  const target = await startRawTarget(t, (socket) => {
    let used = false;
    socket.on('data', (chunk: Buffer) => {
      const id = /webhook-id: (\S+)/.exec(chunk.toString('latin1'))?.[1] ?? '';
      if (used) socket.resetAndDestroy();
      else {
        served.push(id);
        socket.write(['HTTP/1.1 200 OK', 'content-length: 0', ...headers, '', ''].join('\r\n'));
      }
      used = true;
    });
  });
  return { ...target, served };
}

test('an at_most_once callback uses a new connection, so a keep-alive race never loses it', async (t) => {
  // The target closes connections much earlier than its Keep-Alive header announces.
  const target = await startClosingTarget(t, KEEP_ALIVE_HEADERS);
  const sender = createTestSender(t);
  for (let n = 1; n <= 20; n += 1) {
    // An `at_least_once` callback leaves its connection in the pool.
    assert.equal((await sendAndWait(sender, createCallbackRequest(target.url, { attempt: 2 }))).kind, 'response');
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url, { atMostOnce: true }));
    assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
    assert.equal(target.served.length, 2 * n);
  }
  assert.equal(new Set(target.served).size, 40);
});

test('a connection that was idle for longer than keepAliveMs is not reused', async (t) => {
  for (const headers of [[], KEEP_ALIVE_HEADERS.slice(1)]) {
    const target = await startClosingTarget(t, headers);
    const clock = createSteppedClock(Date.now());
    const sender = createTestSender(t, { clock });
    for (let n = 1; n <= 20; n += 1) {
      const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
      assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
      assert.equal(sender.counts.idleConnections, 1);
      clock.pass(SENDER_LIMITS.keepAliveMs + 1);
    }
    assert.equal(target.served.length, 20);
  }
});

test('a connection is reused within the target’s Keep-Alive timeout, minus a margin', async (t) => {
  const target = await startHttpTarget(t);
  const clock = createSteppedClock(Date.now());
  const sender = createTestSender(t, { clock });
  /** Sends a request after `idleMs`, and returns the number of connections that the target has seen. */
  const socketsAfter = async (idleMs: number): Promise<number> => {
    clock.pass(idleMs);
    assert.equal((await sendAndWait(sender, createCallbackRequest(target.url))).kind, 'response');
    return target.sockets();
  };
  for (let second = 0; second < 60; second += 1) assert.equal(await socketsAfter(1_000), 1);
  assert.equal(await socketsAfter(4_500), 1);
  assert.equal(await socketsAfter(4_501), 2);
});

test('a busy connection is replaced at its maximum age, so that DNS changes take effect', async (t) => {
  const target = await startHttpTarget(t);
  const clock = createSteppedClock(Date.now());
  const sender = createTestSender(t, { clock });
  for (let passedMs = 0; passedMs <= SENDER_LIMITS.connectionAgeMsMax; passedMs += 4_000) {
    assert.equal((await sendAndWait(sender, createCallbackRequest(target.url))).kind, 'response');
    assert.equal(target.sockets(), 1);
    clock.pass(4_000);
  }
  await sendAndWait(sender, createCallbackRequest(target.url));
  assert.equal(target.sockets(), 2);
});

test('a callback that is lost to a keep-alive race is retried on a new connection', async (t) => {
  const target = await startClosingTarget(t);
  const sender = createTestSender(t);
  for (let n = 0; n < 2; n += 1) await sendAndWait(sender, createCallbackRequest(target.url, { attempt: 2 }));
  const lost = await sendAndWait(sender, createCallbackRequest(target.url));
  assert.ok(lost.kind === 'error' && lost.error === 'connection_closed' && lost.sent, JSON.stringify(lost));
  assert.equal((await sendAndWait(sender, createCallbackRequest(target.url, { attempt: 2 }))).kind, 'response');
});
