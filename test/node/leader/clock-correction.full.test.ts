import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import {
  createShiftableClock,
  createTaskOn,
  startReadyNode,
  withFastHousekeeping,
} from '../../harness/running-node.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { collectFailures } from '../../support/ignored-events.ts';

const HOUR_MS = 3_600_000;
const TEN_YEARS_MS = 3_652 * 24 * HOUR_MS;

const readTask = async (node: SchedulerNode, taskId: TaskId) => {
  const outcome = await node.read('task', taskId);
  assert.ok(outcome.ok);
  return outcome.value;
};

for (const [far, offsetMs, how, restarts] of [
  ['an hour ahead', HOUR_MS, 'at startup', true],
  ['ten years ahead', TEN_YEARS_MS, 'at runtime', false],
  ['an hour behind', -HOUR_MS, 'at runtime', false],
  ['ten years behind', -TEN_YEARS_MS, 'at startup', true],
] as const) {
  test(`a single node resumes without duplicates or deletions once a clock that was ${far} ${how} is corrected`, async () => {
    const directory = mkdtempSync(join(tmpdir(), 'xcron-clock-'));
    const clock = withFastHousekeeping(createShiftableClock());
    const sink = await openSink();
    const failures: Error[] = [];
    const impossible: (number | null)[] = [];
    const events = { ...collectFailures(failures), clockImplausible: (ms: number | null) => impossible.push(ms) };
    const start = () => startReadyNode(directory, failures, clock, { events });
    let node = await start();
    const stepClock = async (ms: number): Promise<void> => {
      if (restarts) await node.stop();
      clock.shift(ms);
      if (restarts) node = await start();
    };
    const waitForFires = async (taskId: TaskId, count: number): Promise<void> => {
      const before = sink.received.filter((one) => one.taskId === taskId).length;
      await until(
        () => sink.received.filter((one) => one.taskId === taskId).length >= before + count,
        () => `${taskId} does not fire`,
      );
    };
    try {
      const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
      const old = await createTaskOn(node, { schedule: '* * * * * *', callback });
      const finished = await createTaskOn(node, { schedule: String(Math.floor(clock.nowMs() / 1_000)), callback });
      await waitForFires(old, 2);
      await stepClock(offsetMs);
      // The cluster did not exist ten years ago, so the node distrusts that clock.
      if (offsetMs === -TEN_YEARS_MS)
        assert.match(node.health().warnings?.join() ?? '', /clock is wrong \(it shows 20/);
      const meanwhile = await createTaskOn(node, { schedule: '@every 1s', callback });
      const createdAtMs = clock.nowMs() - offsetMs;
      await waitForFires(meanwhile, 2);
      const sentBefore = sink.received.length;
      await stepClock(-offsetMs);
      await Promise.all([waitForFires(old, 3), waitForFires(meanwhile, 3)]);
      const times = sink.received.map(({ taskId, scheduledAtMs }) => `${taskId} ${scheduledAtMs}`);
      assert.equal(new Set(times).size, times.length, 'no due time twice');
      const fromBefore = sink.received
        .slice(sentBefore)
        .filter(
          ({ taskId, scheduledAtMs }) => taskId === meanwhile && Math.abs(createdAtMs - scheduledAtMs) < HOUR_MS / 2,
        );
      if (offsetMs === -HOUR_MS)
        assert.ok(
          fromBefore.every(({ scheduledAtMs }) => scheduledAtMs >= createdAtMs - 1_000),
          'no due time precedes the creation of the task',
        );
      assert.ok(await readTask(node, finished), 'the finished task is retained');
      if (offsetMs !== -TEN_YEARS_MS)
        assert.match(node.health().warnings?.join() ?? '', /went back/, 'the health check warns about it');
      const nextAtMs = (await readTask(node, old))?.nextAtMs ?? 0;
      assert.ok(Math.abs(nextAtMs - clock.nowMs()) < 60_000, new Date(nextAtMs).toISOString());
      assert.equal(impossible.length, offsetMs === -TEN_YEARS_MS ? 1 : 0, 'an impossible time is logged once');
      assert.deepEqual(failures, []);
    } finally {
      await node.stop();
      await sink.close();
      removeOwn(directory);
    }
  });
}
