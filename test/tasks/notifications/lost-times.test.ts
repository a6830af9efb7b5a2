import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Scenario, START_MS } from '../scenario.ts';

const MINUTE_MS = 60_000;

/** A task that runs every minute, and has missed two times. */
function createAfterDowntime(version?: number): Scenario {
  const scenario = new Scenario().create({ variables: 'url' });
  scenario.version = version ?? scenario.version;
  scenario.after(3.5 * MINUTE_MS).claim();
  return scenario;
}

test('a skip starts a span of lost times, except in an entry that the previous release applies too', () => {
  assert.equal(createAfterDowntime().task.lostTimes?.fromMs, START_MS + MINUTE_MS);
  assert.equal(createAfterDowntime(19).task.lostTimes, undefined);
});

test('a span that grows while its end is proposed stays', () => {
  const scenario = createAfterDowntime();
  const { taskId } = scenario;
  const end = (throughMs = 0) =>
    scenario.apply({
      requires: [],
      events: [{ type: 'LostTimesNotified', taskId, throughMs, isOver: true }],
      by: 'schedule',
    });
  const checked = scenario.task.lostTimes;
  scenario.after(3 * MINUTE_MS).claim();
  end(checked?.throughMs);
  assert.equal(scenario.task.lostTimes?.throughMs, START_MS + 6 * MINUTE_MS - 1);
  end(scenario.task.lostTimes?.throughMs);
  assert.equal(scenario.task.lostTimes, undefined);
});
