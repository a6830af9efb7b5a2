import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Lease } from '../../../src/node/delivery/dispatcher.ts';
import type { SenderTokens } from '../../../src/node/delivery/http/sender.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { replanAfterBackwardStep } from '../../../src/tasks/occurrences/replan.ts';
import { until } from '../../harness/wait.ts';
import { createDispatcherHarness, type DispatcherHarness } from '../../support/dispatcher-harness.ts';
import { createSteppedClock, type SteppedClock } from '../../support/stepped-clock.ts';
import { Scenario, START_MS } from '../../tasks/scenario.ts';

const AHEAD_MS = 2_000;
const withheld = { kind: 'withheld', changed: true } as const;

interface PreclaimFixture extends DispatcherHarness {
  readonly scenario: Scenario;
  readonly clock: SteppedClock;
  /** Applies the scenario's new entries to the node, as the log would. */
  applyNewEntries(): void;
}

/** Creates a node that has preclaimed the next two runs of a task that fires every second. */
function createNodeWithTwoPreclaims(lease?: Lease, tokens?: SenderTokens): PreclaimFixture {
  const scenario = new Scenario().create({ schedule: '* * * * * *' });
  const clock = createSteppedClock(START_MS);
  const harness = createDispatcherHarness(scenario, clock, lease, tokens);
  let appliedCount = 0;
  const applyNewEntries = (): void => {
    for (const entry of scenario.entries.slice(appliedCount)) harness.sending.onApplied(entry, [{ applied: true }]);
    appliedCount = scenario.entries.length;
    harness.sending.afterTurn();
  };
  while (scenario.claim(AHEAD_MS) !== null);
  applyNewEntries();
  assert.equal(harness.sending.preclaimCount, 2);
  return { ...harness, scenario, clock, applyNewEntries };
}

const timesOf = ({ sends }: PreclaimFixture): number[] => sends.map(({ request }) => request.scheduledAtMs - START_MS);

test('the dispatcher passes a run that was claimed in advance to the sender at its due time, and not before', () => {
  const fixture = createNodeWithTwoPreclaims();
  fixture.clock.pass(999);
  assert.deepEqual(timesOf(fixture), []);
  fixture.clock.pass(1);
  assert.deepEqual(timesOf(fixture), [1_000]);
  assert.equal(fixture.sends[0]?.mayStillSend(), true);
  fixture.clock.pass(1_000);
  assert.deepEqual(timesOf(fixture), [1_000, 2_000]);
});

test('the dispatcher acquires the send lease before a claimed run is due, and checks it again when sending (I6)', async () => {
  let acquisitions = 0;
  let isHeld = false;
  const acquire = async (): Promise<boolean> => {
    acquisitions += 1;
    return isHeld;
  };
  const fixture = createNodeWithTwoPreclaims({
    get isHeld() {
      return isHeld;
    },
    renewIfNeeded: () => isHeld,
    acquire,
  });
  assert.equal(acquisitions, 2);
  isHeld = true;
  fixture.clock.pass(1_000);
  isHeld = false;
  assert.equal(fixture.sends[0]?.mayStillSend(), false, 'an unreachable leader may have cancelled the run');
});

test('the dispatcher returns runs claimed in advance unsent after a task change, a scheduling pause or a snapshot installation', async () => {
  const triggers: readonly ((fixture: PreclaimFixture) => void)[] = [
    ({ scenario }) => scenario.when({ type: 'PauseTask', version: null }),
    ({ scenario }) => scenario.when({ type: 'UpdateTask', version: null, changes: { name: 'x' } }),
    ({ scenario }) => scenario.apply({ requires: [], events: [{ type: 'SchedulingPaused' }], by: 'test' }),
    ({ sending }) => sending.onSnapshotInstalled(),
    ({ sending }) => sending.returnUnsentClaims(false),
  ];
  const causes = ['paused', 'task_changed', 'paused', undefined, 'shutdown'];
  for (const [index, trigger] of triggers.entries()) {
    const expected = causes[index] === undefined ? withheld : { ...withheld, cause: causes[index] };
    const fixture = createNodeWithTwoPreclaims();
    trigger(fixture);
    fixture.applyNewEntries();
    assert.equal(fixture.sending.preclaimCount, 0);
    await until(
      () => fixture.reports.length === 2,
      () => `${fixture.reports.length} are reported`,
    );
    assert.deepEqual(
      fixture.reports.map(({ outcome }) => outcome),
      [expected, expected],
    );
    assert.equal(fixture.scenario.run(2).nextAttemptAtMs, START_MS + 2_000);
    fixture.clock.pass(10_000);
    assert.deepEqual(timesOf(fixture), []);
  }
});

