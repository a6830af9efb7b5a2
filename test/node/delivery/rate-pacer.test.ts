import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CallbackOutcome } from '../../../src/node/delivery/http/callback.ts';
import type { Sender } from '../../../src/node/delivery/http/sender.ts';
import { createRatePacer } from '../../../src/node/delivery/rate-pacer.ts';
import type { CallbackRequest } from '../../../src/node/rpc/callback-request.ts';
import type { NamedLimit } from '../../../src/tasks/cluster/operation.ts';
import { OK_RESPONSE } from '../../support/dispatcher-harness.ts';
import { createSteppedClock, type SteppedClock } from '../../support/stepped-clock.ts';
import { START_MS } from '../../tasks/scenario.ts';

const TEN_PER_SECOND = { count: 10, perMs: 1_000 };

interface PendingWrite {
  readonly key: string;
  /** Tries to write the request, and finishes it. Returns whether it was written. */
  write(): boolean;
}

interface PacerFixture {
  readonly sender: Sender;
  /** Callbacks that have reached the inner sender, but are not written to a connection yet. */
  readonly pending: PendingWrite[];
  readonly written: number[];
  readonly withheld: string[];
  send(key: string, limit?: string): void;
}

/**
 * Creates a rate pacer over a fake sender. With `isBlocked`, that sender queues every request, as if its target had no
 * free slot.
 */
function createPacer(
  clock: SteppedClock,
  {
    isBlocked = false,
    rateOf = () => TEN_PER_SECOND,
    firstAtMs = () => 0,
  }: {
    isBlocked?: boolean;
    rateOf?: (limit: string) => NamedLimit['rate'];
    firstAtMs?: (limit: string, pauseMs: number) => number | null;
  } = {},
): PacerFixture {
  const pending: PendingWrite[] = [];
  const written: number[] = [];
  const withheld: string[] = [];
  const inner = {
    inFlight: 0,
    send(request: CallbackRequest, mayStillSend: () => boolean, settled: (outcome: CallbackOutcome) => void) {
      const write = (): boolean => {
        const isWritten = mayStillSend();
        if (isWritten) written.push(clock.monotonicMs());
        settled(isWritten ? OK_RESPONSE : { kind: 'withheld', reason: 'may_not_send' });
        return isWritten;
      };
      if (isBlocked) pending.push({ key: request.key, write });
      else write();
    },
    withhold: (key: string) => withheld.push(`${key} below`),
    close: async () => {},
  } as unknown as Sender;
  const sender = createRatePacer({ sender: inner, clock, rateOf, rateOwners: { earliestSendAtMs: firstAtMs } });
  return {
    sender,
    pending,
    written,
    withheld,
    send: (key, limit = 'mail') =>
      sender.send(
        { key, limit } as CallbackRequest,
        () => true,
        (outcome) => {
          if (outcome.kind === 'withheld') withheld.push(key);
        },
      ),
  };
}

const peakCountOf = (written: readonly number[], perMs = 1_000): number =>
  Math.max(...written.map((atMs) => written.filter((one) => one >= atMs && one < atMs + perMs).length));

test('the rate pacer spaces out a burst of callbacks, even after a backward clock step', () => {
  const clock = createSteppedClock(START_MS);
  const { written, send } = createPacer(clock);
  for (let claim = 0; claim < 30; claim += 1) send(`${claim}`);
  assert.deepEqual(written, [0]);
  clock.jump(-3_600_000);
  clock.pass(4_000);
  assert.equal(written.length, 30);
  const busiest = peakCountOf(written);
  assert.ok(busiest <= 10 && busiest >= 8, `${busiest} in one second`);
});

test('the rate pacer names the limit of a callback only while it delays that callback', () => {
  const clock = createSteppedClock(START_MS);
  const { sender, send } = createPacer(clock);
  const limitsOf = () => ['first', 'second'].map((key) => sender.rateLimitOf?.(key));
  send('first');
  send('second');
  assert.deepEqual(limitsOf(), [null, 'mail']);
  clock.pass(1_000);
  assert.deepEqual(limitsOf(), [null, null]);
});

test('the rate pacer enforces the rate limit when many queued callbacks get concurrency slots at the same time', () => {
  const clock = createSteppedClock(START_MS);
  const { pending, written, send } = createPacer(clock, { isBlocked: true });
  for (let claim = 0; claim < 48; claim += 1) send(`${claim}`);
  clock.pass(30_000);
  assert.equal(pending.length, 48);
  for (let waitedMs = 0; waitedMs < 10_000; waitedMs += 10) {
    for (const { write } of pending.splice(0)) write();
    clock.pass(10);
  }
  assert.equal(written.length, 48, 'all callbacks are sent');
  assert.ok(peakCountOf(written) <= 10, `${peakCountOf(written)} in one second`);
});

