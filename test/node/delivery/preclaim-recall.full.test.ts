import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { encodeCalendar, parseCalendarDays } from '../../../src/schedule/calendars/calendar-content.ts';
import { createRandom } from '../../../src/sim/random.ts';
import type { ChangeCommand, TaskChanges } from '../../../src/tasks/decide/command.ts';
import { isVisibleToClients } from '../../../src/tasks/runs/preclaim.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { by, committedTaskIdOf, leaderOf, submitCreateTask } from '../../harness/cluster-actions.ts';
import { LOOK_AHEAD_MS, startMemoryCluster } from '../../harness/memory-cluster.ts';
import { createManualClock } from '../../sim/year/manual-clock.ts';
import { draft } from '../../tasks/scenario.ts';

/** Changes to a task whose next run is preclaimed. */

const DUE_MS = Date.UTC(2027, 0, 1, 10);
const MESSAGE_DELAY_MS = 20;

type Change = (taskId: TaskId) => ChangeCommand;
const cancel: Change = (taskId) => ({ type: 'CancelTask', taskId, version: null });
const skip: Change = (taskId) => ({ type: 'SkipRun', taskId, version: null, dueAtMs: DUE_MS });
const update =
  (changes: TaskChanges): Change =>
  (taskId) => ({ type: 'UpdateTask', taskId, version: null, changes });
const moveTo = (schedule: string): Change => update({ schedule });

async function startCluster(t: TestContext) {
  const clock = createManualClock(DUE_MS - 8_000);
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], clock, LOOK_AHEAD_MS, undefined, undefined, {
    random: createRandom(1, 'node').next,
    writesAfterSends: false,
    deliver: (run) => void clock.setTimer(MESSAGE_DELAY_MS, run),
  });
  t.after(() => {
    for (const node of cluster.nodes()) node.kill();
  });
  const advanceTo = (atMs: number) => clock.advance(atMs - clock.nowMs());
  await advanceTo(DUE_MS - 4_000);
  return { clock, cluster, advanceTo };
}

async function start(t: TestContext, schedule: string) {
  const { clock, cluster, advanceTo } = await startCluster(t);
  const created = submitCreateTask(leaderOf(cluster), schedule);
  await advanceTo(DUE_MS - 1_400);
  const taskId = committedTaskIdOf(await created);
  assert.equal((await leaderOf(cluster).state.readExecution(taskId, 1))?.state, 'held');
  return {
    cluster,
    /** Returns the attempt headers that the target has received, and the states of the runs that clients see. */
    async changeAt(atMs: number, change: Change) {
      await advanceTo(atMs);
      const { node, state } = leaderOf(cluster);
      const submitted = node.submit(change(taskId), by);
      await advanceTo(DUE_MS + 6_000);
      committedTaskIdOf(await submitted);
      assert.deepEqual(cluster.failures, []);
      const runs = await Promise.all([1, 2].map((run) => state.readExecution(taskId, run)));
      return {
        sent: cluster.sent.map(({ request }) => request.attempt),
        listed: runs.flatMap((run) => (run !== undefined && isVisibleToClients(run, clock.nowMs()) ? run.state : [])),
      };
    },
  };
}

describe('a change that is decided before the due time and committed after it', () => {
  // The read barrier and the commit take one round trip each.
  const atMs = DUE_MS - 3 * MESSAGE_DELAY_MS;

  for (const [name, schedule, change] of [
    ['a cancellation', String(DUE_MS), cancel],
    ['a new instant', String(DUE_MS), moveTo(String(DUE_MS + 60_000))],
    ['a skip', '0 * * * *', skip],
  ] as const)
    test(`stops the request: ${name}`, async (t) => {
      const { changeAt } = await start(t, schedule);
      assert.deepEqual(await changeAt(atMs, change), { sent: [], listed: [] });
    });

  test('counts the run toward a new max_runs', async (t) => {
    const { changeAt } = await start(t, '0,3 0 10 * * *');
    assert.deepEqual(await changeAt(atMs, update({ maxRuns: 1 })), { sent: [1], listed: ['succeeded'] });
  });

  test('sends a due time of both schedules once', async (t) => {
    const { changeAt } = await start(t, '0 * * * *');
    assert.deepEqual(await changeAt(atMs, moveTo('0,30 * * * *')), { sent: [1], listed: ['succeeded'] });
  });
});

test('a calendar upload just before the due time stops the run, although its task is replanned too late', async (t) => {
  const { cluster, advanceTo } = await startCluster(t);
  const { node } = leaderOf(cluster);
  const upload = (day: string) => {
    const days = encodeCalendar({ daysOff: parseCalendarDays(day), workdays: [], events: [] });
    return node.operate({ type: 'set-calendar', name: 'office', days }, by, null);
  };
  void upload('2027-12-24');
  await advanceTo(DUE_MS - 3_500);
  const fields = draft({ schedule: '0 10 * * *', except: ['office'] });
  const created = node.submit({ type: 'CreateTask', draft: fields, idempotency: null }, by);
  // The upload takes two round trips, and replanning the task takes a third.
  await advanceTo(DUE_MS - 5 * MESSAGE_DELAY_MS);
  const uploaded = upload('2027-01-01');
  await advanceTo(DUE_MS + 6_000);
  assert.equal((await uploaded).outcome, 'done');
  const task = await leaderOf(cluster).state.readTask(committedTaskIdOf(await created));
  assert.deepEqual([cluster.sent, task?.nextAtMs], [[], DUE_MS + 86_400_000]);
});

describe('a preclaim that a former leader has not returned', () => {
  test('stays in the history if its task is cancelled', async (t) => {
    const { cluster, changeAt } = await start(t, String(DUE_MS));
    leaderOf(cluster).kill();
    assert.deepEqual(await changeAt(DUE_MS - 100, cancel), { sent: [], listed: ['cancelled'] });
  });

  test('is not withdrawn by a new schedule, so attempt 1 cannot arrive twice', async (t) => {
    const { cluster, changeAt } = await start(t, '0 * * * *');
    leaderOf(cluster).kill();
    assert.deepEqual(await changeAt(DUE_MS - 100, moveTo('0,30 * * * *')), { sent: [2], listed: ['succeeded'] });
  });
});
