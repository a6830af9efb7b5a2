import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import {
  HANGING_AFTER_MS,
  HANGING_HANDSHAKES,
  HandshakePacer,
  STARVED_AFTER_MS,
  STARVED_HANDSHAKES_PER_TURN,
} from '../../../../../src/node/delivery/http/connections/handshake-pacer.ts';
import { ROUTE_DOWN_FAILURES } from '../../../../../src/node/scheduler/limits.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';

/** A pacer whose turns and handshakes end only when the test says so. */
function setUp(prepared = Promise.resolve()) {
  const turns = [];
  const clock = { ...createSteppedClock(0), nextTurn: (run) => void turns.push(run) };
  const wanted = new Map();
  const opened = [];
  const connector = ({ host }, callback) => {
    const socket = new EventEmitter();
    const handshake = { host, socket, isEnded: false, end: (error = null) => callback(error, error ? null : socket) };
    opened.push(handshake);
    return { progress: {}, abort() {} };
  };
  const ask = (origin) => {
    const { host } = new URL(origin);
    for (; wanted.get(host) > 0 && pacer.tryOpen(origin); wanted.set(host, wanted.get(host) - 1))
      pacer.connect({ protocol: 'https:', host }, () => {});
  };
  const pacer = new HandshakePacer(Object.assign(connector, { prepareTls: () => prepared }), clock, ask);
  return {
    clock,
    pacer,
    opened,
    countOf: (name) => opened.filter(({ host }) => host === name).length,
    want(host, count) {
      wanted.set(host, count);
      ask(`https://${host}`);
    },
    async turn(count = 1) {
      for (let left = count; left > 0; left -= 1) {
        await new Promise(setImmediate);
        for (const run of turns.splice(0)) run();
      }
    },
    completeHandshakes(matches = (_host) => true) {
      for (const handshake of opened.filter(({ host, isEnded }) => !isEnded && matches(host))) {
        handshake.isEnded = true;
        handshake.end();
      }
    },
  };
}

const nameHosts = (count) => Array.from({ length: count }, (_, at) => `h${at}`);

test('hosts get their first connections in order, several in a turn', async () => {
  const { opened, want, turn } = setUp();
  for (const host of nameHosts(1_000)) want(host, 1);
  await turn(2);
  assert.deepEqual(
    opened.map(({ host }) => host),
    nameHosts(2 * STARVED_HANDSHAKES_PER_TURN),
  );
});

test('hosts that free their connections take turns to get one more in each turn', async () => {
  const { clock, pacer, opened, want, turn, completeHandshakes } = setUp();
  for (const host of nameHosts(4)) want(host, 100);
  for (let round = 0; round < 9; round += 1) {
    await turn();
    completeHandshakes();
    clock.pass(STARVED_AFTER_MS / 2);
    for (const host of nameHosts(4)) pacer.onFreed(`https://${host}`);
  }
  assert.equal(opened.map(({ host }) => host[1]).join(''), '012301230123');
});

test('a slow host doubles its connections in each of the long turns of a busy node', async () => {
  const { clock, pacer, want, turn, countOf, completeHandshakes } = setUp();
  const quick = nameHosts(100);
  for (const host of ['slow', ...quick]) want(host, 64);
  for (let round = 0; round < 16; round += 1) {
    await turn();
    completeHandshakes();
    clock.pass(100);
    for (const host of quick) pacer.onFreed(`https://${host}`);
  }
  assert.equal(countOf('slow'), 64);
  assert.ok(quick.every((host) => countOf(host) <= 2));
});

test('one distant host starts all its handshakes before the first has ended', async () => {
  const { want, turn, countOf } = setUp();
  want('distant', 100);
  await turn(100);
  assert.equal(countOf('distant'), 64);
});

test('hosts whose handshakes hang get few, then enough to open their circuit breakers, and leave the share to others', async () => {
  const { clock, want, turn, countOf, completeHandshakes } = setUp();
  const hanging = nameHosts(64);
  for (const host of [...hanging, 'healthy']) want(host, 64);
  await turn(10);
  completeHandshakes((host) => host === 'healthy');
  await turn(70);
  assert.deepEqual([countOf('healthy'), new Set(hanging.map(countOf))], [64, new Set([1])]);
  clock.pass(HANGING_AFTER_MS);
  await turn(64 * HANGING_HANDSHAKES);
  assert.deepEqual(new Set(hanging.map(countOf)), new Set([ROUTE_DOWN_FAILURES]));
  clock.pass(HANGING_AFTER_MS);
  await turn(64 * HANGING_HANDSHAKES);
  assert.deepEqual(new Set(hanging.map(countOf)), new Set([2 * HANGING_HANDSHAKES]));
});

test('a connection that closes is replaced without waiting for a turn, but only if a request waits', async () => {
  const { opened, want, turn, completeHandshakes } = setUp();
  want('closing', 3);
  await turn(2);
  completeHandshakes();
  for (const { socket } of [...opened]) socket.emit('close');
  assert.equal(opened.length, 3);
});

test('after a failed handshake, the next request may try', async () => {
  const { opened, want, turn, countOf } = setUp();
  for (const host of nameHosts(100)) want(host, 2);
  await turn(20);
  assert.equal(countOf('h0'), 1);
  opened[0].end(new Error('refused'));
  await turn();
  assert.equal(countOf('h0'), 2);
});

test('no connection is opened while the trusted certificates are read', async () => {
  const { promise, resolve } = Promise.withResolvers();
  const { opened, want, turn } = setUp(promise);
  want('first', 1);
  await turn(3);
  assert.equal(opened.length, 0);
  resolve();
  await turn();
  assert.equal(opened.length, 1);
});
