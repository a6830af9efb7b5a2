import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HOUR_MS } from '../../src/lib/base/time-units.ts';
import type { CallbackRequest } from '../../src/node/rpc/callback-request.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { createTestServer } from '../api/http/test-server.ts';
import { healFaults, waitFor, waitUntil } from './healing.ts';
import { whyNotServing } from './nodes/node-liveness.ts';
import { clusterShapeOf } from './nodes/node-shape.ts';
import { NodeWorld } from './nodes/node-world.ts';
import { buildCreateTask } from './nodes/random-actor.ts';
import { flushPromises } from './nodes/simulate-nodes.ts';

const STEPS = ['dump', 'upload', 'prune'];
const RESTART_MS = 2_000;
/** A claim of a killed node expires within this time, twice. */
const SETTLE_MS = 60_000;
const SEEDS = Array.from({ length: 100 }, (_, seed) => seed)
  .filter((seed) => clusterShapeOf(seed).nodes === 3 && clusterShapeOf(seed).voters === 3)
  .slice(0, 3);

const stepOf = ({ url }: CallbackRequest): string => new URL(url).pathname.slice(1);

async function run(world: NodeWorld, steps: Generator<void, void>): Promise<void> {
  for (const _ of steps) {
    world.step();
    await flushPromises();
    if (world.violation !== null) throw world.violation;
  }
}

/** Backfills the chain through the leader's HTTP API, and returns the response. */
async function backfillChain(world: NodeWorld, hours: number, again: boolean): Promise<unknown> {
  const process = world.leader?.process;
  assert.ok(process);
  const server = createTestServer({ node: process.node, clock: process.clock });
  await server.inject('GET', '/livez');
  let done: unknown;
  const json = { chain: true, from: `${hours}h`, again };
  void server.inject('POST', '/v1/tasks/key:dump/backfill', { json }).then((response) => (done = response.json));
  await run(
    world,
    waitUntil(world, 5_000, () => (done === undefined ? 'no response' : null), 'does not respond'),
  );
  return done;
}

/** Starts three nodes and creates the chain. */
async function startChain(seed: number, schedule: string): Promise<NodeWorld> {
  const world = new NodeWorld({ seed, file: null });
  world.target.isHealthy = true;
  healFaults(world);
  await run(
    world,
    waitUntil(world, SETTLE_MS, () => whyNotServing(world), 'does not serve'),
  );
  for (const [at, key] of STEPS.entries()) {
    const { draft } = buildCreateTask(key, at === 0 ? schedule : '@after', {
      callback: { url: `http://target-0.test/${key}`, method: 'POST', headers: {}, body: '0' },
      ...(at > 0 && { after: STEPS.slice(at - 1, at) }),
    });
    void world.leader?.process?.node.submit({ type: 'PutTask', draft: { ...draft, key }, version: null }, { by: key });
    await run(world, waitFor(world, 500));
  }
  return world;
}

/** Repeats a chain that has succeeded, and kills the leader at the first request or success of each of two steps. */
async function repeatChain(seed: number, hours: number, killsAt: 'request' | 'success') {
  const world = await startChain(seed, '30 * * * *');
  const allRuns = { done: hours * STEPS.length };
  assert.partialDeepStrictEqual(await backfillChain(world, hours, false), allRuns);
  await run(world, waitFor(world, 2_000));
  const received: CallbackRequest[] = [];
  const succeeded: string[] = [];
  const early: string[] = [];
  const killed = new Set<string>();
  let lostAttempts = 0;
  function killLeader(step: string): void {
    const { leader } = world;
    if (leader === null || killed.has(step) || step === 'prune') return;
    killed.add(step);
    world.queue.after(0, () => world.stop(leader));
    world.queue.after(RESTART_MS, () => world.start(leader));
  }
  world.onArrived = (request) => {
    received.push(request);
    const upstream = STEPS[STEPS.indexOf(stepOf(request)) - 1];
    if (upstream !== undefined && !succeeded.includes(`${upstream} ${request.scheduledAtMs}`)) early.push(request.key);
    if (killsAt === 'request') killLeader(stepOf(request));
  };
  world.onCommitted = (event) => {
    if (event.type === 'AttemptLost') lostAttempts += 1;
    if (event.type !== 'ExecutionSucceeded') return;
    const step = world.committed.task(event.taskId)?.definition.key ?? '';
    succeeded.push(`${step} ${world.committed.execution(event.taskId, event.run)?.scheduledAtMs}`);
    if (killsAt === 'success') killLeader(step);
  };
  const lastMs = world.nowMs - (world.nowMs % HOUR_MS) - HOUR_MS / 2;
  assert.partialDeepStrictEqual(await backfillChain(world, hours, true), allRuns);
  await run(world, waitFor(world, SETTLE_MS));

  assert.deepEqual([...killed], ['dump', 'upload']);
  assert.ok(world.counts.elections >= 3);
  const expected = STEPS.flatMap((step) =>
    Array.from({ length: hours }, (_, at) => `${step} ${lastMs - at * HOUR_MS}`),
  );
  assert.deepEqual(succeeded.toSorted(), expected.toSorted());
  assert.deepEqual(early, [], 'no step overtakes the repetition of its upstream step');
  return { received, lostAttempts };
}

for (const seed of SEEDS) {
  test(`U14: with the leader killed after two steps of a repetition, each step is sent once, seed ${seed}`, async () => {
    const { received } = await repeatChain(seed, 1, 'success');
    assert.deepEqual(received.map(stepOf), STEPS);
  });

  test(`U14: with the leader killed during two requests of a repetition, a duplicate keeps its id, seed ${seed}`, async () => {
    const { received, lostAttempts } = await repeatChain(seed, 3, 'request');
    const ids = new Set(received.map(({ executionId }) => executionId));
    assert.equal(ids.size, 3 * STEPS.length);
    assert.ok(received.length - ids.size <= lostAttempts, 'only an attempt that was lost with its node is sent again');
  });
}

test('a repetition of a chain is refused while a run that was claimed before its due time is in flight', async () => {
  const world = await startChain(SEEDS[0] ?? 0, '10 * * * * *');
  world.target.responseKindOf = () => 'never';
  const received: CallbackRequest[] = [];
  world.onArrived = (request) => received.push(request);
  await run(
    world,
    waitUntil(world, SETTLE_MS, () => (received.length === 0 ? 'no request' : null), 'sends nothing'),
  );
  await run(world, waitFor(world, 100));
  assert.equal(world.committed.execution(received[0]?.taskId as TaskId, 1)?.state, 'held');
  assert.partialDeepStrictEqual(await backfillChain(world, 1, true), { code: 'chain_busy' });
});
