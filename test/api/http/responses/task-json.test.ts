import assert from 'node:assert/strict';
import { test } from 'node:test';
import { summarizeRun } from '../../../../src/api/http/responses/task-json.ts';

test('the API reports a run claimed in advance with the state "attempting", not with the internal state "held"', () => {
  const held = { executionId: '1', state: 'held', scheduledAtMs: 1_000, endedAtMs: null, attempts: [] };
  const definition = { callback: { url: 'http://app.test/' } };
  assert.equal(summarizeRun(held, definition).state, 'attempting');
  assert.equal(summarizeRun({ ...held, state: 'waiting' }, definition).state, 'waiting');
});
