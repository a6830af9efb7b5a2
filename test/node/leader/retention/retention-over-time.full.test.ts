import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../src/lib/base/clock.ts';
import type { SchedulerNode } from '../../../../src/node/api.ts';
import type { Execution } from '../../../../src/tasks/execution.ts';
import {
  EXECUTIONS_PRUNE_MARGIN,
  FINISHED_TASK_RETENTION_MS,
  IDEMPOTENCY_KEY_RETENTION_MS,
  RETAINED_EXECUTIONS_PER_TASK,
} from '../../../../src/tasks/limits.ts';
import type { Task, TaskId } from '../../../../src/tasks/task.ts';
import {
  by,
  createShiftableClock,
  createTaskOn,
  withFastHousekeeping,
  withNode,
} from '../../../harness/running-node.ts';
import { openSink } from '../../../harness/sink.ts';
import { until } from '../../../harness/wait.ts';

const HOUR_MS = 3_600_000;

async function readTask(node: SchedulerNode, taskId: TaskId): Promise<Task | undefined> {
  const outcome = await node.read('task', taskId);
  assert.ok(outcome.ok);
  return outcome.value;
}

async function runsOf(node: SchedulerNode, taskId: TaskId): Promise<readonly Execution[]> {
  const outcome = await node.read('executions', { taskId, after: null, limit: 100, withPreclaimed: true });
  assert.ok(outcome.ok && outcome.value !== undefined);
  return outcome.value;
}

test('idempotency keys expire after one day and can be reused, and finished tasks are purged after seven days', async () => {
  const clock = withFastHousekeeping(createShiftableClock());
  const sink = await openSink();
  const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
  const schedule = () => String(Math.floor(clock.nowMs() / 1_000));
  try {
    await withNode(async (node) => {
      const first = await createTaskOn(node, { schedule: schedule(), callback }, 'key');
      await until(
        async () => (await readTask(node, first))?.state === 'completed',
        () => 'it has not fired',
      );
      assert.equal(
        await createTaskOn(node, { schedule: schedule(), callback }, 'key'),
        first,
        'the same task, once more',
      );

      clock.pass(IDEMPOTENCY_KEY_RETENTION_MS + HOUR_MS);
      const kept = await createTaskOn(node, { schedule: '@every 8760h', callback });
      await until(
        async () => {
          const again = await node.submit(
            {
              type: 'CreateTask',
              draft: await draftOf(node, kept),
              idempotency: { key: 'key', fingerprint: 'another' },
            },
            by,
          );
          return again.outcome === 'committed' && again.created;
        },
        () => 'the key is still taken',
      );
      assert.ok(await readTask(node, first), 'the finished task is still there');

      clock.pass(FINISHED_TASK_RETENTION_MS);
      await createTaskOn(node, { schedule: '@every 8760h', callback });
      await until(
        async () => (await readTask(node, first)) === undefined,
        () => 'the finished task is still there',
      );
      assert.ok(await readTask(node, kept), 'a task that is not finished stays');
    }, clock);
  } finally {
    await sink.close();
  }
});

async function draftOf(node: SchedulerNode, taskId: TaskId) {
  const task = await readTask(node, taskId);
  assert.ok(task);
  const { schedule, ...rest } = task.definition;
  return { ...rest, schedule: schedule.format, timezone: 'UTC', dst: 'once' };
}

test('retention keeps the last fifty executions of a task', async () => {
  const sink = await openSink();
  try {
    await withNode(async (node) => {
      const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
      const taskId = await createTaskOn(node, { schedule: '@every 8760h', callback });
      const runs = RETAINED_EXECUTIONS_PER_TASK + EXECUTIONS_PRUNE_MARGIN + 5;
      for (let run = 0; run < runs; run += 1) await node.submit({ type: 'RunTask', taskId, version: null }, by);
      await until(
        async () => (await readTask(node, taskId))?.openRuns.length === 0,
        () => 'not all runs have ended',
      );
      // Housekeeping may run before all runs have ended. Runs that end later are pruned only when there are enough of
      // them again.
      await until(
        async () => (await runsOf(node, taskId)).length < RETAINED_EXECUTIONS_PER_TASK + EXECUTIONS_PRUNE_MARGIN,
        () => 'the oldest are still there',
      );
      const kept = (await runsOf(node, taskId)).map(({ run }) => run);
      assert.deepEqual(
        kept.slice(0, RETAINED_EXECUTIONS_PER_TASK),
        Array.from({ length: RETAINED_EXECUTIONS_PER_TASK }, (_, at) => runs - at),
      );
    }, withFastHousekeeping(systemClock));
  } finally {
    await sink.close();
  }
});

