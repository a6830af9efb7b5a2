import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RateLimiter } from '../../../../src/node/scheduler/limiters/rate-limiter.ts';
import { RATE_OWNER_FAILOVER_MS } from '../../../../src/node/scheduler/limits.ts';
import { parseRate } from '../../../../src/tasks/cluster/named-limits.ts';

const parseRateOrFail = (text: string) => {
  const rate = parseRate(text);
  assert.ok(rate);
  return rate;
};

/** Returns the start times of callbacks under a rate limit whose queue is never empty. */
function simulateStartTimes(rate: string, forMs: number, intervalMs: number): number[] {
  const limiter = new RateLimiter(() => ({ a: { rate: parseRateOrFail(rate) } }));
  const startTimes: number[] = [];
  for (let nowMs = 0; nowMs < forMs; nowMs += intervalMs)
    while (limiter.freeSlots('a', 0, nowMs) > 0) {
      limiter.takeToken('a', nowMs);
      startTimes.push(nowMs);
    }
  return startTimes;
}

test('the rate limiter never exceeds its rate in any second, and uses over 80 % of it', () => {
  for (const [rate, perSecondMax] of [
    ['10/s', 10],
    ['100/s', 100],
    ['120/m', 2],
  ] as const) {
    const startTimes = simulateStartTimes(rate, 60_000, 5);
    const busiest = Math.max(
      ...startTimes.map((atMs) => startTimes.filter((one) => one >= atMs && one < atMs + 1_000).length),
    );
    assert.ok(busiest <= perSecondMax, `${rate}: ${busiest} in one second`);
    assert.ok(startTimes.length > (perSecondMax * 60 * 8) / 10, `${rate}: ${startTimes.length} in a minute`);
  }
});

test('the rate limiter marks a node as failing while its requests get no response, until one gets a response or another node sends', () => {
  const limiter = new RateLimiter(() => ({}));
  const isFailing = (nowMs: number): boolean => limiter.isFailing('a', 'n1', nowMs);
  limiter.onRequestEnded('a', 'n1', false, 0);
  limiter.onRequestEnded('a', 'n1', false, RATE_OWNER_FAILOVER_MS);
  assert.deepEqual([isFailing(RATE_OWNER_FAILOVER_MS - 1), isFailing(RATE_OWNER_FAILOVER_MS)], [false, true]);
  limiter.onRequestEnded('a', 'n1', true, RATE_OWNER_FAILOVER_MS);
  assert.equal(isFailing(RATE_OWNER_FAILOVER_MS), false);
  limiter.onRequestEnded('a', 'n1', false, 0);
  limiter.onRequestEnded('a', 'n2', false, RATE_OWNER_FAILOVER_MS);
  assert.equal(isFailing(RATE_OWNER_FAILOVER_MS), false);
});

test('a rate is parsed only as a positive count and a supported unit, such as 300/m', () => {
  assert.deepEqual(parseRate('300/m'), { count: 300, perMs: 60_000 });
  for (const text of ['0/s', '10', '10/d', '-1/s', '10 / s']) assert.equal(parseRate(text), null, text);
});
