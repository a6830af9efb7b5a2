import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { RESULT_BATCH_WINDOW_MS } from '../../../src/node/delivery/limits.ts';
import type { ClaimHolder } from '../../../src/tasks/evolve/event.ts';
import { type AttemptOutcome, decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import { until } from '../../harness/wait.ts';
import { createDispatcherHarness, OK_RESPONSE } from '../../support/dispatcher-harness.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';
import { Scenario, START_MS } from '../../tasks/scenario.ts';

const createClaimedScenario = (): Scenario => {
  const scenario = new Scenario().create();
  scenario.at(scenario.task.nextAtMs ?? 0);
  assert.ok(scenario.claim() !== null);
  return scenario;
};

test('the dispatcher sends a run exactly once if it learns of the claim from a snapshot (I7)', async () => {
  const { sending, sends } = createDispatcherHarness(createClaimedScenario());
  sending.onSnapshotInstalled();
  await until(
    () => sends.length > 0,
    () => 'the claim is never sent',
  );
  sending.onSnapshotInstalled();
  await new Promise(setImmediate);
  assert.deepEqual(
    sends.map(({ request }) => request.attempt),
    [1],
  );
});

test('the node that holds the request of a stopped run closes it', async () => {
  const scenario = createClaimedScenario();
  const { sending, sends, cancelled } = createDispatcherHarness(scenario);
  sending.onSnapshotInstalled();
  await until(
    () => sends.length > 0,
    () => 'the claim is never sent',
  );
  assert.equal(scenario.when({ type: 'CancelRun', run: 1, version: null }), null);
  const entry = scenario.entries.at(-1);
  assert.ok(entry);
  sending.onApplied(entry, [{ applied: true }]);
  assert.deepEqual(cancelled, [sends[0]?.request.key]);
});

test('an attempt that times out waiting for a slot records the wait and the cause', async () => {
  const { sending, sends, reports } = createDispatcherHarness(createClaimedScenario());
  sending.onSnapshotInstalled();
  await until(
    () => sends.length > 0,
    () => 'the claim is never sent',
  );
  const wait = ['target_concurrency', 30_000, 'https://example.com'] as const;
  sends[0]?.waited(wait);
  sends[0]?.settled({ kind: 'withheld', reason: 'waited_too_long' });
  await until(
    () => reports.length > 0,
    () => 'nothing is reported',
  );
  sending.stop();
  const scenario = createClaimedScenario();
  const context = { nowMs: scenario.run(1).scheduledAtMs + 30_000, random: 0 };
  scenario.at(context.nowMs);
  for (const decision of decideOutcome(scenario.task, scenario.run(1), reports[0]?.outcome as AttemptOutcome, context))
    scenario.apply(decision);
  const { result, waits, withheldCause } = scenario.run(1).attempts[0] ?? {};
  assert.deepEqual([result, waits, withheldCause], ['withheld', [wait], 'slot_timeout']);
});

test('the dispatcher marks at_most_once requests for the sender', async () => {
  for (const delivery of ['at_most_once', 'at_least_once'] as const) {
    const scenario = new Scenario().create({ delivery });
    scenario.at(scenario.task.nextAtMs ?? 0);
    assert.ok(scenario.claim() !== null);
    const { sending, sends } = createDispatcherHarness(scenario);
    sending.onSnapshotInstalled();
    await until(
      () => sends.length > 0,
      () => 'the claim is never sent',
    );
    assert.equal(sends[0]?.request.atMostOnce, delivery === 'at_most_once');
  }
});

test('after installing a snapshot, the dispatcher does not send queued attempts, whose tasks may have been cancelled (I6)', async () => {
  const scenario = createClaimedScenario();
  const { sending, sends, reports } = createDispatcherHarness(scenario);
  const [entry] = scenario.entries.slice(-1);
  assert.ok(entry !== undefined);
  sending.onApplied(entry, [{ applied: true }]);
  sending.afterTurn();
  const [one] = sends;
  assert.equal(one?.mayStillSend(), true);
  sending.onSnapshotInstalled();
  assert.equal(one.mayStillSend(), false);
  one.settled({ kind: 'withheld', reason: 'may_not_send' });
  await until(
    () => sending.inFlightCount === 0,
    () => 'the attempt stays in flight',
  );
  assert.deepEqual(
    reports.map(({ outcome }) => outcome),
    [{ kind: 'withheld', changed: true }],
  );
});

test('a queued attempt is removed unsent as soon as it is paused, cancelled or reclaimed (I10)', async () => {
  const ends = [
    (scenario: Scenario) => scenario.when({ type: 'PauseTask', version: null }),
    (scenario: Scenario) => scenario.when({ type: 'CancelTask', version: null }),
    // Another leader has declared this node lost.
    (scenario: Scenario) => scenario.outcome(1, { kind: 'lost' }),
  ];
  for (const end of ends) {
    const scenario = createClaimedScenario();
    const { sending, sends, withheld } = createDispatcherHarness(scenario);
    sending.onSnapshotInstalled();
    await until(
      () => sends.length > 0,
      () => 'the claim is never sent',
    );
    assert.deepEqual(withheld, []);
    const before = scenario.entries.length;
    end(scenario);
    for (const entry of scenario.entries.slice(before)) {
      sending.onApplied(
        entry,
        entry.pairs.map(() => ({ applied: true })),
      );
    }
    assert.deepEqual(withheld, [sends[0]?.request.key]);
  }
});

test('the dispatcher frees a target’s slot when the request ends, before the result is committed', async () => {
  const { sending, sends, ended } = createDispatcherHarness(createClaimedScenario());
  sending.onSnapshotInstalled();
  await until(
    () => sends.length > 0,
    () => 'the claim is never sent',
  );
  assert.deepEqual(ended, []);
  sends[0]?.settled(OK_RESPONSE);
  assert.deepEqual(ended, [1]);
  assert.equal(sending.inFlightCount, 1);
  await sending.idle();
  assert.deepEqual(ended, [1], 'freed only once: the slot may belong to another attempt by now');
  assert.equal(sending.inFlightCount, 0);
});

test('the dispatcher retries reporting a result without delay while there is no leader (I7)', async () => {
  const fixture = createDispatcherHarness(createClaimedScenario(), createSteppedClock(START_MS));
  fixture.failingReports = 2;
  fixture.sending.onSnapshotInstalled();
  await until(
    () => fixture.sends.length > 0,
    () => 'the claim is never sent',
  );
  fixture.sends[0]?.settled({ kind: 'withheld', reason: 'may_not_send' });
  await until(
    () => fixture.reports.length === 3,
    () => `${fixture.reports.length} reports, and no time passes`,
  );
});

/** Counts how often a node sends a claim that it finds in a new entry, and in a snapshot. */
async function countSends(holder: ClaimHolder): Promise<{ fromEntry: number; fromSnapshot: number }> {
  const scenario = new Scenario().create();
  scenario.sender = holder;
  scenario.at(scenario.task.nextAtMs ?? 0);
  const before = scenario.entries.length;
  const fromEntry = createDispatcherHarness(scenario);
  assert.ok(scenario.claim() !== null);
  for (const entry of scenario.entries.slice(before)) fromEntry.sending.onApplied(entry, [{ applied: true }]);
  fromEntry.sending.afterTurn();
  const fromSnapshot = createDispatcherHarness(scenario);
  fromSnapshot.sending.onSnapshotInstalled();
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  return { fromEntry: fromEntry.sends.length, fromSnapshot: fromSnapshot.sends.length };
}

test('the dispatcher does not send a run that was claimed by another instance or an earlier start of its node (I6)', async () => {
  assert.deepEqual(await countSends({ nodeId: 'n1', incarnation: 1, instance: 'i1' }), {
    fromEntry: 1,
    fromSnapshot: 1,
  });
  assert.deepEqual(await countSends({ nodeId: 'n1', incarnation: 1, instance: 'i0' }), {
    fromEntry: 0,
    fromSnapshot: 0,
  });
  assert.deepEqual(await countSends({ nodeId: 'n1', incarnation: 2, instance: 'i1' }), {
    fromEntry: 0,
    fromSnapshot: 0,
  });
});

test('a claim in the old format without an instance id is sent only by the data directory instance that had the node id at claim time', async () => {
  assert.deepEqual(await countSends({ nodeId: 'n1', incarnation: 1 }), { fromEntry: 1, fromSnapshot: 1 });
  const scenario = createClaimedScenario();
  const { sending, sends } = createDispatcherHarness(scenario);
  const { state } = scenario;
  const recordStart = (instance: string, startedAtMs: number): void =>
    state.putMeta({ ...state.meta(), nodes: { n1: { instance, incarnation: 1, startedAtMs } } });
  const [entry] = scenario.entries.slice(-1);
  assert.ok(entry !== undefined);
  // At that time, the name belonged to another instance.
  recordStart('i0', START_MS);
  sending.onApplied(entry, [{ applied: true }]);
  sending.afterTurn();
  // The claim is still in the state, and this instance has started since.
  recordStart('i1', scenario.nowMs + 1);
  sending.onSnapshotInstalled();
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  assert.deepEqual(sends, []);
});

test('a graceful shutdown returns claimed runs as unsent if they are still waiting for the send lease (I7)', async () => {
  for (const stopsFirst of [false, true]) {
    const scenario = new Scenario().create({ delivery: 'at_most_once' });
    scenario.at(scenario.task.nextAtMs ?? 0);
    const before = scenario.entries.length;
    // There is no leader that could grant the lease.
    const lease = Promise.withResolvers<boolean>();
    const { sending, sends, reports } = createDispatcherHarness(scenario, systemClock, {
      isHeld: false,
      renewIfNeeded: () => false,
      acquire: () => lease.promise,
    });
    assert.ok(scenario.claim() !== null);
    if (stopsFirst) sending.returnUnsentClaims(false);
    for (const entry of scenario.entries.slice(before)) sending.onApplied(entry, [{ applied: true }]);
    sending.afterTurn();
    if (!stopsFirst) sending.returnUnsentClaims(false);
    await until(
      () => reports.length > 0,
      () => 'the returned claim is never reported',
    );
    sending.stop();
    await sending.idle();
    assert.deepEqual(reports[0]?.outcome, { kind: 'withheld', changed: true, cause: 'shutdown' });
    lease.resolve(true);
    await new Promise(setImmediate);
    assert.deepEqual(sends, [], 'the claim no longer belongs to this node');
  }
});

test('the dispatcher reports urgent results immediately, and batches the rest', async () => {
  const cases = [{}, { overlap: 'queue' }, { limit: 'slow' }, { delivery: 'at_most_once' }] as const;
  for (const policy of cases) {
    const scenario = new Scenario().create({ schedule: '* * * * * *' });
    const { task, state } = scenario;
    state.putTask({ ...task, definition: { ...task.definition, ...policy } });
    const clock = createSteppedClock(scenario.nowMs);
    const { sending, sends, reports } = createDispatcherHarness(scenario, clock);
    for (const run of [0, 1]) {
      scenario.at(scenario.task.nextAtMs ?? 0);
      assert.ok(scenario.claim() !== null);
      const [entry] = scenario.entries.slice(-1);
      assert.ok(entry !== undefined);
      sending.onApplied(entry, [{ applied: true }]);
      sending.afterTurn();
      sends[run]?.settled(OK_RESPONSE);
    }
    assert.equal(reports.length, Object.keys(policy).length === 0 ? 1 : 2, JSON.stringify(policy));
    clock.pass(RESULT_BATCH_WINDOW_MS);
    assert.equal(reports.length, 2);
  }
});

test('the pause of a job type withholds its queued requests to an endpoint, and no others', () => {
  const callback = { url: 'https://example.com/jobs', method: 'POST', headers: {}, body: '{"job":"mail"}' } as const;
  const scenario = new Scenario().create({ name: 'shop:mail', callback });
  assert.ok(scenario.at(scenario.task.nextAtMs ?? 0).claim() !== null);
  const { sending, sends } = createDispatcherHarness(scenario);
  function mayStillSend(): boolean | undefined {
    const entry = scenario.entries.at(-1);
    assert.ok(entry !== undefined);
    sending.onApplied(entry, [{ applied: true }]);
    sending.afterTurn();
    return sends[0]?.mayStillSend();
  }
  const pause = (jobs: string[]) =>
    scenario.apply({ requires: [], events: [{ type: 'JobPausesSet', receiver: 'shop', jobs }], by: 'test' });
  assert.equal(mayStillSend(), true);
  pause(['other']);
  assert.equal(mayStillSend(), true);
  pause(['other', 'mail']);
  assert.equal(mayStillSend(), false);
  sending.stop();
});
