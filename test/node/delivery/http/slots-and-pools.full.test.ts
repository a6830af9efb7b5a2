import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { InvariantBroken } from '../../../../src/lib/base/invariant.ts';
import type { CallbackOutcome } from '../../../../src/node/delivery/http/callback.ts';
import { createFairQueue } from '../../../../src/node/delivery/http/fair-queue.ts';
import {
  computeDnsLookupConcurrency,
  SENDER_LIMITS,
  scaleSenderLimits,
  validateSenderLimits,
} from '../../../../src/node/delivery/http/limits.ts';
import type { Sender } from '../../../../src/node/delivery/http/sender.ts';
import { IN_FLIGHT_LIMIT_MAX } from '../../../../src/node/limits.ts';
import { TARGET_CONCURRENCY_MAX } from '../../../../src/tasks/cluster/named-limits.ts';
import { randomizedTest } from '../../../support/randomized.ts';
import { createCallbackRequest, createTestSender, sendAndWait, until } from './sender-fixture.ts';
import { startHttpTarget, startRawTarget } from './test-servers.ts';

/** Starts a target that responds only when the test ends the pending response. */
async function startManualTarget(t: Parameters<typeof startHttpTarget>[0]) {
  const pending: ServerResponse[] = [];
  const target = await startHttpTarget(t, (_request, response) => pending.push(response));
  return { ...target, pending };
}

const sendMany = (sender: Sender, url: string, count: number): Promise<CallbackOutcome>[] =>
  Array.from({ length: count }, () => sendAndWait(sender, createCallbackRequest(url)));

const countByKind = (outcomes: readonly CallbackOutcome[]): Record<string, number> => {
  const counts: Record<string, number> = {};
  for (const outcome of outcomes) {
    const kind = outcome.kind === 'withheld' ? outcome.reason : outcome.kind === 'error' ? outcome.error : outcome.kind;
    counts[kind] = (counts[kind] ?? 0) + 1;
  }
  return counts;
};

test('a hanging target occupies only its own slots, and delays no other target', async (t) => {
  const hanging = await startRawTarget(t, () => {});
  const quick = await Promise.all(Array.from({ length: 10 }, () => startHttpTarget(t)));
  const sender = createTestSender(t);
  const stuck = sendMany(sender, hanging.url, 200);
  const rest = quick.flatMap((target) => sendMany(sender, target.url, 20));
  assert.deepEqual(countByKind(await Promise.all(rest)), { response: 200 });
  await until('the hanging target has its connections', () => hanging.connections() === 64);
  assert.equal(sender.counts.sending, 64);
  assert.equal(sender.counts.waiting, 136);
  await sender.close(0);
  assert.deepEqual(countByKind(await Promise.all(stuck)), { cancelled: 64, closed: 136 });
});

test('a target never gets more connections than its concurrency, and its queue drains', async (t) => {
  const target = await startManualTarget(t);
  const sender = createTestSender(t, { limits: { perTargetMax: 3 } });
  const outcomes = sendMany(sender, target.url, 10);
  for (let responded = 0; responded < 10; responded += 1) {
    await until('a request is pending', () => target.pending.length > 0);
    assert.ok(sender.counts.sending <= 3 && sender.counts.connections <= 3);
    target.pending.shift()?.end();
  }
  assert.deepEqual(countByKind(await Promise.all(outcomes)), { response: 10 });
  assert.equal(target.sockets(), 3);
});

test('a concurrency limit configured for a target overrides the default limit', async (t) => {
  const target = await startManualTarget(t);
  const { origin } = new URL(target.url);
  let concurrency = 20;
  const targets = () => ({ [origin]: { concurrency } });
  const sender = createTestSender(t, { limits: { perTargetMax: 4 }, targets });
  const outcomes = sendMany(sender, target.url, 30);
  await until('the node uses all slots', () => target.pending.length === 20);
  assert.deepEqual([sender.counts.sending, sender.counts.waiting], [20, 10]);
  concurrency = 1;
  for (const response of target.pending.splice(0)) response.end();
  for (let responded = 20; responded < 30; responded += 1) {
    await until('a request is pending', () => target.pending.length > 0);
    assert.equal(sender.counts.sending, 1);
    target.pending.shift()?.end();
  }
  assert.deepEqual(countByKind(await Promise.all(outcomes)), { response: 30 });
});

