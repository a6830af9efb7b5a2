import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CircuitBreaker } from '../../../../src/node/scheduler/breaker/circuit-breaker.ts';
import { admit } from '../../../../src/node/scheduler/claims/admission.ts';
import { CATCH_UP_CLAIMS_MAX } from '../../../../src/node/scheduler/limits.ts';
import { toUncheckedKey } from '../../../../src/node/scheduler/queues/queue-key.ts';
import { schedulePlanner } from '../../../../src/node/scheduler/schedule-planner.ts';
import { Scenario } from '../../../tasks/scenario.ts';
import { createPools, key } from '../limiters/pool-fixture.ts';

const N1 = { nodeId: 'n1', incarnation: 1 };
const HTTP = key('http://a', { limit: 'one' });
const WORKER = key('xcron://shop', { jobType: 'mail' });

/** Admits the first due time of a task, `lateMs` after it, on a leader that has been up all along. */
function setUp(slotKey = key('http://a'), draft = {}) {
  const { task } = new Scenario().create({ overlap: 'allow', ...draft });
  const pools = createPools({ limits: { one: { concurrency: 1 } } });
  const position = { dueAtMs: task.nextAtMs, taskId: task.taskId, run: null };
  const facts = { position, task, key: toUncheckedKey(slotKey), app: slotKey.app, hold: null, breaker: null };
  const decide = ({ due = {}, view = {}, lateMs = 0 } = {}) =>
    admit(
      {
        ...facts,
        execution: undefined,
        isOnSchedule: false,
        isTrial: false,
        resumedAtMs: 0,
        restoredAtMs: undefined,
        ...due,
      },
      {
        ...pools,
        queues: { hasDue: () => false, hasWaitingRuns: () => false },
        workers: { isPolling: () => true },
        running: { findBlockingHandler: () => undefined },
        uptime: { graceSinceMs: 0, lastUpAtMs: 0, presentSinceMs: 0 },
        hasReportKey: () => true,
        slotKeyOf: () => slotKey,
        ...view,
      },
      {
        nowMs: task.nextAtMs + lateMs,
        schedulingSinceMs: 0,
        waitedSinceMs: 0,
        aheadMs: 0,
        planner: schedulePlanner,
        sender: N1,
      },
    );
  const occupy = (taskId = '1') => pools.limiter.acquire(slotKey, N1, { taskId, run: 1, dueAtMs: 0 });
  return { task, decide, occupy, limiter: pools.limiter };
}

test('a run is claimed for as many due times as its slots allow, and admission takes none of them', () => {
  assert.equal(setUp().decide().count, CATCH_UP_CLAIMS_MAX);
  const { decide, limiter } = setUp(HTTP);
  assert.deepEqual([decide(), limiter.list()], [{ kind: 'claim', key: HTTP, count: 1 }, []]);
});

test('Q13: a schedule that catches up is claimed for no more due times than its group has room for', () => {
  const { decide } = setUp(WORKER, { misfire: 'all', groupConcurrency: 3 });
  const decideWith = (free: number) =>
    decide({ view: { queues: { hasWaitingRuns: () => false, groups: { free: () => free } } } });
  assert.deepEqual([decideWith(2).count, decideWith(1).count, decideWith(0).kind], [2, 1, 'park']);
});

test('a run without a slot waits in the queue of its slot', () => {
  const { decide, occupy } = setUp(HTTP);
  occupy();
  assert.deepEqual(decide(), { kind: 'wait', key: HTTP, cause: 'no_slot' });
});

test('Q5: a replacing run does not wait for the slot of the run that it replaces', () => {
  const { task, decide, occupy } = setUp(HTTP, { overlap: 'replace' });
  occupy(task.taskId);
  assert.equal(decide().kind, 'claim');
});

test('Q9: a job goes behind those that wait, unless it has had its turn', () => {
  const { decide } = setUp(WORKER);
  const view = { queues: { hasWaitingRuns: () => true } };
  assert.deepEqual(decide({ view }), { kind: 'wait', key: WORKER, cause: 'order' });
  assert.equal(decide({ view, due: { key: WORKER } }).kind, 'claim');
});

test('Q11: a job waits for a handler that has outlasted its attempt', () => {
  const admission = setUp(WORKER).decide({ view: { running: { findBlockingHandler: () => ({}) } } });
  assert.deepEqual(admission, { kind: 'wait', key: toUncheckedKey(WORKER), cause: 'handler' });
});

test('only a run with a lease or a report needs the report key', () => {
  const view = { hasReportKey: () => false };
  const kinds = [setUp(), setUp(WORKER), setUp(HTTP, { completion: 'report' })].map((one) => one.decide({ view }).kind);
  assert.deepEqual(kinds, ['claim', 'needs-report-key', 'needs-report-key']);
});

test('a pause holds a job although it has a slot', () => {
  const hold = { reason: 'paused', sinceMs: 0 };
  const { kind, gateOwner } = setUp(WORKER).decide({ due: { hold } });
  assert.deepEqual([kind, gateOwner], ['wait-at-gate', hold]);
});

test('an open circuit breaker stops a run, unless it is a trial or comes from the breaker’s gate', () => {
  const { task, decide } = setUp(HTTP);
  const breaker = new CircuitBreaker('http://a', { type: 'origin', hasTrials: () => true }, () => {});
  breaker.open('connect_refused', task.nextAtMs, task.nextAtMs);
  const outcomes = [{}, { isTrial: true }, { key: { ...HTTP, gate: breaker.gate } }].map((due) => {
    const { kind, passesGate = false } = decide({ due: { breaker, ...due } });
    return [kind, passesGate];
  });
  assert.deepEqual(outcomes, [
    ['wait-at-gate', false],
    ['claim', false],
    ['claim', true],
  ]);
});

test('I17: a run that is past its start deadline ends, whether or not it has a slot', () => {
  const { decide, occupy } = setUp(HTTP, { schedule: '@daily', startWithinMs: 60_000 });
  assert.deepEqual([decide({ lateMs: 59_000 }).kind, decide({ lateMs: 61_000 }).kind], ['claim', 'decide']);
  occupy();
  assert.ok(decide({ lateMs: 61_000 }).decision.events.some(({ type }) => type === 'ExecutionFailed'));
});
