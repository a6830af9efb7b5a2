import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LOOK_AHEAD_MS } from '../../src/node/limits.ts';
import type { TaskDraft } from '../../src/tasks/command.ts';
import { ENTRY_VERSION, PRECLAIM_STATE_LEVEL } from '../../src/tasks/entry-version.ts';
import { createManualClock } from '../sim/year/leaping-clock.ts';
import { draft } from '../tasks/scenario.ts';
import { by, taskIdOf } from './cluster-steps.ts';
import { startMemoryCluster } from './memory-cluster.ts';

/** Runs that were claimed ahead of their time, when all nodes are lost or sleep around that time. */

const MINUTE_MS = 60_000;
const DUE_MS = Date.UTC(2027, 0, 1, 10);

/** A task is due each minute from DUE_MS on. The first request of its first run never gets an answer. */
async function withTask(names: readonly string[], changes: Partial<TaskDraft>, level = ENTRY_VERSION) {
  const clock = createManualClock(DUE_MS - 15_000);
  const cluster = startMemoryCluster(
    names,
    clock,
    LOOK_AHEAD_MS,
    level,
    level,
    undefined,
    ({ scheduledAtMs, attempt }) => (scheduledAtMs === DUE_MS && attempt === 1 ? 60 * MINUTE_MS : 0),
  );
  await clock.advance(5_000);
  const command = {
    type: 'CreateTask',
    draft: draft({ schedule: '* * * * *', ...changes }),
    idempotency: null,
  } as const;
  const created = cluster.leader()?.node.submit(command, by);
  await clock.advance(1_000);
  taskIdOf((await created) ?? assert.fail('nobody leads'));
  const kill = (): void => {
    for (const node of cluster.nodes()) node.kill();
  };
  return {
    clock,
    until: (atMs: number) => clock.advance(atMs - clock.nowMs()),
    async outageUntil(atMs: number) {
      kill();
      await clock.jump(atMs - clock.nowMs());
      for (const name of names) cluster.restart(name);
    },
    /** The minute of each request, in the order in which they were sent. */
    async sent() {
      await clock.advance(5_000);
      kill();
      assert.deepEqual(cluster.failures, []);
      return cluster.sent.map(({ request }) => (request.scheduledAtMs - DUE_MS) / MINUTE_MS);
    },
  };
}

/** The runs that each policy sends if the first three are missed. */
const POLICIES: readonly (readonly [Partial<TaskDraft>, readonly number[]])[] = [
  [{ misfire: 'skip' }, []],
  [{ misfire: 'latest' }, [2]],
  [{ misfire: 'all', misfireMax: 2 }, [1, 2]],
  [{ misfire: 'all' }, [0, 1, 2]],
];
const BACK_MS = DUE_MS + 2.5 * MINUTE_MS;

for (const [policy, madeUp] of POLICIES) {
  const name = JSON.stringify(policy);
  const later = madeUp.filter((minute) => minute > 0);

  test(`a run whose node is killed just before it is due counts as missed: ${name}`, async () => {
    const { until, outageUntil, sent } = await withTask(['n1'], policy);
    await until(DUE_MS - 100);
    await outageUntil(BACK_MS);
    assert.deepEqual(await sent(), madeUp);
  });

  test(`so does one whose machine sleeps through its time: ${name}`, async () => {
    const { clock, until, sent } = await withTask(['n1'], policy);
    await until(DUE_MS - 100);
    await clock.jump(BACK_MS - clock.nowMs());
    assert.deepEqual((await sent()).toSorted(), madeUp);
  });

  for (const [names, level] of [
    [['n1'], ENTRY_VERSION],
    [['n1'], PRECLAIM_STATE_LEVEL - 1],
    [['n1', 'n2', 'n3'], ENTRY_VERSION],
  ] as const)
    test(`one that was under way is sent again (I7): ${name}, on ${names.length} at level ${level}`, async () => {
      const { until, outageUntil, sent } = await withTask(names, policy, level);
      await until(DUE_MS + 2_000);
      await outageUntil(BACK_MS);
      assert.deepEqual((await sent()).toSorted(), [0, 0, ...later]);
    });
}
