import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Clock, systemClock } from '../../../src/clock.ts';
import { CLOCK_HEARD_MS, CLOCK_KNOWN_MS } from '../../../src/node/limits.ts';
import { Peers } from '../../../src/node/members/peers.ts';
import { createClusterTime } from '../../../src/node/time/cluster-time.ts';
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

function coreOf(count: number): RaftCore {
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

/** A wall clock that can be set, and a monotonic clock that cannot. */
function clockAt(startMs: number): Clock & { pass(ms: number): void; jump(ms: number): void } {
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

test('only a turn sets cluster time, and not whoever asks for it', () => {
  const clock = clockAt(Date.UTC(2027, 0));
  const time = createClusterTime(clock, () => coreOf(1));
  time.read();
  clock.jump(HOUR);
  assert.equal(time.nowMs(), Date.UTC(2027, 0) + HOUR);
  // From now on the clock shows a time that cannot be, so cluster time goes on from the last turn.
  clock.jump(-clock.nowMs());
  assert.equal(time.nowMs(), Date.UTC(2027, 0));
});

test('turns do not slow down the time of a node whose clock shows an impossible one', () => {
  let monotonicMs = 0;
  let wallMs = Date.UTC(2027, 0);
  // Some time passes between any two looks at the clock.
  const clock = { ...systemClock, nowMs: () => wallMs, monotonicMs: () => (monotonicMs += 1) };
  const time = createClusterTime(clock, () => coreOf(1));
  time.read();
  const beganMs = monotonicMs;
  wallMs = 0;
  for (let turns = 0; turns < 100; turns += 1) time.read();
  const passedMs = time.nowMs() - Date.UTC(2027, 0);
  assert.ok(
    Math.abs(passedMs - (monotonicMs - beganMs)) <= 5,
    `${passedMs} of ${monotonicMs - beganMs} ms have passed`,
  );
});

test('a node alone has its own clock, whatever that does', () => {
  const clock = clockAt(1_000_000);
  const time = createClusterTime(clock, () => coreOf(1));
  clock.pass(10);
  assert.equal(time.nowMs(), 1_000_010);
  clock.jump(-HOUR);
  assert.equal(time.nowMs(), 1_000_010 - HOUR);
});

function leading(): RaftCore {
  const core = coreOf(3);
  step(core, [{ type: 'tick', monotonicMs: 0, random: 0 }]);
  step(core, [{ type: 'tick', monotonicMs: 400, random: 0 }]);
  const answer = { from: b as NonNullable<typeof b>, to: core.self, granted: true } as const;
  step(core, [{ type: 'receive', messages: [{ ...answer, type: 'pre-vote-answer', term: 0, forTerm: 1 }] }]);
  step(core, [{ type: 'persisted', persistId: core.lastPersistId }]);
  step(core, [{ type: 'receive', messages: [{ ...answer, type: 'vote-answer', term: 1 }] }]);
  assert.ok(core.leading !== null);
  return core;
}

test('one clock of three that jumps an hour changes nothing: the leader’s own, or a follower’s', () => {
  const clock = clockAt(1_000_000);
  const core = leading();
  const time = createClusterTime(clock, () => core);
  const hearAll = (ofB: number, ofC: number): void => {
    time.heard(b as NonNullable<typeof b>, ofB, 0);
    time.heard(c as NonNullable<typeof c>, ofC, 0);
  };
  hearAll(1_000_000, 1_000_000);
  clock.jump(HOUR);
  assert.equal(time.nowMs(), 1_000_000, 'between two words of the others, too');
  hearAll(1_000_000, 1_000_000);
  assert.equal(time.nowMs(), 1_000_000);
  clock.jump(-HOUR);
  hearAll(1_000_000 + HOUR, 1_000_000);
  assert.equal(time.nowMs(), 1_000_000);
});

test('a clock that jumped changes nothing when it is the first that a new leader hears, or the only one', () => {
  const clock = clockAt(1_000_000);
  const core = leading();
  for (const jumpMs of [HOUR, -600_000]) {
    const time = createClusterTime(clock, () => core);
    time.heard(b as NonNullable<typeof b>, 1_000_000 + jumpMs, 0);
    assert.equal(time.nowMs(), 1_000_000);
  }
  const time = createClusterTime(clock, () => core);
  clock.jump(HOUR);
  time.heard(b as NonNullable<typeof b>, 1_000_000, 0);
  assert.equal(time.nowMs(), 1_000_000, 'nor does its own');
});

test('when most clocks jump, so does cluster time', () => {
  const clock = clockAt(1_000_000);
  const core = leading();
  const time = createClusterTime(clock, () => core);
  clock.jump(HOUR);
  time.heard(b as NonNullable<typeof b>, 1_000_000 + HOUR, 0);
  time.heard(c as NonNullable<typeof c>, 1_000_000, 0);
  assert.equal(time.nowMs(), 1_000_000 + HOUR);
});

function following(clock: Clock): { core: RaftCore; time: ReturnType<typeof createClusterTime>; leader: MemberId } {
  const core = coreOf(3);
  step(core, [{ type: 'tick', monotonicMs: 0, random: 0 }]);
  const from = b as NonNullable<typeof b>;
  const heartbeat = { type: 'heartbeat', round: 1, commitIndex: 0, lastIndex: 1, logLost: false } as const;
  step(core, [{ type: 'receive', messages: [{ from, to: core.self, term: 1, ...heartbeat }] }]);
  return { core, time: createClusterTime(clock, () => core), leader: from };
}

test('a follower takes its leader’s time, and goes on with it by its own monotonic clock', () => {
  const clock = clockAt(1_000_000);
  const { time, leader } = following(clock);
  time.heard(leader, 5_000_000, 2_000_000);
  clock.pass(7);
  clock.jump(HOUR);
  assert.equal(time.nowMs(), 2_000_007);
  assert.ok(Number.isInteger(time.nowMs()));
});

test('a word that waited on its way sets no clock back: neither a follower’s, nor that of a leader', () => {
  const clock = clockAt(1_000_000);
  const { time, leader } = following(clock);
  time.heard(leader, 1_000_000, 1_000_000);
  clock.pass(240);
  time.heard(leader, 1_000_010, 1_000_010);
  assert.equal(time.nowMs(), 1_000_240);

  const core = leading();
  const ofLeader = createClusterTime(clock, () => core);
  for (const peer of [b, c]) ofLeader.heard(peer as MemberId, 1_000_240, null);
  clock.pass(100);
  for (const peer of [b, c]) ofLeader.heard(peer as MemberId, 1_000_250, null);
  assert.equal(ofLeader.nowMs(), 1_000_340);
});

test('a leader that is one no more goes on with the time it had: the first word of the next may have waited', () => {
  const clock = clockAt(1_000_000);
  const followed = following(clock);
  let core = leading();
  const time = createClusterTime(clock, () => core);
  for (const peer of [b, c]) time.heard(peer as MemberId, 1_000_000, null);
  core = followed.core;
  clock.pass(240);
  time.heard(followed.leader, 1_000_010, 1_000_010);
  assert.equal(time.nowMs(), 1_000_240);
});

test('after a silence the next word counts as it is: the own clock may have run fast meanwhile', () => {
  const clock = clockAt(1_000_000);
  const { time, leader } = following(clock);
  time.heard(leader, 1_000_000, 1_000_000);
  clock.pass(CLOCK_KNOWN_MS);
  time.heard(leader, 1_001_900, 1_001_900);
  assert.equal(time.nowMs(), 1_001_900);
});

test('clocks that are set back count at once, and where it may have been a message that waited, after a while', () => {
  const clock = clockAt(1_000_000);
  const { time, leader } = following(clock);
  time.heard(leader, 1_000_000, 1_000_000);
  clock.jump(-600_000);
  time.heard(leader, 400_000, 400_000);
  assert.equal(time.nowMs(), 400_000);
  clock.jump(-300);
  time.heard(leader, 399_700, 399_700);
  assert.equal(time.nowMs(), 400_000);
  for (let passedMs = 0; passedMs <= 2 * CLOCK_HEARD_MS; passedMs += 100) {
    clock.pass(100);
    time.heard(leader, clock.nowMs(), clock.nowMs());
  }
  assert.equal(time.nowMs(), clock.nowMs());
});

test('a time that no clock shows is not taken, neither from a voter nor from the leader', () => {
  for (const wrong of [Number.NaN, Infinity, -1, Date.UTC(2100, 0, 1), '1' as unknown as number]) {
    const clock = clockAt(1_000_000);
    const { time, leader } = following(clock);
    assert.equal(time.heard(leader, 1_000_000, wrong), false);
    assert.equal(time.heard(leader, wrong, 1_000_000), false);
    assert.equal(time.nowMs(), 1_000_000);
    assert.equal(time.heard(leader, 2_000_000, 3_000_000), true);
    assert.equal(time.nowMs(), 3_000_000);
  }
});

test('the clocks of members that have no vote are not kept: they have no part in the median, now or later', () => {
  const clock = clockAt(1_000_000);
  const core = leading();
  const time = createClusterTime(clock, () => core);
  const [first, second, third] = [a, b, c] as MemberId[] as [MemberId, MemberId, MemberId];
  core.voters = { incoming: [first, second], outgoing: null };
  time.heard(third, 9_000_000, 9_000_000);
  core.voters = { incoming: [first, second, third], outgoing: null };
  time.heard(second, 2_000_000, 2_000_000);
  assert.equal(time.nowMs(), 1_000_000, 'of two clocks, as what the third said without a vote was not kept');
  time.heard(third, 5_000_000, 5_000_000);
  assert.equal(time.nowMs(), 2_000_000);
  core.voters = { incoming: [first, second], outgoing: null };
  time.heard(second, 2_000_000, 2_000_000);
  core.voters = { incoming: [first, second, third], outgoing: null };
  time.heard(second, 9_000_000, 9_000_000);
  assert.equal(time.nowMs(), 2_000_000, 'nor what it said before it left');
});

test('a leader that was started again, and acts as none, gives no time to those that do not know it yet', () => {
  const clock = clockAt(1_000_000);
  const core = coreOf(3);
  step(core, [{ type: 'tick', monotonicMs: 0, random: 0 }]);
  const from = b as NonNullable<typeof b>;
  const heartbeat = { type: 'heartbeat', round: 1, commitIndex: 0, lastIndex: 1, logLost: false } as const;
  const asLeader = { from, to: core.self, term: 1, ...heartbeat };
  step(core, [{ type: 'receive', messages: [asLeader] }]);
  const time = createClusterTime(clock, () => core);
  let listener: TransportListener | undefined;
  new Peers({
    transport: {
      ...noopTransport,
      listen: (given) => {
        listener = given;
      },
    },
    clock: time,
    take: () => {},
    noted: assert.fail,
    hailed: () => assert.fail(),
    dropped: assert.fail,
  });
  const wrong = { notes: [], clockMs: 1_000_000 + HOUR, clusterMs: 1_000_000 + HOUR };
  const answer = { type: 'vote-answer', from, to: core.self, term: 1, granted: false } as const;
  for (const raft of [[], [answer]]) listener?.received(from, { ...wrong, raft });
  assert.equal(time.nowMs(), 1_000_000);
  listener?.received(from, { notes: [], clockMs: 0, clusterMs: 2_000_000, raft: [asLeader] });
  assert.equal(time.nowMs(), 2_000_000);
});
