import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import type { InFlightAttempt } from '../../../src/node/delivery/in-flight-attempts.ts';
import { REPORT_RETRY_MS } from '../../../src/node/delivery/limits.ts';
import { ResultHandler, type ResultHandlerOptions } from '../../../src/node/delivery/result-handler.ts';
import { ResultReporter, type ResultReporterOptions } from '../../../src/node/delivery/result-reporter.ts';
import { PROGRESS_INTERVAL_MAX_MS } from '../../../src/tasks/limits.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { OK_RESPONSE } from '../../support/dispatcher-harness.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';
import { Scenario } from '../../tasks/scenario.ts';

/** Creates a leader's result handler with one open attempt, and a log that never commits. */
function createResultHandler(transfer: object | null) {
  const scenario = new Scenario().create();
  scenario.at(scenario.task.nextAtMs ?? 0);
  assert.ok(scenario.claim() !== null);
  const onRequestEnded: unknown[] = [];
  const handler = new ResultHandler({
    projection: { entities: scenario.state, findMissing: () => [] },
    replica: {
      core: { transfer },
      propose() {},
    },
    clock: systemClock,
    decideResult: () => [],
    onRequestEnded: (...args: unknown[]) => onRequestEnded.push(args),
  } as unknown as ResultHandlerOptions);
  const report = (attempt: number): void =>
    void handler.decide({ taskId: scenario.taskId, run: 1, attempt, outcome: OK_RESPONSE });
  return { scenario, onRequestEnded, report };
}

test('the leader frees a target’s slot when the result is reported, before it is committed', () => {
  const { scenario, onRequestEnded, report } = createResultHandler(null);
  report(2);
  assert.deepEqual(onRequestEnded, [], 'no such attempt is open');
  report(1);
  assert.deepEqual(onRequestEnded, [[scenario.taskId, 1, true, 'n1']]);
});

test('the leader re-evaluates an attempt’s result if a concurrent run changed the task’s notification state', async () => {
  const { scenario } = createResultHandler(null);
  for (const type of ['failure-untold', 'failure-told']) {
    const outcomes = [{ kind: 'not-applied', failed: { type } }, { kind: 'applied' }];
    const handler = new ResultHandler({
      projection: { entities: scenario.state, findMissing: () => [] },
      replica: { core: {}, propose: (_: unknown, settle: (outcome: unknown) => void) => settle(outcomes.shift()) },
      clock: systemClock,
      decideResult: () => ['decision'],
      onRequestEnded() {},
    } as unknown as ResultHandlerOptions);
    await handler.decide({ taskId: scenario.taskId, run: 1, attempt: 1, outcome: OK_RESPONSE });
    assert.deepEqual(outcomes, []);
  }
});

test('a job’s progress report is not acknowledged while the leader is overloaded, so that the job sends it again', async () => {
  const handler = new ResultHandler({
    clock: systemClock,
    leadership: { mayDecide: false },
    leaderClient: { call: async () => ({ kind: 'overloaded' }) },
    nextRpcId: () => 'ask',
  } as unknown as ResultHandlerOptions);
  const ref = { taskId: '1' as TaskId, run: 1, attempt: 1 };
  const job = { kind: 'job', status: 'running', progress: null, message: null } as const;
  assert.equal(await handler.report({ ...ref, outcome: job }), false);
  assert.equal(await handler.report({ ...ref, outcome: OK_RESPONSE }), true, 'the node retries its own results later');
});

test('the leader loads the whole task for a progress report only when it writes that report', async () => {
  const { scenario } = createResultHandler(null);
  const clock = createSteppedClock(scenario.nowMs);
  const word = { atMs: scenario.nowMs, progress: 1, message: null };
  let loadCount = 0;
  const handler = new ResultHandler({
    projection: {
      findMissing: (refs: unknown[]) => refs,
      readTaskSummary: async () => scenario.task,
      readExecution: async () => ({ state: 'running', attempts: [{ number: 1, word }] }),
      load: () => new Promise(() => (loadCount += 1)),
    },
    leadership: { mayDecide: true },
    clock,
    failed: assert.fail,
  } as unknown as ResultHandlerOptions);
  const nextTick = () => new Promise<void>((resolve) => setImmediate(resolve));
  const outcome = { kind: 'job', status: 'running', progress: 2, message: null } as const;
  const accepted = handler.decide({ taskId: scenario.taskId, run: 1, attempt: 1, outcome });
  await nextTick();
  assert.equal(loadCount, 0);
  assert.equal(await accepted, true);
  clock.pass(PROGRESS_INTERVAL_MAX_MS);
  await nextTick();
  assert.equal(loadCount, 1);
});

test('during a leadership transfer, reporting an attempt’s result does not free its concurrency slot', () => {
  const { onRequestEnded, report } = createResultHandler({});
  report(1);
  assert.deepEqual(onRequestEnded, []);
});

test('the result reporter resends a result until the attempt is recorded as ended, and immediately if no leader accepted it (I7)', async () => {
  const { scenario } = createResultHandler(null);
  const clock = createSteppedClock(scenario.nowMs);
  const nextTick = () => new Promise<void>((resolve) => setImmediate(resolve));
  let reportCount = 0;
  let isFinished = false;
  const reporter = new ResultReporter({
    clock,
    projection: { readExecution: async () => scenario.run(1) },
    async report() {
      reportCount += 1;
      return reportCount > 1;
    },
    failed: assert.fail,
  } as unknown as ResultReporterOptions);
  const ref = { taskId: scenario.taskId, run: 1, attempt: 1 };
  const entry = { ...ref, isFinished: false, notifyFinished: null, isReturned: false } as unknown as InFlightAttempt;
  reporter.submit(entry, { ...ref, outcome: OK_RESPONSE }, () => {
    isFinished = true;
  });
  await nextTick();
  assert.equal(reportCount, 2);
  clock.pass(REPORT_RETRY_MS);
  await nextTick();
  assert.deepEqual([reportCount, isFinished], [3, false]);
  entry.isFinished = true;
  entry.notifyFinished?.();
  await reporter.idle();
  assert.deepEqual([reportCount, isFinished], [3, true]);
});