const DAY_MS = 24 * HOUR_MS;

async function runManually(node: SchedulerNode, taskId: TaskId, count: number): Promise<void> {
  for (let run = 0; run < count; run += 1) await node.submit({ type: 'RunTask', taskId, version: null }, by);
  await until(
    async () => (await readTask(node, taskId))?.openRuns.length === 0,
    () => 'not all runs have ended',
  );
}

const untilRetained = (node: SchedulerNode, taskId: TaskId, runs: readonly number[]) =>
  until(
    async () => (await runsOf(node, taskId)).map(({ run }) => run).join() === runs.join(),
    () => `the retained runs are not [${runs}]`,
  );

test('a lowered default applies to existing tasks, and a paused task in an idle cluster loses its runs by age', async (t) => {
  const clock = withFastHousekeeping(createShiftableClock());
  const sink = await openSink();
  t.after(() => sink.close());
  await withNode(async (node) => {
    const task = {
      schedule: '@every 8760h',
      callback: { url: sink.url, method: 'POST', headers: {}, body: null },
    } as const;
    const own = await createTaskOn(node, { ...task, history: { runs: 3, ageMs: HOUR_MS } });
    const inheriting = await createTaskOn(node, task);
    for (const taskId of [own, inheriting]) await runManually(node, taskId, 5);
    await node.operate({ type: 'set-retention', changes: { runs: 1 } }, by, null);
    await untilRetained(node, inheriting, [5]);
    await untilRetained(node, own, [5, 4, 3]);

    await node.submit({ type: 'PauseTask', taskId: own, version: null }, by);
    clock.pass(2 * HOUR_MS);
    await untilRetained(node, own, []);
    await untilRetained(node, inheriting, [5]);
  }, clock);
});

test('raised defaults retain existing dead letters and finished tasks, until the defaults are restored', async (t) => {
  const clock = withFastHousekeeping(createShiftableClock());
  const sink = await openSink();
  t.after(() => sink.close());
  await withNode(async (node) => {
    const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
    const task = { schedule: '@every 8760h', callback };
    const cancelled = await createTaskOn(node, task);
    await node.submit({ type: 'CancelTask', taskId: cancelled, version: null }, by);
    // The run fails without a request, because its secret does not exist.
    const failing = await createTaskOn(node, {
      ...task,
      signature: 'missing',
      retry: { attempts: 1, backoffMs: 1, backoffMaxMs: 1 },
      history: { ageMs: HOUR_MS },
    });
    await runManually(node, failing, 1);
    const witness = await createTaskOn(node, { ...task, history: { ageMs: 40 * DAY_MS } });
    await runManually(node, witness, 1);
    const changes = { deadLettersMs: 60 * DAY_MS, finishedTasksMs: 60 * DAY_MS };
    await node.operate({ type: 'set-retention', changes }, by, null);

    clock.pass(45 * DAY_MS);
    // The deletion of this run shows that retention has seen the new time.
    await untilRetained(node, witness, []);
    assert.equal((await runsOf(node, failing))[0]?.state, 'failed');
    assert.ok(await readTask(node, cancelled));

    await node.operate({ type: 'set-retention', changes: { deadLettersMs: null, finishedTasksMs: null } }, by, null);
    await untilRetained(node, failing, []);
    await until(
      async () => (await readTask(node, cancelled)) === undefined,
      () => 'the cancelled task is still there',
    );
    assert.deepEqual(Object.keys(node.status().retention), ['size']);
  }, clock);
});

test('no due time is sent twice when the clock steps back an hour and forward again', async () => {
  const clock = createShiftableClock();
  const sink = await openSink();
  try {
    await withNode(async (node) => {
      const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
      const taskId = await createTaskOn(node, { schedule: '* * * * * *', callback });
      await until(
        () => sink.received.length >= 2,
        () => 'it does not fire',
      );
      clock.shift(-HOUR_MS);
      const other = await createTaskOn(node, { schedule: String(Math.floor(clock.nowMs() / 1_000) + 2), callback });
      await until(
        () => sink.received.some((received) => received.taskId === other),
        () => 'another task does not fire',
      );
      const before = sink.received.filter((received) => received.taskId === taskId).length;
      clock.shift(HOUR_MS);
      await until(
        () => sink.received.filter((received) => received.taskId === taskId).length > before + 1,
        () => 'the task does not resume',
      );
      const times = sink.received
        .filter((received) => received.taskId === taskId)
        .map(({ scheduledAtMs }) => scheduledAtMs);
      assert.equal(new Set(times).size, times.length, 'no time twice');
    }, clock);
  } finally {
    await sink.close();
  }
});
