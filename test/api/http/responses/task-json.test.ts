import assert from 'node:assert/strict';
import { test } from 'node:test';
import { summarizeRun } from '../../../../src/api/http/responses/task-json.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';

test('the API reports a run claimed in advance with the state "attempting", not with the internal state "held"', () => {
  const given = new Scenario().create().after(59_000);
  const reportedState = () => summarizeRun(given.run(1), given.task.definition).state;
  given.claim(2_000);
  assert.equal(given.run(1).state, 'held');
  assert.equal(reportedState(), 'attempting');
  given.after(1_000).outcome(1, responseOutcome(503));
  assert.equal(reportedState(), 'waiting');
});
