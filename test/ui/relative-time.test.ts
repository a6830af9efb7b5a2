import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatRelativeTime, formatStartTime } from '../../src/ui/components/relative-time.ts';
import { setDisplayZone } from '../../src/ui/components/time-zone.ts';
import { resolveTimeBound } from '../../src/ui/runs/run-query.ts';

const NOW_MS = Date.UTC(2027, 0, 1);
for (const [offsetMs, expected] of [
  [0, 'now'],
  [999, 'now'],
  [59_000, 'in 59 s'],
  [59_600, 'in 1 min'],
  [-61_000, '1 min ago'],
  [-119_000, '2 min ago'],
  [3_600_000, 'in 1 h'],
  [23.7 * 3_600_000, 'in 1 day'],
  [-90 * 86_400_000, '90 days ago'],
] as const) {
  test(`a time ${offsetMs} ms from now is formatted as "${expected}"`, () =>
    assert.equal(formatRelativeTime(NOW_MS + offsetMs, NOW_MS), expected));
}

test('a start time includes the day unless it is today', () => {
  const nowMs = Date.UTC(2027, 0, 3, 12, 0, 5);
  setDisplayZone('utc');
  const labels = [3, 14, 62].map((hours) => formatStartTime(nowMs - hours * 3_600_000, nowMs));
  setDisplayZone('local');
  assert.deepEqual(labels, ['09:00', 'yesterday 22:00', '2026-12-31 22:00']);
});

const NOON_MS = Date.UTC(2027, 0, 1, 12);

test('preset time ranges start at the expected time in the display time zone', () => {
  assert.equal(resolveTimeBound('1h', NOON_MS + 999), '2027-01-01T11:00:00.000Z');
  assert.equal(resolveTimeBound('', NOON_MS), '');
  assert.equal(resolveTimeBound('x', NOON_MS), 'x');
  const yesterday = new Date(resolveTimeBound('yesterday', NOON_MS));
  assert.deepEqual([yesterday.getHours(), yesterday.getMinutes()], [0, 0]);
  setDisplayZone('utc');
  assert.equal(resolveTimeBound('yesterday', NOON_MS), '2026-12-31T00:00:00.000Z');
  setDisplayZone('local');
});
