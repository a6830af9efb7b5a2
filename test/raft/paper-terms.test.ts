import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { MessageBody } from '../../src/raft/messages.ts';
import {
  createCluster,
  currentRole,
  expireElectionTimer,
  getNode,
  type TestCluster,
  votersNamed,
} from './cluster/cluster.ts';
import { append, heartbeat, inject, ofType, requestVote, restartWithLog, takeSent } from './cluster/messages.ts';
import { coreOf } from './cluster/node.ts';

/** Paper §5.1: terms are a logical clock, and every message carries one. */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));
const termOf = (cluster: TestCluster): number => coreOf(getNode(cluster, 'n1')).role.context.term;

/** Sets up n1 in `role` in term 3, with one entry of term 1. */
function setUpInRole(role: 'follower' | 'candidate' | 'leader'): TestCluster {
  const cluster = createThreeVoters();
  restartWithLog(cluster, 'n1', [1], role === 'follower' ? 3 : 2);
  if (role !== 'follower') {
    expireElectionTimer(cluster, getNode(cluster, 'n1'));
    inject(cluster, 'n1', 'n2', 2, { type: 'pre-vote-answer', forTerm: 3, granted: true });
  }
  if (role === 'leader') inject(cluster, 'n1', 'n2', 3, { type: 'vote-answer', granted: true });
  assert.equal(currentRole(cluster, 'n1'), role);
  assert.equal(termOf(cluster), 3);
  takeSent(cluster, 'n1');
  return cluster;
}

describe('§5.1: a server that sees a higher term adopts it and becomes a follower', () => {
  const messages: readonly (readonly [string, MessageBody])[] = [
    ['AppendEntries', append(0, 0, [])],
    ['a heartbeat', heartbeat(1)],
    ['RequestVote', requestVote()],
    ['a response', { type: 'append-refused', prevIndex: 0, lastIndex: 0, hintIndex: 0, hintTerm: 0 }],
  ];
  for (const role of ['follower', 'candidate', 'leader'] as const) {
    for (const [label, body] of messages) {
      // A candidate cannot depose a live leader (thesis §4.2.3). In all other cases the node adopts the higher term.
      const isIgnored = role === 'leader' && body.type === 'vote';
      test(`a ${role} adopts a higher term from ${label}${isIgnored ? ': not while it leads' : ''}`, () => {
        const cluster = setUpInRole(role);
        inject(cluster, 'n1', 'n2', 7, body);
        assert.equal(termOf(cluster), isIgnored ? 3 : 7);
        assert.equal(currentRole(cluster, 'n1'), isIgnored ? 'leader' : 'follower');
        assert.equal(getNode(cluster, 'n1').disk.hardState.term, isIgnored ? 3 : 7, 'the term must be persisted');
      });
    }
  }
});

describe('§5.1: a request with a stale term is rejected', () => {
  for (const role of ['follower', 'candidate', 'leader'] as const) {
    test(`a ${role} rejects stale-term requests with its current term and keeps its state`, () => {
      const cluster = setUpInRole(role);
      const node = getNode(cluster, 'n1');
      const before = { ...coreOf(node).role.context };
      const { lastIndex } = coreOf(node).log;
      const [voted] = inject(cluster, 'n1', 'n2', 2, requestVote(9, 2));
      assert.deepEqual(voted && { ...voted }, {
        ...{ from: 'n1/i1', to: 'n2/i1' },
        ...{ type: 'vote-answer', term: 3, granted: false },
      });
      const [refused] = ofType(inject(cluster, 'n1', 'n2', 2, append(1, 1, [2], 2)), 'append-refused');
      assert.equal(refused?.term, 3);
      assert.equal(ofType(inject(cluster, 'n1', 'n2', 2, heartbeat(1, 1)), 'append-refused')[0]?.term, 3);
      assert.deepEqual({ ...coreOf(node).role.context }, before);
      assert.equal(coreOf(node).log.lastIndex, lastIndex);
      assert.equal(currentRole(cluster, 'n1'), role);
      assert.equal(coreOf(node).commitIndex, 0);
    });
  }

  test('a leader ignores an acknowledgement from an earlier term', () => {
    const cluster = setUpInRole('leader');
    const leader = getNode(cluster, 'n1');
    inject(cluster, 'n1', 'n2', 2, { type: 'appended', matchIndex: 2 });
    assert.equal(coreOf(leader).commitIndex, 0);
    inject(cluster, 'n1', 'n2', 3, { type: 'appended', matchIndex: 2 });
    assert.equal(coreOf(leader).commitIndex, 2);
  });
});
