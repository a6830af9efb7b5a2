import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Execution } from '../../src/client/types.ts';
import { ATTEMPT_JSON, RUN_JSON } from '../support/response-fixtures.ts';
import { findAnomalies, findPeakRate } from './delivery/checker.ts';

const runOf = (state: string, results: readonly string[]) =>
  ({
    ...RUN_JSON,
    id: 'run',
    task_id: 'task',
    state,
    failures: 0,
    attempts: results.map((result) => ({ ...ATTEMPT_JSON, result })),
  }) as Execution;
const SUCCEEDED = runOf('succeeded', ['succeeded']);

for (const [title, runs, attempts, expected] of [
  ['one delivery', [SUCCEEDED], [1], []],
  ['a claim that was returned unsent', [runOf('succeeded', ['withheld', 'succeeded'])], [1], []],
  ['two deliveries', [SUCCEEDED], [1, 1], ['repeated']],
  ['two runs', [SUCCEEDED, { ...SUCCEEDED, id: 'other' }], [1], ['repeated']],
  ['a task without a run', [], [], ['lost']],
  ['a success without a delivery', [SUCCEEDED], [], ['lost']],
  ['a run that failed twice', [runOf('failed', ['failed', 'failed'])], [1, 2], ['lost']],
  ['a delivery without a run', [], [1], ['repeated', 'lost']],
  ['an unknown outcome', [runOf('unknown', ['lost'])], [1], ['unknown']],
  ['a first delivery as attempt 2', [SUCCEEDED], [2], ['charged']],
  ['a lost attempt', [runOf('succeeded', ['lost', 'succeeded'])], [1], ['charged']],
  ['a counted failure', [{ ...SUCCEEDED, failures: 1 }], [1], ['charged']],
] as const) {
  test(`the delivery checker reports ${title} as ${expected.join(' and ') || 'correct'}`, () => {
    const deliveries = attempts.map((attempt) => ({ id: 'run', attempt }));
    const anomalies = Object.entries(findAnomalies(['task'], runs, deliveries));
    assert.deepEqual(
      anomalies.flatMap(([kind, found]) => found.map(() => kind)),
      expected,
    );
  });
}

test('the peak rate uses a sliding window, and ignores a burst that a stall of the observer may have caused', () => {
  const exact = [0, 900, 1_100, 1_899, 1_900].map((atMs) => ({ notBeforeMs: atMs, receivedAtMs: atMs }));
  assert.equal(findPeakRate(exact), 3);
  const stalled = Array.from({ length: 20 }, () => ({ notBeforeMs: 1_900, receivedAtMs: 5_000 }));
  assert.equal(findPeakRate([...exact, ...stalled]), 3);
});
