import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { schedulePlanner } from '../../../src/node/due/schedule-planner.ts';
import { Scheduler } from '../../../src/node/due/scheduler.ts';
import { Senders } from '../../../src/node/due/senders.ts';
import {
  AHEAD_TOGETHER_MS,
  BASE_IN_FLIGHT,
  CLAIM_BATCH,
  DUE_AHEAD_MS,
  LOOK_AHEAD_MAX_MS,
  SEND_LEASE_MS,
  TARGET_CLAIMS_MAX,
  TARGET_LINE_MAX,
  TARGET_LINE_SHORT,
} from '../../../src/node/limits.ts';
import type { ProposeOutcome } from '../../../src/node/log/proposal-queue.ts';
import type { Replica } from '../../../src/node/log/replica.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { memberId } from '../../../src/raft/types.ts';
import type { Projection } from '../../../src/store/state/projection.ts';
import type { TaskDraft } from '../../../src/tasks/command.ts';
import type { LogDecision } from '../../../src/tasks/entry.ts';
import { LOOK_AHEAD_LEVEL } from '../../../src/tasks/entry-version.ts';
import type { ExecutionClaimed, TaskEvent } from '../../../src/tasks/event.ts';
import { responseOutcome, Scenario, START_MS } from '../../tasks/scenario.ts';
import { steppedClock } from '../stepped-clock.ts';
import { healthyTargets } from './healthy-targets.ts';

/** How long a claim ahead of its time waits for others. */
const TOGETHER_MS = AHEAD_TOGETHER_MS;

interface Leading {
  readonly scenario: Scenario;
  readonly clock: ReturnType<typeof steppedClock>;
  readonly scheduler: Scheduler;
  /** How often it has asked for a turn. */
  wakes(): number;
  create(changes: Partial<TaskDraft>): void;
  /** Runs one turn. Its claims are committed and announced. */
  turn(): ExecutionClaimed[];
}

/** `n1` leads `n2` and `n3`, and claims runs ahead of their time. */
function leading(t: TestContext, featureLevel = LOOK_AHEAD_LEVEL): Leading {
  const scenario = new Scenario();
  const clock = steppedClock(START_MS);
  const members = ['n1', 'n2', 'n3'].map((nodeId) => ({ nodeId, instance: 'i', kind: 'voter' }));
  for (const { nodeId, instance } of members) {
    const started = { type: 'NodeStarted', nodeId, instance, incarnation: 1 } as const;
    scenario.apply({ requires: [], events: [started], by: 'test' });
  }
  const idOf = (nodeId: string) => memberId(nodeId as never, 'i' as never);
  const core = {
    self: idOf('n1'),
    monotonicMs: 0,
    responsiveSinceMs: 0,
    transfer: null,
    configuration: { members, featureLevel },
    leading: {
      peers: new Map(
        ['n2', 'n3'].map((nodeId) => [idOf(nodeId), { lastContactAtMs: 0, hasResponded: true, matchIndex: 0 }]),
      ),
    },
    log: { lastIndex: 0 },
    commitIndex: 0,
  } as unknown as RaftCore;
  let proposed: { readonly pair: LogDecision; readonly settle: (outcome: ProposeOutcome) => void }[] = [];
  let wakes = 0;
  const scheduler = new Scheduler({
    projection: {
      entities: scenario.state,
      findMissing: () => [],
      load: async () => {},
      scanDue: async () => [],
    } as unknown as Projection,
    replica: {
      core,
      wake() {
        wakes += 1;
      },
      propose: (pair: LogDecision, settle: (outcome: ProposeOutcome) => void) => proposed.push({ pair, settle }),
    } as unknown as Replica,
    planner: schedulePlanner,
    clock,
    self: { nodeId: 'n1', instance: 'i', incarnation: 1 },
    lookAheadMs: LOOK_AHEAD_MAX_MS,
    ...healthyTargets(),
    senders: (openOf) =>
      new Senders({
        core,
        meta: () => scenario.state.meta(),
        openOf,
        isRetired: () => false,
        startOf: () => undefined,
      }),
    failed: (error) => assert.fail(error),
  });
  t.after(() => scheduler.end());
  scheduler.count();
  scheduler.begin();
  const tell = (pairs: readonly LogDecision[]) => {
    scenario.at(clock.nowMs());
    const results = scenario.apply(...pairs);
    scheduler.applied(scenario.entries.at(-1) as never, results);
    return results;
  };
  return {
    scenario,
    clock,
    scheduler,
    wakes: () => wakes,
    create(changes) {
      scenario.create(changes);
      scheduler.applied(scenario.entries.at(-1) as never, [{ applied: true }]);
    },
    turn() {
      scheduler.gather(clock.nowMs());
      const taken = proposed;
      proposed = [];
      const results = tell(taken.map(({ pair }) => pair));
      for (const [at, { settle }] of taken.entries()) {
        assert.equal(results[at]?.applied, true);
        settle({ kind: 'applied', index: at });
      }
      return taken.flatMap(({ pair }) => pair.events).filter((event) => event.type === 'ExecutionClaimed');
    },
  };
}

