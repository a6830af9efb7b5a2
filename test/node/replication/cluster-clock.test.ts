import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Clock, systemClock } from '../../../src/lib/base/clock.ts';
import { PeerMessenger } from '../../../src/node/cluster/peers.ts';
import { createClusterClock } from '../../../src/node/replication/cluster-clock.ts';
import { CLOCK_SAMPLE_TTL_MS, CLOCK_SAMPLE_WINDOW_MS } from '../../../src/node/replication/limits.ts';
import { createRaftCore, type RaftCore } from '../../../src/raft/core.ts';
import { step } from '../../../src/raft/step.ts';
import type { InstanceId, MemberId, NodeId } from '../../../src/raft/types.ts';
import { memberId } from '../../../src/raft/types.ts';
import { noopTransport, type TransportListener } from '../../../src/transport/transport.ts';

const members = ['a', 'b', 'c'].map((name) => ({
  nodeId: name as NodeId,
  instance: '1' as InstanceId,
  kind: 'voter' as const,
}));
const [a, b, c] = members.map(({ nodeId, instance }) => memberId(nodeId, instance));
assert.ok(a !== undefined && b !== undefined && c !== undefined);

function createCore(count: number): RaftCore {
  return createRaftCore(
    {
      self: a as NonNullable<typeof a>,
      hardState: { term: 0, votedFor: null },
      configurations: [{ index: 1, configuration: { members: members.slice(0, count) } }],
      log: { read: () => [], termAt: () => undefined },
      base: { index: 1, term: 0 },
      lastIndex: 1,
      lastTerm: 0,
      appliedIndex: 1,
      recovering: false,
      featureLevel: 1,
    },
    { heartbeatMs: 80, electionTimeoutMinMs: 400, electionTimeoutMaxMs: 800 },
  );
}

/** Creates a clock whose wall time can be stepped independently of its monotonic time. */
function createClockAt(startMs: number): Clock & { pass(ms: number): void; jump(ms: number): void } {
  let wallMs = startMs;
  let monotonicMs = 0.25;
  return {
    ...systemClock,
    nowMs: () => wallMs,
    monotonicMs: () => monotonicMs,
    pass(ms) {
      wallMs += ms;
      monotonicMs += ms + 0.001;
    },
    jump(ms) {
      wallMs += ms;
    },
  };
}

const HOUR = 3_600_000;

test('cluster time updates its reference point once per iteration of the node’s main loop, not on every call of nowMs', () => {
  const clock = createClockAt(Date.UTC(2027, 0));
  const time = createClusterClock(clock, () => createCore(1));
  time.read();
  clock.jump(HOUR);
  assert.equal(time.nowMs(), Date.UTC(2027, 0) + HOUR);
  // The wall clock now shows an impossible time, so cluster time continues from the last turn.
  clock.jump(-clock.nowMs());
  assert.equal(time.nowMs(), Date.UTC(2027, 0));
});

test('cluster time keeps advancing while the wall clock shows an impossible time', () => {
  let monotonicMs = 0;
  let wallMs = Date.UTC(2027, 0);
  // Time advances on every read of the monotonic clock.
  const clock = { ...systemClock, nowMs: () => wallMs, monotonicMs: () => (monotonicMs += 1) };
  const time = createClusterClock(clock, () => createCore(1));
  time.read();
  const startedAtMs = monotonicMs;
  wallMs = 0;
  for (let turns = 0; turns < 100; turns += 1) time.read();
  const passedMs = time.nowMs() - Date.UTC(2027, 0);
  assert.ok(
    Math.abs(passedMs - (monotonicMs - startedAtMs)) <= 5,
    `${passedMs} of ${monotonicMs - startedAtMs} ms have passed`,
  );
});

test('cluster time on a single node follows its wall clock, including steps', () => {
  const clock = createClockAt(1_000_000);
  const time = createClusterClock(clock, () => createCore(1));
  clock.pass(10);
  assert.equal(time.nowMs(), 1_000_010);
  clock.jump(-HOUR);
  assert.equal(time.nowMs(), 1_000_010 - HOUR);
});

function createLeaderCore(): RaftCore {
  const core = createCore(3);
  step(core, [{ type: 'tick', monotonicMs: 0, random: 0 }]);
  step(core, [{ type: 'tick', monotonicMs: 400, random: 0 }]);
  const vote = { from: b as NonNullable<typeof b>, to: core.self, granted: true } as const;
  step(core, [{ type: 'receive', messages: [{ ...vote, type: 'pre-vote-answer', term: 0, forTerm: 1 }] }]);
  step(core, [{ type: 'persisted', persistId: core.lastPersistId }]);
  step(core, [{ type: 'receive', messages: [{ ...vote, type: 'vote-answer', term: 1 }] }]);
  assert.ok(core.leading !== null);
  return core;
}

