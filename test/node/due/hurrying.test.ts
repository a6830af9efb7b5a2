import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_RETRY } from '../../../src/tasks/limits.ts';
import type { RetryPolicy, TaskId } from '../../../src/tasks/task.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { until } from '../../whole/serving.ts';
import { openSink } from '../../whole/sink.ts';
import { by, create, shiftedClock, withNode } from '../running-node.ts';
import { type Answer, called, LONG_TICK_MS, TargetWorld } from './target-world.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;

/** One-shots that are due after a second, at a target that fails until `backAtMs`. */
function createOutage(how: Answer, backAtMs: number, count: number, retry: RetryPolicy = DEFAULT_RETRY) {
  const answer = ({ atMs }: { readonly atMs: number }) => (atMs < backAtMs ? how : 200);
  const world = new TargetWorld({ answer, tickMs: LONG_TICK_MS, jitterMin: 0.5 });
  const draft = {
    schedule: new Date(START_MS + SECOND_MS).toISOString(),
    callback: called('http://app.test/x').callback,
  };
  const taskIds = Array.from({ length: count }, () => world.create({ ...draft, retry }));
  const succeeded = () => taskIds.filter((taskId) => world.state.execution(taskId, 1)?.state === 'succeeded').length;
  return { world, taskIds, succeeded, retryTargets: () => world.leading?.scheduler.retryTargets(() => true) };
}

for (const how of [502, 504, 'hangs', 'refused'] as const)
  test(`target retry sends the waiting retries at once, with slow start (${how})`, () => {
    const { world, succeeded, retryTargets } = createOutage(how, 3 * HOUR_MS, 50);
    world.pass(3 * HOUR_MS);
    const before = world.sent.length;
    assert.equal(retryTargets()?.length, 1);
    world.pass(50);
    const first = world.sent.length - before;
    assert.ok(first > 0 && first <= 11, `${first} requests start before the first response`);
    world.pass(SECOND_MS);
    const inFlight = world.sent.filter(({ answer }) => answer === null).length;
    assert.equal(succeeded() + inFlight, 50);
  });

for (const how of [502, 504, 500] as const)
  for (const attempts of [5, DEFAULT_RETRY.attempts])
    test(`target retry never cuts an explicit backoff short (${how}, ${attempts} attempts)`, () => {
      const backoffMs = 10 * MINUTE_MS;
      const retry = { attempts, backoffMs, backoffMaxMs: backoffMs };
      const { world, succeeded, retryTargets } = createOutage(how, 12 * MINUTE_MS, 20, retry);
      for (let atMs = 0; atMs < 25 * MINUTE_MS; atMs += 20 * SECOND_MS) {
        world.pass(20 * SECOND_MS);
        retryTargets();
      }
      assert.equal(succeeded(), 20);
      // The jitter of this world is at least a half.
      for (const requests of Map.groupBy(world.sent, ({ taskId }) => taskId).values())
        for (const [at, { atMs }] of requests.entries()) {
          const delayMs = atMs - (requests[at - 1]?.endedAtMs ?? Number.NEGATIVE_INFINITY);
          assert.ok(delayMs >= backoffMs / 2, `a retry follows after ${delayMs} ms`);
        }
    });

test('target retry sends a paced retry as soon as its explicit backoff has passed', () => {
  const retry = { ...DEFAULT_RETRY, backoffMs: MINUTE_MS, backoffMaxMs: MINUTE_MS };
  const { world, succeeded, retryTargets } = createOutage(504, 3 * HOUR_MS, 1, retry);
  while (world.sent.length < 10) world.pass(SECOND_MS);
  world.pass(SECOND_MS);
  retryTargets();
  world.pass(2 * MINUTE_MS);
  const [before, woken] = world.sent.slice(9);
  const delayMs = (woken?.atMs ?? 0) - (before?.endedAtMs ?? 0);
  assert.ok(Math.abs(delayMs - MINUTE_MS) < 50, `the retry follows after ${delayMs} ms`);
  assert.equal(succeeded(), 0);
});

test('target retry does not send a retry before the time in Retry-After', () => {
  for (const status of [429, 503]) {
    const { world, retryTargets } = createOutage({ status, retryAfterMs: 5 * MINUTE_MS }, MINUTE_MS, 1);
    world.pass(2 * MINUTE_MS);
    retryTargets();
    world.pass(2 * MINUTE_MS);
    assert.equal(world.sent.length, 1);
  }
});

for (const how of [502, 'refused'] as const)
  test(`a manual retry sends one waiting run at once (${how})`, () => {
    const { world, taskIds } = createOutage(how, 3 * HOUR_MS, 5);
    world.pass(HOUR_MS);
    const [taskId, before] = [taskIds[3] as TaskId, world.sent.length];
    assert.ok(world.change({ type: 'RetryWaiting', taskId, version: null }));
    world.pass(50);
    assert.deepEqual(
      world.sent.slice(before).map((request) => request.taskId),
      [taskId],
    );
  });

test('a node sends a waiting run as soon as its owner retries it', async (t) => {
  const clock = shiftedClock();
  const sink = await openSink(() => ({ status: 502, delayMs: 0 }));
  t.after(() => sink.close());
  await withNode(async (node) => {
    const callback = { url: `${sink.url}/app`, method: 'POST', headers: {}, body: null } as const;
    const due = () => create(node, { schedule: String(Math.floor(clock.nowMs() / 1_000)), callback });
    const taskIds = [];
    for (let at = 0; at < 12; at += 1) taskIds.push(await due());
    await until(
      async () => {
        const seen = await node.targets();
        return seen.ok && seen.value.targets.length > 0;
      },
      () => `${sink.received.length} attempts`,
    );
    // After this time, the retries are minutes apart.
    clock.pass(3_600_000);
    const tried = sink.received.length;
    await until(
      () => sink.received.length > tried,
      () => 'the target is not tried',
    );
    for (const taskId of [taskIds[3] as TaskId, await due()]) {
      let before = 0;
      // A run that is in flight does not wait.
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
