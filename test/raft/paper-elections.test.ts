import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createCluster,
  currentRole,
  elect,
  expireElectionTimer,
  getNode,
  type TestCluster,
  tick,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { append, inject, ofType, preVote, requestVote, restartWithLog, takeSent } from './cluster/messages.ts';
import { coreOf, memberOf, startNode, TIMINGS } from './cluster/node.ts';

/** Paper §5.2: leader election. A candidate runs a pre-vote before it raises its term (thesis §9.6). */

const clusterOf = (voters: number): TestCluster =>
  createCluster(votersNamed(...Array.from({ length: voters }, (_, at) => `n${at + 1}`)));
const contextOf = (fixture: TestCluster) => coreOf(getNode(fixture, 'n1')).role.context;

/** Makes n1 a candidate in term 1 by granting its pre-votes. Returns the messages that n1 sent. */
function campaign(fixture: TestCluster) {
  expireElectionTimer(fixture, getNode(fixture, 'n1'));
  takeSent(fixture, 'n1');
  return [...fixture.nodes.keys()]
    .filter((name) => name !== 'n1')
    .flatMap((name) => inject(fixture, 'n1', name, 0, { type: 'pre-vote-answer', forTerm: 1, granted: true }));
}

test('§5.2: when servers start up, they begin as followers', () => {
  const fixture = clusterOf(3);
  for (const name of fixture.nodes.keys()) assert.equal(currentRole(fixture, name), 'follower');
  elect(fixture, 'n1');
  startNode(getNode(fixture, 'n1'));
  assert.equal(currentRole(fixture, 'n1'), 'follower', 'a restarted leader must be a follower too');
});

test('§5.2: leaders send periodic heartbeats to all followers', () => {
  const fixture = clusterOf(3);
  elect(fixture, 'n1');
  takeSent(fixture, 'n1');
  const leader = getNode(fixture, 'n1');
  tick(fixture, leader, TIMINGS.heartbeatMs);
  const heartbeats = () => ofType(takeSent(fixture, 'n1'), 'heartbeat').map(({ to, term }) => `${to} in term ${term}`);
  assert.deepEqual(heartbeats(), ['n2/i1 in term 1', 'n3/i1 in term 1']);
  tick(fixture, leader, TIMINGS.heartbeatMs - 1);
  assert.deepEqual(heartbeats(), [], 'no heartbeat before the interval has elapsed');
  tick(fixture, leader, 1);
  assert.equal(heartbeats().length, 2);
});

test('§5.2: a follower starts an election after an election timeout without messages', () => {
  const fixture = clusterOf(3);
  const node = getNode(fixture, 'n1');
  tick(fixture, node, 0);
  tick(fixture, node, 599);
  assert.equal(currentRole(fixture, 'n1'), 'follower');
  tick(fixture, node, 1);
  assert.equal(currentRole(fixture, 'n1'), 'preCandidate');
  assert.equal(ofType(takeSent(fixture, 'n1'), 'pre-vote').length, 2);
});

test('§5.2: a leader’s message that arrives before a follower’s first tick starts the election timeout at that tick', () => {
  const fixture = clusterOf(3);
  inject(fixture, 'n1', 'n2', 1, append(0, 0, []));
  const node = getNode(fixture, 'n1');
  tick(fixture, node, 1_000_000);
  assert.equal(currentRole(fixture, 'n1'), 'follower');
  tick(fixture, node, 599);
  assert.equal(currentRole(fixture, 'n1'), 'follower');
  tick(fixture, node, 1);
  assert.equal(currentRole(fixture, 'n1'), 'preCandidate');
});

test('§5.2: a message from the leader resets the election timer', () => {
  const fixture = clusterOf(3);
  const node = getNode(fixture, 'n1');
  tick(fixture, node, 0);
  for (let heard = 0; heard < 5; heard += 1) {
    tick(fixture, node, 500);
    inject(fixture, 'n1', 'n2', 1, append(0, 0, []));
  }
  assert.equal(currentRole(fixture, 'n1'), 'follower');
});

test('§5.2: a candidate raises its term, votes for itself and requests votes from all peers', () => {
  const fixture = clusterOf(5);
  const requests = ofType(campaign(fixture), 'vote');
  assert.equal(currentRole(fixture, 'n1'), 'candidate');
  assert.deepEqual({ ...contextOf(fixture) }, { self: 'n1/i1', term: 1, votedFor: 'n1/i1', leader: null });
  assert.deepEqual(
    requests.map(({ to, term }) => [to, term]),
    ['n2', 'n3', 'n4', 'n5'].map((name) => [`${name}/i1`, 1]),
  );
});