test('cluster time ignores a one-hour step of one of three clocks, whether on the leader or on a follower', () => {
  const clock = createClockAt(1_000_000);
  const core = createLeaderCore();
  const time = createClusterClock(clock, () => core);
  const receiveClocks = (ofB: number, ofC: number): void => {
    time.addSample(b as NonNullable<typeof b>, ofB, 0);
    time.addSample(c as NonNullable<typeof c>, ofC, 0);
  };
  receiveClocks(1_000_000, 1_000_000);
  clock.jump(HOUR);
  assert.equal(time.nowMs(), 1_000_000, 'also between two peer messages');
  receiveClocks(1_000_000, 1_000_000);
  assert.equal(time.nowMs(), 1_000_000);
  clock.jump(-HOUR);
  receiveClocks(1_000_000 + HOUR, 1_000_000);
  assert.equal(time.nowMs(), 1_000_000);
});

test('a new leader ignores a peer’s clock that has stepped, even if it is the first or only time sample', () => {
  const clock = createClockAt(1_000_000);
  const core = createLeaderCore();
  for (const jumpMs of [HOUR, -600_000]) {
    const time = createClusterClock(clock, () => core);
    time.addSample(b as NonNullable<typeof b>, 1_000_000 + jumpMs, 0);
    assert.equal(time.nowMs(), 1_000_000);
  }
  const time = createClusterClock(clock, () => core);
  clock.jump(HOUR);
  time.addSample(b as NonNullable<typeof b>, 1_000_000, 0);
  assert.equal(time.nowMs(), 1_000_000, 'a step of its own clock is ignored too');
});

test('cluster time jumps when the clocks of a majority of voters step', () => {
  const clock = createClockAt(1_000_000);
  const core = createLeaderCore();
  const time = createClusterClock(clock, () => core);
  clock.jump(HOUR);
  time.addSample(b as NonNullable<typeof b>, 1_000_000 + HOUR, 0);
  time.addSample(c as NonNullable<typeof c>, 1_000_000, 0);
  assert.equal(time.nowMs(), 1_000_000 + HOUR);
});

function createFollower(clock: Clock): {
  core: RaftCore;
  time: ReturnType<typeof createClusterClock>;
  leader: MemberId;
} {
  const core = createCore(3);
  step(core, [{ type: 'tick', monotonicMs: 0, random: 0 }]);
  const from = b as NonNullable<typeof b>;
  const heartbeat = { type: 'heartbeat', round: 1, commitIndex: 0, lastIndex: 1, logLost: false } as const;
  step(core, [{ type: 'receive', messages: [{ from, to: core.self, term: 1, ...heartbeat }] }]);
  return { core, time: createClusterClock(clock, () => core), leader: from };
}

test('a follower adopts the leader’s cluster time and advances it with its monotonic clock', () => {
  const clock = createClockAt(1_000_000);
  const { time, leader } = createFollower(clock);
  time.addSample(leader, 5_000_000, 2_000_000);
  clock.pass(7);
  clock.jump(HOUR);
  assert.equal(time.nowMs(), 2_000_007);
  assert.ok(Number.isInteger(time.nowMs()));
});

test('a delayed message does not move cluster time backwards on a follower or the leader', () => {
  const clock = createClockAt(1_000_000);
  const { time, leader } = createFollower(clock);
  time.addSample(leader, 1_000_000, 1_000_000);
  clock.pass(240);
  time.addSample(leader, 1_000_010, 1_000_010);
  assert.equal(time.nowMs(), 1_000_240);

  const core = createLeaderCore();
  const leaderTime = createClusterClock(clock, () => core);
  for (const peer of [b, c]) leaderTime.addSample(peer as MemberId, 1_000_240, null);
  clock.pass(100);
  for (const peer of [b, c]) leaderTime.addSample(peer as MemberId, 1_000_250, null);
  assert.equal(leaderTime.nowMs(), 1_000_340);
});

test('a former leader keeps its cluster time when the new leader’s first message is delayed', () => {
  const clock = createClockAt(1_000_000);
  const followed = createFollower(clock);
  let core = createLeaderCore();
  const time = createClusterClock(clock, () => core);
  for (const peer of [b, c]) time.addSample(peer as MemberId, 1_000_000, null);
  core = followed.core;
  clock.pass(240);
  time.addSample(followed.leader, 1_000_010, 1_000_010);
  assert.equal(time.nowMs(), 1_000_240);
});

