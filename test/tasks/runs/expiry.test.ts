import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { decideExpiry } from '../../../src/tasks/runs/expiry.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** Runs the leader's expiry check before a claim. Returns whether the run expired. */
function expireIfLate(given: Scenario, run: number | null = null): boolean {
  const { nowMs, sender } = given;
  const context = { nowMs, sender, aheadMs: 0, planner: schedulePlanner };
  const ended = decideExpiry(given.task, run === null ? undefined : given.run(run), context);
  if (ended !== null) given.apply(ended.decision);
  return ended !== null;
}
const stateOf = (given: Scenario, run: number) => {
  const { state, attempts } = given.run(run);
  return [state, attempts.at(-1)?.error, attempts.length];
};
const createReminder = () =>
  new Scenario().create({ schedule: new Date(START_MS + HOUR_MS).toISOString(), giveUpAfterMs: HOUR_MS });

test('a one-time run that expires before it is claimed fails without being sent', () => {
  const given = createReminder().at(START_MS + 2 * HOUR_MS - 1);
  assert.equal(expireIfLate(given), false);
  assert.equal(expireIfLate(given.after(1)), true);
  assert.deepEqual(stateOf(given, 1), ['failed', 'given_up', 1]);
  assert.equal(given.run(1).attempts[0]?.startedAtMs, null);
  assert.equal(given.task.state, 'completed');
});

test('a run fails with its last response if the next attempt would be after give_up_after', () => {
  const given = createReminder().at(START_MS + HOUR_MS);
  given.claim();
  given.outcome(1, responseOutcome(500));
  assert.equal(given.run(1).state, 'waiting');
  given.at(START_MS + 2 * HOUR_MS - MINUTE_MS);
  given.claimAttempt(1);
  // The target's Retry-After is later than the expiry.
  given.outcome(1, responseOutcome(503, 2 * MINUTE_MS));
  assert.deepEqual([given.run(1).state, given.run(1).attempts.at(-1)?.status], ['failed', 503]);
});

test('a run expires while it is waiting for its next attempt', () => {
  const given = createReminder().at(START_MS + HOUR_MS);
  given.claim();
  given.outcome(1, responseOutcome(500));
  assert.equal(expireIfLate(given, 1), false);
  // No node was running in the meantime.
  assert.equal(expireIfLate(given.after(HOUR_MS), 1), true);
  assert.deepEqual(stateOf(given, 1), ['failed', 'given_up', 2]);
});

test('a manual retry restarts the give_up_after period', () => {
  const given = createReminder().at(START_MS + 3 * HOUR_MS);
  expireIfLate(given);
  assert.equal(given.when({ type: 'RetryRun', run: 1, version: null }), null);
  assert.equal(expireIfLate(given.after(HOUR_MS - 1), 1), false);
  assert.equal(expireIfLate(given.after(1), 1), true);
});

test('after a downtime, only the missed due times that have not expired are sent', () => {
  const afterDowntime = (giveUpAfterMs: number, misfire: 'latest' | 'all' = 'latest') =>
    new Scenario().create({ giveUpAfterMs, misfire }).at(START_MS + 2 * HOUR_MS + 30_000);
  const claimDueMinutes = (given: Scenario): number[] => {
    const minutes: number[] = [];
    while (!expireIfLate(given) && given.claim() !== null)
      minutes.push((given.run(given.task.runCount).scheduledAtMs - START_MS) / MINUTE_MS);
    return minutes;
  };
  assert.deepEqual(claimDueMinutes(afterDowntime(3 * MINUTE_MS, 'all')), [118, 119, 120]);
  assert.deepEqual(claimDueMinutes(afterDowntime(MINUTE_MS)), [120]);
  const late = afterDowntime(10_000, 'all');
  assert.deepEqual(claimDueMinutes(late), []);
  // The earlier due times are recorded as skipped, and the last one has failed.
  assert.deepEqual(stateOf(late, 1), ['failed', 'given_up', 1]);
  assert.deepEqual([late.task.runCount, late.run(1).scheduledAtMs], [1, START_MS + 2 * HOUR_MS]);
  assert.equal(late.task.nextAtMs, START_MS + 121 * MINUTE_MS);
});