test('§5.2: a candidate whose election times out starts a new one in a higher term', () => {
  const fixture = clusterOf(3);
  campaign(fixture);
  assert.equal(currentRole(fixture, 'n1'), 'candidate');
  expireElectionTimer(fixture, getNode(fixture, 'n1'));
  assert.equal(currentRole(fixture, 'n1'), 'preCandidate');
  inject(fixture, 'n1', 'n2', 0, { type: 'pre-vote-answer', forTerm: 2, granted: true });
  assert.equal(currentRole(fixture, 'n1'), 'candidate');
  assert.equal(contextOf(fixture).term, 2);
});

describe('§5.2: a candidate wins with votes from a majority of the full cluster in the same term', () => {
  const cases: readonly (readonly [voters: number, granted: number, refused: number, role: string])[] = [
    [1, 0, 0, 'leader'],
    [3, 2, 0, 'leader'],
    [3, 1, 1, 'leader'],
    [3, 0, 2, 'candidate'],
    [5, 4, 0, 'leader'],
    [5, 2, 2, 'leader'],
    [5, 1, 3, 'candidate'],
    [5, 1, 0, 'candidate'],
    [5, 0, 0, 'candidate'],
  ];
  for (const [voters, granted, refused, role] of cases) {
    test(`with ${voters} voters, ${granted} votes granted and ${refused} denied, the candidate ends as ${role}`, () => {
      const fixture = clusterOf(voters);
      if (voters === 1) {
        elect(fixture, 'n1');
        return;
      }
      campaign(fixture);
      for (let at = 0; at < granted + refused; at += 1) {
        inject(fixture, 'n1', `n${at + 2}`, 1, { type: 'vote-answer', granted: at < granted });
      }
      assert.equal(currentRole(fixture, 'n1'), role);
    });
  }

  test('a candidate counts duplicate votes from one voter once', () => {
    const fixture = clusterOf(5);
    campaign(fixture);
    for (const name of ['n2', 'n2', 'n2']) inject(fixture, 'n1', name, 1, { type: 'vote-answer', granted: true });
    assert.equal(currentRole(fixture, 'n1'), 'candidate');
  });

  test('a new leader immediately sends appends to all peers', () => {
    const fixture = clusterOf(3);
    campaign(fixture);
    const sent = inject(fixture, 'n1', 'n2', 1, { type: 'vote-answer', granted: true });
    assert.deepEqual(
      ofType(sent, 'append').map(({ to }) => to),
      ['n2/i1', 'n3/i1'],
    );
  });
});

describe('§5.2: a server votes for at most one candidate in a term, first come, first served', () => {
  const votes: readonly (readonly [votedFor: string | null, candidate: string, granted: boolean])[] = [
    [null, 'n2', true],
    [null, 'n3', true],
    ['n2', 'n2', true],
    ['n3', 'n3', true],
    ['n2', 'n3', false],
    ['n3', 'n2', false],
  ];
  for (const [votedFor, candidate, granted] of votes) {
    test(`a voter that voted for ${votedFor ?? 'nobody'} has ${granted ? 'granted' : 'refused'} its vote to ${candidate}`, () => {
      const fixture = clusterOf(3);
      restartWithLog(fixture, 'n1', [], 1, votedFor === null ? null : memberOf(votedFor));
      const [response] = ofType(inject(fixture, 'n1', candidate, 1, requestVote()), 'vote-answer');
      assert.equal(response?.granted, granted);
      assert.equal(contextOf(fixture).votedFor, granted ? `${candidate}/i1` : `${votedFor}/i1`);
    });
  }

  test('a pre-candidate can still grant its vote, and becomes a follower', () => {
    const fixture = clusterOf(3);
    restartWithLog(fixture, 'n1', [], 1);
    expireElectionTimer(fixture, getNode(fixture, 'n1'));
    assert.equal(currentRole(fixture, 'n1'), 'preCandidate');
    takeSent(fixture, 'n1');
    assert.equal(ofType(inject(fixture, 'n1', 'n2', 1, requestVote()), 'vote-answer')[0]?.granted, true);
    assert.equal(currentRole(fixture, 'n1'), 'follower');
  });

  test('granting a vote resets the election timer', () => {
    const fixture = clusterOf(3);
    const node = getNode(fixture, 'n1');
    tick(fixture, node, 0);
    tick(fixture, node, 599);
    inject(fixture, 'n1', 'n2', 1, requestVote());
    tick(fixture, node, 1);
    assert.equal(currentRole(fixture, 'n1'), 'follower');
  });
});

