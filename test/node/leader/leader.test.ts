import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock, toActorClock } from '../../../src/lib/base/clock.ts';
import { Leader, type LeaderOptions } from '../../../src/node/leader/leader.ts';
import type { ProposeOutcome } from '../../../src/node/replication/proposal-queue.ts';
import type { Replica } from '../../../src/node/replication/replica.ts';
import type { Scheduler } from '../../../src/node/scheduler/scheduler.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { decideOutcome } from '../../../src/tasks/runs/outcome.ts';
import type { Task } from '../../../src/tasks/task.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { until } from '../../harness/wait.ts';
import { openMemoryProjection } from '../../sim/memory/memory-projection.ts';
import { Scenario } from '../../tasks/scenario.ts';

const createCore = () => ({
  monotonicMs: 0,
  role: { context: { term: 1 } },
  configuration: { members: [] },
});

/** Creates a leader that has no claims of its own. `overrides` supplies the remaining dependencies. */
function createLeader(overrides: Pick<LeaderOptions, 'projection' | 'replica' | 'scheduler' | 'onStarted'>): Leader {
  return new Leader({
    machineHost: { clock: toActorClock(systemClock), onTransition() {} },
    identity: { nodeId: 'n1', instance: 'i1', incarnation: 1 } as unknown as LeaderOptions['identity'],
    planner: { tzdata: 'of this node' },
    clock: systemClock,
    decideResult: (task, execution, outcome) =>
      decideOutcome(task, execution, outcome, { nowMs: systemClock.nowMs(), random: 0.5 }),
    services: [],
    downtime: { findDowntimeStartMs: () => Number.POSITIVE_INFINITY },
    hasDisk: false,
    onReclaimed() {},
    onAttemptLost() {},
    failed: (error) => assert.fail(error),
    ...overrides,
  });
}

test('after a failed leadership transfer, the leader proposes again to reclaim a lost node’s runs if that was rejected (I7)', async () => {
  const scenario = new Scenario();
  scenario.sender = { nodeId: 'n9', incarnation: 1, instance: 'i9' };
  scenario.create();
  scenario.at(scenario.task.nextAtMs ?? 0);
  scenario.claim();
  const projection = openMemoryProjection();
  for (const [at, entry] of scenario.entries.entries()) await applyToProjection(projection, at + 1, entry);
  const adopted: string[] = [];
  const proposed: string[] = [];
  let isTransferring = true;
  const core = createCore();
  let isStarted = false;
  const leader = createLeader({
    projection,
    replica: {
      core,
      propose: ({ events }: LogDecision, settle: (outcome: ProposeOutcome) => void) => {
        const isRefused = isTransferring && events[0]?.type === 'AttemptLost';
        proposed.push(`${events[0]?.type} ${isRefused ? 'refused' : 'taken'}`);
        settle(isRefused ? { kind: 'refused', why: 'no_leader' } : { kind: 'applied', index: 1 });
      },
    } as unknown as Replica,
    scheduler: {
      startCounting() {},
      start() {},
      stop() {},
      claims: {
        adopt: (_: Task, { attempts }: Execution) => adopted.push(attempts.at(-1)?.nodeId ?? ''),
        get holders() {
          return adopted.map((nodeId) => ({ nodeId, incarnation: 1, instance: 'i9' }));
        },
      },
      senders: { isDeadIncarnation: () => true, statusOf: () => 'lost', isSilent: () => true },
    } as unknown as Scheduler,
    onStarted: () => {
      isStarted = true;
    },
  });
  leader.start();
  await until(
    () => isStarted,
    () => 'the leader never starts',
  );
  assert.deepEqual([adopted, proposed], [['n9'], ['NodeStarted taken', 'AttemptLost refused']]);
  isTransferring = false;
  core.monotonicMs = 1_000;
  leader.services.afterTurn();
  await until(
    () => proposed.length === 3,
    () => proposed.join(),
  );
  assert.equal(proposed[2], 'AttemptLost taken');
  leader.stop();
});

test('after a failed leadership transfer, the leader proposes its term’s first entry again if that proposal was rejected', async () => {
  const outcomes: ProposeOutcome[] = [
    { kind: 'refused', why: 'no_leader' },
    { kind: 'applied', index: 2 },
  ];
  const started: string[] = [];
  const leader = createLeader({
    projection: openMemoryProjection(),
    replica: {
      core: createCore(),
      propose: (_: unknown, settle: (outcome: ProposeOutcome) => void) => settle(outcomes.shift() as ProposeOutcome),
    } as unknown as Replica,
    scheduler: {
      startCounting: () => started.push('count'),
      start: () => started.push('firing'),
      stop() {},
      claims: { holders: [] },
    } as unknown as Scheduler,
    onStarted: () => started.push('node'),
  });
  leader.start();
  await until(
    () => started.includes('node'),
    () => 'the leader never starts',
  );
  leader.stop();
  assert.deepEqual(started, ['count', 'firing', 'node']);
});