test('the sender returns an attempt unsent when its target’s queue is full, and throws beyond acceptedMax attempts', async (t) => {
  const target = await startManualTarget(t);
  const other = await startManualTarget(t);
  const sender = createTestSender(t, {
    limits: { inFlightMax: 4, perTargetMax: 2, perTargetAcceptedMax: 3, acceptedMax: 5 },
  });
  const accepted = sendMany(sender, target.url, 3);
  assert.deepEqual(await sendAndWait(sender, createCallbackRequest(target.url)), {
    kind: 'withheld',
    reason: 'target_line_full',
  });
  accepted.push(...sendMany(sender, other.url, 2));
  assert.equal(sender.inFlight, 5);
  assert.throws(
    () =>
      sender.send(
        createCallbackRequest(other.url),
        () => true,
        () => {},
      ),
    InvariantBroken,
  );
  await until('four are in flight', () => target.pending.length + other.pending.length === 4);
  await sender.close(0);
  assert.deepEqual(countByKind(await Promise.all(accepted)), { cancelled: 4, closed: 1 });
});

for (const [limits, changes] of [
  [{ waitMsMax: 40 }, {}],
  [{ atMostOnceWaitMsMax: 40 }, { atMostOnce: true }],
  [{ atMostOnceWaitMsMax: 40 }, { report: { url: null, token: '' } }],
] as const)
  test(`an attempt that times out in the queue is withheld and never sent: ${JSON.stringify(changes)}`, async (t) => {
    const target = await startManualTarget(t);
    const sender = createTestSender(t, { limits: { perTargetMax: 1, ...limits } });
    const first = sendAndWait(sender, createCallbackRequest(target.url));
    const second = sendAndWait(sender, createCallbackRequest(target.url, changes));
    assert.deepEqual(await second, { kind: 'withheld', reason: 'waited_too_long' });
    await until('the first request has arrived', () => target.pending.length === 1);
    target.pending[0]?.end();
    assert.equal((await first).kind, 'response');
    assert.equal(target.received.length, 1);
  });

test('each queued attempt has its own queue timeout, regardless of the attempts before it', async (t) => {
  const target = await startManualTarget(t);
  const sender = createTestSender(t, { limits: { perTargetMax: 1, waitMsMax: 400, atMostOnceWaitMsMax: 20 } });
  const first = sendAndWait(sender, createCallbackRequest(target.url));
  const order: string[] = [];
  const sendAndRecord = async (name: string, atMostOnce: boolean): Promise<void> => {
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url, { atMostOnce }));
    order.push(`${name}: ${outcome.kind === 'withheld' && outcome.reason}`);
  };
  await Promise.all([sendAndRecord('long', false), sendAndRecord('short', true)]);
  await sendAndRecord('later', true);
  assert.deepEqual(order, ['short: waited_too_long', 'long: waited_too_long', 'later: waited_too_long']);
  await until('the first request has arrived', () => target.pending.length === 1);
  target.pending[0]?.end();
  assert.equal((await first).kind, 'response');
});

test('withhold() removes a queued attempt, and ignores in-flight and unknown ones', async (t) => {
  const target = await startManualTarget(t);
  const sender = createTestSender(t, { limits: { perTargetMax: 1 } });
  const inFlight = createCallbackRequest(target.url);
  const waiting = createCallbackRequest(target.url);
  const outcomes = [inFlight, waiting].map((request) => sendAndWait(sender, request));
  await until('the first request has arrived', () => target.pending.length === 1);
  for (const key of [inFlight.key, waiting.key, waiting.key, 'unknown']) sender.withhold(key);
  assert.deepEqual(await outcomes[1], { kind: 'withheld', reason: 'may_not_send' });
  sender.withhold(waiting.key);
  assert.equal(sender.inFlight, 1);
  target.pending[0]?.end();
  assert.equal((await outcomes[0])?.kind, 'response');
  assert.equal(target.received.length, 1);
});

