import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countOffsetLookups, EXPENSIVE_SCHEDULES, EXPENSIVE_ZONE, operationsOf } from './expensive-schedules.ts';

/** The worst case needs about 1,300. A search that visited every day until the next fire would need 36,000. */
const LOOKUPS_MAX = 2_000;

test('computing fire times for pathological schedules takes a bounded number of steps (I10)', () => {
  for (const schedule of EXPENSIVE_SCHEDULES) {
    const lookups = operationsOf(schedule).map((operation) => countOffsetLookups(EXPENSIVE_ZONE, operation));
    assert.ok(Math.max(...lookups) <= LOOKUPS_MAX, `${schedule[0].slice(0, 50)}: ${lookups} lookups`);
  }
});
