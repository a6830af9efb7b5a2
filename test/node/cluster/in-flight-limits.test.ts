import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InFlightLimitTracker } from '../../../src/node/cluster/in-flight-limits.ts';
import { PeerStatusTracker } from '../../../src/node/cluster/status.ts';
import { PEER_STATUS_INTERVAL_MS } from '../../../src/node/rpc/limits.ts';
import { parseRpcMessage } from '../../../src/node/rpc/messages.ts';
import { CLAIMS_PER_SLOT } from '../../../src/node/scheduler/limits.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { by, leaderOf } from '../../harness/cluster-actions.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';
import { draft } from '../../tasks/scenario.ts';

const n1 = 'n1/i' as MemberId;
const n2 = 'n2/i' as MemberId;
const outsider = 'n9/i' as MemberId;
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
    send(_to, { message }, isUrgent) {
      // Released versions drop a message without a URL, and ignore a wildcard URL.
      assert.deepEqual(message, { kind: 'here', httpUrl: 'http://0.0.0.0', inFlight });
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

const MAX_IN_FLIGHT = 4;

test('the leader applies the in-flight limit of a sender node, also after a failover', () =>
  withSteppedCluster(
    async (cluster, time) => {
      leaderOf(cluster).kill();
      await time.until(
        () => cluster.leader() !== undefined,
        () => 'no new leader',
      );
      cluster.setTargetStatus(null);
      const schedule = new Date(time.nowMs() + 300).toISOString();
      for (let index = 0; index < 40; index += 1) {
        const task = draft({ schedule, callback: { ...draft().callback, url: `https://host-${index}.example/` } });
        await leaderOf(cluster).node.submit({ type: 'CreateTask', draft: task, idempotency: null }, by);
      }
      await time.sleep(500);
      const claims = cluster.sent.filter(({ nodeId }) => nodeId === 'w1').length;
      assert.ok(claims > 0 && claims <= CLAIMS_PER_SLOT * MAX_IN_FLIGHT, `${claims} claims`);
    },
    0,
    { senderNodes: ['w1'], maxInFlight: MAX_IN_FLIGHT },
  ));
