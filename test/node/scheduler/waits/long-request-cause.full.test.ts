import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskDraft } from '../../../../src/tasks/decide/command.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { SchedulerSimulator, taskCalling } from '../../../support/scheduler-simulator.ts';
import { START_MS } from '../../../tasks/scenario.ts';

const TARGET = 'https://api.example';
const QUICK_URL = `${TARGET}/quick`;

function createWorld(tookMs: number, concurrency?: number) {
  const world = new SchedulerSimulator({
    respond: () => 200,
    tookMs: ({ url }) => (url === QUICK_URL ? 50 : tookMs),
    hasLocalQueues: true,
  });
  if (concurrency !== undefined) world.state.putMeta({ ...world.state.meta(), targets: { [TARGET]: { concurrency } } });
  const create = (count: number, paths: number, changes: Partial<TaskDraft> = {}): readonly TaskId[] =>
    Array.from({ length: count }, (_, at) =>
      world.create({
        schedule: new Date(START_MS + 1_000).toISOString(),
        ...taskCalling(`${TARGET}/path-${at % paths}`),
        ...changes,
      }),
    );
  /** Returns the distinct explanations of the runs that wait for a slot, at the leader or at the sender. */
  function explain(ids: readonly TaskId[]) {
    const runs = ids.flatMap((taskId) => [0, 1].map((run) => ({ taskId, run })));
    const causes = world.leaderNode?.scheduler.status.waitCausesOf(runs) ?? [];
    return [...new Set(causes.filter((one) => one?.reason === 'target_concurrency').map((one) => one?.longRequests))];
  }
  return { world, create, explain };
}

for (const paths of [1, 400]) {
  for (const [cause, changes, concurrency] of [
    ['slow_tasks', {}, undefined],
    ['slow_tasks', { timeoutMs: 25_000 }, undefined],
    ['explicit_timeout', { timeoutMs: 540_000 }, undefined],
    ['explicit_timeout', { timeoutMs: 540_000 }, 8],
    ['explicit_concurrency', {}, 8],
  ] as const)
    test(`long requests with ${JSON.stringify({ paths, ...changes, concurrency })} are reported as ${cause}`, () => {
      const { world, create, explain } = createWorld(500_000, concurrency);
      const ids = create(400, paths, changes);
      world.advance(3_000);
      assert.deepEqual(explain(ids), [undefined]);
      world.advance(17_000);
      assert.deepEqual(explain(ids), [cause]);
    });

  for (const tookMs of [300, 2_000, 4_000])
    for (const changes of [{}, { timeoutMs: 540_000 }])
      test(`a backlog with ${JSON.stringify({ paths, tookMs, ...changes })} has no long requests`, () => {
        const { world, create, explain } = createWorld(tookMs, 2);
        const ids = create(400, paths, changes);
        world.advance(1_500);
        for (let second = 0; second < 50; second += 1) {
          world.advance(1_000);
          assert.deepEqual(explain(ids), [undefined], `after ${world.passedMs} ms`);
        }
      });
}

test('requests that time out one after another are long, also beside a quick task', () => {
  const { world, create, explain } = createWorld(500_000);
  world.create({ schedule: '* * * * * *', ...taskCalling(QUICK_URL) });
  const ids = Array.from({ length: 100 }, (_, at) => new Date(START_MS + (at + 1) * 1_000).toISOString()).flatMap(
    (schedule) => create(3, 3, { schedule }),
  );
  world.advance(35_000);
  for (let step = 0; step < 10; step += 1) {
    world.advance(3_100);
    assert.deepEqual(explain(ids), ['slow_tasks'], `after ${world.passedMs} ms`);
  }
});

test('the long requests of one namespace are not described to another', () => {
  const { world, create, explain } = createWorld(500_000, 4);
  const own = create(10, 1, { namespace: 'shop', timeoutMs: 540_000 });
  const others = create(2, 1, { namespace: 'blog', schedule: new Date(START_MS + 10_000).toISOString() });
  world.advance(20_000);
  assert.deepEqual(explain(others), [undefined]);
  assert.deepEqual(explain([...own, ...others]), ['explicit_timeout', undefined]);
});
