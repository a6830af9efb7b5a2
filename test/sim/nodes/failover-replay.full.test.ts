import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ApiRequest } from '../../../src/api/http/route.ts';
import { clusterTraceRoute } from '../../../src/api/http/routes/monitoring/trace.ts';
import type { ApiResult, QueryParams } from '../../../src/ui/api/client.ts';
import { fetchHistoricalTrace, type HistoricalTrace } from '../../../src/ui/debugger/historical-trace.ts';
import { describeNodeRole } from '../../../src/ui/debugger/narration/node-labels.ts';
import { findLateStartMs, parseReplayLink, replayUrl } from '../../../src/ui/debugger/replay-link.ts';
import { narrateReplay, type ReplayNarration } from '../../../src/ui/debugger/replay-narration.ts';
import { draft } from '../../tasks/scenario.ts';
import type { NodeHost } from './node-process.ts';
import { clusterShapeOf } from './node-shape.ts';
import { NodeWorld } from './node-world.ts';
import { flushPromises } from './simulate-nodes.ts';

/** Tests the replay of a failover on simulated production nodes, from their history through the route to the narration. */

const SEEDS = Array.from({ length: 100 }, (_, at) => at + 1)
  .filter((seed) => clusterShapeOf(seed).nodes === 3 && clusterShapeOf(seed).voters === 3)
  .slice(0, 6);

async function runUntil(world: NodeWorld, isDone: () => boolean): Promise<void> {
  const deadlineMs = world.nowMs + 3_600_000;
  for (await flushPromises(); !isDone(); await flushPromises()) {
    assert.ok(world.nowMs < deadlineMs, 'the simulation reaches the expected state');
    world.step();
  }
}

function runFor(world: NodeWorld, durationMs: number): Promise<void> {
  const untilMs = world.nowMs + durationMs;
  return runUntil(world, () => world.nowMs >= untilMs);
}

async function runUntilSettled<T>(world: NodeWorld, promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const onSettled = (): void => {
    isSettled = true;
  };
  promise.then(onSettled, onSettled);
  await runUntil(world, () => isSettled);
  return promise;
}

const nodeOf = ({ process }: NodeHost) => process?.node ?? assert.fail('the node is running');

/** Starts three nodes with tasks that run every second, and runs them for longer than a replay looks back. */
async function startCluster(seed: number, tasks: number) {
  const world = new NodeWorld({ seed, file: null });
  world.target.isHealthy = true;
  world.startAll();
  await runUntil(world, () => world.leader !== null && world.hosts.every((host) => nodeOf(host).health().ready));
  const leader = world.leader ?? assert.fail();
  for (let count = 0; count < tasks; count += 1) {
    const command = { type: 'CreateTask', draft: draft({ schedule: '@every 1s' }), idempotency: null } as const;
    const { outcome } = await runUntilSettled(world, nodeOf(leader).submit(command, { by: `test-${count}` }));
    assert.equal(outcome, 'committed');
  }
  await runFor(world, 12_000);
  return { world, leader };
}

/** Loads the replay of a point in time or a period from one node, as the page does. */
async function loadReplay(
  world: NodeWorld,
  viewer: NodeHost,
  fromMs: number,
  toMs = fromMs,
): Promise<HistoricalTrace & ReplayNarration> {
  async function get<T>(_path: string, params: QueryParams = {}): Promise<ApiResult<T>> {
    const query = Object.fromEntries(Object.entries(params).map(([name, value]) => [name, String(value)]));
    const request: ApiRequest = { params: {}, query, headers: {}, json: null };
    const context = { node: nodeOf(viewer) } as unknown as Parameters<typeof clusterTraceRoute.handle>[1];
    const response = await clusterTraceRoute.handle(request, context);
    assert.ok('body' in response && typeof response.body === 'string');
    return { ok: true, value: JSON.parse(response.body) } as ApiResult<T>;
  }
  const link = parseReplayLink(new URL(replayUrl(fromMs, toMs), 'http://node/').hash) ?? assert.fail();
  const past = await runUntilSettled(world, fetchHistoricalTrace({ get }, link, false));
  assert.ok('lines' in past);
  return { ...past, ...narrateReplay(past.header.nodes, past.lines, past.coverage, past.fromMs) };
}

async function killLeader(world: NodeWorld, leader: NodeHost) {
  world.stop(leader);
  await runUntil(world, () => world.leader !== null);
  const electedMs = world.nowMs;
  await runFor(world, 6_000);
  const next = world.leader ?? assert.fail();
  const voter = world.hosts.find((host) => host !== leader && host !== next) ?? assert.fail();
  return { next, voter, electedMs };
}

/** Everything that the replay shows. Line indexes are excluded, because they count the other steps too. */
const toShown = ({ moments, arrows }: ReplayNarration) => ({
  moments: moments.map(({ line: _line, ...moment }) => moment),
  arrows,
});