const once = (atMs: number): string => new Date(atMs).toISOString();

test('the look-ahead is no longer than a lease, and what it looks at is in memory by then', () => {
  assert.ok(LOOK_AHEAD_MAX_MS <= SEND_LEASE_MS);
  assert.ok(LOOK_AHEAD_MAX_MS <= DUE_AHEAD_MS / 2);
});

test('what falls due within the look-ahead is claimed, in order, for others than the leader', async (t) => {
  const { create, turn } = leading(t);
  await new Promise(setImmediate);
  create({ schedule: '* * * * * *' });
  create({ schedule: once(START_MS + 1_500) });
  create({ schedule: once(START_MS + 2_500) });
  const claims = turn();
  assert.deepEqual(
    claims.map(({ scheduledAtMs }) => scheduledAtMs - START_MS),
    [1_000, 2_000, 3_000, 1_500, 2_500],
  );
  assert.ok(claims.every(({ nodeId }) => nodeId !== 'n1'));
  assert.deepEqual(turn(), []);
});

test('after clocks were set back, what log time has passed already is claimed when it is due, and does not leave before', async (t) => {
  const { scenario, clock, create, turn } = leading(t);
  await new Promise(setImmediate);
  create({ schedule: once(START_MS + 2_000) });
  const started = { type: 'NodeStarted', nodeId: 'n4', instance: 'i', incarnation: 1 } as const;
  scenario.at(START_MS + 60_000).apply({ requires: [], events: [started], by: 'test' });
  assert.deepEqual(turn(), []);
  clock.pass(2_000);
  assert.deepEqual(
    turn().map(({ scheduledAtMs }) => scheduledAtMs - START_MS),
    [2_000],
  );
});

test('while tasks are corrected after clocks were set back, nothing is claimed ahead: they may be set back again', async (t) => {
  const { scenario, scheduler, create, turn, clock } = leading(t);
  await new Promise(setImmediate);
  const tell = (event: TaskEvent): void => {
    const results = scenario.apply({ requires: [], events: [event], by: 'clock' });
    scheduler.applied(scenario.entries.at(-1) as never, results);
  };
  tell({ type: 'ClockJumped', fromMs: START_MS + 3_600_000, toMs: START_MS });
  create({ schedule: '* * * * * *' });
  assert.deepEqual(turn(), []);
  clock.pass(1_000);
  assert.equal(turn().length, 1, 'what is due is sent');
  tell({ type: 'TasksLookedThrough', tzdata: schedulePlanner.tzdata, setBackToMs: START_MS });
  assert.ok(turn().length > 0);
});

test('what is due goes first: a turn that is full of it claims nothing ahead', async (t) => {
  const { create, turn, clock } = leading(t);
  await new Promise(setImmediate);
  for (let count = 0; count < CLAIM_BATCH + 10; count += 1) {
    create({ schedule: once(START_MS + 300), delivery: 'at_most_once', callback: callbackAt(count) });
  }
  assert.deepEqual(turn(), [], 'at most once is never claimed ahead');
  clock.pass(300);
  create({ schedule: once(START_MS + 700) });
  const first = turn();
  assert.equal(first.length, CLAIM_BATCH);
  assert.ok(first.every(({ scheduledAtMs }) => scheduledAtMs === START_MS + 300));
  assert.deepEqual(
    turn().map(({ scheduledAtMs }) => scheduledAtMs - START_MS),
    [...Array(10).fill(300), 700],
  );
});

test('look-ahead leaves half of the slots to runs that are due', async (t) => {
  const { create, turn, clock, scheduler } = leading(t);
  await new Promise(setImmediate);
  const half = (3 * BASE_IN_FLIGHT) / 2;
  const tasks = half + 100;
  for (let count = 0; count < tasks; count += 1) {
    create({ schedule: once(START_MS + 1_000), callback: callbackAt(count) });
  }
  let ahead = 0;
  for (let claimed = turn(); claimed.length > 0; claimed = turn()) ahead += claimed.length;
  assert.equal(ahead, half);
  assert.equal(scheduler.openClaims, ahead);
  clock.pass(1_000);
  let due = 0;
  for (let claimed = turn(); claimed.length > 0; claimed = turn()) due += claimed.length;
  assert.equal(due, 100);
});

test('a cluster with a node that would send at once claims nothing ahead', async (t) => {
  const { create, turn, clock } = leading(t, LOOK_AHEAD_LEVEL - 1);
  await new Promise(setImmediate);
  create({ schedule: '* * * * * *' });
  assert.deepEqual(turn(), []);
  clock.pass(1_000);
  assert.equal(turn().length, 1);
});

test('what falls due within a moment is claimed ahead in one turn', async (t) => {
  const { create, turn, clock } = leading(t);
  await new Promise(setImmediate);
  const firstMs = START_MS + LOOK_AHEAD_MAX_MS;
  for (let count = 0; count < 5; count += 1) create({ schedule: once(firstMs + (count * TOGETHER_MS) / 4) });
  assert.deepEqual(turn(), [], 'the others would each take a turn');
  clock.pass(TOGETHER_MS);
  assert.equal(turn().length, 5);
});

