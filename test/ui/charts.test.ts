import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { computeValueTicks, formatValueTick, snapRange, stackSeries } from '../../src/ui/charts/chart-data.ts';
import { randomizedTest } from '../support/randomized.ts';

randomizedTest('value ticks are whole numbers in their unit, start at zero and cover the largest value', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 2 ** 30 }), fc.integer({ min: 0, max: 30 }), (value, shift) => {
      const max = value / 2 ** shift;
      for (const unit of ['count', 'milliseconds'] as const) {
        const ticks = computeValueTicks(max, unit);
        assert.ok(ticks[0] === 0 && ticks.length >= 2 && ticks.length <= 5, `${ticks}`);
        assert.ok(ticks.every(Number.isInteger) && Math.max(...ticks) >= max, `${max}: ${ticks}`);
      }
    }),
  );
  const labels = (max: number, unit: 'count' | 'milliseconds'): string =>
    computeValueTicks(max, unit)
      .map((tick) => formatValueTick(tick, unit))
      .join(', ');
  assert.equal(labels(5, 'count'), '0, 2, 4, 6');
  assert.equal(labels(Number.NaN, 'count'), '0, 1');
  assert.equal(labels(100_000, 'milliseconds'), '0, 30 s, 1 min, 90 s, 2 min');
  assert.equal(labels(1_400, 'milliseconds'), '0, 500 ms, 1 s, 1500 ms');
});

test('stacked series keep their gaps', () => {
  const series = [
    [1, null, null],
    [2, 5, null],
  ].map((values) => ({ name: '', tone: 'accent', values }) as const);
  assert.deepEqual(stackSeries(series), [
    [1, null, null],
    [3, 5, null],
  ]);
});

test('a dragged range is widened to whole buckets', () => {
  const chart = { unit: 'count', timesMs: [5, 35, 65], bucketMs: 30, series: [] } as const;
  assert.deepEqual(snapRange({ fromMs: 40, toMs: 41 }, chart), { fromMs: 35, toMs: 65 });
});
