import assert from 'node:assert/strict';
import { Agent, request } from 'node:http';
import { test } from 'node:test';
import { PollPacer } from '../../../../src/api/http/connections/poll-pacer.ts';
import { findConnectionToEvict } from '../../../../src/api/http/connections/write-batcher.ts';
import { waitFor } from '../../../harness/wait.ts';
import { createSteppedClock } from '../../../support/stepped-clock.ts';
import { createWorkerPoll } from '../../../support/worker-poll-fixture.ts';
import { assertProblem, createTestServer } from '../test-server.ts';

const WAIT_MS = 9_000;

function createFixture(usedShare: number) {
  const clock = createSteppedClock(0);
  const pacer = new PollPacer(clock, () => usedShare);
  function open(worker: string, take = 0) {
    const response = Promise.withResolvers();
    const poll = { waitMs: 0, hurries: 0 };
    const done = pacer.run(createWorkerPoll({ worker, take, waitMs: WAIT_MS }), (waitMs, onHurry) => {
      poll.waitMs = waitMs;
      onHurry(() => (poll.hurries += 1));
      return response.promise;
    });
    const respond = (jobs: readonly object[] = []) => {
      response.resolve({ outcome: 'polled', jobs, stop: [] });
      return done;
    };
    return Object.assign(poll, { respond });
  }
  return { clock, pacer, open };
}

test('polls are left alone while they hold less than a quarter of the connections', async () => {
  const { clock, open } = createFixture(0.2);
  const heartbeats = [open('a'), open('a')];
  await open('a', 1).respond([{}]);
  clock.pass(1_000);
  for (const { waitMs, hurries } of heartbeats) assert.deepEqual([waitMs, hurries], [WAIT_MS, 0]);
});

test('past a quarter, the oldest heartbeat returns once when new jobs can join the next one', async () => {
  const { clock, open } = createFixture(0.25);
  const heartbeats = [open('a'), open('a'), open('b'), open('b'), open('sole')];
  for (const worker of ['a', 'a', 'sole']) await open(worker, 1).respond([{}]);
  await open('b', 1).respond();
  clock.pass(250);
  assert.equal(heartbeats[0]?.hurries, 0);
  clock.pass(200);
  assert.deepEqual(
    heartbeats.map(({ hurries }) => hurries),
    [1, 0, 0, 0, 0],
  );
});

test('past a half, a worker keeps one heartbeat and one offer, and its other polls return together', async () => {
  const { clock, pacer, open } = createFixture(0.5);
  const first = [open('a'), open('a', 1), open('b')];
  for (const { waitMs } of first) assert.equal(waitMs, WAIT_MS);
  clock.pass(500);
  const second = open('a');
  clock.pass(700);
  const third = open('a');
  assert.deepEqual([second.waitMs, third.waitMs], [1_500, 800]);
  for (const poll of [...first, second, third]) await poll.respond();
  assert.equal(pacer.size, 0);
  assert.equal(open('a').waitMs, WAIT_MS);
});

test('a poll that is never merged is repeated twice a second', async () => {
  const { clock, open } = createFixture(0.5);
  open('a');
  const waits: number[] = [];
  while (clock.monotonicMs() < 4_000) {
    const poll = open('a');
    waits.push(poll.waitMs);
    clock.pass(poll.waitMs);
    await poll.respond();
  }
  assert.deepEqual(waits, [100, 100, 100, 1_700, 100, 100, 100, 1_700]);
});

test('more polls than connections are all executed, and leave room for probes and writes', async (t) => {
  const { http, node, inject } = createTestServer({ connectionLimits: { openMax: 16 } });
  const { port } = await http.listen('127.0.0.1', 0);
  const agent = new Agent({ keepAlive: true });
  const released = Promise.withResolvers<void>();
  t.after(async () => {
    released.resolve();
    agent.destroy();
    await http.close();
  });
  const waits: number[] = [];
  node.poll = async ({ waitMs }) => {
    waits.push(waitMs);
    if (waitMs === WAIT_MS) await released.promise;
    return { outcome: 'polled', jobs: [], stop: [] };
  };
  const send = (path: string, body?: object): Promise<string> =>
    new Promise((resolve) => {
      const options = { agent, method: body ? 'POST' : 'GET', headers: { 'content-type': 'application/json' } };
      request(`http://127.0.0.1:${port}${path}`, options, (response) =>
        response.resume().on('end', () => resolve(`${response.statusCode} ${response.headers.connection}`)),
      )
        .on('error', ({ message }) => resolve(message))
        .end(body && JSON.stringify(body));
    });
  const poll = (at: number) => send('/v1/receivers/mail/poll', { id: `${at}`, worker: `${at}`, wait_ms: WAIT_MS });
  for (let at = 0; at < 14; at += 1) void poll(at);
  await waitFor(
    () => waits.length === 14,
    () => `${waits.length} polls have arrived`,
  );
  for (let at = 14; at < 20; at += 1) assert.equal(await poll(at), '200 close');
  assert.deepEqual(waits, [...Array(14).fill(WAIT_MS), ...Array(6).fill(20)]);
  const task = { schedule: '@daily', callback: { url: 'https://example.com/' } };
  assert.equal(await send('/livez'), '200 keep-alive');
  assert.equal(await send('/v1/tasks', task), '201 keep-alive');
  const { json } = await inject('POST', '/v1/tasks', { json: task });
  assertProblem(await inject('GET', `/v1/tasks/${json.id}?wait=25s`), 'too_many_connections');
});

test('a connection that was just accepted is evicted last', () => {
  const sockets = Array.from({ length: 16 }, (_, at) => ({ bytesRead: at === 15 ? 0 : 1 }));
  const evict = (isBusy: boolean) =>
    findConnectionToEvict(new Set(sockets), ({ bytesRead }) => isBusy && bytesRead > 0);
  assert.equal(evict(false), sockets[0]);
  assert.equal(evict(true), sockets[15]);
});
