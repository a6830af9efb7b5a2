import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InFlightLimitTracker } from '../../src/cluster/in-flight-limits.ts';
import { PeerStatusTracker } from '../../src/cluster/status.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { PEER_STATUS_INTERVAL_MS } from '../../src/rpc/limits.ts';
import { parseRpcMessage } from '../../src/rpc/messages.ts';
import { until } from '../e2e/node-process.ts';
import { createTestRandom } from '../seeds.ts';
import { by, leaderOf, waitUntilClusterReady } from '../support/cluster-actions.ts';
import { startMemoryCluster } from '../support/memory-cluster.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';
import { draft } from '../tasks/scenario.ts';

const [n1, n2, outsider] = ['n1/i', 'n2/i', 'n9/i'] as [MemberId, MemberId, MemberId];
const configuration = { members: ['n1', 'n2'].map((nodeId) => ({ nodeId, instance: 'i' })) };
const inFlight = { max: 4_096, incarnation: 3 };

test('a member’s advertised in-flight limit applies only to that member, and only until it restarts', () => {
  const core = { self: n1, configuration };
  const limits = new InFlightLimitTracker({ core, identity: { incarnation: 1 }, maxInFlight: 8 } as never);
  assert.deepEqual([limits.get(n1, 1), limits.get(n2, 3)], [8, 512]);
  limits.record(n2, inFlight);
  limits.record(outsider, inFlight);
  assert.deepEqual([limits.get(n2, 3), limits.get(n2, 4), limits.get(outsider, 3)], [4_096, 512, 512]);
});

test('the RPC parser rejects a message with an invalid in-flight limit', () => {
  const message = { kind: 'here', httpUrl: 'http://n2:8000', inFlight };
  assert.deepEqual(parseRpcMessage(message), message);
  for (const invalid of [null, 8, { max: 8 }, { ...inFlight, max: 0 }, { ...inFlight, max: '8' }])
    assert.equal(parseRpcMessage({ ...message, inFlight: invalid }), null, JSON.stringify(invalid));
});

test('a follower reports its in-flight limit to a new leader immediately and then periodically, even if it advertises no URL', () => {
  const core = { self: n2, monotonicMs: 0, leading: null, configuration };
  const leadership = { remoteLeader: n1, term: 1 };
  const urgent: boolean[] = [];
  const peerStatuses = new PeerStatusTracker({
    core: core as never,
    clock: createSteppedClock(0),
    leadership: leadership as never,
    httpUrl: null,
    inFlight,
    send(_to, { note }, isUrgent) {
      // Released versions drop a message without a URL, and ignore a wildcard URL.
      assert.deepEqual(note, { kind: 'here', httpUrl: 'http://0.0.0.0', inFlight });
      urgent.push(isUrgent);
    },
  });
  peerStatuses.afterTurn();
  peerStatuses.afterTurn();
  core.monotonicMs += PEER_STATUS_INTERVAL_MS;
  peerStatuses.afterTurn();
  leadership.term = 2;
  peerStatuses.afterTurn();
  assert.deepEqual(urgent, [true, false, true]);
});

test('the leader applies the followers’ in-flight limits, also after a failover', async (t) => {
  const [maxInFlight, tasks] = [4, 40];
  const options = { random: createTestRandom('limits').next, writesAfterSends: false, maxInFlight };
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], undefined, 0, undefined, undefined, options, () => 50);
  t.after(() => cluster.stop());
  await waitUntilClusterReady(cluster);
  const former = leaderOf(cluster);
  former.kill();
  await until(
    () => cluster.leader() !== undefined && cluster.leader()?.nodeId !== former.nodeId,
    () => 'no new leader',
  );
  const schedule = new Date(Date.now() + 1_000).toISOString();
  const { node } = leaderOf(cluster);
  await Promise.all(
    Array.from({ length: tasks }, () =>
      node.submit({ type: 'CreateTask', draft: draft({ schedule }), idempotency: null }, by),
    ),
  );
  let claimsMax = 0;
  await until(
    () => {
      claimsMax = Math.max(claimsMax, node.metrics().activeClaims);
      return cluster.sent.length === tasks && node.metrics().activeClaims === 0;
    },
    () => `${cluster.sent.length} requests`,
  );
  assert.ok(claimsMax > 0 && claimsMax <= 2 * 2 * maxInFlight, `${claimsMax} claims for two nodes`);
  assert.deepEqual(cluster.failures, []);
});
