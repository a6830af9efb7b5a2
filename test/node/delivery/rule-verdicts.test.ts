import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toAttemptOutcome } from '../../../src/node/delivery/attempt-outcome.ts';
import { classifyAttemptEvent } from '../../../src/node/scheduler/breaker/target-health.ts';
import { diagnoseRuns } from '../../../src/tasks/runs/diagnosis.ts';
import { decideOutcome, type RuleVerdict } from '../../../src/tasks/runs/outcome.ts';
import { Scenario } from '../../tasks/scenario.ts';

function applyVerdict(status: number, verdict: RuleVerdict, changes: Parameters<Scenario['create']>[0] = {}) {
  const scenario = new Scenario().create(changes);
  scenario.at(scenario.task.nextAtMs ?? 0).claim();
  const { task, nowMs } = scenario;
  const response = { status, verdict, retryAfterMs: null, excerpt: null, startedAtMs: nowMs, endedAtMs: nowMs };
  const outcome = toAttemptOutcome({ kind: 'response', ...response }, changes.completion === 'report');
  assert.ok(outcome.kind === 'response');
  const decisions = decideOutcome(task, scenario.run(1), outcome, { nowMs, random: 0 });
  scenario.apply(...decisions);
  return { scenario, events: decisions.flatMap(({ events }) => events) };
}

test('a rejection is stored without a status, proves that the target is up, and is retried if that is safe', () => {
  for (const [verdict, changes, type] of [
    ['mismatch', {}, 'AttemptFailed'],
    ['mismatch', { completion: 'report' }, 'AttemptFailed'],
    ['mismatch', { delivery: 'at_most_once' }, 'ExecutionFailed'],
    ['unchecked', {}, 'ExecutionFailed'],
  ] as const) {
    const [event] = applyVerdict(200, verdict, changes).events;
    assert.partialDeepStrictEqual(event, { type, status: null, error: 'response_rejected' });
    assert.equal(event && classifyAttemptEvent(event)?.kind, 'response');
  }
});

test('a status of or_status ends the run without a report, and a 410 then pauses nothing', () => {
  for (const completion of ['response', 'report'] as const) {
    const { scenario } = applyVerdict(410, 'status_allowed', { completion });
    assert.deepEqual([scenario.run(1).state, scenario.task.state], ['succeeded', 'scheduled']);
  }
});

test('the diagnosis of a rejection warns that a wrong rule repeats work', () => {
  const attempts = [{ task_version: 1, result: 'failed', status: null, error: 'response_rejected' }];
  assert.match(diagnoseRuns([{ run: 1, attempts }])?.remedy ?? '', /each retry repeats work/);
});
