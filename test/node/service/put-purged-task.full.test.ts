import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { FINISHED_TASK_RETENTION_MS } from '../../../src/tasks/limits.ts';
import { by, createShiftableClock, createTaskOn, withFastHousekeeping, withNode } from '../../harness/running-node.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

const DAY_MS = 86_400_000;

/** Upserts the task with key `k`, as an application does at each startup. */
async function put(node: SchedulerNode, changes: Partial<TaskDraft>) {
  const keyed = { ...draft(changes), key: 'k' };
  const outcome = await node.submit({ type: 'PutTask', draft: keyed, version: null }, by);
  if (outcome.outcome !== 'committed') return outcome.outcome === 'refused' ? outcome.refusal.code : outcome.outcome;
  const { state, isOver, finishedAtMs, runCount } = outcome.task;
  return { result: outcome.put?.result, state, isOver, finishedAtMs, runCount };
}

test('a put of a one-off task more than a week in the past reports it as finished without creating it', async () => {
  await withNode(async (node) => {
    const daysAgo = (days: number): string =>
      new Date(Math.floor(Date.now() / 1_000) * 1_000 - days * DAY_MS).toISOString();
    const finished = { result: 'unchanged', state: 'completed', isOver: true, runCount: 0 };
    const schedule = daysAgo(12);
    assert.deepEqual(await put(node, { schedule }), { ...finished, finishedAtMs: Date.parse(schedule) });
    const endsAtMs = Date.parse(schedule);
    assert.deepEqual(await put(node, { schedule: '@daily', endsAtMs }), { ...finished, finishedAtMs: endsAtMs });
    const command = { type: 'PutTask', draft: { ...draft({ schedule }), key: 'k' }, version: null } as const;
    const dryRunResult = await node.dryRun([command], by);
    assert.ok(dryRunResult.ok && dryRunResult.value[0]?.ok);
    assert.deepEqual(dryRunResult.value[0].value, { result: 'unchanged', changed: [], isOver: true });
    // A time in the recent past may be a mistake, so it is rejected.
    assert.equal(await put(node, { schedule: daysAgo(2) }), 'instant_past');
    await createTaskOn(node, { key: 'k' });
    assert.equal(await put(node, { schedule }), 'instant_past', 'an active task has the key');
  });
});

test('a put does not restart a purged task that used up maxRuns, unless maxRuns is raised', async () => {
  const clock = withFastHousekeeping(createShiftableClock());
  const sink = await openSink();
  const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
  const task = { schedule: '* * * * * *', maxRuns: 2, callback };
  try {
    await withNode(async (node) => {
      assert.deepEqual(((await put(node, task)) as { result: string }).result, 'created');
      const taskOf = async (key: string) => {
        const read = await node.read('task', { key });
        assert.ok(read.ok);
        return read.value;
      };
      await until(
        async () => (await taskOf('k'))?.state === 'completed',
        () => `${sink.received.length} runs`,
      );
      clock.pass(FINISHED_TASK_RETENTION_MS + 60_000);
      // Retention uses log time, which advances only with a new entry.
      await createTaskOn(node, { schedule: DISTANT_CRON, callback });
      await until(
        async () => (await taskOf('k')) === undefined,
        () => 'it is still kept',
      );
      const again = await put(node, task);
      assert.ok(typeof again === 'object');
      assert.deepEqual([again.result, again.state, again.isOver, again.runCount], ['unchanged', 'completed', true, 2]);
      assert.deepEqual(((await put(node, { ...task, maxRuns: 5 })) as { result: string }).result, 'created');
      await until(
        async () => (await taskOf('k'))?.state === 'completed',
        () => `${sink.received.length} runs`,
      );
      assert.equal(sink.received.length, 5);
    }, clock);
  } finally {
    await sink.close();
  }
});
