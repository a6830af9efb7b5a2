import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Senders } from '../../src/node/due/senders.ts';
import { ELECTION_TIMEOUT_MIN_MS, HEARTBEAT_MS } from '../../src/node/limits.ts';
import { Replica } from '../../src/node/log/replica.ts';
import { IDLE_AFTER_HEARTBEATS, IDLE_HEARTBEAT_FACTOR } from '../../src/raft/limits.ts';
import { steppedCluster } from './stepped-cluster.ts';

const RESTED_MS = 3_000;

test('nodes with nothing to do tick, and hear of their leader; they write nothing and choose nobody', async (t) => {
  const { cluster, pass, allReady, timersFired, stop } = steppedCluster();
  await allReady();
  // Lets the nodes finish what follows a start, until the leader is at rest.
  await pass(1_000 + IDLE_AFTER_HEARTBEATS * HEARTBEAT_MS);
  const before = cluster.nodes().map(({ node }) => node.metrics());
  const firedBefore = timersFired();
  const chosen = t.mock.method(Senders.prototype, 'next');
  const asked = t.mock.method(Replica.prototype, 'readBarrier');
  await pass(RESTED_MS);
  const heartbeats = RESTED_MS / (IDLE_HEARTBEAT_FACTOR * HEARTBEAT_MS);
  // The leader gets a tick for each heartbeat. A follower gets one when it might have to campaign.
  const ticksOf = (nodeId: string): number =>
    nodeId === cluster.leader()?.nodeId ? heartbeats : RESTED_MS / ELECTION_TIMEOUT_MIN_MS;
  for (const [at, { nodeId, node }] of cluster.nodes().entries()) {
    const was = before[at];
    const is = node.metrics();
    assert.ok(was !== undefined);
    assert.equal(is.fsyncs, was.fsyncs, `${nodeId} wrote to its log`);
    assert.equal(is.proposals, was.proposals, `${nodeId} decided something`);
    // One turn for each tick, and on followers one for each heartbeat, because its answer waits for the next tick. The
    // rest is for jobs that run once a second or less.
    const turns = is.turns - was.turns;
    const heard = nodeId === cluster.leader()?.nodeId ? 0 : heartbeats;
    const turnsMax = ticksOf(nodeId) + heard + (4 * RESTED_MS) / 1_000;
    assert.ok(turns <= turnsMax, `${nodeId} took ${turns} turns, of at most ${turnsMax}`);
  }
  assert.equal(chosen.mock.callCount(), 0, 'somebody was looked for to be given nothing');
  assert.equal(asked.mock.callCount(), 0, 'somebody asked the leader whether it is there');
  // The ticks, and jobs that run once a second or less.
  const fired = timersFired() - firedBefore;
  const ticks = cluster.nodes().reduce((sum, { nodeId }) => sum + ticksOf(nodeId), 0);
  const firedMax = ticks + (3 * 4 * RESTED_MS) / 1_000;
  assert.ok(fired <= firedMax, `${fired} timers fired, of at most ${firedMax}`);
  assert.deepEqual(cluster.failures, []);
  await stop();
});
