import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner as planner } from '../../../src/node/scheduler/schedule-planner.ts';
import { ENTRY_VERSION, OLDEST_RUNNING_LEVEL } from '../../../src/tasks/log/entry-version.ts';
import type { TaskDefinition } from '../../../src/tasks/task.ts';
import { planRunTimes } from '../../../src/tasks/variables/run-times.ts';

const GAP_END_MS = Date.parse('2027-03-28T01:00:00Z');

function plan(format: string, level = ENTRY_VERSION) {
  const parsed = planner.parse(format, { timezone: 'Europe/Berlin', dst: 'once', nowMs: 0, seed: '' });
  assert.ok(parsed.ok);
  const callback = { url: `https://shop.example/\${run.hour}` };
  return planRunTimes({ schedule: parsed.value, variables: 'url', callback } as TaskDefinition, GAP_END_MS, {
    planner,
    level,
  });
}

test('a claim has no delay that a member of the previous release would drop', () => {
  assert.deepEqual(plan('30 2 * * *'), { gapDelayMs: 1_800_000 });
  assert.deepEqual(plan('30 2 * * *', OLDEST_RUNNING_LEVEL), {});
});

for (const format of ['0 2,3 * * *', '*/15 * * * *', '@every 1h'])
  test(`the run of ${format} at the end of a gap has its own local time`, () => assert.deepEqual(plan(format), {}));
