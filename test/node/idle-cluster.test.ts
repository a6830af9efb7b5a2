import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ELECTION_TIMEOUT_MIN_MS, RAFT_HEARTBEAT_INTERVAL_MS } from '../../src/node/replication/limits.ts';
import { Replica } from '../../src/node/replication/replica.ts';
import { SenderPool } from '../../src/node/scheduler/senders/sender-pool.ts';
import { IDLE_AFTER_HEARTBEATS, IDLE_HEARTBEAT_FACTOR } from '../../src/raft/limits.ts';
import { startSteppedCluster } from '../harness/stepped-cluster.ts';

const IDLE_MS = 3_000;

test('an idle cluster only exchanges heartbeats: it writes no log entries and does not select nodes to send runs', async (t) => {
  const { cluster, pass, waitUntilAllReady, timersFired, stop } = startSteppedCluster();
  await waitUntilAllReady();
  // Lets the nodes finish their startup work, until the leader is idle.
  await pass(1_000 + IDLE_AFTER_HEARTBEATS * RAFT_HEARTBEAT_INTERVAL_MS);
  const before = cluster.nodes().map(({ node }) => node.metrics());
  const firedBefore = timersFired();
  const senderSelections = t.mock.getter(SenderPool.prototype, 'eligible');
  const readBarriers = t.mock.method(Replica.prototype, 'readBarrier');
  await pass(IDLE_MS);
  const heartbeats = IDLE_MS / (IDLE_HEARTBEAT_FACTOR * RAFT_HEARTBEAT_INTERVAL_MS);
  // The leader ticks once per heartbeat. A follower ticks only when it might have to campaign.
  const ticksOf = (nodeId: string): number =>
    nodeId === cluster.leader()?.nodeId ? heartbeats : IDLE_MS / ELECTION_TIMEOUT_MIN_MS;
  for (const [at, { nodeId, node }] of cluster.nodes().entries()) {
    const earlier = before[at];
    const current = node.metrics();
    assert.ok(earlier !== undefined);
    assert.equal(current.fsyncs, earlier.fsyncs, `${nodeId} wrote to its log`);
    assert.equal(current.proposals, earlier.proposals, `${nodeId} decided something`);
    // One turn per tick, plus one per heartbeat on followers, because the heartbeat response waits for the next tick.
    // The remainder is for periodic jobs that run at most once a second.
    const turns = current.turns - earlier.turns;
    const heartbeatsReceived = nodeId === cluster.leader()?.nodeId ? 0 : heartbeats;
    const turnsMax = ticksOf(nodeId) + heartbeatsReceived + (4 * IDLE_MS) / 1_000;
    assert.ok(turns <= turnsMax, `${nodeId} took ${turns} turns, of at most ${turnsMax}`);
  }
  assert.equal(senderSelections.mock.callCount(), 0, 'a sender was selected although nothing is due');
  assert.equal(readBarriers.mock.callCount(), 0, 'a node issued a read barrier');
  // The ticks, plus periodic jobs that run at most once a second.
  const fired = timersFired() - firedBefore;
  const ticks = cluster.nodes().reduce((sum, { nodeId }) => sum + ticksOf(nodeId), 0);
  const firedMax = ticks + (3 * 4 * IDLE_MS) / 1_000;
  assert.ok(fired <= firedMax, `${fired} timers fired, of at most ${firedMax}`);
  assert.deepEqual(cluster.failures, []);
  await stop();
});
