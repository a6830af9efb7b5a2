import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_RETRY_POLICY } from '../../../src/tasks/limits.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { LONG_TICK_MS, SchedulerSimulator } from '../../support/scheduler-simulator.ts';
import { isThorough } from '../../support/thorough.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from './partial-failure-scenarios.ts';
import {
  createOneShotDraft,
  createOutageSimulator,
  measureCell,
  measureRecovery,
  RECOVERY_ROWS,
  RUN_COUNTS,
  runUntilFinished,
} from './recovery-measurement.ts';

/** Tests recovery from outages that last too long for tests with real processes. */

test('a run that always gets 504 keeps its 10-minute backoff, and fails within a day', () => {
  const tookMs = 20 * SECOND_MS;
  const world = new SchedulerSimulator({
    hasLocalQueues: true,
    tickMs: LONG_TICK_MS,
    respond: () => 504,
    tookMs: () => tookMs,
  });
  const retry = { ...DEFAULT_RETRY_POLICY, backoffMs: 10 * MINUTE_MS };
  const taskId = world.create({ ...createOneShotDraft('/report', SECOND_MS), retry });
  runUntilFinished(world, DAY_MS + HOUR_MS);
  assert.ok(world.sent.length <= 16, `the report gets ${world.sent.length} requests`);
  const execution = world.state.execution(taskId, 1);
  assert.equal(execution?.state, 'failed');
  const afterMs = (execution.endedAtMs ?? 0) - START_MS - SECOND_MS;
  assert.ok(afterMs <= DAY_MS + tookMs + SECOND_MS, `the run fails after ${afterMs} ms`);
});

for (const response of [521, 522, 530])
  test(`all 20 one-shot runs are delivered after Cloudflare has responded with ${response} for three hours`, () => {
    assert.equal(measureRecovery({ response, durationMs: 3 * HOUR_MS }, 20, 1).lost, 0);
  });

for (const [hasHealthCheck, lostMax] of [
  [false, 12],
  [true, 2],
] as const)
  test(`a deploy with 502s ${hasHealthCheck ? 'with' : 'without'} a health check loses at most ${lostMax} at_most_once runs`, () => {
    const runs = 150;
    // The deploy begins at different points between two health checks.
    for (const [seed, fromMs] of [0, 20_500, 23_900, 27_100].entries()) {
      const world = createOutageSimulator({ response: 502, durationMs: MINUTE_MS, hasHealthCheck }, seed, fromMs);
      for (let run = 1; run <= runs; run += 1)
        world.create({ ...createOneShotDraft('/charge', run * SECOND_MS), delivery: 'at_most_once' });
      runUntilFinished(world, 15 * MINUTE_MS);
      assert.equal(new Set(world.sent.map(({ taskId }) => taskId)).size, world.sent.length, 'no run is sent twice');
      const lost = runs - world.sent.filter(({ response }) => response === 200).length;
      assert.ok(lost <= lostMax, `${lost} runs are lost to a deploy at ${fromMs} ms`);
    }
  });

/**
 * The goals are medians of 100 seeds, which `npm run bench -- recovery` measures. When a probe ends the outage, every
 * seed is close to the goal. When a retry has to detect the recovery, single seeds take several times as long.
 */
for (const row of RECOVERY_ROWS)
  randomizedTest(`waiting runs are delivered promptly after an outage, and none is lost: ${row.name}`, () => {
    const isProbed = row.response === 'refused' || row.hasHealthCheck === true;
    for (const [column, runs] of RUN_COUNTS.entries()) {
      const isSlow = runs > 20 && row.durationMs > HOUR_MS;
      if (isSlow !== isThorough) continue;
      const { medianMs, goalMs, lost } = measureCell(row, column, runs > 20 ? 1 : 3);
      assert.equal(lost, 0, `${lost} runs are lost where ${runs} wait`);
      assert.ok(
        medianMs <= goalMs * (isProbed ? 1.5 : 5),
        `${runs} runs take ${medianMs} ms; the goal is ${goalMs} ms`,
      );
    }
  });