test('cancel() withholds queued and connecting attempts, aborts in-flight ones, and ignores unknown keys', async (t) => {
  const target = await startManualTarget(t);
  const sender = createTestSender(t, { limits: { perTargetMax: 1 }, lookup: () => {} });
  const inFlight = createCallbackRequest(target.url);
  const waiting = createCallbackRequest(target.url);
  const connecting = createCallbackRequest('http://never.example/');
  const outcomes = [inFlight, waiting, connecting].map((request) => sendAndWait(sender, request));
  await until('the first request has arrived', () => target.pending.length === 1);
  for (const { key } of [waiting, connecting, inFlight]) sender.cancel(key);
  sender.cancel(inFlight.key);
  sender.cancel('unknown');
  const [inFlightOutcome, waitingOutcome, connectingOutcome] = await Promise.all(outcomes);
  assert.deepEqual(waitingOutcome, { kind: 'withheld', reason: 'cancelled' });
  assert.deepEqual(connectingOutcome, { kind: 'withheld', reason: 'cancelled' });
  assert.ok(inFlightOutcome?.kind === 'error' && inFlightOutcome.error === 'cancelled' && inFlightOutcome.sent);
  assert.deepEqual(sender.counts, { sending: 0, waiting: 0, targets: 0, connections: 0, idleConnections: 0 });
  await until('the target saw the end', () => target.pending[0]?.destroyed === true);
  assert.equal(target.received.length, 1);
});

test('calling many hosts once leaves a bounded number of idle connections, which then expire', async (t) => {
  const target = await startHttpTarget(t);
  const lookup = (
    _name: string,
    _options: unknown,
    found: (error: null, all: { address: string; family: number }[]) => void,
  ) => setImmediate(found, null, [{ address: '127.0.0.1', family: 4 }]);
  const limits = { idleConnectionsMax: 20, keepAliveMsMax: 100, connectMsMax: 600_000 };
  const sender = createTestSender(t, { lookup, limits });
  let idleMax = 0;
  for (let batch = 0; batch < 5; batch += 1) {
    const outcomes = Array.from({ length: 100 }, (_, n) =>
      sendAndWait(
        sender,
        createCallbackRequest(`http://h${batch}-${n}.example:${target.port}/`, { timeoutMs: 600_000 }),
      ),
    );
    assert.deepEqual(countByKind(await Promise.all(outcomes)), { response: 100 });
    idleMax = Math.max(idleMax, sender.counts.idleConnections);
    assert.ok(sender.counts.connections <= 20);
    assert.equal(sender.counts.targets, 0);
  }
  assert.ok(idleMax > 0);
  await until('idle connections are closed', () => sender.counts.connections === 0);
});

test('close() rejects new attempts, and waits for in-flight and queued ones to finish', async (t) => {
  const target = await startManualTarget(t);
  const sender = createTestSender(t, { limits: { perTargetMax: 1 } });
  const outcomes = sendMany(sender, target.url, 2);
  await until('the first request has arrived', () => target.pending.length === 1);
  let closed = false;
  const closing = sender.close(60_000).then(() => {
    closed = true;
  });
  assert.deepEqual(await sendAndWait(sender, createCallbackRequest(target.url)), {
    kind: 'withheld',
    reason: 'closed',
  });
  for (let n = 0; n < 2; n += 1) {
    await until('the next request has arrived', () => target.pending.length === n + 1);
    assert.equal(closed, false);
    target.pending[n]?.end();
  }
  await closing;
  assert.deepEqual(countByKind(await Promise.all(outcomes)), { response: 2 });
  assert.equal(sender.inFlight, 0);
  assert.equal(sender.counts.connections, 0);
  await sender.close(0);
});

test('the outcome callback is asynchronous, even for a request that fails immediately', async (t) => {
  const sender = createTestSender(t);
  let during = true;
  const settled = new Promise<void>((resolve) => {
    sender.send(
      createCallbackRequest('ftp://x/'),
      () => true,
      () => {
        assert.equal(during, false);
        resolve();
      },
    );
  });
  during = false;
  await settled;
});

