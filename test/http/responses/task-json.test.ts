import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSummary } from '../../../src/http/responses/task-json.ts';

test('the API shows a run that was claimed before its due time as attempting, not in the internal state held', () => {
  const held = { executionId: '1', state: 'held', scheduledAtMs: 1_000, endedAtMs: null, attempts: [] };
  assert.equal(runSummary(held).state, 'attempting');
  assert.equal(runSummary({ ...held, state: 'waiting' }).state, 'waiting');
});
