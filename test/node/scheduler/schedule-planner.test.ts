import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';

test('tasks that share a cron expression with H or ~ each get their own times', () => {
  // The last expression uses the full-width characters of a Japanese keyboard.
  for (const expression of ['H 4 * * *', '~ 4 * * *', '0~59 4 * * *', '０～５９ 4 * * *']) {
    const resolved = ['1', '2', '3', '4', '5', '6'].map((seed) => {
      const parsed = schedulePlanner.parse(expression, { timezone: 'UTC', dst: 'once', nowMs: 0, seed });
      return parsed.ok && parsed.value.kind === 'cron' ? parsed.value.fields : expression;
    });
    assert.ok(new Set(resolved).size > 1, `${expression} is ${resolved[0]} for every task`);
  }
});
