import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RecentRun } from '../../src/ui/api/responses.ts';
import { describeFailingRun, findFailingRun } from '../../src/ui/now/failing-labels.ts';

const AT = '2027-01-01T00:00:00.000Z';
const run = (number: number, overrides: Partial<RecentRun>): RecentRun => ({
  run: number,
  id: `1-${number}`,
  state: 'succeeded',
  scheduled_at: AT,
  ended_at: AT,
  status: 200,
  error: null,
  attempts: 1,
  ...overrides,
});
const OPEN = { ended_at: null, status: null } as const;
const SUCCEEDED = run(1, {});

/**
 * Returns the overview page's label for a task with these runs (newest first), or null if the task is not listed as
 * failing.
 */
function labelOf(...runs: readonly RecentRun[]): string | null {
  const found = findFailingRun(runs);
  return found === null ? null : describeFailingRun(found, '2 min ago', { isPaused: false, isTargetDown: false });
}

test('a failing task’s label shows the current run’s last error, even if the previous run succeeded', () => {
  const second = { ...OPEN, state: 'attempting', attempts: 2 } as const;
  assert.equal(
    labelOf(run(2, { ...second, error: 'headers_timeout' }), SUCCEEDED),
    'attempt 2 is in flight; attempt 1: the target did not respond in time',
  );
  assert.equal(labelOf(run(2, { ...second, status: 503 }), SUCCEEDED), 'attempt 2 is in flight; attempt 1: 503');
  assert.equal(labelOf(run(2, second), SUCCEEDED), 'attempt 2 is in flight; attempt 1: no response was recorded');
  assert.equal(labelOf(run(2, { ...OPEN, state: 'waiting', status: 500 }), SUCCEEDED), 'retrying: 500');
});

test('a run that has just started or was skipped does not hide an earlier failed run', () => {
  const failed = run(2, { state: 'failed', status: 500 });
  assert.equal(labelOf(run(3, { ...OPEN, state: 'attempting' }), failed, SUCCEEDED), 'failed 2 min ago: 500');
  assert.equal(labelOf(run(3, { state: 'skipped', status: null }), failed, SUCCEEDED), 'failed 2 min ago: 500');
});

test('a task that has recovered since the list was fetched is not shown as failing', () => {
  assert.equal(labelOf(run(3, {}), run(2, { state: 'failed', status: 500 })), null);
  assert.equal(labelOf(run(3, { ...OPEN, state: 'attempting' }), SUCCEEDED), null);
});