describe('§5.2: a candidate that hears from a leader of its term or a later one becomes a follower', () => {
  for (const term of [1, 2]) {
    test(`a candidate in term 1 becomes a follower after an append from a leader of term ${term}`, () => {
      const fixture = clusterOf(3);
      campaign(fixture);
      inject(fixture, 'n1', 'n2', term, append(0, 0, []));
      assert.equal(currentRole(fixture, 'n1'), 'follower');
      assert.equal(contextOf(fixture).leader, 'n2/i1');
      assert.equal(contextOf(fixture).term, term);
    });
  }

  test('a candidate ignores an append from a leader of an earlier term', () => {
    const fixture = clusterOf(3);
    campaign(fixture);
    inject(fixture, 'n1', 'n2', 0, append(0, 0, []));
    assert.equal(currentRole(fixture, 'n1'), 'candidate');
  });
});

describe('§5.2: election timeouts are chosen randomly from a fixed interval', () => {
  const { electionTimeoutMinMs: min, electionTimeoutMaxMs: max } = TIMINGS;

  /** How long n1 waits before it campaigns, given its random number. */
  function measureTimeoutMs(random: number, before: (fixture: TestCluster) => void): number {
    const fixture = clusterOf(3);
    const node = getNode(fixture, 'n1');
    node.random = random;
    tick(fixture, node, 0);
    before(fixture);
    const startedAtMs = node.monotonicMs;
    takeSent(fixture, 'n1');
    while (ofType(takeSent(fixture, 'n1'), 'pre-vote').length === 0) tick(fixture, node, 1);
    return node.monotonicMs - startedAtMs;
  }

  const roles = {
    follower: (_: TestCluster): void => {},
    candidate: (fixture: TestCluster): void => void campaign(fixture),
  };
  for (const [role, before] of Object.entries(roles)) {
    test(`a ${role}’s election timeout scales with the random input`, () => {
      for (const random of [0, 0.25, 0.5, 0.999]) {
        const waited = measureTimeoutMs(random, before);
        assert.ok(Math.abs(waited - (min + random * (max - min))) <= 1, `${random}: ${waited} ms`);
      }
    });
  }

  test('randomized timeouts make split votes among five voters rare', () => {
    const ROUNDS = 1_000;
    let collisions = 0;
    // Multiples of the golden ratio give evenly spread numbers deterministically.
    let drawn = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      const fixture = clusterOf(5);
      const due = [...fixture.nodes.values()].map((node) => {
        drawn = (drawn + 0.618_033_988_7) % 1;
        node.random = drawn;
        tick(fixture, node, 0);
        return coreOf(node).electionDueAtMs ?? 0;
      });
      due.sort((a, b) => a - b);
      // A collision: two nodes start within one millisecond, which is one round trip.
      if ((due[1] ?? 0) - (due[0] ?? 0) < 1) collisions += 1;
    }
    assert.ok(collisions < ROUNDS / 10, `${collisions} of ${ROUNDS}`);
  });

  test('followers that received the same message have different election deadlines', () => {
    const fixture = clusterOf(3);
    [...fixture.nodes.values()].forEach((node, at) => {
      node.random = at / 3;
    });
    tickAll(fixture, 0);
    for (const name of ['n2', 'n3']) inject(fixture, name, 'n1', 1, append(0, 0, []));
    const due = ['n2', 'n3'].map((name) => coreOf(getNode(fixture, name)).electionDueAtMs);
    assert.notEqual(due[0], due[1]);
  });
});

describe('tie-break between simultaneous pre-candidates', () => {
  const granted = { type: 'pre-vote-answer', forTerm: 1, granted: true } as const;

  test('of two pre-candidates with equal logs, only the one with the higher id becomes a candidate', () => {
    for (const [sender, other, expectedRole] of [
      ['n1', 'n3', 'preCandidate'],
      ['n3', 'n1', 'candidate'],
    ] as const) {
      const fixture = clusterOf(3);
      expireElectionTimer(fixture, getNode(fixture, sender));
      assert.equal(ofType(inject(fixture, sender, other, 0, preVote(1)), 'pre-vote-answer')[0]?.granted, true);
      for (const voter of ['n2', other]) inject(fixture, sender, voter, 0, granted);
      assert.equal(currentRole(fixture, sender), expectedRole);
    }
  });

  test('a pre-candidate yields to a competing pre-candidate only once, even if that peer keeps sending pre-vote requests', () => {
    const fixture = clusterOf(3);
    const node = getNode(fixture, 'n1');
    expireElectionTimer(fixture, node);
    inject(fixture, 'n1', 'n3', 0, preVote(1));
    const dueAtMs = coreOf(node).electionDueAtMs;
    tick(fixture, node, TIMINGS.electionTimeoutMinMs / 2);
    inject(fixture, 'n1', 'n3', 0, preVote(1));
    assert.equal(coreOf(node).electionDueAtMs, dueAtMs);
    expireElectionTimer(fixture, node);
    inject(fixture, 'n1', 'n2', 0, granted);
    assert.equal(currentRole(fixture, 'n1'), 'candidate');
  });
});
