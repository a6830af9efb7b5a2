import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createCluster,
  deliver,
  elect,
  expireElectionTimer,
  flushDisk,
  getNode,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { append, inject, ofType, proposals, restartWithLog, takeSent, termsOf } from './cluster/messages.ts';
import { coreOf } from './cluster/node.ts';

/** Paper §5.3: log replication. */

const clusterOf = (voters: number): TestCluster =>
  createCluster(votersNamed(...Array.from({ length: voters }, (_, at) => `n${at + 1}`)));
const createThreeVoters = () => clusterOf(3);

test('§5.3: the leader appends a command to its log, and sends AppendEntries in parallel to each other server', () => {
  const fixture = createThreeVoters();
  elect(fixture, 'n1');
  takeSent(fixture, 'n1');
  stepNode(fixture, getNode(fixture, 'n1'), proposals('a', 'b'));
  const sent = ofType(takeSent(fixture, 'n1'), 'append');
  assert.deepEqual(
    sent.map(({ to }) => to),
    ['n2/i1', 'n3/i1'],
  );
  for (const { prevIndex, prevTerm, entries, commitIndex } of sent) {
    assert.deepEqual([prevIndex, prevTerm, commitIndex], [1, 1, 1]);
    assert.deepEqual(
      entries.map(({ index, term, data }) => [index, term, data]),
      [
        [2, 1, 'a'],
        [3, 1, 'b'],
      ],
    );
  }
  assert.equal(coreOf(getNode(fixture, 'n1')).log.lastIndex, 3);
  assert.equal(coreOf(getNode(fixture, 'n1')).commitIndex, 1, 'the new entries must not be committed yet');
});

describe('§5.3: a log entry is committed once the leader has replicated it on a majority', () => {
  const cases: readonly (readonly [voters: number, acknowledged: number, committed: boolean])[] = [
    [1, 0, true],
    [3, 0, false],
    [3, 1, true],
    [3, 2, true],
    [5, 1, false],
    [5, 2, true],
    [5, 3, true],
    [5, 4, true],
  ];
  for (const [voters, acknowledged, committed] of cases) {
    test(`with ${voters} voters, an entry on the leader and ${acknowledged} peers is ${committed ? '' : 'not '}committed`, () => {
      const fixture = clusterOf(voters);
      elect(fixture, 'n1');
      const leader = getNode(fixture, 'n1');
      stepNode(fixture, leader, proposals('a'));
      takeSent(fixture, 'n1');
      flushDisk(fixture, leader);
      for (let at = 0; at < acknowledged; at += 1)
        inject(fixture, 'n1', `n${at + 2}`, 1, { type: 'appended', matchIndex: 2 });
      assert.equal(coreOf(leader).commitIndex, committed ? 2 : 1);
    });
  }

  test('the leader’s own log counts toward the majority only once it is durable', () => {
    const fixture = createThreeVoters();
    elect(fixture, 'n1');
    const leader = getNode(fixture, 'n1');
    leader.isDiskStalled = true;
    stepNode(fixture, leader, proposals('a'));
    inject(fixture, 'n1', 'n2', 1, { type: 'appended', matchIndex: 2 });
    assert.equal(coreOf(leader).commitIndex, 1);
    inject(fixture, 'n1', 'n3', 1, { type: 'appended', matchIndex: 2 });
    assert.equal(coreOf(leader).commitIndex, 2);
  });
});

test('§5.3: a follower acknowledges entries only once they are durable', () => {
  const fixture = createThreeVoters();
  const follower = getNode(fixture, 'n1');
  follower.isDiskStalled = true;
  assert.deepEqual(inject(fixture, 'n1', 'n2', 1, append(0, 0, [1, 1])), []);
  flushDisk(fixture, follower);
  const [response] = ofType(takeSent(fixture, 'n1'), 'appended');
  assert.deepEqual([response?.to, response?.term, response?.matchIndex], ['n2/i1', 1, 2]);
});

describe('§5.3: committing an entry of the leader’s term also commits all preceding entries', () => {
  for (const before of [[], [2], [1, 2], [1, 1]] as const) {
    test(`a new leader’s first entry also commits the existing log [${before}]`, () => {
      const fixture = createThreeVoters();
      for (const name of ['n1', 'n2', 'n3']) restartWithLog(fixture, name, before, 2);
      elect(fixture, 'n1');
      const end = before.length + 1;
      for (const name of ['n1', 'n2', 'n3']) {
        assert.equal(coreOf(getNode(fixture, name)).commitIndex, end, name);
        assert.deepEqual(effectsOf(fixture, name, 'committed').at(-1), { type: 'committed', index: end });
      }
    });
  }
});

