import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/clock.ts';
import { LeaderDuties, type LeaderDutiesOptions } from '../../../src/node/due/leader-duties.ts';
import type { Scheduler } from '../../../src/node/due/scheduler.ts';
import type { ProposeOutcome } from '../../../src/node/log/proposal-queue.ts';
import type { Replica } from '../../../src/node/log/replica.ts';
import type { LogDecision } from '../../../src/tasks/entry.ts';
import type { Execution } from '../../../src/tasks/execution.ts';
import { decideOutcome } from '../../../src/tasks/outcome.ts';
import type { Task } from '../../../src/tasks/task.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { openMemoryProjection } from '../../sim/memory/memory-projection.ts';
import { Scenario } from '../../tasks/scenario.ts';
import { until } from '../../whole/serving.ts';

/** The duties of a leader that has no claims itself. `differs` replaces some of its parts. */
function dutiesOf(differs: Pick<LeaderDutiesOptions, 'projection' | 'replica' | 'scheduler' | 'begun'>): LeaderDuties {
  return new LeaderDuties({
    expecting: { lookFirst: async () => {} },
    identity: { nodeId: 'n1', instance: 'i1', incarnation: 1 } as unknown as LeaderDutiesOptions['identity'],
    planner: { tzdata: 'of this node' },
    clock: systemClock,
    decideEnd: (task, execution, outcome) =>
      decideOutcome(task, execution, outcome, { nowMs: systemClock.nowMs(), random: 0.5 }),
    others: [],
    settled() {},
    lost() {},
    failed: (error) => assert.fail(error),
    ...differs,
  });
}

test('what a node that is gone holds is settled by plan B where it was refused at the beginning, because leadership was to move and did not (I7)', async () => {
  const scenario = new Scenario();
  scenario.sender = { nodeId: 'n9', incarnation: 1, instance: 'i9' };
  scenario.create();
  scenario.at(scenario.task.nextAtMs ?? 0);
  scenario.claim();
  const projection = openMemoryProjection();
  for (const [at, entry] of scenario.entries.entries()) await applyToProjection(projection, at + 1, entry);
  const adopted: string[] = [];
  const proposed: string[] = [];
  let isToMove = true;
  const core = { monotonicMs: 0, configuration: { members: [] } };
  let isBegun = false;
  const duties = dutiesOf({
    projection,
    replica: {
      core,
      propose: ({ events }: LogDecision, settle: (outcome: ProposeOutcome) => void) => {
        const isRefused = isToMove && events[0]?.type === 'AttemptLost';
        proposed.push(`${events[0]?.type} ${isRefused ? 'refused' : 'taken'}`);
        settle(isRefused ? { kind: 'refused', why: 'no_leader' } : { kind: 'applied', index: 1 });
      },
    } as unknown as Replica,
    scheduler: {
      count() {},
      begin() {},
      end() {},
      adopt: (_: Task, { attempts }: Execution) => adopted.push(attempts.at(-1)?.nodeId ?? ''),
      get holders() {
        return adopted.map((nodeId) => ({ nodeId, incarnation: 1, instance: 'i9' }));
      },
      senders: { isOver: () => true, isLost: () => true },
    } as unknown as Scheduler,
    begun: () => {
      isBegun = true;
    },
  });
  duties.begin();
  await until(
    () => isBegun,
    () => 'it never begins',
  );
  assert.deepEqual([adopted, proposed], [['n9'], ['NodeStarted taken', 'AttemptLost refused']]);
  isToMove = false;
  core.monotonicMs = 1_000;
  duties.turned();
  await until(
    () => proposed.length === 3,
    () => proposed.join(),
  );
  assert.equal(proposed[2], 'AttemptLost taken');
  duties.end();
});

test('a leader whose beginning was refused, because leadership was to move and did not, begins all the same', async () => {
  const outcomes: ProposeOutcome[] = [
    { kind: 'refused', why: 'no_leader' },
    { kind: 'applied', index: 2 },
  ];
  const began: string[] = [];
  const duties = dutiesOf({
    projection: openMemoryProjection(),
    replica: {
      core: { monotonicMs: 0, configuration: { members: [] } },
      propose: (_: unknown, settle: (outcome: ProposeOutcome) => void) => settle(outcomes.shift() as ProposeOutcome),
    } as unknown as Replica,
    scheduler: {
      count: () => began.push('count'),
      begin: () => began.push('firing'),
      end() {},
      holders: [],
    } as unknown as Scheduler,
    begun: () => began.push('node'),
  });
  duties.begin();
  await until(
    () => began.includes('node'),
    () => 'it never begins',
  );
  duties.end();
  assert.deepEqual(began, ['count', 'firing', 'node']);
});
