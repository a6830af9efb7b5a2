import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LimitGates } from '../../../src/node/due/limit-rates.ts';
import { RATE_FAILING_MS } from '../../../src/node/limits.ts';
import { parseRate } from '../../../src/tasks/named-limits.ts';

const rateOf = (text: string) => {
  const rate = parseRate(text);
  assert.ok(rate);
  return rate;
};

/** When the callbacks of a limit begin if the next one is always waiting. */
function beginnings(rate: string, forMs: number, everyMs: number): number[] {
  const gates = new LimitGates(() => ({ a: { rate: rateOf(rate) } }));
  const begun: number[] = [];
  for (let nowMs = 0; nowMs < forMs; nowMs += everyMs)
    while (gates.roomOf('a', 0, nowMs) > 0) {
      gates.taken('a', nowMs);
      begun.push(nowMs);
    }
  return begun;
}

test('no span of a second has more than a rate allows, and most of it is used', () => {
  for (const [rate, most] of [
    ['10/s', 10],
    ['100/s', 100],
    ['120/m', 2],
  ] as const) {
    const begun = beginnings(rate, 60_000, 5);
    const busiest = Math.max(...begun.map((atMs) => begun.filter((one) => one >= atMs && one < atMs + 1_000).length));
    assert.ok(busiest <= most, `${rate}: ${busiest} in one second`);
    assert.ok(begun.length > (most * 60 * 8) / 10, `${rate}: ${begun.length} in a minute`);
  }
});

test('a node whose requests have no answer for a while is failing, until there is one or another node tries', () => {
  const gates = new LimitGates(() => ({}));
  const isFailing = (nowMs: number): boolean => gates.isFailing('a', 'n1', nowMs);
  gates.ended('a', 'n1', false, 0);
  gates.ended('a', 'n1', false, RATE_FAILING_MS);
  assert.deepEqual([isFailing(RATE_FAILING_MS - 1), isFailing(RATE_FAILING_MS)], [false, true]);
  gates.ended('a', 'n1', true, RATE_FAILING_MS);
  assert.equal(isFailing(RATE_FAILING_MS), false);
  gates.ended('a', 'n1', false, 0);
  gates.ended('a', 'n2', false, RATE_FAILING_MS);
  assert.equal(isFailing(RATE_FAILING_MS), false);
});

test('rates are read in one form', () => {
  assert.deepEqual(parseRate('300/m'), { count: 300, perMs: 60_000 });
  for (const text of ['0/s', '10', '10/d', '-1/s', '10 / s']) assert.equal(parseRate(text), null, text);
});
