import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Clock, systemClock } from '../../../src/lib/base/clock.ts';
import { iterateTasks } from '../../../src/node/recovery/salvage/replay.ts';
import { OVERLAY_BACKPRESSURE_FACTOR } from '../../../src/store/state/projection-limits.ts';
import type { SqliteProjection } from '../../../src/store/state/sqlite-projection.ts';
import { applyToProjection, createTasksDueAt } from '../../contract/projection.ts';
import { FAR_FUTURE_MS } from '../../contract/projection-queries.ts';
import { Scenario, START_MS } from '../../tasks/scenario.ts';
import { bulkEntry, TASKS_PER_ENTRY } from '../projection-bulk.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../projection-directory.ts';

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await nextTurn();
}

describe('projection flushing', () => {
  let directory = '';
  let projection: SqliteProjection | undefined;
  beforeEach(() => {
    directory = temporaryDirectory();
  });
  afterEach(async () => {
    await projection?.close({ flush: false });
    projection = undefined;
    removeDirectory(directory);
  });
  const open = async (options: Parameters<typeof openManualFlushProjection>[1]): Promise<SqliteProjection> => {
    projection = await openManualFlushProjection(directory, options);
    return projection;
  };
  const applyNext = (to: SqliteProjection): Promise<void> => {
    const index = to.appliedIndex + 1;
    return applyToProjection(to, index, bulkEntry(index));
  };

  test('a flush starts automatically when the overlay reaches the entity threshold', async () => {
    const opened = await open({ flushAtEntities: TASKS_PER_ENTRY * 2 });
    await applyNext(opened);
    await applyNext(opened);
    await until(() => opened.durableIndex === 2);
    assert.equal(opened.overlaySize, 0);
  });

  test('a flush starts automatically after a delay, and an earlier flush resets the timer', async () => {
    const armed: { readonly delayMs: number; run(): void; cancelled: boolean }[] = [];
    const clock: Clock = {
      ...systemClock,
      setTimer(delayMs, run) {
        const timer = { delayMs, run, cancelled: false };
        armed.push(timer);
        return {
          cancel() {
            timer.cancelled = true;
          },
        };
      },
    };
    const opened = await open({ clock, flushAfterMs: 700 });
    assert.equal(armed.length, 0, 'nothing to write, no timer');
    await applyNext(opened);
    await applyNext(opened);
    assert.deepEqual(
      armed.map(({ delayMs }) => delayMs),
      [700],
      'one timer, from the oldest change',
    );
    await opened.flush();
    assert.equal(armed[0]?.cancelled, true);
    await applyNext(opened);
    assert.equal(armed.length, 2);
    armed[1]?.run();
    await until(() => opened.durableIndex === 3);
  });

  test('flushes run one at a time, and concurrent requests share the next flush', async () => {
    const opened = await open({});
    await applyNext(opened);
    const first = opened.flush();
    await applyNext(opened);
    const second = opened.flush();
    await applyNext(opened);
    const third = opened.flush();
    await first;
    assert.equal(opened.durableIndex, 1);
    await second;
    assert.equal(opened.durableIndex, 3);
    const another = new Promise((resolve) => setImmediate(() => resolve('another one')));
    assert.equal(await Promise.race([third.then(() => 'the same'), another]), 'the same');
  });

  test('waitForCapacity blocks when unflushed changes accumulate faster than they are written (I10)', async () => {
    const opened = await open({ flushAtEntities: TASKS_PER_ENTRY });
    await applyNext(opened);
    await opened.waitForCapacity();
    for (let entry = 0; entry < OVERLAY_BACKPRESSURE_FACTOR; entry += 1) await applyNext(opened);
    assert.ok(opened.overlaySize >= TASKS_PER_ENTRY * OVERLAY_BACKPRESSURE_FACTOR);
    await opened.waitForCapacity();
    assert.ok(opened.overlaySize < TASKS_PER_ENTRY * OVERLAY_BACKPRESSURE_FACTOR);
  });

  test('the entity cache is bounded, and pinned entities stay until their entry is applied (I10)', async () => {
    const maxCachedEntities = 16;
    const opened = await open({ maxCachedEntities });
    const ids = await createTasksDueAt(opened, 3_000, FAR_FUTURE_MS);
    await opened.flush();
    assert.ok(opened.cachedEntities <= maxCachedEntities);
    const refs = ids.map((taskId) => ({ kind: 'task', taskId }) as const);
    await opened.load(refs);
    await opened.dueAfter(null, FAR_FUTURE_MS, 500);
    for (const taskId of ids.slice(0, 200)) await opened.readTask(taskId);
    assert.deepEqual(opened.findMissing(refs), [], 'all are pinned');
    assert.ok(opened.cachedEntities <= maxCachedEntities);
    await applyToProjection(opened, opened.appliedIndex + 1, { v: 1, atMs: START_MS, pairs: [] });
    assert.ok(opened.findMissing(refs).length >= ids.length - maxCachedEntities, 'and unpinned by markApplied()');
  });

  test('the entity cache is bounded in bytes, and large entities can still be read (I10)', async () => {
    const opened = await open({});
    const given = new Scenario();
    for (let task = 0; task < 40; task += 1) {
      const body = JSON.stringify(String(task).repeat(2 ** 20));
      given.create({ callback: { url: 'http://127.0.0.1:9000/', method: 'POST', headers: {}, body } });
    }
    for (const [at, content] of given.entries.entries()) await applyToProjection(opened, at + 1, content);
    await opened.flush();
    assert.ok(opened.cachedEntities < 40, 'a bound by bytes holds, too');
    assert.deepEqual(await Array.fromAsync(iterateTasks(opened)), [...given.state.tasks.values()]);
    for (const [taskId, task] of given.state.tasks) assert.deepEqual(await opened.readTask(taskId), task);
  });

  test('a load from the state file that races with a change never overwrites the newer state in memory', async () => {
    const opened = await open({ maxCachedEntities: 2 });
    const given = new Scenario().create();
    for (let run = 0; run < 40; run += 1)
      given.when({ type: run % 2 === 0 ? 'PauseTask' : 'ResumeTask', version: null });
    for (const [at, content] of given.entries.entries()) {
      const loading = opened.load([{ kind: 'task', taskId: given.taskId }]);
      const reading = opened.readTask(given.taskId);
      if (opened.findMissing([{ kind: 'task', taskId: given.taskId }]).length > 0) await loading;
      await applyToProjection(opened, at + 1, content);
      const flushing = at % 3 === 0 ? opened.flush() : undefined;
      await Promise.all([loading, reading]);
      assert.equal(opened.entities.task(given.taskId)?.version, at + 1);
      if (at % 6 === 0) await flushing;
      // The cache holds one task, so this read evicts the other.
      await opened.readTask('77' as typeof given.taskId);
      assert.equal((await opened.readTask(given.taskId))?.version, at + 1);
    }
  });

  test('after close(), reads fail and the state file can be reopened', async () => {
    const opened = await open({});
    await applyNext(opened);
    await opened.close();
    await assert.rejects(opened.readTask('404' as never), /projection worker/);
    await opened.close();
    const again = await open({});
    assert.equal(again.start.appliedIndex, 1);
    assert.equal(again.start.meta.logTimeMs, START_MS + 1);
  });
});
