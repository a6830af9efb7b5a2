import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import type { Replica } from '../../../src/node/replication/replica.ts';
import { SEND_LEASE_EXPIRY_WAIT_MS } from '../../../src/node/scheduler/limits.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { Scheduler } from '../../../src/node/scheduler/scheduler.ts';
import type { SenderPool } from '../../../src/node/scheduler/senders/sender-pool.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import type { EntryContent } from '../../../src/tasks/log/entry.ts';
import { createHealthyTargetDeps } from '../../support/healthy-targets.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';

/** Creates a leader's scheduler on the state of a scenario. Another node sends the claims. */
function createScheduler(
  t: TestContext,
  { state }: Scenario,
  passedMs = (): number => 0,
  nowMs: () => number = systemClock.nowMs,
): Scheduler {
  const scheduler = new Scheduler({
    projection: {
      entities: state,
      findMissing: () => [],
      load: async () => {},
      scanDue: async () => [],
    } as unknown as Projection,
    replica: { core: { configuration: {}, transfer: null }, wake() {} } as unknown as Replica,
    planner: schedulePlanner,
    clock: { ...systemClock, monotonicMs: passedMs, nowMs },
    self: { nodeId: 'n2', instance: 'i', incarnation: 1 },
    lookAheadMs: 0,
    ...createHealthyTargetDeps(),
    senders: () => ({}) as unknown as SenderPool,
    failed: (error) => assert.fail(error),
  });
  // Otherwise its timer would keep the process alive.
  t.after(() => scheduler.stop());
  return scheduler;
}

const createClaimedScenario = (changes: Parameters<Scenario['create']>[0] = {}): Scenario => {
  const scenario = new Scenario().create(changes);
  scenario.at(scenario.task.nextAtMs ?? 0);
  assert.ok(scenario.claim() !== null);
  return scenario;
};

function lastEntry(scenario: Scenario): EntryContent {
  const entry = scenario.entries.at(-1);
  assert.ok(entry !== undefined);
  return entry;
}

test('a run that ends while a new leader is still counting in-flight runs leaks no concurrency slot', (t) => {
  const scenario = createClaimedScenario();
  const scheduler = createScheduler(t, scenario);
  scheduler.startCounting();
  scheduler.claims.adopt(scenario.task, scenario.run(1));
  assert.equal(scheduler.status.openClaims, 1);
  const results = scenario.outcome(1, responseOutcome(200));
  scheduler.onApplied(lastEntry(scenario), results);
  scheduler.start();
  assert.equal(scheduler.status.openClaims, 0);
});

test('a request that ends before its result is committed leaks no slot while a new leader counts in-flight runs', (t) => {
  const scenario = createClaimedScenario();
  const scheduler = createScheduler(t, scenario);
  scheduler.startCounting();
  scheduler.claims.adopt(scenario.task, scenario.run(1));
  scheduler.claims.onRequestEnded(scenario.taskId, 1, true, 'n1');
  scheduler.start();
  assert.equal(scheduler.status.openClaims, 0);
});

test('the scheduler ignores an in-flight run that it is given after its leadership term has ended', (t) => {
  const scenario = createClaimedScenario();
  const scheduler = createScheduler(t, scenario);
  scheduler.startCounting();
  scheduler.stop();
  scheduler.claims.adopt(scenario.task, scenario.run(1));
  scheduler.startCounting();
  scheduler.start();
  assert.equal(scheduler.status.openClaims, 0);
});

test('for one send lease period, a new leader treats it as unknown which nodes may still be sending callbacks (I6)', (t) => {
  const scenario = createClaimedScenario();
  let nowMs = 0;
  const scheduler = createScheduler(t, scenario, () => nowMs);
  scheduler.startCounting();
  assert.equal(scheduler.claims.holdersOf(scenario.taskId), null, 'nothing is counted yet');
  scheduler.start();
  nowMs = SEND_LEASE_EXPIRY_WAIT_MS - 1;
  assert.equal(
    scheduler.claims.holdersOf(scenario.taskId),
    null,
    'nodes that earlier leaders declared lost are unknown',
  );
  nowMs = SEND_LEASE_EXPIRY_WAIT_MS;
  assert.deepEqual(scheduler.claims.holdersOf(scenario.taskId), []);
});

test('a late result of an attempt on the leader does not free the slot of the run’s next attempt on another node (I6)', (t) => {
  const scenario = createClaimedScenario();
  let nowMs = 0;
  const scheduler = createScheduler(t, scenario, () => nowMs);
  scheduler.startCounting();
  scheduler.claims.adopt(scenario.task, scenario.run(1));
  scheduler.start();
  nowMs = SEND_LEASE_EXPIRY_WAIT_MS;
  scheduler.claims.onRequestEnded(scenario.taskId, 1, true);
  assert.equal(scheduler.status.openClaims, 1);
  assert.equal(scenario.when({ type: 'CancelTask', version: null }), null);
  scheduler.onApplied(lastEntry(scenario), [{ applied: true }]);
  assert.deepEqual(scheduler.claims.holdersOf(scenario.taskId), ['n1'], 'the other node may still send');
});

for (const completion of ['response', 'report'] as const)
  test(`a lost node counts as possibly still sending its claimed run until its send lease has expired (I6): ${completion}`, (t) => {
    const scenario = createClaimedScenario({ completion });
    let nowMs = 0;
    const scheduler = createScheduler(t, scenario, () => nowMs);
    scheduler.startCounting();
    scheduler.claims.adopt(scenario.task, scenario.run(1));
    scheduler.start();
    nowMs = 10_000;
    const results = scenario.outcome(1, { kind: 'lost' });
    scheduler.onApplied(lastEntry(scenario), results);
    assert.equal(scheduler.status.openClaims, 0);
    assert.deepEqual(scheduler.claims.holdersOf(scenario.taskId), ['n1']);
    nowMs += SEND_LEASE_EXPIRY_WAIT_MS + 1;
    assert.deepEqual(scheduler.claims.holdersOf(scenario.taskId), []);
  });

test('a run that waits for a retry is queued again when its paused task is resumed (I7)', (t) => {
  const scenario = createClaimedScenario();
  scenario.outcome(1, responseOutcome(500));
  const scheduler = createScheduler(
    t,
    scenario,
    () => 0,
    () => scenario.nowMs,
  );
  scheduler.startCounting();
  scheduler.start();
  assert.equal(scenario.when({ type: 'PauseTask', version: null }), null);
  scheduler.onApplied(lastEntry(scenario), [{ applied: true }]);
  assert.equal(scenario.when({ type: 'ResumeTask', version: null }), null);
  scheduler.onApplied(lastEntry(scenario), [{ applied: true }]);
  assert.equal(scheduler.status.dueInMemory, 1, 'the next attempt; the task is due later');
});
