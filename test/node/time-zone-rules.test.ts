import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../src/node/due/schedule-planner.ts';
import type { Schedule } from '../../src/schedule/types.ts';
import type { SchedulePlanner } from '../../src/tasks/due-times.ts';
import { replanAfterTzdataChange } from '../../src/tasks/replan.ts';
import { draft, Scenario } from '../tasks/scenario.ts';
import { until } from '../whole/serving.ts';
import { by, leaderOf, ready, taskIdOf } from './cluster-steps.ts';
import { startMemoryCluster } from './memory-cluster.ts';

const HOUR_MS = 3_600_000;
const TIME_ZONE = 'Europe/Berlin';

/** A planner with other rules for the zone, by which its clocks are this much slower. */
function rulesBy(slowerMs: number): SchedulePlanner {
  const by = (schedule: Schedule): number =>
    schedule.kind === 'cron' && schedule.timezone === TIME_ZONE ? slowerMs : 0;
  return {
    ...schedulePlanner,
    tzdata: `slower by ${slowerMs}`,
    nextFireMs(schedule, afterMs) {
      const nextMs = schedulePlanner.nextFireMs(schedule, afterMs - by(schedule));
      return nextMs === null ? null : nextMs + by(schedule);
    },
    latestFireMs: (schedule, knownMs, throughMs) =>
      schedulePlanner.latestFireMs(schedule, knownMs - by(schedule), throughMs - by(schedule)) + by(schedule),
  };
}

/** A crontab line that fires each day at the local time of this instant. */
function dailyAt(ms: number): string {
  const clock = new Intl.DateTimeFormat('en-GB', { timeZone: TIME_ZONE, timeStyle: 'medium' });
  const [hour, minute, second] = clock.format(ms).split(':').map(Number);
  return `${second} ${minute} ${hour} * * *`;
}

test('a leader with newer rules of time zones calls at the new local time from the first run on', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3']);
  try {
    await ready(cluster);
    const soonMs = Date.now() + 3_000;
    const taskIds = await Promise.all(
      [dailyAt(soonMs + HOUR_MS), '* * * * * *'].map(async (schedule) => {
        const command = {
          type: 'CreateTask',
          draft: draft({ schedule, timezone: TIME_ZONE }),
          idempotency: null,
        } as const;
        return taskIdOf(await leaderOf(cluster).node.submit(command, by));
      }),
    );
    const leader = leaderOf(cluster);
    cluster.goBy(rulesBy(-HOUR_MS));
    for (const { nodeId, kill } of cluster.nodes().filter((one) => one !== leader)) {
      kill();
      cluster.restart(nodeId);
      await ready(cluster);
    }
    leader.kill();
    const sentFor = (taskId?: string): readonly number[] =>
      cluster.sent.filter(({ request }) => request.taskId === taskId).map(({ request }) => request.scheduledAtMs);
    await until(
      () => sentFor(taskIds[0]).length > 0,
      () => 'it is not called',
    );
    assert.deepEqual(sentFor(taskIds[0]), [Math.floor(soonMs / 1_000) * 1_000]);
    assert.equal(new Set(sentFor(taskIds[1])).size, sentFor(taskIds[1]).length, 'and nothing is called twice');
    assert.deepEqual(cluster.failures, []);
  } finally {
    await cluster.stop();
  }
});

test('what was called by the old rules is not called again by the new ones on the same day', () => {
  const day = 24 * HOUR_MS;
  for (const slowerMs of [HOUR_MS, -HOUR_MS]) {
    const planner = rulesBy(slowerMs);
    const scenario = new Scenario();
    scenario.create({ schedule: '0 9 * * *', timezone: TIME_ZONE });
    const newMs = scenario.task.nextAtMs ?? 0;
    const fired = {
      ...scenario.task,
      runCount: 1,
      lastScheduledAtMs: newMs + slowerMs,
      nextAtMs: newMs + slowerMs + day,
    };
    const pair = replanAfterTzdataChange(fired, schedulePlanner);
    const event = pair?.events[0];
    assert.equal(event?.type === 'TaskReplanned' && event.nextAtMs, newMs + day, String(slowerMs));
    assert.equal(planner.nextFireMs(fired.definition.schedule, newMs + slowerMs), newMs + slowerMs + day);
  }
});

test('what is overdue stays due, whatever its owner changed since', () => {
  const scenario = new Scenario();
  scenario.create({ schedule: '0 9 * * *', timezone: TIME_ZONE });
  scenario.at((scenario.task.nextAtMs ?? 0) + 60_000);
  assert.equal(scenario.when({ type: 'UpdateTask', version: null, changes: { name: 'another' } }), null);
  assert.equal(replanAfterTzdataChange(scenario.task, schedulePlanner), null);
});

test('new rules that change nothing bring back no time from before the task was made', () => {
  for (const minute of [2, 5, 10, 20, 30]) {
    // The time of this day had already passed when the task was created. With jitter, the run would come later and
    // still count.
    const scenario = new Scenario().after(minute * 60_000);
    scenario.create({ schedule: '0 1 * * *', timezone: TIME_ZONE, jitterMs: HOUR_MS });
    assert.equal(replanAfterTzdataChange(scenario.task, schedulePlanner), null);
  }
});