test('nodes get equal parts of what is claimed ahead, whatever is due between', async (t) => {
  const { create, turn, clock } = leading(t);
  await new Promise(setImmediate);
  const schedule = once(START_MS + LOOK_AHEAD_MAX_MS);
  for (let count = 0; count < 4; count += 1) {
    create({ schedule, delivery: 'at_most_once' });
    create({ schedule });
  }
  clock.pass(TOGETHER_MS);
  assert.deepEqual(
    turn()
      .map(({ nodeId }) => nodeId)
      .sort(),
    ['n2', 'n2', 'n3', 'n3'],
  );
});

test('nodes take turns with tasks that are claimed ahead one at a time', async (t) => {
  const { create, turn, clock } = leading(t);
  await new Promise(setImmediate);
  const holders: string[] = [];
  for (let count = 0; count < 4; count += 1) {
    create({ schedule: once(clock.nowMs() + LOOK_AHEAD_MAX_MS) });
    clock.pass(TOGETHER_MS);
    holders.push(...turn().map(({ nodeId }) => nodeId));
  }
  assert.deepEqual(holders.sort(), ['n2', 'n2', 'n3', 'n3']);
});

test('claims ahead count against their target, which gets more as its requests end', async (t) => {
  const { create, turn, clock, scheduler, scenario } = leading(t);
  await new Promise(setImmediate);
  const full = 3 * Math.floor(TARGET_CLAIMS_MAX / 3) + TARGET_LINE_MAX;
  for (let count = 0; count < full; count += 1) create({ schedule: once(START_MS + 1_000) });
  for (let count = 0; count < 10; count += 1) create({ schedule: once(START_MS + 2_000) });
  const first = [turn(), turn(), turn()].flat();
  assert.equal(first.length, full);
  clock.pass(1_000);
  assert.deepEqual(turn(), []);
  for (const { taskId, run } of first.slice(0, 3)) {
    scenario.taskId = taskId;
    const results = scenario.outcome(run, responseOutcome(200));
    scheduler.applied(scenario.entries.at(-1) as never, results);
  }
  assert.deepEqual(
    turn().map(({ scheduledAtMs }) => scheduledAtMs - START_MS),
    [2_000, 2_000, 2_000],
  );
});

test('what a lost node held goes before what waits for the same target and was never claimed', async (t) => {
  const { create, turn, clock, scheduler, scenario } = leading(t, LOOK_AHEAD_LEVEL - 1);
  await new Promise(setImmediate);
  const full = 3 * Math.floor(TARGET_CLAIMS_MAX / 3) + TARGET_LINE_MAX;
  for (let count = 0; count < full + 10; count += 1) create({ schedule: once(START_MS + 100) });
  clock.pass(100);
  assert.equal(turn().length + turn().length, full, 'a share for each node, and the line');
  const [held] = [...scenario.state.executions.values()];
  const ends = (execution: typeof held, outcome: Parameters<Scenario['outcome']>[1]): void => {
    scenario.taskId = execution?.taskId ?? scenario.taskId;
    const results = scenario.outcome(execution?.run ?? 0, outcome);
    scheduler.applied(scenario.entries.at(-1) as never, results);
  };
  const stateOfHeld = () => scenario.state.execution(held?.taskId as never, held?.run ?? 0)?.state;
  ends(held, { kind: 'lost' });
  assert.deepEqual(turn(), []);
  assert.equal(stateOfHeld(), 'attempting');
});

/** A target of its own for each task, so that none of them is full. */
const callbackAt = (count: number) => ({
  url: `http://127.0.0.1:${10_000 + count}/`,
  method: 'POST' as const,
  headers: {},
  body: '{}',
});

/** A thousand tasks of one target fall due at one instant, and after them one of another target. */
async function inBurst(t: TestContext) {
  const node = leading(t);
  await new Promise(setImmediate);
  const schedule = once(START_MS + 1_000);
  for (let count = 0; count < 1_000; count += 1) node.create({ schedule });
  node.create({ schedule, callback: { url: 'https://other.example/', method: 'POST', headers: {}, body: null } });
  node.clock.pass(1_000);
  return { ...node, last: node.scenario.taskId };
}

test('a task of another target is claimed in the first turn of a burst', async (t) => {
  const { turn, last, scheduler } = await inBurst(t);
  const first = turn();
  assert.ok(first.some(({ taskId }) => taskId === last));
  const claims = [first, turn(), turn()].flat();
  assert.equal(scheduler.parked, 1_001 - claims.length);
});

test('a line at the nodes gets a turn of its own only when it has become short', async (t) => {
  const { turn, scheduler, wakes, last } = await inBurst(t);
  const claims = [turn(), turn(), turn()].flat().filter(({ taskId }) => taskId !== last);
  const before = wakes();
  const ended = claims.findIndex(({ taskId, run, nodeId }) => {
    scheduler.ended(taskId, run, true, nodeId);
    return wakes() > before;
  });
  assert.equal(ended + 1, TARGET_LINE_MAX - TARGET_LINE_SHORT);
  assert.equal(turn().length, ended + 1);
});
