import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_RETRY_POLICY } from '../../../src/tasks/limits.ts';
import type { RetryPolicy, TaskId } from '../../../src/tasks/task.ts';
import { by, createShiftableClock, createTaskOn, withNode } from '../../harness/running-node.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import {
  LONG_TICK_MS,
  SchedulerSimulator,
  type SimulatedResponse,
  taskCalling,
} from '../../support/scheduler-simulator.ts';
import { START_MS } from '../../tasks/scenario.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;

/** Creates one-shot tasks that are due after a second, for a target that fails until `recoveredAtMs`. */
function createOutage(
  failure: SimulatedResponse,
  recoveredAtMs: number,
  count: number,
  retry: RetryPolicy = DEFAULT_RETRY_POLICY,
) {
  const respond = ({ atMs }: { readonly atMs: number }) => (atMs < recoveredAtMs ? failure : 200);
  const world = new SchedulerSimulator({ respond, tickMs: LONG_TICK_MS, jitterMin: 0.5 });
  const draft = {
    schedule: new Date(START_MS + SECOND_MS).toISOString(),
    callback: taskCalling('http://app.test/x').callback,
  };
  const taskIds = Array.from({ length: count }, () => world.create({ ...draft, retry }));
  const succeeded = () => taskIds.filter((taskId) => world.state.execution(taskId, 1)?.state === 'succeeded').length;
  return { world, taskIds, succeeded, retryTargets: () => world.leaderNode?.scheduler.retryTargets(() => true) };
}

for (const failure of [502, 504, 'hangs', 'refused'] as const)
  test(`the target retry command sends waiting retries immediately, with slow start (${failure})`, () => {
    const { world, succeeded, retryTargets } = createOutage(failure, 3 * HOUR_MS, 50);
    world.advance(3 * HOUR_MS);
    const before = world.sent.length;
    assert.equal(retryTargets()?.length, 1);
    world.advance(50);
    const first = world.sent.length - before;
    assert.ok(first > 0 && first <= 11, `${first} requests start before the first response`);
    world.advance(SECOND_MS);
    const inFlight = world.sent.filter(({ response }) => response === null).length;
    assert.equal(succeeded() + inFlight, 50);
  });

for (const failure of [502, 504, 500] as const)
  for (const attempts of [5, DEFAULT_RETRY_POLICY.attempts])
    test(`the target retry command never shortens an explicit backoff (${failure}, ${attempts} attempts)`, () => {
      const backoffMs = 10 * MINUTE_MS;
      const retry = { attempts, backoffMs, backoffMaxMs: backoffMs };
      const { world, succeeded, retryTargets } = createOutage(failure, 12 * MINUTE_MS, 20, retry);
      for (let atMs = 0; atMs < 25 * MINUTE_MS; atMs += 20 * SECOND_MS) {
        world.advance(20 * SECOND_MS);
        retryTargets();
      }
      assert.equal(succeeded(), 20);
      // In this fixture, jitter shortens a backoff by at most half.
      for (const requests of Map.groupBy(world.sent, ({ taskId }) => taskId).values())
        for (const [at, { atMs }] of requests.entries()) {
          const delayMs = atMs - (requests[at - 1]?.endedAtMs ?? Number.NEGATIVE_INFINITY);
          assert.ok(delayMs >= backoffMs / 2, `a retry follows after ${delayMs} ms`);
        }
    });

test('the target retry command sends a delayed retry as soon as its explicit backoff has passed', () => {
  const retry = { ...DEFAULT_RETRY_POLICY, backoffMs: MINUTE_MS, backoffMaxMs: MINUTE_MS };
  const { world, succeeded, retryTargets } = createOutage(504, 3 * HOUR_MS, 1, retry);
  while (world.sent.length < 10) world.advance(SECOND_MS);
  world.advance(SECOND_MS);
  retryTargets();
  world.advance(2 * MINUTE_MS);
  const [before, woken] = world.sent.slice(9);
  const delayMs = (woken?.atMs ?? 0) - (before?.endedAtMs ?? 0);
  assert.ok(Math.abs(delayMs - MINUTE_MS) < 50, `the retry follows after ${delayMs} ms`);
  assert.equal(succeeded(), 0);
});

test('the target retry command does not send a retry before the time in Retry-After', () => {
  for (const status of [429, 503]) {
    const { world, retryTargets } = createOutage({ status, retryAfterMs: 5 * MINUTE_MS }, MINUTE_MS, 1);
    world.advance(2 * MINUTE_MS);
    retryTargets();
    world.advance(2 * MINUTE_MS);
    assert.equal(world.sent.length, 1);
  }
});

for (const failure of [502, 'refused'] as const)
  test(`a manual retry sends only that waiting run, immediately (${failure})`, () => {
    const { world, taskIds } = createOutage(failure, 3 * HOUR_MS, 5);
    world.advance(HOUR_MS);
    const taskId = taskIds[3] as TaskId;
    const before = world.sent.length;
    assert.ok(world.change({ type: 'RetryWaiting', taskId, version: null }));
    world.advance(50);
    assert.deepEqual(
      world.sent.slice(before).map((request) => request.taskId),
      [taskId],
    );
  });

test('a running node sends a waiting run as soon as a client retries it', async (t) => {
  const clock = createShiftableClock();
  const sink = await openSink(() => ({ status: 502, delayMs: 0 }));
  t.after(() => sink.close());
  await withNode(async (node) => {
    const callback = { url: `${sink.url}/app`, method: 'POST', headers: {}, body: null } as const;
    const createDueTask = () => createTaskOn(node, { schedule: String(Math.floor(clock.nowMs() / 1_000)), callback });
    const taskIds = [];
    for (let at = 0; at < 12; at += 1) taskIds.push(await createDueTask());
    await until(
      async () => {
        const result = await node.view('targets');
        return result.ok && result.value.targets.length > 0;
      },
      () => `${sink.received.length} attempts`,
    );
    // After this time, the retries are minutes apart.
    clock.pass(3_600_000);
    const attemptCount = sink.received.length;
    await until(
      () => sink.received.length > attemptCount,
      () => 'the target is not tried',
    );
    for (const taskId of [taskIds[3] as TaskId, await createDueTask()]) {
      let before = 0;
      // The command is rejected while the run is in flight, so it is repeated.
      await until(
        async () => {
          before = sink.received.length;
          return (await node.submit({ type: 'RetryWaiting', taskId, version: null }, by)).outcome === 'committed';
        },
        () => `run of ${taskId} does not wait`,
      );
      await until(
        () => sink.received.slice(before).some((one) => one.taskId === taskId),
        () => `run of ${taskId} still waits`,
        15_000,
      );
    }
  }, clock);
});
