import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LOOK_AHEAD_MAX_MS } from '../../../src/node/scheduler/limits.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  withCluster,
} from '../../harness/cluster-actions.ts';
import type { MemoryCluster } from '../../harness/memory-cluster.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

const HOUR_MS = 3_600_000;
const thisHourMs = () => Math.floor(Date.now() / HOUR_MS) * HOUR_MS;

async function readTask(cluster: MemoryCluster, taskId: TaskId, waitUntil = until): Promise<Task> {
  let task: Task | undefined;
  await waitUntil(
    async () => {
      const result = await followerOf(cluster).node.read('task', taskId);
      task = result.ok ? result.value : undefined;
      return task !== undefined;
    },
    () => 'the task cannot be read',
  );
  assert.ok(task !== undefined);
  return task;
}

const sentOf = (cluster: MemoryCluster, taskId: TaskId): readonly number[] =>
  cluster.sent.filter(({ request }) => request.taskId === taskId).map(({ request }) => request.scheduledAtMs);

for (const overlap of ['allow', 'queue'] as const) {
  test(`a backfill (overlap ${overlap}) continues after a leader failover and runs every due time`, () =>
    withCluster(async (cluster) => {
      const command = {
        type: 'CreateTask',
        draft: draft({ schedule: '@hourly', overlap }),
        idempotency: null,
      } as const;
      const taskId = committedTaskIdOf(await leaderOf(cluster).node.submit(command, by));
      const fromMs = thisHourMs() - 300 * HOUR_MS;
      const throughMs = thisHourMs() - HOUR_MS;
      const range = { sinceMs: fromMs, spans: [{ fromMs, throughMs }], replannedAtMs: null, again: false };
      committedTaskIdOf(
        await followerOf(cluster).node.submit({ type: 'BackfillTask', taskId, version: null, ...range }, by),
      );
      await until(
        () => sentOf(cluster, taskId).length > 50,
        () => `${sentOf(cluster, taskId).length} were sent`,
      );
      leaderOf(cluster).kill();
      await until(
        async () => cluster.leader() !== undefined && (await readTask(cluster, taskId)).openRuns.length === 0,
        () => `${sentOf(cluster, taskId).length} were sent`,
      );
      // The regular run of the next hour may have been sent in the meantime.
      const times = [...new Set(sentOf(cluster, taskId))]
        .filter((atMs) => atMs <= throughMs)
        .sort((one, other) => one - other);
      assert.deepEqual(
        times,
        Array.from({ length: 300 }, (_, at) => fromMs + at * HOUR_MS),
      );
      const { backfills, backfilled } = await readTask(cluster, taskId);
      assert.deepEqual([backfills, backfilled], [undefined, [{ fromMs, throughMs }]]);
    }));
}

test('skipping a run that the leader has claimed in advance prevents it from being sent', () =>
  withSteppedCluster(async (cluster, time) => {
    const dueAtMs = time.nowMs() + 2_500;
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), new Date(dueAtMs).toISOString()));
    await time.until(
      async () => (await readTask(cluster, taskId, time.until)).openRuns.length === 1,
      () => 'it is not claimed ahead of its time',
    );
    committedTaskIdOf(await followerOf(cluster).node.submit({ type: 'SkipRun', taskId, version: null, dueAtMs }, by));
    assert.ok(time.nowMs() < dueAtMs, 'the run is not due yet');
    assert.equal((await readTask(cluster, taskId, time.until)).state, 'completed');
    const later = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), new Date(dueAtMs + 300).toISOString()));
    await time.until(
      () => sentOf(cluster, later).length > 0,
      () => 'the later one was not sent',
    );
    assert.deepEqual(sentOf(cluster, taskId), []);
  }, LOOK_AHEAD_MAX_MS));

test('a manual run with an idempotency key executes once across all nodes, with its own body', () =>
  withCluster(async (cluster) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    const idempotency = { key: 'once', fingerprint: 'f' };
    const run = {
      type: 'RunTask',
      taskId,
      version: null,
      own: { body: '"hello"', isText: true },
      idempotency,
    } as const;
    const outcomes = await Promise.all(cluster.nodes().map(({ node }) => node.submit(run, by)));
    for (const outcome of outcomes) committedTaskIdOf(outcome);
    assert.equal((await readTask(cluster, taskId)).runCount, 1);
    await until(
      () => sentOf(cluster, taskId).length > 0,
      () => 'it was not sent',
    );
    assert.equal(cluster.sent.find(({ request }) => request.taskId === taskId)?.request.body, 'hello');
    const other = { ...run, idempotency: { key: 'once', fingerprint: 'g' } };
    const refused = await leaderOf(cluster).node.submit(other, by);
    assert.equal(refused.outcome === 'refused' && refused.refusal.code, 'idempotency_key_reused');
  }));
