import assert from 'node:assert/strict';
import { type Duplex, duplexPair } from 'node:stream';
import { test } from 'node:test';
import { createCallbackServer } from '../../../../../src/client/worker/receive.ts';
import { systemClock } from '../../../../../src/lib/base/clock.ts';
import { ReceiverRegistry } from '../../../../../src/node/delivery/http/connections/receivers.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';

const NOT_STARTED_RESPONSE =
  'HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n';

/** A worker that responds to the first ping, and shuts down just as its callback arrives. */
function serveThenLeave(connection: Duplex): void {
  connection.setEncoding('latin1').on('data', (text: string) => {
    if (text.startsWith('OPTIONS')) connection.write('HTTP/1.1 204 No Content\r\n\r\n');
    else if (text.startsWith('POST')) connection.end(NOT_STARTED_RESPONSE);
  });
}

const createJoiner = (receivers: ReceiverRegistry) => (worker: (connection: Duplex) => unknown) => {
  const [nodeEnd, workerEnd] = duplexPair();
  // Both ends of a socket close together. Those of a pair do not.
  nodeEnd.once('close', () => workerEnd.destroy());
  workerEnd.once('close', () => nodeEnd.destroy());
  const ended = worker(workerEnd);
  receivers.join('shop', nodeEnd);
  return ended;
};

test('on shutdown, idle workers are disconnected immediately and busy ones after they respond', async (t) => {
  const receivers = new ReceiverRegistry(systemClock);
  const sender = createTestSender(t, { receivers });
  const join = createJoiner(receivers);
  const started = Promise.withResolvers<void>();
  const mayEnd = Promise.withResolvers<void>();
  const { serve } = createCallbackServer(() => {
    started.resolve();
    return mayEnd.promise;
  });
  const busy = join(serve);
  const outcome = sendAndWait(sender, createCallbackRequest('xcron://shop/long'));
  await started.promise;
  const free = join(serve);
  const closed = sender.close(60_000);
  await free;
  assert.equal(receivers.hasCapacityFor('shop'), false);
  mayEnd.resolve();
  assert.equal((await outcome).kind, 'response');
  await Promise.all([busy, closed]);
});

test('a callback that races with a worker’s shutdown goes to the next worker, or is returned unsent if there is none', async (t) => {
  const receivers = new ReceiverRegistry(systemClock);
  const sender = createTestSender(t, { receivers });
  const started: string[] = [];
  const { serve } = createCallbackServer(({ path }) => void started.push(path));
  const join = createJoiner(receivers);
  const send = (path: string) =>
    sendAndWait(sender, createCallbackRequest(`xcron://shop/${path}`, { atMostOnce: true }));

  assert.deepEqual(await send('none'), { kind: 'withheld', reason: 'no_receiver' });
  join(serveThenLeave);
  const alone = await send('alone');
  assert.equal(alone.kind, 'withheld');
  assert.equal(receivers.has('shop'), false);

  join(serveThenLeave);
  join(serveThenLeave);
  join(serve);
  const outcome = await send('crossing');
  assert.equal(outcome.kind, 'response');
  assert.deepEqual(started, ['/crossing']);
});

test('a callback to a worker may run until the task’s deadline while the worker sends heartbeats, and otherwise times out', async (t) => {
  const clock = createSteppedClock(Date.now());
  const receivers = new ReceiverRegistry(clock);
  const sender = createTestSender(t, { clock, receivers });
  const join = createJoiner(receivers);
  const detailOf = async (sendsHeartbeats: boolean): Promise<string> => {
    const started = Promise.withResolvers<Duplex>();
    join((connection) =>
      connection.setEncoding('latin1').on('data', (text: string) => {
        if (text.startsWith('OPTIONS')) connection.write('HTTP/1.1 204 No Content\r\n\r\n');
        else started.resolve(connection);
      }),
    );
    const outcome = sendAndWait(
      sender,
      createCallbackRequest('xcron://shop/long', { timeoutMs: 2_000, deadlineMs: 5_000 }),
    );
    const connection = await started.promise;
    for (let passed = 0; passed < 5_000; passed += 1_000) {
      if (sendsHeartbeats) connection.write('HTTP/1.1 102 Processing\r\n\r\n');
      // Let the node read the heartbeat.
      for (let turn = 0; turn < 10; turn += 1) await new Promise((done) => setImmediate(done));
      clock.pass(1_000);
    }
    const ended = await outcome;
    return ended.kind === 'error' ? ended.detail : ended.kind;
  };
  assert.equal(await detailOf(true), 'no response within 5000 ms');
  assert.equal(await detailOf(false), 'no response within 2000 ms');
});
