import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FinishedTaskPruner } from '../../../../src/node/leader/retention/finished-task-pruner.ts';
import { PRUNE_SCAN_TASKS_MAX } from '../../../../src/store/state/projection-limits.ts';

const job = (name, namespace?) => ({ namespace, name: `app:${name}`, callback: { url: `xcron://app/${name}` } });
const http = (url) => ({ name: null, callback: { url } });
const repeat = (length, target, deadLetters = 1) => Array.from({ length }, () => ({ target, deadLetters }));

/** Returns a function that runs one batch. A task's id and finish time are its position in the list. */
function createPruner(oldestFirst) {
  const tasks = oldestFirst.map((task, at) => ({ ...task, taskId: at, finishedAtMs: at }));
  const pruner = new FinishedTaskPruner();
  return async (cutoffMs = tasks.length) => {
    let scanned = 0;
    async function newestFinishedTasks({ finishedAtMs }, limit) {
      scanned += limit;
      return tasks.slice(Math.max(0, finishedAtMs - limit), finishedAtMs).reverse();
    }
    const expired = await pruner.nextBatch({ newestFinishedTasks }, cutoffMs);
    assert.ok(scanned <= PRUNE_SCAN_TASKS_MAX);
    return expired;
  };
}

test('the newest 10,000 dead letters of each job type, target and namespace keep their tasks', async () => {
  const nextBatch = createPruner([
    ...repeat(1, job('rare'), 0),
    ...repeat(2, job('mail')),
    ...repeat(1, http('https://a.example/other')),
    ...[job('rare'), job('mail', 'tenant'), http('https://b.example/')].flatMap((target) => repeat(1, target)),
    ...repeat(10_000, job('mail')),
    ...repeat(10, http('https://a.example/'), 1_000),
  ]);
  const expired = [];
  for (let batch = 0; batch < 10; batch += 1) expired.push(...(await nextBatch()));
  assert.deepEqual(expired, [3, 2, 1, 0, 3, 2, 1, 0], 'two cycles give the same result');
});

test('raising the retention during a cycle restarts the count', async () => {
  const nextBatch = createPruner(repeat(10_500, job('mail')));
  await nextBatch();
  for (let batch = 0; batch < 10; batch += 1) assert.deepEqual(await nextBatch(10_000), []);
});
