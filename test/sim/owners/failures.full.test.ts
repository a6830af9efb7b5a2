import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRandom } from '../../../src/sim/random.ts';
import { thoroughTest } from '../../support/randomized.ts';
import { firstSeeds } from '../../support/seeds.ts';
import { type FailingTask, simulateFailures } from './simulate-failures.ts';

const OVERLAPS = ['allow', 'skip', 'queue', 'replace'];
const OUTCOMES = [500, 504, 'timeout', 'refused'] as const;
const SCHEDULES = ['*/2 * * * *', '*/20 * * * *', '0 * * * *', '0 8 * * *'];
const ONE_NODE = { seed: 1, nodeIds: ['n1'], minutes: 125, delayMaxMinutes: 3 };
const THREE_NODES = { ...ONE_NODE, nodeIds: ['n1', 'n2', 'n3'] };

const combine = (schedule: string): FailingTask[] =>
  OVERLAPS.flatMap((overlap) => OUTCOMES.map((outcome) => ({ outcome, fields: { schedule, overlap } })));

test('a failing task alerts once, with every period, overlap and outcome', async () => {
  assert.deepEqual(await simulateFailures({ ...ONE_NODE, tasks: SCHEDULES.flatMap(combine) }), []);
});

test('a task that fails every five seconds alerts once, with every overlap and outcome', async () => {
  assert.deepEqual(await simulateFailures({ ...ONE_NODE, minutes: 65, tasks: combine('*/5 * * * * *') }), []);
});

test('a success restarts the hour', async () => {
  const fields = { schedule: '* * * * *', overlap: 'replace', timeout: '5m' };
  const tasks = ([500, 'timeout'] as const).map((outcome) => ({ outcome, fields, isIntermittent: true }));
  assert.deepEqual(await simulateFailures({ ...ONE_NODE, tasks }), []);
});

test('a hanging task alerts on time although overlap skips some of its runs and the leader changes', async () => {
  const task: FailingTask = { outcome: 'timeout', fields: { schedule: '*/20 * * * *', overlap: 'skip' } };
  const scenario = { ...THREE_NODES, tasks: [task], minutes: 65, failoverMinutes: [15, 45] };
  assert.deepEqual(await simulateFailures(scenario), []);
});

thoroughTest('random failing tasks alert once across leader changes', async () => {
  for (const seed of firstSeeds(3)) {
    const random = createRandom(seed, 'failures');
    const tasks = Array.from({ length: 24 }, () => ({
      outcome: random.pick([...OUTCOMES, 502] as const),
      fields: {
        schedule: random.pick(SCHEDULES),
        overlap: random.pick(OVERLAPS),
        ...random.pick([{}, { timeout: '1s' }, { timeout: '5m' }]),
        ...random.pick([
          {},
          { retry: { attempts: 2 } },
          { retry: { attempts: 50 } },
          { retry: { backoff: '12h', backoff_max: '12h' } },
        ]),
      },
    }));
    const failoverMinutes = [random.pick([20, 41, 59]), random.pick([60, 61, 66, 80])];
    const scenario = { ...THREE_NODES, seed, tasks, failoverMinutes, minutes: 130, delayMaxMinutes: 60 };
    assert.deepEqual(await simulateFailures(scenario), [], `seed ${seed}`);
  }
});