test('the sender reports every state transition of an attempt', async (t) => {
  const target = await startHttpTarget(t);
  const steps: string[] = [];
  const sender = createTestSender(t, {
    onTransition: ({ from, event, to }) => steps.push(`${from} -${event}-> ${to}`),
  });
  await sendAndWait(sender, createCallbackRequest(target.url));
  await sendAndWait(sender, createCallbackRequest(target.url), () => false);
  assert.deepEqual(steps, [
    'waiting -released-> requesting',
    'requesting -answered-> reading',
    'reading -ended-> responded',
    'waiting -refused-> withheld',
  ]);
});

test('the default sender limits are valid, and inconsistent limits are rejected', () => {
  validateSenderLimits(SENDER_LIMITS);
  for (const bad of [
    { inFlightMax: 0 },
    { acceptedMax: 511 },
    { waitMsMax: Number.NaN },
    { perTargetAcceptedMax: 63 },
  ]) {
    assert.throws(() => validateSenderLimits({ ...SENDER_LIMITS, ...bad }), InvariantBroken);
  }
});

randomizedTest('the fair queue never exceeds its slots, keeps FIFO order per target, and leaks no state', async () => {
  const step = fc.record({
    origin: fc.constantFrom('a', 'b', 'c'),
    action: fc.constantFrom('add', 'take', 'release', 'remove'),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const limits = { inFlightMax: 5, perTargetMax: 2 };
      const queue = createFairQueue<{ origin: string; n: number }>(limits);
      const waiting = new Map<string, number[]>([
        ['a', []],
        ['b', []],
        ['c', []],
      ]);
      const inFlight = new Map<string, number>([
        ['a', 0],
        ['b', 0],
        ['c', 0],
      ]);
      for (const [n, { origin, action }] of steps.entries()) {
        const queuedKeys = waiting.get(origin) ?? [];
        if (action === 'add') {
          queue.add(origin, String(n), { origin, n });
          queuedKeys.push(n);
        } else if (action === 'remove') {
          const last = queuedKeys.pop();
          assert.equal(queue.remove(origin, String(last))?.n, last);
        } else if (action === 'release' && (inFlight.get(origin) ?? 0) > 0) {
          queue.release(origin);
          inFlight.set(origin, (inFlight.get(origin) ?? 0) - 1);
        } else if (action === 'take') {
          const total = [...inFlight.values()].reduce((sum, count) => sum + count, 0);
          const eligible = [...waiting].some(
            ([name, keys]) => keys.length > 0 && (inFlight.get(name) ?? 0) < limits.perTargetMax,
          );
          const item = queue.take();
          assert.equal(item !== null, eligible && total < limits.inFlightMax);
          if (item !== null) {
            assert.equal(item.n, waiting.get(item.origin)?.shift());
            inFlight.set(item.origin, (inFlight.get(item.origin) ?? 0) + 1);
          }
        }
        for (const [name, count] of inFlight) {
          assert.ok(count <= limits.perTargetMax);
          assert.equal(queue.countOf(name), count + (waiting.get(name)?.length ?? 0));
        }
      }
      const busy = [...inFlight].filter(([name, count]) => count > 0 || (waiting.get(name)?.length ?? 0) > 0);
      assert.equal(queue.targets, busy.length);
    }),
  );
});

test('a node at the maximum in-flight limit can serve the maximum target concurrency plus another target', () => {
  const { perTargetMax } = SENDER_LIMITS;
  const queue = createFairQueue<string>({
    inFlightMax: IN_FLIGHT_LIMIT_MAX,
    perTargetMax,
    concurrencyOf: (origin) => (origin === 'gateway' ? TARGET_CONCURRENCY_MAX : undefined),
  });
  const inFlightOf = (origin: string): number => {
    const before = queue.inFlight;
    for (let n = 0; n < 2 * TARGET_CONCURRENCY_MAX; n += 1) queue.add(origin, `${origin}/${n}`, origin);
    while (queue.take() !== null);
    return queue.inFlight - before;
  };
  assert.equal(inFlightOf('gateway'), TARGET_CONCURRENCY_MAX);
  assert.equal(inFlightOf('another'), perTargetMax);
});

