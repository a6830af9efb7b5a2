import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SchedulerNode } from '../../src/node/api.ts';
import type { TaskDraft } from '../../src/tasks/command.ts';
import { FINISHED_TASK_RETENTION_MS } from '../../src/tasks/limits.ts';
import { draft } from '../tasks/scenario.ts';
import { until } from '../whole/serving.ts';
import { openSink } from '../whole/sink.ts';
import { by, create, hurriedHousekeeping, shiftedClock, withNode } from './running-node.ts';

const DAY_MS = 86_400_000;

/** What an application does at each start. */
async function put(node: SchedulerNode, changes: Partial<TaskDraft>) {
  const asked = { ...draft(changes), key: 'k' };
  const outcome = await node.submit({ type: 'PutTask', draft: asked, version: null }, by);
  if (outcome.outcome !== 'committed') return outcome.outcome === 'refused' ? outcome.refusal.code : outcome.outcome;
  const { state, isOver, finishedAtMs, runCount } = outcome.task;
  return { result: outcome.put?.result, state, isOver, finishedAtMs, runCount };
}

test('an instant that passed more than a week ago is over, on a node that never had the task', async () => {
  await withNode(async (node) => {
    const passed = (days: number): string =>
      new Date(Math.floor(Date.now() / 1_000) * 1_000 - days * DAY_MS).toISOString();
    const over = { result: 'unchanged', state: 'completed', isOver: true, runCount: 0 };
    const schedule = passed(12);
    assert.deepEqual(await put(node, { schedule }), { ...over, finishedAtMs: Date.parse(schedule) });
    const endsAtMs = Date.parse(schedule);
    assert.deepEqual(await put(node, { schedule: '@daily', endsAtMs }), { ...over, finishedAtMs: endsAtMs });
    const command = { type: 'PutTask', draft: { ...draft({ schedule }), key: 'k' }, version: null } as const;
    const rehearsed = await node.rehearse([command], by);
    assert.ok(rehearsed.ok && rehearsed.value[0]?.ok);
    assert.deepEqual(rehearsed.value[0].value, { result: 'unchanged', changed: [], isOver: true });
    // A time that has passed lately may be a mistake.
    assert.equal(await put(node, { schedule: passed(2) }), 'instant_past');
    await create(node, { key: 'k' });
    assert.equal(await put(node, { schedule }), 'instant_past', 'a living task has the key');
  });
});

test('a task that has had all its runs does not begin anew after it is removed, and may have more of them', async () => {
  const clock = hurriedHousekeeping(shiftedClock());
  const sink = await openSink();
  const callback = { url: sink.url, method: 'POST', headers: {}, body: null } as const;
  const task = { schedule: '* * * * * *', maxRuns: 2, callback };
  try {
    await withNode(async (node) => {
      assert.deepEqual(((await put(node, task)) as { result: string }).result, 'created');
      const taskOf = async (key: string) => {
        const read = await node.readTask({ key });
        assert.ok(read.ok);
        return read.value;
      };
      await until(
        async () => (await taskOf('k'))?.state === 'completed',
        () => `${sink.received.length} runs`,
      );
      clock.pass(FINISHED_TASK_RETENTION_MS + 60_000);
      // Ages are measured by the time in the log, which only moves on with a new entry.
      await create(node, { schedule: '@yearly', callback });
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
