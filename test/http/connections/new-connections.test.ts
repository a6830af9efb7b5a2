import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { describe, test } from 'node:test';
import { systemClock } from '../../../src/clock.ts';
import { createNewConnections } from '../../../src/http/connections/new-connections.ts';
import { GATHERED_MS_MAX } from '../../../src/http/limits.ts';

/** The test decides when turns and time pass for this object. */
function newConnections() {
  let nowMs = 0;
  let later: (() => void)[] = [];
  const own = createNewConnections({ monotonicMs: () => nowMs, nextTurn: (run) => later.push(run) });
  const carriedOut: string[] = [];
  return {
    carriedOut,
    connects: () => own.note(),
    asks: (what: string) => own.whenGathered(() => carriedOut.push(what)),
    turn(tookMs = 0) {
      nowMs += tookMs;
      const now = later;
      later = [];
      for (const run of now) run();
    },
    checkIdle: () => later.length === 0,
  };
}

describe('what is asked while connections come in', () => {
  test('with no connection coming in, it is carried out at once', () => {
    const { asks, carriedOut, checkIdle } = newConnections();
    asks('a');
    assert.deepEqual(carriedOut, ['a']);
    assert.ok(checkIdle());
  });

  test('while they come in, turn after turn, it waits, and is carried out together and in order', () => {
    const { asks, connects, turn, carriedOut, checkIdle } = newConnections();
    connects();
    turn();
    asks('a');
    connects();
    turn();
    asks('b');
    assert.deepEqual(carriedOut, []);
    turn();
    assert.deepEqual(carriedOut, ['a', 'b']);
    asks('c');
    assert.deepEqual(carriedOut, ['a', 'b', 'c']);
    assert.ok(checkIdle());
  });

  test('those that go on coming in hold nothing up for longer than is allowed, after a first turn that may be long', () => {
    const { asks, connects, turn, carriedOut } = newConnections();
    connects();
    asks('a');
    turn(4 * GATHERED_MS_MAX);
    connects();
    turn(GATHERED_MS_MAX - 1);
    assert.deepEqual(carriedOut, []);
    connects();
    turn(1);
    assert.deepEqual(carriedOut, ['a']);
  });
});

test('of clients that connect at once, the requests are carried out in one turn of the loop', async () => {
  // This clock stands still, so the time limit cannot be what ends the wait.
  const own = createNewConnections({ monotonicMs: () => 0, nextTurn: systemClock.nextTurn });
  const turns = new Set<number>();
  let answered = 0;
  let turn = 0;
  const server = createServer((socket) => {
    own.note();
    socket.once('data', () =>
      own.whenGathered(() => {
        turns.add(turn);
        setImmediate(() => (turn += 1));
        answered += 1;
        socket.end();
      }),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  // The kernel has connected all of them, and they have sent data, before the event loop gets to the server.
  const clients = Array.from({ length: 30 }, () => connect(port, '127.0.0.1'));
  for (const client of clients) client.write('x');
  await Promise.all(clients.map((client) => once(client.resume(), 'close')));
  server.close();
  assert.equal(answered, 30);
  assert.ok(turns.size < 5, `${turns.size} turns`);
});
