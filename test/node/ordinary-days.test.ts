import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import type { SchedulerNode } from '../../src/node/api.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import { DEFAULT_RETRY, FINISHED_TASK_RETENTION_MS } from '../../src/tasks/limits.ts';
import type { Task, TaskId } from '../../src/tasks/task.ts';
import { until } from '../whole/serving.ts';
import { openSink } from '../whole/sink.ts';
import { by, create, hurriedHousekeeping, shiftedClock, withNode } from './running-node.ts';

const MINUTE_MS = 60_000;

async function read(node: SchedulerNode, taskId: TaskId): Promise<Task | undefined> {
  const outcome = await node.readTask(taskId);
  assert.ok(outcome.ok);
  return outcome.value;
}

async function runOf(node: SchedulerNode, taskId: TaskId, run: number): Promise<Execution | undefined> {
  const outcome = await node.readExecution(taskId, run);
  assert.ok(outcome.ok);
  return outcome.value;
}

test('one-shots live through a deploy of 20 seconds, a restart of 3 minutes, and 10 minutes of trouble', async () => {
  const clock = shiftedClock();
  const beginMs = clock.nowMs();
  // Something in front of the application answers while it is away.
  const awayMs = { '/deploy': 20_000, '/restart': 3 * MINUTE_MS, '/trouble': 10 * MINUTE_MS };
  const away = ({ path }: { readonly path: string }) => clock.nowMs() - beginMs < awayMs[path as keyof typeof awayMs];
  const sink = await openSink((received) => ({ status: away(received) ? 503 : 200, delayMs: 0 }));
  try {
    await withNode(async (node) => {
      const schedule = String(Math.floor(beginMs / 1_000));
      const taskIds: TaskId[] = [];
      for (const path of Object.keys(awayMs)) {
        const callback = { url: `${sink.url}${path}`, method: 'POST', headers: {}, body: null } as const;
        taskIds.push(await create(node, { schedule, callback, retry: DEFAULT_RETRY }));
      }
      await until(
        async () => {
          const runs = await Promise.all(taskIds.map((taskId) => runOf(node, taskId, 1)));
          const open = runs.filter((run) => run === undefined || run.endedAtMs === null);
          // They wait for their target, which is tried again after some seconds.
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

test('a finished task that is run again is kept as long as that run is open, and seven days more', async () => {
  const clock = hurriedHousekeeping(shiftedClock());
  let status = 200;
  const sink = await openSink(() => ({ status, delayMs: 0 }));
  const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
  const retry = { attempts: 3, backoffMs: 60_000, backoffMaxMs: 60_000 };
  try {
    await withNode(async (node) => {
      const schedule = () => String(Math.floor(clock.nowMs() / 1_000));
      const ended = async (taskId: TaskId) => (await read(node, taskId))?.state === 'completed';
      const taskId = await create(node, { schedule: schedule(), callback, retry });
      await until(
        () => ended(taskId),
        () => 'it has not fired',
      );
      status = 503;
      assert.equal((await node.submit({ type: 'RunTask', taskId, version: null }, by)).outcome, 'committed');
      await until(
        async () => (await runOf(node, taskId, 2))?.state === 'waiting',
        () => 'it was not sent',
      );
      // All scheduling is paused, so that the run stays open for longer than finished tasks are kept.
      await node.operate({ type: 'pause-scheduling' }, by, null);
      const other = await create(node, { schedule: schedule(), callback });
      assert.equal((await node.submit({ type: 'CancelTask', taskId: other, version: null }, by)).outcome, 'committed');
      clock.pass(FINISHED_TASK_RETENTION_MS + MINUTE_MS);
      // Ages are measured by the time in the log, which only moves on with a new entry.
      await create(node, { schedule: '@yearly', callback });
      await until(
        async () => (await read(node, other)) === undefined,
        () => 'nothing is removed',
      );
      assert.equal((await read(node, taskId))?.openRuns.length, 1);
      status = 200;
      await node.operate({ type: 'resume-scheduling' }, by, null);
      await until(
        () => ended(taskId),
        () => 'the run has not ended',
      );
      assert.equal((await runOf(node, taskId, 2))?.state, 'succeeded');
      clock.pass(FINISHED_TASK_RETENTION_MS + MINUTE_MS);
      await create(node, { schedule: '@yearly', callback });
      await until(
        async () => (await read(node, taskId)) === undefined,
        () => 'it is kept for good',
      );
    }, clock);
  } finally {
    await sink.close();
  }
});

test('a target has as long to answer as its task says', async () => {
  const never = createServer(() => {});
  await new Promise<void>((listening) => never.listen(0, '127.0.0.1', listening));
  const { port } = never.address() as AddressInfo;
  const callback = { url: `http://127.0.0.1:${port}/`, method: 'POST', headers: {}, body: null } as const;
  try {
    await withNode(async (node) => {
      const schedule = String(Math.floor(Date.now() / 1_000));
      const retry = { attempts: 1, backoffMs: 0, backoffMaxMs: 0 };
      const patient = await create(node, { schedule, callback, retry });
      const brief = await create(node, { schedule, callback, retry, timeoutMs: 200 });
      await until(
        async () => (await runOf(node, brief, 1))?.state === 'failed',
        () => 'it waits',
      );
      const [attempt] = (await runOf(node, brief, 1))?.attempts ?? [];
      assert.match(attempt?.excerpt ?? '', /200 ms/);
      assert.equal((await runOf(node, patient, 1))?.state, 'attempting');
      // Otherwise the node would wait for it when it stops.
      never.closeAllConnections();
    });
  } finally {
    never.closeAllConnections();
    never.close();
  }
});
