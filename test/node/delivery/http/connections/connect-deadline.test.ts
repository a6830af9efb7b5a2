import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import { createCallbackProxy } from '../../../../../src/node/delivery/http/connections/callback-proxy.ts';
import type { OutgoingRequest, SenderOptions } from '../../../../../src/node/delivery/http/sender.ts';
import { CircuitBreaker } from '../../../../../src/node/scheduler/breaker/circuit-breaker.ts';
import { Prober } from '../../../../../src/node/scheduler/breaker/prober.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createCallbackRequest, createTestSender, probe, sendAndWait, until } from '../sender-fixture.ts';
import { startHttpTarget, startRawTarget } from '../test-servers.ts';

/** Creates a sender whose lookups hang until the test calls `answer`. */
function setUp(t: TestContext, options: Partial<SenderOptions> = {}) {
  const clock = createSteppedClock(0);
  const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
  const sender = createTestSender(t, {
    clock,
    lookup: (_hostname, _options, found) =>
      void answered.then(() => found(null, [{ address: '127.0.0.1', family: 4 }])),
    ...options,
  });
  return {
    sender,
    answer,
    send: (url: string, overrides: Partial<OutgoingRequest> = {}) =>
      sendAndWait(sender, createCallbackRequest(url, overrides)),
    runProbe: (url: string) => probe(sender, url).then((isReachable) => [isReachable, clock.nowMs()]),
    checkHealth: (url: string) =>
      new Promise((resolve) => {
        const prober = new Prober({
          sender,
          clock,
          onResult: (_breaker, failure) => resolve([failure, clock.nowMs()]),
        });
        prober.probe(new CircuitBreaker(url, { type: 'health_check', url }, () => {}));
      }),
    async passSeconds(seconds: number) {
      await until('each attempt has its connection', () => sender.counts.waiting === 0);
      await nextTurn();
      for (let passed = 0; passed < seconds; passed += 1) {
        clock.pass(1_000);
        await nextTurn();
      }
    },
  };
}

function describeUnsent(outcome: CallbackOutcome) {
  assert.ok(outcome.kind === 'error' && !outcome.sent, JSON.stringify(outcome));
  return [outcome.error, outcome.endedAtMs, outcome.detail];
}

test('an attempt, a probe and a health check succeed after a lookup of nine seconds', async (t) => {
  const { send, runProbe, checkHealth, passSeconds, answer } = setUp(t);
  const url = `http://app.example:${(await startHttpTarget(t)).port}/`;
  const results = Promise.all([send(url).then(({ kind }) => kind), runProbe(url), checkHealth(url)]);
  await passSeconds(9);
  answer();
  assert.deepEqual(await results, ['response', [true, 9_000], [null, 9_000]]);
});

test('a lookup expires after ten seconds, or with the timeout of its attempt', async (t) => {
  const { send, runProbe, checkHealth, passSeconds } = setUp(t);
  const url = 'http://app.example/';
  const attempts = [send(url), send(url, { timeoutMs: 7_000 })].map((sent) => sent.then(describeUnsent));
  const results = Promise.all([...attempts, runProbe(url), checkHealth(url)]);
  await passSeconds(20);
  assert.deepEqual(await results, [
    ['dns_failed', 10_000, 'the name servers did not answer within 10000 ms for app.example'],
    ['dns_failed', 7_000, 'the name servers did not answer within 7000 ms for app.example'],
    [false, 10_000],
    ['dns_failed', 10_000],
  ]);
});

for (const seconds of [0, 2, 9])
  test(`a handshake and a health check get five seconds after a lookup of ${seconds} seconds`, async (t) => {
    const { send, runProbe, checkHealth, passSeconds, answer } = setUp(t);
    const silent = await startRawTarget(t, () => {});
    const url = `https://app.example:${silent.port}/`;
    const results = Promise.all([
      send(url).then(describeUnsent),
      runProbe(url),
      checkHealth(url.replace('https', 'http')),
    ]);
    await passSeconds(seconds);
    answer();
    await until('the health check is sent', () => silent.bytes().includes('GET /'));
    await passSeconds(20);
    const endMs = (seconds + 5) * 1_000;
    assert.deepEqual(await results, [
      ['connect_timeout', endMs, 'no connection within 5000 ms'],
      [false, endMs],
      ['headers_timeout', endMs],
    ]);
  });

test('an attempt that takes an early connection during its lookup gets the same ten seconds', async (t) => {
  const { sender, send, passSeconds } = setUp(t);
  sender.connectEarly?.('https://app.example', 1, 350);
  await until('the early connection is open', () => sender.counts.connections === 1);
  const sent = send('https://app.example/');
  await passSeconds(20);
  assert.deepEqual(describeUnsent(await sent).slice(0, 2), ['dns_failed', 10_000]);
});

test('an expired lookup of the proxy names the proxy', async (t) => {
  const { send, passSeconds } = setUp(t, {
    proxy: createCallbackProxy({ url: 'http://proxy.example:3128', login: null, except: [] }),
  });
  const sent = send('https://app.example/');
  await passSeconds(20);
  assert.deepEqual(describeUnsent(await sent), [
    'dns_failed',
    10_000,
    'the name servers did not answer within 10000 ms for proxy.example',
  ]);
});
