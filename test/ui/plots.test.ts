import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { bucketForecast, findPeakMinutes } from '../../src/ui/now/forecast-buckets.ts';
import { buildSvgLinePath, roundUpAxisMax } from '../../src/ui/plots/scale.ts';

test('an axis maximum is a round number between the largest value and 2.5 times that value', () => {
  fc.assert(
    fc.property(fc.double({ min: 1, max: 1e9, noNaN: true }), (value) => {
      const max = roundUpAxisMax(value);
      assert.ok(max >= value * (1 - 1e-9) && max <= value * 2.5 + 1, `${value} ${max}`);
      assert.match(String(max), /^[125]0*$/);
    }),
  );
  assert.deepEqual([0, Number.NaN, 0.3].map(roundUpAxisMax), [1, 1, 1]);
});

test('a plot line has a gap where a value is missing', () => {
  assert.equal(buildSvgLinePath([0, 10, null, 5, null], 10, 50, 100), 'M5 100L15 0M30 50H40');
  assert.equal(buildSvgLinePath([], 10, 50, 100), '');
});

const NOON_MS = Date.UTC(2027, 0, 1, 12);

test('the forecast lists the minutes above the usual load, busiest first', () => {
  const minutes = Array.from({ length: 1_440 }, (_, minute) => (minute % 15 === 0 ? 3 : 1));
  const forecast = { from: new Date(NOON_MS).toISOString(), minutes, complete: true };
  assert.deepEqual(findPeakMinutes(forecast), []);
  const even = { ...forecast, minutes: minutes.map((_, minute) => (minute % 100 === 0 ? 70 : 68)) };
  assert.deepEqual(findPeakMinutes(even), [], 'two more runs are not a peak');
  minutes[60] = 40;
  minutes[61] = 50;
  assert.deepEqual(
    findPeakMinutes(forecast).map(({ atMs, runs }) => [(atMs - NOON_MS) / 60_000, runs]),
    [
      [61, 50],
      [60, 40],
    ],
  );
  const buckets = bucketForecast(forecast, 15);
  assert.equal(buckets.length, 96);
  assert.equal(buckets[4]?.peakRuns, 50);
});
