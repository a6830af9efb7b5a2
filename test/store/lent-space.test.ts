import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HOUR_MS } from '../../src/lib/base/time-units.ts';
import { type SpaceRecord, trackLentSpace } from '../../src/store/lent-space.ts';
import { createDisk } from '../support/disk-status.ts';

/** Returns the lent MB after each sample. */
function track(...samples: { hour?: number; state?: number; other?: number }[]): number[] {
  let last: SpaceRecord | null = null;
  return samples.map(({ hour = 0, state = 100, other = 0 }) => {
    const { record, lentBytes } = trackLentSpace(last, createDisk({ state, other }), 0, hour * HOUR_MS);
    last = record;
    return lentBytes / 1e6;
  });
}

test('space is lent only while the state needs it, even if the state grows meanwhile', () => {
  assert.deepEqual(track({}, { other: 100 }, { other: 500 }, { other: 500, state: 120 }), [0, 0, 500, 500]);
});

test('a loss of space is accepted once the state has grown by a tenth in the rest, however slowly', () => {
  const growth = [104, 108, 112, 200].map((state) => ({ state, other: 100 }));
  assert.deepEqual(track({}, ...growth), [0, 0, 0, 0, 0]);
});

test('a clock step in either direction ends exactly one period', () => {
  for (const hour of [-100, 100])
    assert.deepEqual(track({}, { hour, other: 500 }, { hour: hour + 2, other: 500 }), [0, 500, 0]);
});