describe('§5.3: once a follower learns that an entry is committed, it applies it, in log order', () => {
  const cases: readonly (readonly [terms: readonly number[], commit: number])[] = [
    [[1], 1],
    [[1, 1], 1],
    [[1, 1], 2],
    [[1, 1, 1], 3],
  ];
  for (const [terms, commit] of cases) {
    test(`a follower that receives ${terms.length} entries with commit index ${commit} commits through that index`, () => {
      const fixture = createThreeVoters();
      inject(fixture, 'n1', 'n2', 1, append(0, 0, terms, commit));
      assert.deepEqual(effectsOf(fixture, 'n1', 'committed'), [{ type: 'committed', index: commit }]);
    });
  }

  test('a follower responds to a commit-only (quiet) append only if its log does not match', () => {
    const fixture = createThreeVoters();
    inject(fixture, 'n1', 'n2', 1, append(0, 0, [1, 1]));
    assert.deepEqual(inject(fixture, 'n1', 'n2', 1, { ...append(2, 1, [], 2), quiet: true }), []);
    assert.deepEqual(effectsOf(fixture, 'n1', 'committed'), [{ type: 'committed', index: 2 }]);
    const [rejection] = ofType(
      inject(fixture, 'n1', 'n2', 1, { ...append(3, 1, [], 3), quiet: true }),
      'append-refused',
    );
    assert.deepEqual([rejection?.to, rejection?.lastIndex], ['n2/i1', 2]);
  });

  test('the leader marks an append as quiet, needing no response, only when it carries just the commit index', () => {
    const fixture = createThreeVoters();
    elect(fixture, 'n1');
    takeSent(fixture, 'n1');
    stepNode(fixture, getNode(fixture, 'n1'), proposals('a'));
    flushDisk(fixture, getNode(fixture, 'n1'));
    const appends = ofType(takeSent(fixture, 'n1'), 'append');
    assert.deepEqual(
      appends.map(({ quiet }) => quiet),
      [undefined, undefined],
    );
    const [commitNotification] = ofType(inject(fixture, 'n1', 'n2', 1, { type: 'appended', matchIndex: 2 }), 'append');
    assert.deepEqual(
      [
        commitNotification?.to,
        commitNotification?.entries.length,
        commitNotification?.commitIndex,
        commitNotification?.quiet,
      ],
      ['n2/i1', 0, 2, true],
    );
  });

  test('a follower also advances its commit index from a heartbeat', () => {
    const fixture = createThreeVoters();
    inject(fixture, 'n1', 'n2', 1, append(0, 0, [1, 1]));
    inject(fixture, 'n1', 'n2', 1, { type: 'heartbeat', round: 1, commitIndex: 2, lastIndex: 2, logLost: false });
    assert.equal(coreOf(getNode(fixture, 'n1')).commitIndex, 2);
  });
});

describe('§5.3: a follower rejects an append whose previous index and term do not match its log', () => {
  const log = [1, 2, 2];
  const cases: readonly (readonly [prevIndex: number, prevTerm: number, fits: boolean])[] = [
    [0, 0, true],
    [1, 1, true],
    [2, 2, true],
    [3, 2, true],
    [1, 2, false],
    [2, 1, false],
    [3, 3, false],
    [4, 2, false],
  ];
  for (const [prevIndex, prevTerm, fits] of cases) {
    test(`a follower with log [${log}] accepts an append only if it has an entry at index ${prevIndex} with term ${prevTerm}`, () => {
      const fixture = createThreeVoters();
      const node = restartWithLog(fixture, 'n1', log);
      const [response] = inject(fixture, 'n1', 'n2', 3, append(prevIndex, prevTerm, []));
      assert.equal(response?.type, fits ? 'appended' : 'append-refused');
      if (response?.type === 'append-refused') assert.equal(response.prevIndex, prevIndex);
      assert.deepEqual(termsOf(node), log);
    });
  }
});