test('after a long time without contact, a follower adopts the leader’s time even if it is earlier than its own', () => {
  const clock = createClockAt(1_000_000);
  const { time, leader } = createFollower(clock);
  time.addSample(leader, 1_000_000, 1_000_000);
  clock.pass(CLOCK_SAMPLE_TTL_MS);
  time.addSample(leader, 1_001_900, 1_001_900);
  assert.equal(time.nowMs(), 1_001_900);
});

test('a large backward clock step takes effect immediately, and a small one after a delay', () => {
  const clock = createClockAt(1_000_000);
  const { time, leader } = createFollower(clock);
  time.addSample(leader, 1_000_000, 1_000_000);
  clock.jump(-600_000);
  time.addSample(leader, 400_000, 400_000);
  assert.equal(time.nowMs(), 400_000);
  clock.jump(-300);
  time.addSample(leader, 399_700, 399_700);
  assert.equal(time.nowMs(), 400_000);
  for (let passedMs = 0; passedMs <= 2 * CLOCK_SAMPLE_WINDOW_MS; passedMs += 100) {
    clock.pass(100);
    time.addSample(leader, clock.nowMs(), clock.nowMs());
  }
  assert.equal(time.nowMs(), clock.nowMs());
});

test('an invalid timestamp from a voter or the leader is ignored', () => {
  for (const wrong of [Number.NaN, Infinity, -1, Date.UTC(2100, 0, 1), '1' as unknown as number]) {
    const clock = createClockAt(1_000_000);
    const { time, leader } = createFollower(clock);
    assert.equal(time.addSample(leader, 1_000_000, wrong), false);
    assert.equal(time.addSample(leader, wrong, 1_000_000), false);
    assert.equal(time.nowMs(), 1_000_000);
    assert.equal(time.addSample(leader, 2_000_000, 3_000_000), true);
    assert.equal(time.nowMs(), 3_000_000);
  }
});

test('cluster time discards clock samples sent by non-voters, even if those nodes later become voters', () => {
  const clock = createClockAt(1_000_000);
  const core = createLeaderCore();
  const time = createClusterClock(clock, () => core);
  const first = a as MemberId;
  const second = b as MemberId;
  const third = c as MemberId;
  core.voters = { incoming: [first, second], outgoing: null };
  time.addSample(third, 9_000_000, 9_000_000);
  core.voters = { incoming: [first, second, third], outgoing: null };
  time.addSample(second, 2_000_000, 2_000_000);
  assert.equal(time.nowMs(), 1_000_000, 'only two clocks count, because the report of the non-voter was discarded');
  time.addSample(third, 5_000_000, 5_000_000);
  assert.equal(time.nowMs(), 2_000_000);
  core.voters = { incoming: [first, second], outgoing: null };
  time.addSample(second, 2_000_000, 2_000_000);
  core.voters = { incoming: [first, second, third], outgoing: null };
  time.addSample(second, 9_000_000, 9_000_000);
  assert.equal(time.nowMs(), 2_000_000, 'its report from before it left is discarded too');
});

test('a follower ignores the time of a restarted ex-leader until it acts as leader again', () => {
  const clock = createClockAt(1_000_000);
  const core = createCore(3);
  step(core, [{ type: 'tick', monotonicMs: 0, random: 0 }]);
  const from = b as NonNullable<typeof b>;
  const heartbeat = { type: 'heartbeat', round: 1, commitIndex: 0, lastIndex: 1, logLost: false } as const;
  const asLeader = { from, to: core.self, term: 1, ...heartbeat };
  step(core, [{ type: 'receive', messages: [asLeader] }]);
  const time = createClusterClock(clock, () => core);
  let listener: TransportListener | undefined;
  new PeerMessenger({
    transport: {
      ...noopTransport,
      listen: (given) => {
        listener = given;
      },
    },
    clock: time,
    dropped: assert.fail,
  }).listen({
    take: () => {},
    onMessage: assert.fail,
    onDiscovery: () => assert.fail(),
    onFenced: () => assert.fail(),
  });
  const wrong = { notes: [], clockMs: 1_000_000 + HOUR, clusterMs: 1_000_000 + HOUR };
  const vote = { type: 'vote-answer', from, to: core.self, term: 1, granted: false } as const;
  for (const raft of [[], [vote]]) listener?.received(from, { ...wrong, raft });
  assert.equal(time.nowMs(), 1_000_000);
  listener?.received(from, { notes: [], clockMs: 0, clusterMs: 2_000_000, raft: [asLeader] });
  assert.equal(time.nowMs(), 2_000_000);
});
