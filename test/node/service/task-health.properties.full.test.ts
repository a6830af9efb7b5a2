import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Clock } from '../../../src/lib/base/clock.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { TaskHealthReader } from '../../../src/node/service/reads/task-health.ts';
import { decideDiscard } from '../../../src/tasks/decide/manual-runs.ts';
import type { ExecutionState } from '../../../src/tasks/execution.ts';
import type { Outage } from '../../../src/tasks/retries/outage.ts';
import { decideDeferral } from '../../../src/tasks/runs/deferral.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { errorOutcome, responseOutcome, Scenario, START_MS } from '../../tasks/scenario.ts';

/** Stores the entries of a scenario in SQLite, and reads the health of its task as the API does. */
async function openReader(given: Scenario, outages: readonly Outage[] = []) {
  const directory = temporaryDirectory();
  const projection = await openManualFlushProjection(directory);
  return {
    async read() {
      for (const entry of given.entries.slice(projection.appliedIndex))
        await applyToProjection(projection, projection.appliedIndex + 1, entry);
      const reader = new TaskHealthReader({
        projection,
        planner: schedulePlanner,
        clock: { nowMs: () => given.nowMs, monotonicMs: () => 0 } as Clock,
        queues: { statusOf: async () => [], findSilent: async () => new Map(), sample: async () => [] },
        hasLeader: () => true,
        readOutages: async () => outages,
      });
      return { ...(await reader.summarize({})), state: (await reader.assess([given.task]))[0]?.state };
    },
    async [Symbol.asyncDispose]() {
      await projection.close();
      removeDirectory(directory);
    },
  };
}

const RUN_STEPS = {
  attempting: ['succeed', 'fail', 'reject', 'refuse', 'defer'],
  waiting: ['attempt', 'attempt', 'supersede', 'replace'],
  failed: ['retry', 'discard'],
} as const satisfies Partial<Record<ExecutionState, readonly string[]>>;
type Step = (typeof RUN_STEPS)[keyof typeof RUN_STEPS][number] | 'start';

function listSteps(given: Scenario): readonly (readonly [Step, number])[] {
  const { runCount } = given.task;
  const runs = Array.from({ length: runCount }, (_, at) => given.executionsOfRun(at + 1)).flat();
  const steps = runs.flatMap(({ state, run }) => (RUN_STEPS[state] ?? []).map((step: Step) => [step, run]));
  return [['start', runCount + 1], ['start', runCount + 1], ...steps];
}

function applyStep(given: Scenario, step: Step, run: number): unknown {
  const { taskId, nowMs } = given.after(10);
  const times = { startedAtMs: nowMs, endedAtMs: nowMs };
  switch (step) {
    case 'start':
      return given.after(60_000).claim();
    case 'attempt':
      return given.at(Math.max(nowMs, given.run(run).nextAttemptAtMs ?? 0)).claimAttempt(run);
    case 'succeed':
    case 'fail':
    case 'reject':
      return given.outcome(run, { ...responseOutcome({ succeed: 200, fail: 500, reject: 400 }[step]), ...times });
    case 'refuse':
      return given.outcome(run, { ...errorOutcome(false), ...times });
    case 'defer': {
      const snooze = { retryAfterMs: 1_000, startedAtMs: nowMs, excerpt: null };
      const deferral = decideDeferral(given.task, given.run(run), snooze, { nowMs, random: 0.5 });
      const attempt = given.run(run).attempts.at(-1)?.number;
      const event = { type: 'AttemptWithheld', taskId, run, attempt, ...deferral };
      return given.apply({ requires: [], events: [event], by: 'schedule' });
    }
    case 'supersede':
    case 'replace': {
      const event = { type: 'ExecutionsWithdrawn', taskId, runs: [run], takenThroughMs: null } as const;
      const events = [step === 'replace' ? event : { ...event, isSkipped: true }];
      return given.apply({ requires: [], events, by: 'schedule' });
    }
    case 'retry':
      return given.when({ type: 'RetryRun', run, version: null });
    case 'discard': {
      const decided = decideDiscard({ type: 'DiscardRun', taskId, run, version: null }, given.run(run));
      assert.ok(decided.ok);
      return given.apply({ ...decided.value, by: 'test' });
    }
  }
}

randomizedTest('a task whose latest finished attempt failed is failing, unless its run was discarded', async () => {
  const given = new Scenario();
  await using reader = await openReader(given);
  const choices = fc.array(fc.tuple(fc.noBias(fc.nat()), fc.nat(3)), { maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(choices, async (history) => {
      if (given.entries.length > 0) given.when({ type: 'CancelTask', version: null });
      given.create({ retry: { attempts: 3, backoffMs: 1_000, backoffMaxMs: 1_000 } });
      let results: { readonly run: number; readonly hasFailed: boolean }[] = [];
      const trace: string[] = [];
      for (const [choice, readChoice] of history) {
        const steps = listSteps(given);
        const [step, run] = steps[choice % steps.length] ?? assert.fail();
        applyStep(given, step, run);
        trace.push(`${step} ${run}`);
        if (step === 'discard') results = results.filter((result) => result.run !== run);
        if (['succeed', 'fail', 'reject', 'refuse'].includes(step))
          results.push({ run, hasFailed: step !== 'succeed' });
        // A read flushes, so the other steps share a flush.
        if (readChoice > 0) continue;
        const { state, counts } = await reader.read();
        const shown = [state === 'failing', counts.failing];
        const latest = results.at(-1);
        if (latest?.hasFailed) assert.deepEqual(shown, [true, 1], trace.join());
        else if (results.every((result) => !result.hasFailed || result.run <= (latest?.run ?? 0)))
          assert.deepEqual(shown, [false, 0], trace.join());
      }
    }),
  );
});

test('a run that waits for a down target is an incident from its due time', async () => {
  const given = new Scenario().create();
  const outage = { target: new URL(given.task.definition.callback.url).origin, sinceMs: START_MS, reason: '502' };
  await using reader = await openReader(given, [outage]);
  assert.deepEqual((await reader.read()).incidents, []);
  given.after(60_001);
  const [incident] = (await reader.read()).incidents;
  assert.deepEqual([incident?.cause.kind, incident?.blockedCount], ['target_down', 1]);
});
