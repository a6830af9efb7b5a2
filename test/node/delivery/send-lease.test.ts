import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { SEND_LEASE_MS, SEND_LEASE_RENEW_MS } from '../../../src/node/delivery/limits.ts';
import { SendLease } from '../../../src/node/delivery/send-lease.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const START_MS = Date.parse('2027-01-01T00:00:00Z');

/** Creates a send lease that is confirmed immediately as long as there is a quorum. */
function createLease(clock = createSteppedClock(START_MS)) {
  const fixture = { clock, isNeeded: false, hasQuorum: true, confirmations: 0 };
  const lease = new SendLease({
    clock,
    isSingleNode: () => false,
    confirm() {
      fixture.confirmations += 1;
      return Promise.resolve(fixture.hasQuorum);
    },
  });
  lease.renewWhile(() => fixture.isNeeded);
  return { fixture, lease };
}

const flushResponses = () => new Promise<void>((resolve) => setImmediate(resolve));

describe('the send lease', () => {
  test('a send lease that was used is renewed, even if the node happens to be idle each time the renewal timer fires', async () => {
    const { fixture, lease } = createLease();
    await lease.acquire();
    for (let second = 1; second < 10; second += 1) {
      fixture.clock.pass(1_000);
      assert.equal(lease.renewIfNeeded(), true, `in second ${second}`);
      await flushResponses();
    }
    // A queued callback may wait this long.
    fixture.clock.pass(SEND_LEASE_MS - SEND_LEASE_RENEW_MS);
    assert.equal(lease.isHeld, true);
  });

  test('concurrent uses of the send lease share one renewal, and it is not renewed again within a second', async () => {
    const { fixture, lease } = createLease();
    for (let at = 0; at < 100; at += 1) lease.renewIfNeeded();
    assert.equal(fixture.confirmations, 1);
    await flushResponses();
    fixture.clock.pass(SEND_LEASE_RENEW_MS - 1);
    for (let at = 0; at < 100; at += 1) assert.equal(lease.renewIfNeeded(), true);
    assert.equal(fixture.confirmations, 1);
  });

  test('the send lease is timed from when it was requested, and expires if no quorum confirms a renewal', async () => {
    const { fixture, lease } = createLease();
    assert.equal(lease.renewIfNeeded(), false);
    await flushResponses();
    fixture.hasQuorum = false;
    fixture.clock.pass(SEND_LEASE_MS - 1);
    assert.equal(lease.renewIfNeeded(), true);
    await flushResponses();
    fixture.clock.pass(1);
    assert.equal(lease.isHeld, false);
    assert.equal(await lease.acquire(), false);
  });

  test('the send lease expires relative to when it was requested, so a slow quorum confirmation does not extend it (I6)', async () => {
    const { fixture, lease } = createLease();
    lease.renewIfNeeded();
    fixture.clock.pass(SEND_LEASE_MS - 1);
    await flushResponses();
    assert.equal(lease.isHeld, true);
    fixture.clock.pass(1);
    assert.equal(lease.isHeld, false);
  });
});
