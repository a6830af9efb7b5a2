import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildClusterStatus, PeerStatusTracker } from '../../../src/node/cluster/status.ts';
import type { LeadershipTracker } from '../../../src/node/replication/leadership.ts';
import { parseRpcMessage } from '../../../src/node/rpc/messages.ts';
import { NODE_LOST_TIMEOUT_MS } from '../../../src/node/scheduler/limits.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const status = { member: 'n1/a', httpUrl: 'http://10.0.0.1:8000/x', matchIndex: 4, lagMs: 20, alive: true };

test('the RPC parser accepts valid member status messages and rejects malformed ones', () => {
  for (const message of [
    { kind: 'here', httpUrl: 'https://n1.example:8000' },
    { kind: 'seen', members: [] },
    { kind: 'seen', members: [status, { ...status, httpUrl: null, matchIndex: null, lagMs: null, alive: false }] },
  ])
    assert.deepEqual(parseRpcMessage(message), message);
  for (const message of [
    { kind: 'here' },
    { kind: 'here', httpUrl: 'javascript:alert(1)' },
    { kind: 'here', httpUrl: `http://${'x'.repeat(512)}` },
    { kind: 'here', httpUrl: 7 },
    { kind: 'seen' },
    { kind: 'seen', members: 'n1' },
    { kind: 'seen', members: [null] },
    { kind: 'seen', members: [{ ...status, member: 1 }] },
    { kind: 'seen', members: [{ ...status, httpUrl: 'file:///etc/passwd' }] },
    { kind: 'seen', members: [{ ...status, alive: 'yes' }] },
    { kind: 'seen', members: [{ ...status, lagMs: '1' }] },
    { kind: 'seen', members: [{ ...status, featureLevel: '15' }] },
  ])
    assert.equal(parseRpcMessage(message), null, JSON.stringify(message));
});

test('a follower reports a silent leader as not alive, even if its Raft core has not been ticked', () => {
  const clock = createSteppedClock(0);
  const leader = 'n1/a' as MemberId;
  const core = {
    self: 'n2/b',
    monotonicMs: 0,
    leading: null,
    leaderContact: { leader, atMs: 0 },
  } as unknown as RaftCore;
  const leadership = { remoteLeader: leader } as LeadershipTracker;
  const peerStatuses = new PeerStatusTracker({ core, clock, leadership, httpUrl: () => null, send() {} });
  assert.equal(peerStatuses.get(leader).alive, true);
  clock.pass(NODE_LOST_TIMEOUT_MS);
  assert.equal(peerStatuses.get(leader).lagMs, NODE_LOST_TIMEOUT_MS);
  assert.equal(peerStatuses.get(leader).alive, false);
});

test('a leader that advertises no HTTP URL still broadcasts member statuses, and wildcard URLs are not advertised', () => {
  const clock = createSteppedClock(0);
  const members = ['n1/a', 'n2/b'] as MemberId[];
  const configuration = { members: members.map((id) => ({ nodeId: id.slice(0, 2), instance: id.slice(3) })) };
  const peers = new Map([['n2/b', { lastContactAtMs: 0, matchIndex: 4 }]]);
  const core = { self: 'n1/a', monotonicMs: 0, durableIndex: 4, leading: { peers }, configuration };
  const sent: unknown[] = [];
  const peerStatuses = new PeerStatusTracker({
    core: core as unknown as RaftCore,
    clock,
    leadership: { remoteLeader: null } as LeadershipTracker,
    httpUrl: () => null,
    send: (to) => sent.push(to),
  });
  peerStatuses.afterTurn();
  assert.deepEqual(sent, ['n2/b']);
  const [, other = assert.fail()] = members;
  for (const wildcard of ['http://0.0.0.0:8000', 'http://[::]:8000/x']) peerStatuses.recordUrl(other, wildcard);
  assert.equal(peerStatuses.get(other).httpUrl, null, 'a wildcard URL is ignored');
  peerStatuses.recordUrl(other, 'http://n2:8000');
  assert.equal(peerStatuses.get(other).httpUrl, 'http://n2:8000');
});

/** The status on n2, which supports level 15, after the leader n1 has reported on itself and on n3. */
function buildFollowerStatus(featureLevel: number, ofLeader: object, ofThird: object) {
  const leader = 'n1/a' as MemberId;
  const members = ['n1', 'n2', 'n3'].map((nodeId) => ({ nodeId, instance: 'a', kind: 'voter' }));
  const core = {
    self: 'n2/a',
    featureLevel: 15,
    role: { value: 'follower', context: { term: 1, leader } },
    leading: null,
    leaderContact: { leader, atMs: 0 },
    configuration: { members, featureLevel },
  } as unknown as RaftCore;
  const leadership = { remoteLeader: leader } as LeadershipTracker;
  const tracker = new PeerStatusTracker({ core, clock: createSteppedClock(0), leadership, httpUrl: null, send() {} });
  tracker.handleLeaderReport(leader, [
    { ...status, member: leader, ...ofLeader },
    { ...status, member: 'n3/a' as MemberId, ...ofThird },
  ]);
  const source = { core, identity: {}, replica: {}, meta: () => ({}) };
  return buildClusterStatus(source as Parameters<typeof buildClusterStatus>[0], tracker);
}

test('the status names the members that hold the feature level back', () => {
  for (const [current, ofLeader, ofThird, heldBackBy] of [
    [14, 15, 14, ['n3']],
    [14, 15, null, ['n3']],
    [13, 14, 13, ['n1', 'n3']],
    [14, 15, 15, []],
    [15, 15, null, []],
  ] as const) {
    const { featureLevel } = buildFollowerStatus(current, { featureLevel: ofLeader }, { featureLevel: ofThird });
    assert.deepEqual(featureLevel, { current, heldBackBy });
  }
});

test('the status has the role of each member that responds to the leader', () => {
  const listRoles = (alive: boolean) => buildFollowerStatus(15, {}, { alive }).members.map(({ role }) => role);
  assert.deepEqual(listRoles(true), ['leader', 'follower', 'follower']);
  assert.deepEqual(listRoles(false), ['leader', 'follower', null]);
});
