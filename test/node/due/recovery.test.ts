import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_RETRY } from '../../../src/tasks/limits.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { isThorough } from '../../thorough.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from './partial-failure-scenarios.ts';
import {
  createOutageWorld,
  measureCell,
  measureRecovery,
  oneShot,
  passUntilFinished,
  RECOVERY_ROWS,
  RUN_COUNTS,
} from './recovery.ts';
import { LONG_TICK_MS, TargetWorld } from './target-world.ts';

/** Outages that last too long for tests on real processes. */

test('a report that always gets 504 keeps its backoff of 10 minutes, and fails within a day', () => {
  const tookMs = 20 * SECOND_MS;
  const world = new TargetWorld({
    hasLocalQueues: true,
    tickMs: LONG_TICK_MS,
    answer: () => 504,
    tookMs: () => tookMs,
  });
  const retry = { ...DEFAULT_RETRY, backoffMs: 10 * MINUTE_MS };
  const taskId = world.create({ ...oneShot('/report', SECOND_MS), retry });
  passUntilFinished(world, DAY_MS + HOUR_MS);
  assert.ok(world.sent.length <= 16, `the report gets ${world.sent.length} requests`);
  const execution = world.state.execution(taskId, 1);
  assert.equal(execution?.state, 'failed');
  const afterMs = (execution.endedAtMs ?? 0) - START_MS - SECOND_MS;
  assert.ok(afterMs <= DAY_MS + tookMs + SECOND_MS, `the run fails after ${afterMs} ms`);
});

for (const response of [521, 522, 530])
  test(`all 20 reminders arrive after Cloudflare has responded with ${response} for three hours`, () => {
    assert.equal(measureRecovery({ response, lastsMs: 3 * HOUR_MS }, 20, 1).lost, 0);
  });

for (const [hasHealthCheck, lostMax] of [
  [false, 12],
  [true, 2],
] as const)
  test(`a 502 deploy ${hasHealthCheck ? 'with' : 'without'} a health check costs at most ${lostMax} at_most_once runs`, () => {
    const runs = 150;
    // The deploy begins at different points between two health checks.
    for (const [seed, fromMs] of [0, 20_500, 23_900, 27_100].entries()) {
      const world = createOutageWorld({ response: 502, lastsMs: MINUTE_MS, hasHealthCheck }, seed, fromMs);
      for (let run = 1; run <= runs; run += 1)
        world.create({ ...oneShot('/charge', run * SECOND_MS), delivery: 'at_most_once' });
      passUntilFinished(world, 15 * MINUTE_MS);
      assert.equal(new Set(world.sent.map(({ taskId }) => taskId)).size, world.sent.length, 'no run is sent twice');
      const lost = runs - world.sent.filter(({ answer }) => answer === 200).length;
      assert.ok(lost <= lostMax, `${lost} runs are lost to a deploy at ${fromMs} ms`);
    }
  });

/**
 * The goals are medians of 100 seeds, which `npm run bench -- recovery` measures. Where a probe ends the outage, every
 * seed is close to the goal. Where a retry has to find the target, single seeds take several times as long.
 */
for (const row of RECOVERY_ROWS)
  test(`waiting runs arrive soon, and none is lost: ${row.name}`, () => {
    const isProbed = row.response === 'refused' || row.hasHealthCheck === true;
    for (const [column, runs] of RUN_COUNTS.entries()) {
      if (runs > 20 && row.lastsMs > HOUR_MS && !isThorough) continue;
      const { medianMs, goalMs, lost } = measureCell(row, column, runs > 20 ? 1 : 3);
      assert.equal(lost, 0, `${lost} runs are lost where ${runs} wait`);
      assert.ok(
        medianMs <= goalMs * (isProbed ? 1.5 : 5),
        `${runs} runs take ${medianMs} ms; the goal is ${goalMs} ms`,
      );
    }
  });
