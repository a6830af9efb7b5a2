import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { findChainTimeMs, findFirstDueOfNightMs } from '../../../src/tasks/upstream/nominal-times.ts';
import { Scenario } from '../scenario.ts';

test('a night that the first step does not have costs no search through the due times of a later step', (t) => {
  const first = new Scenario().create({ schedule: '0 2 1 1 *' }).task;
  const step = new Scenario().create({ schedule: '* * * * *' }).task;
  const nextFireMs = t.mock.fn(schedulePlanner.nextFireMs);
  const dueAtMs = findFirstDueOfNightMs(step, Date.UTC(2030, 11, 25), first, { ...schedulePlanner, nextFireMs });
  assert.deepEqual([dueAtMs, nextFireMs.mock.callCount()], [Date.UTC(2031, 0, 1, 2), 1]);
});

test('the last moved run before ends_at belongs to the same night as it would without that end', () => {
  const first = new Scenario().create({ schedule: '0 12 * * 0' }).task;
  const { definition } = new Scenario().create({ schedule: '0 0 * * 0', otherwise: 'next_workday' }).task;
  const monday = { scheduledAtMs: Date.UTC(2031, 0, 13), shiftMs: 86_400_000 };
  for (const end of [{}, { endsAtMs: Date.UTC(2031, 0, 16) }]) {
    const schedule = { ...definition.schedule, within: { ...definition.schedule.within, ...end } };
    assert.equal(
      findChainTimeMs({ definition: { schedule } }, monday, first, schedulePlanner),
      Date.UTC(2031, 0, 5, 12),
    );
  }
});