test('a run claimed in advance is dropped without a report if it is cancelled, rescheduled or reclaimed', async () => {
  const triggers: readonly ((scenario: Scenario) => void)[] = [
    (scenario) => scenario.when({ type: 'CancelTask', version: null }),
    (scenario) => scenario.when({ type: 'UpdateTask', version: null, changes: { schedule: '0 0 1 1 *' } }),
    (scenario) => {
      scenario.outcome(1, { kind: 'lost' });
      scenario.outcome(2, { kind: 'lost' });
    },
  ];
  for (const trigger of triggers) {
    const fixture = createNodeWithTwoPreclaims();
    trigger(fixture.scenario);
    fixture.applyNewEntries();
    await until(
      () => fixture.sending.inFlightCount === 0,
      () => 'the claim stays in flight',
    );
    assert.deepEqual(fixture.reports, []);
    fixture.clock.pass(10_000);
    assert.deepEqual(timesOf(fixture), []);
  }
});

test('after a backward clock step, a run claimed in advance that was due by the old clock is sent immediately, once', async () => {
  const fixture = createNodeWithTwoPreclaims();
  const { scenario, clock, sending } = fixture;
  // By the wrong clock, the first of the two runs is due and the second is not.
  const fromMs = START_MS + 1_500;
  const toMs = fromMs - 3_600_000;
  clock.jump(toMs - START_MS);
  scenario.apply({ requires: [], events: [{ type: 'ClockJumped', fromMs, toMs }], by: 'clock' });
  scenario.at(toMs);
  fixture.applyNewEntries();
  assert.deepEqual(timesOf(fixture), []);
  const { setBack } = scenario.state.meta();
  assert.ok(setBack !== undefined);
  const decision = replanAfterBackwardStep(
    scenario.task,
    [scenario.run(2), scenario.run(1)],
    setBack,
    toMs,
    schedulePlanner,
  );
  assert.ok(decision !== null);
  scenario.apply(decision);
  fixture.applyNewEntries();
  assert.deepEqual(timesOf(fixture), [1_000]);
  assert.equal(sending.preclaimCount, 0);
  clock.pass(3_700_000);
  assert.deepEqual(timesOf(fixture), [1_000]);
});

test('a stopping node releases queued callbacks after one second, unless no other node can send them', () => {
  for (const isOnlySender of [false, true]) {
    const fixture = createNodeWithTwoPreclaims();
    fixture.clock.pass(1_000);
    assert.equal(fixture.sends.length, 1);
    fixture.sending.returnUnsentClaims(isOnlySender);
    fixture.clock.pass(999);
    assert.equal(fixture.withheld.length, 0);
    fixture.clock.pass(1);
    assert.equal(fixture.withheld.includes(fixture.sends[0]?.request.key ?? ''), !isOnlySender);
  }
});

test('a stopping node also releases runs that are assigned to it in advance after the shutdown began', async () => {
  const fixture = createNodeWithTwoPreclaims();
  fixture.sending.returnUnsentClaims(false);
  fixture.scenario.at(START_MS + 1_000);
  fixture.scenario.claim(AHEAD_MS);
  fixture.applyNewEntries();
  assert.equal(fixture.sending.preclaimCount, 0);
  await until(
    () => fixture.reports.length === 3,
    () => `${fixture.reports.length} are reported`,
  );
});

test('the dispatcher prefetches the access token before a claimed run is due', () => {
  const urls: string[] = [];
  const { clock, sends } = createNodeWithTwoPreclaims(undefined, {
    prefetch: ({ url }) => void urls.push(url),
    listRecent: () => [],
  });
  assert.deepEqual([urls.length, sends.length], [2, 0]);
  clock.pass(1_000);
  assert.equal(sends[0]?.request.url, urls[0]);
  assert.deepEqual(sends[0]?.request.retryState, { tokenRejectedAtMs: undefined, isLastAttempt: false });
});
