import assert from 'node:assert/strict';
import { createRandom } from '../../../src/sim/random.ts';
import { DEFAULT_RETRY_POLICY, RETAINED_EXECUTIONS_PER_TASK } from '../../../src/tasks/limits.ts';
import { nextTaskId } from '../../../src/tasks/task.ts';
import { responseOutcome, Scenario } from '../../tasks/scenario.ts';

export const DAY_MS = 86_400_000;
const PAUSE_MS = 3 * DAY_MS;
const DOWNTIME_MS = 3 * 3_600_000;

export interface TaskProfile {
  readonly schedule: string;
  /** The fraction of runs that fail permanently. */
  readonly failureRate?: number;
  readonly jitterMs?: number;
  /** Whether the task is paused once for three days, and the scheduler is down once for three hours. */
  readonly isInterrupted?: boolean;
}

export interface Simulation {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly url: string;
  readonly seed: number;
}

/** Runs one task through the real `decide` and `evolve`, without a node. Returns the scenario that holds its state. */
export function simulateTask(profile: TaskProfile, { fromMs, untilMs, url, seed }: Simulation): Scenario {
  const { schedule, jitterMs, failureRate = 0, isInterrupted = false } = profile;
  const random = createRandom(seed, 'report');
  const scenario = new Scenario((unfrozen) => unfrozen);
  // The id gets its usual length, which also keeps it from matching other numbers when the task is copied.
  scenario.state.putMeta({ ...scenario.state.meta(), lastTaskId: nextTaskId(scenario.taskId, untilMs, 0) });
  scenario.at(fromMs).create({
    schedule,
    timezone: 'Europe/Berlin',
    callback: { url, method: 'POST', headers: {}, body: '{}' },
    retry: { ...DEFAULT_RETRY_POLICY, attempts: 1 },
    ...(jitterMs === undefined ? {} : { jitterMs }),
  });

  function runUntil(endMs: number): void {
    for (let dueAtMs = scenario.task.nextAtMs; dueAtMs !== null && dueAtMs < endMs; dueAtMs = scenario.task.nextAtMs) {
      assert.ok(scenario.at(Math.max(scenario.nowMs, dueAtMs)).claim(), `${schedule} has no run at ${dueAtMs}`);
      const { runCount } = scenario.task;
      const times = { startedAtMs: scenario.nowMs, endedAtMs: scenario.nowMs };
      scenario.outcome(runCount, { ...responseOutcome(random.next() < failureRate ? 400 : 200), ...times });
      if (runCount % RETAINED_EXECUTIONS_PER_TASK === 0) pruneHistory(scenario);
    }
    scenario.at(Math.max(scenario.nowMs, endMs));
  }

  if (isInterrupted) {
    const thirdMs = (untilMs - fromMs) / 3;
    runUntil(Math.floor(fromMs + thirdMs * (1 + random.next() / 2)));
    assert.equal(scenario.when({ type: 'PauseTask', version: null }), null);
    assert.equal(scenario.after(PAUSE_MS).when({ type: 'ResumeTask', version: null }), null);
    runUntil(Math.floor(fromMs + thirdMs * (2 + random.next() / 2)));
    scenario.after(DOWNTIME_MS);
  }
  runUntil(untilMs);
  pruneHistory(scenario);
  return scenario;
}

/** Removes old runs as retention does, and forgets the entries that the scenario has collected. */
function pruneHistory(scenario: Scenario): void {
  const { taskId, runCount } = scenario.task;
  const throughRun = runCount - RETAINED_EXECUTIONS_PER_TASK;
  const runs = [...scenario.state.executions.values()].map(({ run }) => run).filter((run) => run <= throughRun);
  if (runs.length > 0)
    scenario.apply({ requires: [], events: [{ type: 'HistoryPruned', taskId, throughRun, runs }], by: 'retention' });
  scenario.entries.length = 0;
}
