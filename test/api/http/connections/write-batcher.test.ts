import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { describe, test } from 'node:test';
import { createWriteBatcher } from '../../../../src/api/http/connections/write-batcher.ts';
import { WRITE_BATCH_MS_MAX } from '../../../../src/api/http/limits.ts';
import { systemClock } from '../../../../src/lib/base/clock.ts';

/** Creates a write batcher whose time and event loop iterations the test controls. */
function createFixture() {
  let nowMs = 0;
  let later: (() => void)[] = [];
  const batcher = createWriteBatcher({ monotonicMs: () => nowMs, nextTurn: (run) => later.push(run) });
  const executed: string[] = [];
  return {
    executed,
    acceptConnection: () => batcher.onConnection(),
    enqueue: (label: string) => batcher.enqueue(() => executed.push(label)),
    turn(tookMs = 0) {
      nowMs += tookMs;
      const now = later;
      later = [];
      for (const run of now) run();
    },
    checkIdle: () => later.length === 0,
  };
}

describe('batching writes while connections arrive', () => {
  test('the HTTP write batcher runs a write immediately if no new connections are being accepted', () => {
    const { enqueue, executed, checkIdle } = createFixture();
    enqueue('a');
    assert.deepEqual(executed, ['a']);
    assert.ok(checkIdle());
  });

  test('the HTTP write batcher delays writes while new connections keep arriving, then runs them together in order', () => {
    const { enqueue, acceptConnection, turn, executed, checkIdle } = createFixture();
    acceptConnection();
    turn();
    enqueue('a');
    acceptConnection();
    turn();
    enqueue('b');
    assert.deepEqual(executed, []);
    turn();
    assert.deepEqual(executed, ['a', 'b']);
    enqueue('c');
    assert.deepEqual(executed, ['a', 'b', 'c']);
    assert.ok(checkIdle());
  });

  test('the HTTP write batcher stops waiting at its time limit, measured from the end of the first event loop iteration', () => {
    const { enqueue, acceptConnection, turn, executed } = createFixture();
    acceptConnection();
    enqueue('a');
    turn(4 * WRITE_BATCH_MS_MAX);
    acceptConnection();
    turn(WRITE_BATCH_MS_MAX - 1);
    assert.deepEqual(executed, []);
    acceptConnection();
    turn(1);
    assert.deepEqual(executed, ['a']);
  });
});

test('the writes of clients that connect simultaneously run in few event loop iterations', async () => {
  // This clock never advances, so the time limit cannot end the batch.
  const batcher = createWriteBatcher({ monotonicMs: () => 0, nextTurn: systemClock.nextTurn });
  const turns = new Set<number>();
  let responses = 0;
  let turn = 0;
  const server = createServer((socket) => {
    batcher.onConnection();
    socket.once('data', () =>
      batcher.enqueue(() => {
        turns.add(turn);
        setImmediate(() => (turn += 1));
        responses += 1;
        socket.end();
      }),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  // The kernel connects all clients and buffers their data before the event loop reaches the server.
  const clients = Array.from({ length: 30 }, () => connect(port, '127.0.0.1'));
  for (const client of clients) client.write('x');
  await Promise.all(clients.map((client) => once(client.resume(), 'close')));
  server.close();
  assert.equal(responses, 30);
  assert.ok(turns.size < 5, `${turns.size} turns`);
});