test('the rate pacer keeps the rate when one callback is slow to connect', () => {
  const clock = createSteppedClock(START_MS);
  const { pending, written, send } = createPacer(clock, {
    isBlocked: true,
    rateOf: () => ({ count: 2, perMs: 1_000 }),
  });
  for (const key of ['slow', 'b', 'c', 'd']) send(key);
  for (let waitedMs = 0; waitedMs < 4_000; waitedMs += 5) {
    for (const one of pending.splice(0))
      if (one.key === 'slow' && waitedMs < 1_000) pending.push(one);
      else one.write();
    clock.pass(5);
  }
  assert.equal(written.length, 4);
  assert.ok(peakCountOf(written) <= 2, written.join(' '));
});

for (const connectMs of [200, 5_000])
  test(`a callback that is ${connectMs} ms too early waits for that time, and not for another interval`, () => {
    const clock = createSteppedClock(START_MS);
    const { pending, written, send } = createPacer(clock, {
      isBlocked: true,
      rateOf: () => ({ count: 1, perMs: 60_000 }),
    });
    for (const key of ['slow', 'b', 'c']) send(key);
    clock.pass(connectMs);
    for (let waitedMs = 0; waitedMs < 200_000; waitedMs += 50) {
      for (const { write } of pending.splice(0)) write();
      clock.pass(50);
    }
    assert.deepEqual(written, [connectMs, connectMs + 60_150, connectMs + 120_300]);
  });

test('the rate pacer paces each rate limit independently, and does not send callbacks that were withdrawn', async () => {
  const clock = createSteppedClock(START_MS);
  const { sender, written, withheld, send } = createPacer(clock);
  send('a1', 'a');
  send('b1', 'b');
  send('a2', 'a');
  send('a3', 'a');
  assert.equal(sender.inFlight, 2);
  sender.withhold('a2');
  sender.withhold('a1');
  await sender.close(0);
  send('a4', 'a');
  await new Promise(setImmediate);
  assert.deepEqual(withheld, ['a1 below', 'a2', 'a3', 'a4']);
  clock.pass(1_000);
  assert.equal(written.length, 2);
});

test('the rate pacer sends no burst of callbacks after a process stall', () => {
  const clock = createSteppedClock(START_MS);
  let stallMs = 0;
  const { written, send } = createPacer({ ...clock, monotonicMs: () => clock.monotonicMs() + stallMs } as SteppedClock);
  for (let claim = 0; claim < 5; claim += 1) send(`${claim}`);
  stallMs = 500;
  clock.pass(1_000);
  assert.equal(written.length, 5);
  for (const [at, atMs] of written.slice(1).entries()) assert.ok(atMs - (written[at] ?? 0) >= 100, written.join(' '));
});

test('the rate pacer applies a raised rate immediately', () => {
  const clock = createSteppedClock(START_MS);
  let rate = { count: 1, perMs: 3_600_000 };
  const { written, send } = createPacer(clock, { rateOf: () => rate });
  for (const key of ['a', 'b', 'c']) send(key);
  clock.pass(60_000);
  assert.equal(written.length, 1);
  rate = TEN_PER_SECOND;
  clock.pass(1_000);
  assert.equal(written.length, 3);
});

test('the rate pacer returns queued callbacks unsent when another node takes over the rate limit', async () => {
  const clock = createSteppedClock(START_MS);
  let firstMs: number | null = 0;
  const { written, withheld, send } = createPacer(clock, { firstAtMs: () => firstMs });
  for (const key of ['a', 'b']) send(key);
  firstMs = null;
  clock.pass(1_000);
  await new Promise(setImmediate);
  assert.deepEqual([written.length, withheld], [1, ['b']]);
});

test('the pacer reports how long a callback has waited for its rate limit', () => {
  const clock = createSteppedClock(START_MS);
  const { sender } = createPacer(clock, {
    firstAtMs: (
      (atMs) => () =>
        atMs
    )(clock.monotonicMs() + 2_000),
  });
  const waits: unknown[] = [];
  const request = { key: 'a', limit: 'mail' } as CallbackRequest;
  sender.send(
    request,
    () => true,
    () => {},
    (wait) => waits.push(wait),
  );
  clock.pass(3_000);
  assert.deepEqual(waits, [['rate_limit', 2_000, 'mail']]);
});
