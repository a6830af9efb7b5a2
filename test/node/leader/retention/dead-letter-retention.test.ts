import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEAD_LETTERS_PER_TASK_MAX, RETENTION_BATCH_SIZE } from '../../../../src/node/leader/limits.ts';
import { DeadLetterPruner } from '../../../../src/node/leader/retention/retention.ts';
import type { Projection } from '../../../../src/store/state/projection.ts';
import type { EntryContent } from '../../../../src/tasks/log/entry.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';

const TASK = '1' as TaskId;

/**
 * Simulates a task whose runs fail according to `fails`, pruning after every tenth run. Returns the number of retained
 * dead letters.
 */
async function countRetained(
  fails: (run: number) => boolean,
  runs: number,
  before: readonly number[] = [],
): Promise<number> {
  let retained = [...before];
  const deadLetters = new DeadLetterPruner();
  const projection = {
    listExecutions: async (_: TaskId, beforeRun: number, limit: number) =>
      retained
        .filter((run) => run < beforeRun)
        .toSorted((a, b) => b - a)
        .slice(0, limit)
        .map((run) => ({ run, state: 'failed' })),
  } as unknown as Projection;
  for (let run = before.length + 1; run <= runs; run += 1) {
    if (fails(run)) {
      retained.push(run);
      const event = { type: 'ExecutionFailed', taskId: TASK, run };
      deadLetters.applied({ pairs: [{ events: [event] }] } as unknown as EntryContent);
    }
    if (run % 10 !== 0) continue;
    for (const pruned of await deadLetters.prune(projection))
      retained = retained.filter((one) => !pruned.runs.includes(one));
  }
  return retained.length;
}

const patterns: Readonly<Record<string, (run: number) => boolean>> = {
  'every run': () => true,
  'every other run, the odd ones': (run) => run % 2 === 1,
  'all but every hundredth': (run) => run % 100 !== 0,
  'one in seven': (run) => run % 7 === 3,
};

for (const [pattern, fails] of Object.entries(patterns)) {
  test(`dead letters stay bounded for a task with this failure pattern: ${pattern}`, async () => {
    const retained = await countRetained(fails, 8_000);
    assert.ok(retained <= DEAD_LETTERS_PER_TASK_MAX + RETENTION_BATCH_SIZE, `${retained} are kept`);
    assert.ok(retained > 100, `only ${retained} are kept`);
  });
}

test('dead letters left by an earlier version are also pruned', async () => {
  const before = Array.from({ length: 6_000 }, (_, at) => at + 1);
  assert.ok((await countRetained(() => true, 7_000, before)) <= DEAD_LETTERS_PER_TASK_MAX + RETENTION_BATCH_SIZE);
});

test('the cap deletes only failed runs, and none of the newest', async () => {
  const states = ['failed', 'succeeded', 'unknown', 'waiting', 'failed'];
  const projection = {
    listExecutions: async (_: TaskId, beforeRun: number) =>
      states.map((state, at) => ({ run: at + 1, state })).filter(({ run }) => run < beforeRun),
  } as unknown as Projection;
  const deadLetters = new DeadLetterPruner();
  const event = { type: 'ExecutionFailed', taskId: TASK, run: DEAD_LETTERS_PER_TASK_MAX + states.length - 1 };
  deadLetters.applied({ pairs: [{ events: [event] }] } as unknown as EntryContent);
  assert.deepEqual(await deadLetters.prune(projection), [{ taskId: TASK, throughRun: 0, runs: [1] }]);
});
