import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { Schedule } from '../../../src/schedule/types.ts';
import type { SchedulePlanner } from '../../../src/tasks/occurrences/due-times.ts';
import { replanAfterTzdataChange } from '../../../src/tasks/occurrences/replan.ts';
import { by, committedTaskIdOf, leaderOf } from '../../harness/cluster-actions.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { draft, Scenario } from '../../tasks/scenario.ts';

const HOUR_MS = 3_600_000;
const TIME_ZONE = 'Europe/Berlin';

/** Creates a planner with different rules for the time zone, under which local time is `slowerMs` behind. */
function createShiftedPlanner(slowerMs: number): SchedulePlanner {
  const shiftOf = (schedule: Schedule): number =>
    schedule.kind === 'cron' && schedule.timezone === TIME_ZONE ? slowerMs : 0;
  return {
    ...schedulePlanner,
    tzdata: `slower by ${slowerMs}`,
    nextFireMs(schedule, afterMs) {
      const nextMs = schedulePlanner.nextFireMs(schedule, afterMs - shiftOf(schedule));
      return nextMs === null ? null : nextMs + shiftOf(schedule);
    },
    latestFireMs: (schedule, knownMs, throughMs) =>
      schedulePlanner.latestFireMs(schedule, knownMs - shiftOf(schedule), throughMs - shiftOf(schedule)) +
      shiftOf(schedule),
  };
}

/** Returns a cron expression that fires every day at the local time of this instant. */
function dailyAt(ms: number): string {
  const clock = new Intl.DateTimeFormat('en-GB', { timeZone: TIME_ZONE, timeStyle: 'medium' });
  const [hour, minute, second] = clock.format(ms).split(':').map(Number);
  return `${second} ${minute} ${hour} * * *`;
}

test('a leader with newer time zone rules uses the new local time, starting with the very next run', () =>
  withSteppedCluster(async (cluster, time) => {
    const soonMs = time.nowMs() + 3_000;
    const taskIds = await Promise.all(
      [dailyAt(soonMs + HOUR_MS), '* * * * * *'].map(async (schedule) => {
        const command = {
          type: 'CreateTask',
          draft: draft({ schedule, timezone: TIME_ZONE }),
          idempotency: null,
        } as const;
        return committedTaskIdOf(await leaderOf(cluster).node.submit(command, by));
      }),
    );
    const leader = leaderOf(cluster);
    cluster.usePlanner(createShiftedPlanner(-HOUR_MS));
    for (const { nodeId, kill } of cluster.nodes().filter((one) => one !== leader)) {
      kill();
      const { node } = cluster.restart(nodeId);
      await time.until(
        () => node.health().ready,
        () => `${nodeId} is not ready`,
      );
    }
    // A run whose result is not committed when its sender dies is rightly sent again, so the leader dies between runs.
    await time.sleep((1_800 - (time.nowMs() % 1_000)) % 1_000);
    leader.kill();
    const sentFor = (taskId?: string): readonly number[] =>
      cluster.sent.filter(({ request }) => request.taskId === taskId).map(({ request }) => request.scheduledAtMs);
    await time.until(
      () => sentFor(taskIds[0]).length > 0,
      () => 'it is not called',
    );
    assert.deepEqual(sentFor(taskIds[0]), [Math.floor(soonMs / 1_000) * 1_000]);
    assert.equal(new Set(sentFor(taskIds[1])).size, sentFor(taskIds[1]).length, 'and nothing is called twice');
  }));

test('a run that fired under the old time zone rules is not repeated on the same day under the new ones', () => {
  const day = 24 * HOUR_MS;
  for (const slowerMs of [HOUR_MS, -HOUR_MS]) {
    const planner = createShiftedPlanner(slowerMs);
    const scenario = new Scenario();
    scenario.create({ schedule: '0 9 * * *', timezone: TIME_ZONE });
    const newMs = scenario.task.nextAtMs ?? 0;
    const fired = {
      ...scenario.task,
      runCount: 1,
      lastScheduledAtMs: newMs + slowerMs,
      nextAtMs: newMs + slowerMs + day,
    };
    const decision = replanAfterTzdataChange(fired, schedulePlanner);
    const event = decision?.events[0];
    assert.equal(event?.type === 'TaskReplanned' && event.nextAtMs, newMs + day, String(slowerMs));
    assert.equal(planner.nextFireMs(fired.definition.schedule, newMs + slowerMs), newMs + slowerMs + day);
  }
});

test('an overdue run is not rescheduled for new time zone rules, even after a task update', () => {
  const scenario = new Scenario();
  scenario.create({ schedule: '0 9 * * *', timezone: TIME_ZONE });
  scenario.at((scenario.task.nextAtMs ?? 0) + 60_000);
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { name: 'another' } }), null);
  assert.equal(replanAfterTzdataChange(scenario.task, schedulePlanner), null);
});

test('a tzdata update that does not affect a task’s zone does not schedule a due time from before the task was created', () => {
  for (const minute of [2, 5, 10, 20, 30]) {
    // Today's due time had already passed when the task was created. With jitter, the run would be later and would
    // still count.
    const scenario = new Scenario().after(minute * 60_000);
    scenario.create({ schedule: '0 1 * * *', timezone: TIME_ZONE, jitterMs: HOUR_MS });
    assert.equal(replanAfterTzdataChange(scenario.task, schedulePlanner), null);
  }
});
