import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timeAfterKeyPress } from '../../src/ui/debug/timeline-keys.ts';

for (const [key, atMs, to] of [
  ['ArrowRight', 1_000, 2_000],
  ['ArrowLeft', 1_000, 0],
  ['ArrowLeft', 400, 0],
  ['PageUp', 30_000, 40_000],
  ['PageDown', 5_000, 0],
  ['Home', 30_000, 0],
  ['End', 30_000, 60_000],
  ['a', 30_000, null],
] as const) {
  test(`pressing ${key} at ${atMs} ms of a one-minute timeline moves to ${to}`, () =>
    assert.equal(timeAfterKeyPress(key, atMs, 0, 60_000), to));
}
