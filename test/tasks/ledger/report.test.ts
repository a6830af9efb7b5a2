import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OccurrenceHistory } from '../../../src/tasks/ledger/ledger-history.ts';
import { buildTaskReport } from '../../../src/tasks/ledger/report.ts';
import { Scenario, START_MS } from '../scenario.ts';

const hour = (hours: number): number => START_MS + hours * 3_600_000;
const { task } = new Scenario().at(hour(1)).create();
const period = { fromMs: hour(0), toMs: hour(48), boundariesMs: [hour(0), hour(24), hour(48)] };
const report = (history: OccurrenceHistory) => buildTaskReport(task, history, period, hour(48));

test('the time between the creation of a task and the start of its ledger is unknown', () => {
  assert.deepEqual(report({ sinceMs: hour(30), spans: [] }).unknown, { fromMs: hour(1), toMs: hour(30) });
  assert.deepEqual(report({ sinceMs: hour(99), spans: [] }).unknown, { fromMs: hour(1), toMs: hour(48) });
  assert.equal(report({ sinceMs: 0, spans: [] }).unknown, null);
});

test('failures on consecutive days are one exception, unless a success lies between them', () => {
  const failures = [22, 25].map(
    (at) => ({ outcome: 'failed', fromMs: hour(at), throughMs: hour(at), count: 1 }) as const,
  );
  const countsAfterSuccessesThrough = (lastHour: number): readonly number[] => {
    const successes = {
      outcome: 'succeeded',
      fromMs: hour(lastHour - 4),
      throughMs: hour(lastHour),
      count: 3,
    } as const;
    return report({ sinceMs: 0, spans: [successes, ...failures] }).exceptions.map(({ count }) => count);
  };
  assert.deepEqual(countsAfterSuccessesThrough(21), [2]);
  assert.deepEqual(countsAfterSuccessesThrough(23), [1, 1]);
});
