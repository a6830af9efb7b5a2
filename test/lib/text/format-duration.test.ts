import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatDuration, formatWholeSeconds } from '../../../src/lib/text/format-duration.ts';

for (const [ms, exact, whole] of [
  [0, '0 ms', '1 s'],
  [999, '999 ms', '1 s'],
  [1_500, '1.5 s', '1 s'],
  [59_999, '1 min', '59 s'],
  [70_472, '1 min 10 s', '1 min 10 s'],
  [3_600_000, '1 h', '1 h'],
  [3_725_000, '1 h 2 min', '1 h 2 min'],
  [86_400_000 + 59_000, '1 d', '1 d'],
  [49 * 3_600_000, '2 d 1 h', '2 d 1 h'],
] as const) {
  test(`a duration of ${ms} ms is formatted as "${exact}", and in whole seconds as "${whole}"`, () =>
    assert.deepEqual([formatDuration(ms), formatWholeSeconds(ms)], [exact, whole]));
}