describe('§5.3: a follower truncates conflicting entries, keeps matching ones and appends new ones', () => {
  const cases: readonly (readonly [prevIndex: number, prevTerm: number, sent: readonly number[], log: number[]])[] = [
    [2, 2, [3], [1, 2, 3]],
    [1, 1, [3, 4], [1, 3, 4]],
    [0, 0, [1], [1, 2]],
    [0, 0, [3], [3]],
    [1, 1, [2], [1, 2]],
    [1, 1, [2, 4], [1, 2, 4]],
  ];
  for (const [prevIndex, prevTerm, sent, log] of cases) {
    test(`appending [${sent}] after index ${prevIndex}, term ${prevTerm} turns the log [1,2] into [${log}]`, () => {
      const fixture = createThreeVoters();
      const node = restartWithLog(fixture, 'n1', [1, 2]);
      inject(fixture, 'n1', 'n2', 4, append(prevIndex, prevTerm, sent));
      assert.deepEqual(termsOf(node), log);
      const written = effectsOf(fixture, 'n1', 'persist').flatMap(({ entries }) => entries);
      const kept = [1, 2].findIndex((term, at) => log[at] !== term);
      assert.ok(
        written.every(({ index }) => index > (kept < 0 ? 2 : kept)),
        'existing entries must not be rewritten',
      );
    });
  }

  test('a follower acknowledges a duplicate append without truncating its log', () => {
    const fixture = createThreeVoters();
    restartWithLog(fixture, 'n1', [1, 1, 1]);
    const [response] = ofType(inject(fixture, 'n1', 'n2', 1, append(0, 0, [1, 1])), 'appended');
    assert.equal(response?.matchIndex, 2);
    assert.deepEqual(termsOf(getNode(fixture, 'n1')), [1, 1, 1], 'a shorter message removes nothing');
  });
});

describe('§5.3, Figure 7: the leader makes every follower’s log match its own', () => {
  const leaderLog = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  const followers = {
    a: [1, 1, 1, 4, 4, 5, 5, 6, 6],
    b: [1, 1, 1, 4],
    c: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
    d: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
    e: [1, 1, 1, 4, 4, 4, 4],
    f: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
  };
  for (const [name, log] of Object.entries(followers)) {
    test(`the leader repairs the log of follower (${name}) in Figure 7`, () => {
      const fixture = createThreeVoters();
      restartWithLog(fixture, 'n1', leaderLog, 7);
      restartWithLog(fixture, 'n2', log, 7);
      restartWithLog(fixture, 'n3', [1, 1, 1, 4], 7);
      // n3 is certain to vote for n1, but n2 might not.
      expireElectionTimer(fixture, getNode(fixture, 'n1'));
      runUntilIdle(fixture);
      runFor(fixture, 200);
      assert.deepEqual(termsOf(getNode(fixture, 'n2')), [...leaderLog, 8]);
      assert.deepEqual(getNode(fixture, 'n2').disk.entries, getNode(fixture, 'n1').disk.entries);
    });
  }

  test('the leader backtracks a whole term per rejected append, so repairing follower (f) of Figure 7 takes 3 probes, not 8', () => {
    const fixture = createThreeVoters();
    restartWithLog(fixture, 'n1', leaderLog, 7);
    restartWithLog(fixture, 'n2', followers.f, 7);
    expireElectionTimer(fixture, getNode(fixture, 'n1'));
    runUntilIdle(fixture);
    const refused = fixture.events.filter((one) => one.kind === 'sent' && one.message.type === 'append-refused');
    assert.ok(refused.length >= 1 && refused.length <= 3, `${refused.length} refusals`);
  });
});

test('§5.3: a follower’s rejection hint skips its entries from terms later than the leader’s', () => {
  const fixture = createThreeVoters();
  restartWithLog(fixture, 'n1', [1, 1, 1, 2, 2, 2, 2], 7);
  restartWithLog(fixture, 'n2', [1, 1, 1, 7, 7, 7, 7], 7);
  restartWithLog(fixture, 'n3', [1, 1, 1, 2, 2, 2, 2], 7);
  expireElectionTimer(fixture, getNode(fixture, 'n1'));
  runUntilIdle(fixture);
  const refused = fixture.events.filter((one) => one.kind === 'sent' && one.message.type === 'append-refused');
  assert.equal(refused.length, 1);
  assert.deepEqual(termsOf(getNode(fixture, 'n2')), [1, 1, 1, 2, 2, 2, 2, 8]);
});

test('§5.3: the leader retries an unreachable follower indefinitely', () => {
  const fixture = createThreeVoters();
  elect(fixture, 'n1');
  fixture.blockedLinks.add('n1>n3');
  stepNode(fixture, getNode(fixture, 'n1'), proposals('a'));
  runFor(fixture, 1_000);
  assert.equal(coreOf(getNode(fixture, 'n3')).log.lastIndex, 1);
  fixture.blockedLinks.clear();
  runFor(fixture, 400);
  assert.equal(coreOf(getNode(fixture, 'n3')).commitIndex, 2);
  deliver(fixture);
});