for (const seed of SEEDS)
  test(`the replay of a killed leader shows the whole election and no loss, from either node (seed ${seed})`, async () => {
    const { world, leader } = await startCluster(seed, 5);
    const { next, voter, electedMs } = await killLeader(world, leader);
    const replay = await loadReplay(world, next, electedMs);
    const sentences = replay.moments.map(({ sentence }) => sentence);
    const text = sentences.join('\n');
    assert.equal(sentences[0], `At this time, ${leader.nodeId} is the leader.`);
    for (const expected of [
      `detects that ${leader.nodeId} has exited or lost its connection`,
      `${voter.nodeId} would vote for ${next.nodeId}.`,
      `${voter.nodeId} votes for ${next.nodeId}.`,
      `${next.nodeId} has a majority of the votes with the vote of ${voter.nodeId}.`,
      `${voter.nodeId} follows ${next.nodeId}.`,
    ])
      assert.ok(text.includes(expected), `${expected} in\n${text}`);
    assert.equal(sentences.at(-1), `At the end, ${next.nodeId} is the leader.`);
    assert.deepEqual(
      Object.fromEntries(replay.moments.at(-1)?.nodes.map((one) => [one.node, describeNodeRole(one)]) ?? []),
      {
        [leader.nodeId]: 'is unreachable',
        [next.nodeId]: 'is the leader',
        [voter.nodeId]: `follows ${next.nodeId}`,
      },
    );
    assert.ok(replay.arrows.some(({ to, category }) => to === voter.nodeId && category === 'task'));
    for (const { to, isLost, hasNoData = false, arrivedAt } of replay.arrows) {
      const isToDeadNode = to === leader.nodeId;
      assert.deepEqual([isLost, hasNoData, arrivedAt === null], [false, isToDeadNode, isToDeadNode], to);
    }
    assert.ok(replay.skipped > 0, 'the other steps exceed the size limit');
    assert.deepEqual(toShown(await loadReplay(world, voter, electedMs)), toShown(replay));
  });

test('the replay of a killed leader is the same after all other steps have expired', async () => {
  const { world, leader } = await startCluster(SEEDS[0] ?? 0, 1);
  const { next, electedMs } = await killLeader(world, leader);
  const fresh = await loadReplay(world, next, electedMs);
  const hasOtherSteps = ({ lines }: HistoricalTrace): boolean =>
    lines.some((line) => line.what === 'step' && line.election !== true);
  assert.ok(hasOtherSteps(fresh));
  let later = fresh;
  for (let minutes = 0; hasOtherSteps(later); minutes += 1) {
    assert.ok(minutes < 30, 'the other steps expire');
    await runFor(world, 60_000);
    later = await loadReplay(world, next, electedMs);
  }
  assert.deepEqual(toShown(later), toShown(fresh));
});

test('the replay of an outage of ten minutes shows both the loss of the leader and the election', async () => {
  const { world, leader } = await startCluster(SEEDS[0] ?? 0, 1);
  const cutMs = world.nowMs;
  for (const from of world.hosts)
    for (const to of world.hosts) if (from !== to) world.network.block(from.number, to.number);
  await runFor(world, 600_000);
  world.network.heal();
  await runUntil(world, () => world.leader !== null);
  const electedMs = world.nowMs;
  await runFor(world, 6_000);
  const { moments, lines, fromMs } = await loadReplay(world, leader, cutMs, electedMs);
  const text = moments.map(({ sentence }) => sentence).join('\n');
  assert.ok(text.startsWith(`At this time, ${leader.nodeId} is the leader.`), text);
  assert.match(text, /has lost contact with the majority.*It is now the leader.*At the end/s);
  assert.equal(findLateStartMs(lines, fromMs), null);
});

test('the replay draws the pre-votes that a cut link dropped as lost, but not those that a stalled node has yet to read', async () => {
  for (const isStalled of [false, true]) {
    const { world, leader } = await startCluster(SEEDS[0] ?? 0, 0);
    const [sender, receiver] = world.hosts.filter((host) => host !== leader);
    assert.ok(sender !== undefined && receiver !== undefined);
    const cutMs = world.nowMs;
    world.network.block(leader.number, sender.number);
    if (isStalled) receiver.pause();
    else world.network.block(sender.number, receiver.number);
    await runFor(world, 7_000);
    receiver.resume();
    world.network.heal();
    await runFor(world, 3_000);
    const { arrows } = await loadReplay(world, sender, cutMs);
    const [preVote] = arrows.filter(({ from, to }) => from === sender.nodeId && to === receiver.nodeId);
    assert.deepEqual([preVote?.isLost, preVote?.hasNoData], [!isStalled, isStalled]);
  }
});
