import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import type { SchedulerNode } from '../../src/node/api.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import { DEFAULT_RETRY_POLICY, FINISHED_TASK_RETENTION_MS } from '../../src/tasks/limits.ts';
import type { Task, TaskId } from '../../src/tasks/task.ts';
import { by, createShiftableClock, createTaskOn, withFastHousekeeping, withNode } from '../harness/running-node.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

const MINUTE_MS = 60_000;

async function read(node: SchedulerNode, taskId: TaskId): Promise<Task | undefined> {
  const outcome = await node.read('task', taskId);
  assert.ok(outcome.ok);
  return outcome.value;
}

async function runOf(node: SchedulerNode, taskId: TaskId, run: number): Promise<Execution | undefined> {
  const outcome = await node.read('execution', { taskId, run });
  assert.ok(outcome.ok);
  return outcome.value;
}

test('one-shot tasks succeed after target outages of 20 seconds, 3 minutes and 10 minutes', async () => {
  const clock = createShiftableClock();
  const startMs = clock.nowMs();
  // A proxy in front of the application responds with 503 while the application is down.
  const downtimeMs = { '/deploy': 20_000, '/restart': 3 * MINUTE_MS, '/trouble': 10 * MINUTE_MS };
  const isDown = ({ path }: { readonly path: string }) =>
    clock.nowMs() - startMs < downtimeMs[path as keyof typeof downtimeMs];
  const sink = await openSink((received) => ({ status: isDown(received) ? 503 : 200, delayMs: 0 }));
  try {
    await withNode(async (node) => {
      const schedule = String(Math.floor(startMs / 1_000));
      const taskIds: TaskId[] = [];
      for (const path of Object.keys(downtimeMs)) {
        const callback = { url: `${sink.url}${path}`, method: 'POST', headers: {}, body: null } as const;
        taskIds.push(await createTaskOn(node, { schedule, callback, retry: DEFAULT_RETRY_POLICY }));
      }
      await until(
        async () => {
          const runs = await Promise.all(taskIds.map((taskId) => runOf(node, taskId, 1)));
          const open = runs.filter((run) => run === undefined || run.endedAtMs === null);
          // The runs wait for their target, which is probed again after a few seconds.
          if (open.length > 0) clock.pass(1_000);
          return open.length === 0;
        },
        () => `${sink.received.length} attempts`,
      );
      for (const taskId of taskIds) assert.equal((await runOf(node, taskId, 1))?.state, 'succeeded');
    }, clock);
  } finally {
    await sink.close();
  }
});

test('a finished task that is run again is retained while that run is in progress, and for seven days afterwards', async () => {
  const clock = withFastHousekeeping(createShiftableClock());
  let status = 200;
  const sink = await openSink(() => ({ status, delayMs: 0 }));
  const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
  const retry = { attempts: 3, backoffMs: 60_000, backoffMaxMs: 60_000 };
  try {
    await withNode(async (node) => {
      const schedule = () => String(Math.floor(clock.nowMs() / 1_000));
      const isCompleted = async (taskId: TaskId) => (await read(node, taskId))?.state === 'completed';
      const taskId = await createTaskOn(node, { schedule: schedule(), callback, retry });
      await until(
        () => isCompleted(taskId),
        () => 'it has not fired',
      );
      status = 503;
      assert.equal((await node.submit({ type: 'RunTask', taskId, version: null }, by)).outcome, 'committed');
      await until(
        async () => (await runOf(node, taskId, 2))?.state === 'waiting',
        () => 'it was not sent',
      );
      // Pauses all scheduling, so that the run stays open for longer than the retention period.
      await node.operate({ type: 'pause-scheduling' }, by, null);
      const other = await createTaskOn(node, { schedule: schedule(), callback });
      assert.equal((await node.submit({ type: 'CancelTask', taskId: other, version: null }, by)).outcome, 'committed');
      clock.pass(FINISHED_TASK_RETENTION_MS + MINUTE_MS);
      // Retention uses log time, which advances only with a new entry.
      await createTaskOn(node, { schedule: DISTANT_CRON, callback });
      await until(
        async () => (await read(node, other)) === undefined,
        () => 'nothing is removed',
      );
      assert.equal((await read(node, taskId))?.openRuns.length, 1);
      status = 200;
      await node.operate({ type: 'resume-scheduling' }, by, null);
      await until(
        () => isCompleted(taskId),
        () => 'the run has not ended',
      );
      assert.equal((await runOf(node, taskId, 2))?.state, 'succeeded');
      clock.pass(FINISHED_TASK_RETENTION_MS + MINUTE_MS);
      await createTaskOn(node, { schedule: DISTANT_CRON, callback });
      await until(
        async () => (await read(node, taskId)) === undefined,
        () => 'the task is never purged',
      );
    }, clock);
  } finally {
    await sink.close();
  }
});

test('a callback times out after the timeout of its own task', async () => {
  const unresponsive = createServer(() => {});
  await new Promise<void>((listening) => unresponsive.listen(0, '127.0.0.1', listening));
  const { port } = unresponsive.address() as AddressInfo;
  const callback = { url: `http://127.0.0.1:${port}/`, method: 'POST', headers: {}, body: null } as const;
  try {
    await withNode(async (node) => {
      const schedule = String(Math.floor(Date.now() / 1_000));
      const retry = { attempts: 1, backoffMs: 0, backoffMaxMs: 0 };
      const defaultTimeout = await createTaskOn(node, { schedule, callback, retry });
      const shortTimeout = await createTaskOn(node, { schedule, callback, retry, timeoutMs: 200 });
      await until(
        async () => (await runOf(node, shortTimeout, 1))?.state === 'failed',
        () => 'it waits',
      );
      const [attempt] = (await runOf(node, shortTimeout, 1))?.attempts ?? [];
      assert.match(attempt?.excerpt ?? '', /200 ms/);
      assert.equal((await runOf(node, defaultTimeout, 1))?.state, 'attempting');
      // Otherwise the node's shutdown would wait for the open request.
      unresponsive.closeAllConnections();
    });
  } finally {
    unresponsive.closeAllConnections();
    unresponsive.close();
  }
});
