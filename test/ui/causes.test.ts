import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FailureCause } from '../../src/ui/api/responses.ts';
import { buildRetryConfirmation, describeFailureCause, sortByFirstFailure } from '../../src/ui/runs/causes.ts';

const CAUSE: FailureCause = {
  target: 'https://api.example',
  reason: '500',
  runs: 82,
  tasks: 14,
  first_at: '2027-01-01T00:48:00.000Z',
  last_at: '2027-01-01T03:00:00.000Z',
};

test('describeFailureCause names the target and the status or error', () => {
  assert.equal(describeFailureCause(CAUSE), 'api.example returned 500');
  const thrown = { ...CAUSE, target: 'xcron://shop', job: 'charge', error_type: 'TypeError' };
  assert.equal(describeFailureCause(thrown), 'shop:charge failed with TypeError');
  assert.equal(
    describeFailureCause({ ...CAUSE, reason: 'connect_refused' }),
    'api.example: the connection was refused',
  );
});

test('failure causes are sorted by their first failure, so an ongoing cause keeps its position in the list', () => {
  const earlier = {
    ...CAUSE,
    reason: '404',
    first_at: '2026-12-31T00:00:00.000Z',
    last_at: '2027-01-01T04:00:00.000Z',
  };
  assert.deepEqual(sortByFirstFailure([earlier, CAUSE]), [CAUSE, earlier]);
});

test('the retry confirmation counts runs and excludes at-most-once runs unless they are requested', () => {
  const retriable = { at_least_once: { runs: 70, tasks: 12 }, at_most_once: { runs: 2, tasks: 1 } };
  const causes = { items: [CAUSE], retriable, next_cursor: null };
  const { title, runs, atMostOnceLabel, skippedLabel } = buildRetryConfirmation(causes, false);
  assert.deepEqual([title, runs], ['Retry 70 runs of 12 tasks?', 70]);
  assert.match(atMostOnceLabel ?? '', /^Include 2 runs of 1 task with at-most-once delivery/);
  assert.equal(skippedLabel, '10 runs will not be retried, because their tasks are paused or cancelled.');
  assert.equal(buildRetryConfirmation(causes, true).title, 'Retry 72 runs of 13 tasks?');
  assert.equal(
    buildRetryConfirmation({ ...causes, next_cursor: 'x' }, true).title,
    'Retry at least 72 runs of 13 tasks?',
  );
  const none = { runs: 0, tasks: 0 };
  const onlyOnce = { ...causes, retriable: { ...retriable, at_least_once: none } };
  assert.deepEqual([buildRetryConfirmation(onlyOnce, false).runs, buildRetryConfirmation(onlyOnce, true).runs], [0, 2]);
});
