import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/clock.ts';
import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import { Scheduler } from '../../../src/node/due/scheduler.ts';
import type { Senders } from '../../../src/node/due/senders.ts';
import { SEND_LEASE_OVER_MS } from '../../../src/node/limits.ts';
import type { Replica } from '../../../src/node/log/replica.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import type { EntryContent } from '../../../src/tasks/entry.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';
import { healthyTargets } from './healthy-targets.ts';

/** The scheduler of a leader, with the state of a scenario. Another node sends the claims. */
function schedulerOver(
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
    replica: { core: { transfer: null }, wake() {} } as unknown as Replica,
    planner: schedulePlanner,
    clock: { ...systemClock, monotonicMs: passedMs, nowMs },
    self: { nodeId: 'n2', instance: 'i', incarnation: 1 },
    lookAheadMs: 0,
    ...healthyTargets(),
    senders: () => ({}) as unknown as Senders,
    failed: (error) => assert.fail(error),
  });
  // Otherwise its timer would keep the process alive.
  t.after(() => scheduler.end());
  return scheduler;
}

const claimed = (changes: Parameters<Scenario['create']>[0] = {}): Scenario => {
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

test('a claim that ends while a new leader still counts what is open leaves no place taken', (t) => {
  const scenario = claimed();
  const scheduler = schedulerOver(t, scenario);
  scheduler.count();
  scheduler.adopt(scenario.task, scenario.run(1));
  assert.equal(scheduler.openClaims, 1);
  const results = scenario.outcome(1, responseOutcome(200));
  scheduler.applied(lastEntry(scenario), results);
  scheduler.begin();
  assert.equal(scheduler.openClaims, 0);
});

test('so does the end of its request, which the leader hears before it is in the log', (t) => {
  const scenario = claimed();
  const scheduler = schedulerOver(t, scenario);
  scheduler.count();
  scheduler.adopt(scenario.task, scenario.run(1));
  scheduler.ended(scenario.taskId, 1, true, 'n1');
  scheduler.begin();
  assert.equal(scheduler.openClaims, 0);
});

test('of a term that is over nothing is counted in', (t) => {
  const scenario = claimed();
  const scheduler = schedulerOver(t, scenario);
  scheduler.count();
  scheduler.end();
  scheduler.adopt(scenario.task, scenario.run(1));
  scheduler.count();
  scheduler.begin();
  assert.equal(scheduler.openClaims, 0);
});

test('a leader that has only begun cannot tell who may still send (I6)', (t) => {
  const scenario = claimed();
  let nowMs = 0;
  const scheduler = schedulerOver(t, scenario, () => nowMs);
  scheduler.count();
  assert.equal(scheduler.holdersOf(scenario.taskId), null, 'nothing is counted yet');
  scheduler.begin();
  nowMs = SEND_LEASE_OVER_MS - 1;
  assert.equal(scheduler.holdersOf(scenario.taskId), null, 'what earlier leaders took for lost is not known');
  nowMs = SEND_LEASE_OVER_MS;
  assert.deepEqual(scheduler.holdersOf(scenario.taskId), []);
});

test('an attempt of this node that ends late frees no place of the next one, which another node holds (I6)', (t) => {
  const scenario = claimed();
  let nowMs = 0;
  const scheduler = schedulerOver(t, scenario, () => nowMs);
  scheduler.count();
  scheduler.adopt(scenario.task, scenario.run(1));
  scheduler.begin();
  nowMs = SEND_LEASE_OVER_MS;
  scheduler.ended(scenario.taskId, 1, true);
  assert.equal(scheduler.openClaims, 1);
  assert.equal(scenario.when({ type: 'CancelTask', version: null }), null);
  scheduler.applied(lastEntry(scenario), [{ applied: true }]);
  assert.deepEqual(scheduler.holdersOf(scenario.taskId), ['n1'], 'it is waited for');
});

for (const completion of ['response', 'report'] as const)
  test(`who was taken for lost may still send what it held, for as long as its lease can run (I6): ${completion}`, (t) => {
    const scenario = claimed({ completion });
    let nowMs = 0;
    const scheduler = schedulerOver(t, scenario, () => nowMs);
    scheduler.count();
    scheduler.adopt(scenario.task, scenario.run(1));
    scheduler.begin();
    nowMs = 10_000;
    const results = scenario.outcome(1, { kind: 'lost' });
    scheduler.applied(lastEntry(scenario), results);
    assert.equal(scheduler.openClaims, 0);
    assert.deepEqual(scheduler.holdersOf(scenario.taskId), ['n1']);
    nowMs += SEND_LEASE_OVER_MS + 1;
    assert.deepEqual(scheduler.holdersOf(scenario.taskId), []);
  });

test('a run that waited for its next attempt while its task was paused goes on with it (I7)', (t) => {
  const scenario = claimed();
  scenario.outcome(1, responseOutcome(500));
  const scheduler = schedulerOver(
    t,
    scenario,
    () => 0,
    () => scenario.nowMs,
  );
  scheduler.count();
  scheduler.begin();
  assert.equal(scenario.when({ type: 'PauseTask', version: null }), null);
  scheduler.applied(lastEntry(scenario), [{ applied: true }]);
  assert.equal(scenario.when({ type: 'ResumeTask', version: null }), null);
  scheduler.applied(lastEntry(scenario), [{ applied: true }]);
  assert.equal(scheduler.dueInMemory, 1, 'the next attempt; the task is due later');
});
