import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createCluster, currentRole, expireElectionTimer, getNode, votersNamed } from './cluster/cluster.ts';
import { inject, ofType, preVote, requestVote, restartWithLog, takeSent } from './cluster/messages.ts';
import { coreOf } from './cluster/node.ts';

/** Paper §5.4: safety, or why a leader's log contains every committed entry. */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

describe('§5.4.1: RequestVote includes information about the candidate’s log', () => {
  for (const log of [[1], [1, 2]] as const) {
    test(`a candidate with log [${log}] sends its last index and term in pre-vote and vote requests`, () => {
      const cluster = createThreeVoters();
      restartWithLog(cluster, 'n1', log, 2);
      expireElectionTimer(cluster, getNode(cluster, 'n1'));
      const end = { lastIndex: log.length, lastTerm: log.at(-1) };
      for (const { lastIndex, lastTerm } of ofType(takeSent(cluster, 'n1'), 'pre-vote')) {
        assert.deepEqual({ lastIndex, lastTerm }, end);
      }
      const requests = ofType(
        inject(cluster, 'n1', 'n2', 2, { type: 'pre-vote-answer', forTerm: 3, granted: true }),
        'vote',
      );
      assert.equal(requests.length, 2);
      for (const { term, lastIndex, lastTerm } of requests) {
        assert.equal(term, 3);
        assert.deepEqual({ lastIndex, lastTerm }, end);
      }
    });
  }
});

describe('§5.4.1: the voter denies its vote if its own log is more up-to-date than the candidate’s', () => {
  const cases: readonly (readonly [log: readonly number[], lastTerm: number, lastIndex: number, granted: boolean])[] = [
    // If the last terms are equal, the longer log is more up-to-date.
    [[1], 1, 1, true],
    [[1], 1, 2, true],
    [[1, 1], 1, 1, false],
    // The log with the later last term is more up-to-date, whatever its length.
    [[1], 2, 1, true],
    [[1], 2, 2, true],
    [[1, 1], 2, 1, true],
    [[2], 1, 1, false],
    [[2], 1, 2, false],
    [[1, 2], 1, 9, false],
  ];
  for (const [log, lastTerm, lastIndex, granted] of cases) {
    const label = `its log is [${log}], the candidate’s ends at ${lastIndex} of term ${lastTerm}`;
    test(`a voter’s response when ${label}: ${granted ? 'granted' : 'denied'}`, () => {
      const cluster = createThreeVoters();
      restartWithLog(cluster, 'n1', log, 3);
      const preVoted = inject(cluster, 'n1', 'n2', 3, preVote(4, lastIndex, lastTerm));
      assert.equal(ofType(preVoted, 'pre-vote-answer')[0]?.granted, granted, 'PreVote');
      const voted = inject(cluster, 'n1', 'n2', 4, requestVote(lastIndex, lastTerm));
      assert.equal(ofType(voted, 'vote-answer')[0]?.granted, granted, 'RequestVote');
    });
  }
});

describe('§5.4.2: only log entries from the leader’s current term are committed by counting replicas', () => {
  const cases: readonly (readonly [matchIndex: number, commitIndex: number])[] = [
    // Entries of earlier terms.
    [1, 0],
    [2, 0],
    // The first entry of the leader's term commits, and so do all entries before it.
    [3, 3],
  ];
  for (const [matchIndex, commitIndex] of cases) {
    test(`a term 3 leader with log [1,2,3] and a majority at index ${matchIndex} has commit index ${commitIndex}`, () => {
      const cluster = createThreeVoters();
      const leader = restartWithLog(cluster, 'n1', [1, 2], 2);
      expireElectionTimer(cluster, leader);
      inject(cluster, 'n1', 'n2', 2, { type: 'pre-vote-answer', forTerm: 3, granted: true });
      inject(cluster, 'n1', 'n2', 3, { type: 'vote-answer', granted: true });
      assert.equal(currentRole(cluster, 'n1'), 'leader');
      inject(cluster, 'n1', 'n2', 3, { type: 'appended', matchIndex });
      assert.equal(coreOf(leader).commitIndex, commitIndex);
    });
  }
});