test('tasks under one shared concurrency limit cannot occupy all slots of their target, so other tasks still get slots', () => {
  const perTargetMax = 64;
  const queue = createFairQueue<string>({ inFlightMax: 512, perTargetMax });
  const addAll = (limit: string): void => {
    for (let n = 0; n < perTargetMax; n += 1) queue.add('host', `${limit}/${n}`, limit, limit);
    while (queue.take() !== null);
  };
  addAll('mail');
  assert.equal(queue.inFlight, 48);
  addAll('letters');
  assert.equal(queue.inFlight, 60);
  queue.add('host', 'calm', 'calm');
  assert.equal(queue.take(), 'calm');
  assert.equal(queue.countOf('host'), 2 * perTargetMax + 1);
  queue.release('host', 'mail');
  assert.equal(queue.take(), null, 'the limit is still over its share');
  for (let n = 0; n < perTargetMax; n += 1) queue.add('host', `calm${n}`, 'calm');
  while (queue.take() !== null);
  assert.equal(queue.inFlight, perTargetMax, 'tasks without a limit take the remaining slots');
});

test('the fair queue serves targets round robin', () => {
  const queue = createFairQueue<string>({ inFlightMax: 20, perTargetMax: 10 });
  for (let n = 0; n < 5; n += 1) queue.add('busy', `busy${n}`, 'busy');
  queue.add('calm', 'calm', 'calm');
  assert.deepEqual([queue.take(), queue.take(), queue.take()], ['busy', 'calm', 'busy']);
});

test('the DNS lookup concurrency is half of the libuv thread pool', () => {
  const lookups = [undefined, '32', '64', '1', '0', '5000'].map(computeDnsLookupConcurrency);
  assert.deepEqual(lookups, [2, 16, 32, 1, 1, 512]);
});

test('the fair queue’s cost per request does not grow with the number of origins', () => {
  const origins = 3_000;
  const requests = 9_000;
  let checks = 0;
  const concurrencyOf = (): undefined => {
    checks += 1;
  };
  const queues = createFairQueue<string>({ inFlightMax: 4_096, perTargetMax: 64, concurrencyOf });
  const started: string[] = [];
  const startAll = (): void => {
    for (let origin = queues.take(); origin !== null; origin = queues.take()) started.push(origin);
  };
  for (let n = 0; n < requests; n += 1) {
    queues.add(`host${n % origins}`, String(n), `host${n % origins}`);
    startAll();
  }
  assert.equal(queues.inFlight, 4_096);
  for (const origin of started) {
    queues.release(origin);
    startAll();
  }
  assert.deepEqual([started.length, queues.targets], [requests, 0]);
  assert.ok(checks < 50 * requests, `${checks} checks`);
});

test('the sender’s queue and idle connection limits grow with its in-flight limit, and never drop below the defaults', () => {
  assert.deepEqual(scaleSenderLimits(4), { ...SENDER_LIMITS, inFlightMax: 4 });
  const { acceptedMax, perTargetAcceptedMax, idleConnectionsMax, perTargetMax } = scaleSenderLimits(4_096);
  assert.deepEqual([acceptedMax, perTargetAcceptedMax, idleConnectionsMax, perTargetMax], [32_768, 8_192, 4_096, 64]);
  for (const slots of [4, 513, IN_FLIGHT_LIMIT_MAX])
    validateSenderLimits({ ...scaleSenderLimits(slots), lookupsMax: 1 });
});

test('a target’s concurrency limit does not raise the node’s in-flight limit', async (t) => {
  const target = await startManualTarget(t);
  const targets = () => ({ [new URL(target.url).origin]: { concurrency: 5_000 } });
  const sender = createTestSender(t, { limits: scaleSenderLimits(4), targets });
  const outcomes = sendMany(sender, target.url, 20);
  assert.ok(sender.counts.sending > 0 && sender.counts.sending <= 4, `${sender.counts.sending} in flight`);
  await sender.close(0);
  await Promise.all(outcomes);
});

test('a target with a high concurrency may have more than 1,024 attempts on a node with enough slots', async (t) => {
  const target = await startManualTarget(t);
  const targets = () => ({ [new URL(target.url).origin]: { concurrency: 5_000 } });
  const sender = createTestSender(t, { limits: scaleSenderLimits(4_096), targets });
  const outcomes = sendMany(sender, target.url, 1_100);
  assert.equal(sender.counts.sending, 1_100);
  await sender.close(0);
  await Promise.all(outcomes);
});
