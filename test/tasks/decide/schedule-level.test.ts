import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { parseDraftSchedule } from '../../../src/tasks/decide/decide.ts';
import { draft, START_MS } from '../scenario.ts';

const findRefusal = (schedule, level) =>
  parseDraftSchedule(draft({ schedule }), '1', { nowMs: START_MS, planner: schedulePlanner, level }).error?.code;

test('"+" and "#L" in the day of the week need entry version 18', () => {
  for (const schedule of ['0 9 12-18 * +SAT', '0 9 * * +1', '0 9 * * fri#l', '0 9 * * ５＃Ｌ', 'cron(0 9 ? * 6#L *)']) {
    assert.equal(findRefusal(schedule, 17), 'feature_level_too_low', schedule);
    assert.equal(findRefusal(schedule, 18), undefined, schedule);
  }
});

test('other schedules with those characters do not', () => {
  for (const schedule of [
    '2038-01-01T09:00:00+01:00',
    'CRON_TZ=Etc/GMT+2 0 9 * * 5L',
    '0 9 * * 5#2 #Libya',
    '# Monday +1, #Later\n0 9 * * 2',
  ])
    assert.equal(findRefusal(schedule, 17), undefined, schedule);
});
