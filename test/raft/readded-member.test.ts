import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Message } from '../../src/raft/messages.ts';
import { type Configuration, type Entry, SENDER_NODE } from '../../src/raft/types.ts';
import {
  createCluster,
  currentRole,
  elect,
  getNode,
  membersNamed,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  votersNamed,
} from './cluster/cluster.ts';
import { compactThrough } from './cluster/disk.ts';
import { effectsOf } from './cluster/effects.ts';
import { addMember, changeMembership, removeMember } from './cluster/membership-changes.ts';
import { inject, ofType, preVote, proposals, requestVote } from './cluster/messages.ts';
import { coreOf, crashNode, startNode } from './cluster/node.ts';

/** Tests for members that are removed and later re-added (docs/decisions/0007-consensus.md). */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

describe('a removed member that is re-added with the same instance id', () => {
  /** Returns a cluster in which n3 knows of its removal and no longer receives messages. */
  function clusterWithRemovedMember(): TestCluster {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    changeMembership(cluster, 'n1', removeMember('n3'), 200);
    assert.equal(currentRole(cluster, 'n3'), 'removed');
    runFor(cluster, 4_000);
    return cluster;
  }

  test('a re-added member receives entries, is promoted, and counts toward the quorum', () => {
    const cluster = clusterWithRemovedMember();
    assert.deepEqual(changeMembership(cluster, 'n1', addMember('learner', 'n3'), 500), { kind: 'done' });
    assert.equal(currentRole(cluster, 'n3'), 'follower');
    crashNode(getNode(cluster, 'n2'));
    crashNode(getNode(cluster, 'n1'));
    startNode(getNode(cluster, 'n2'));
    runFor(cluster, 2_000);
    assert.ok(['n2', 'n3'].some((name) => currentRole(cluster, name) === 'leader'));
  });

  test('known bug 12: a removed member grants its vote before it learns that it was re-added', () => {
    const cluster = clusterWithRemovedMember();
    // n2 has the entries that re-add and promote n3. n1, which wrote them, is down.
    const { lastIndex, lastTerm } = coreOf(getNode(cluster, 'n1')).log;
    runFor(cluster, 2_000);
    const [preVoted] = inject(cluster, 'n3', 'n2', 1, preVote(2, lastIndex + 2, lastTerm));
    assert.equal(preVoted?.type === 'pre-vote-answer' && preVoted.granted, true);
    const [voted] = inject(cluster, 'n3', 'n2', 2, requestVote(lastIndex + 2, lastTerm));
    assert.equal(voted?.type === 'vote-answer' && voted.granted, true);
    assert.equal(currentRole(cluster, 'n3'), 'removed');
  });

  test('a re-added member receives a snapshot when the entries that it needs are compacted', () => {
    const cluster = clusterWithRemovedMember();
    const leader = getNode(cluster, 'n1');
    stepNode(cluster, leader, proposals('a', 'b', 'c'));
    runUntilIdle(cluster);
    const index = coreOf(leader).commitIndex;
    stepNode(cluster, leader, { type: 'compacted', index, term: compactThrough(leader.disk, index) });
    assert.deepEqual(changeMembership(cluster, 'n1', addMember('learner', 'n3'), 1_000), { kind: 'done' });
    assert.equal(currentRole(cluster, 'n3'), 'follower');
    assert.equal(coreOf(getNode(cluster, 'n3')).commitIndex, coreOf(leader).commitIndex);
  });

  test('a member that receives its removal and re-addition in one step remains a member', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const node = getNode(cluster, 'n3');
    const { lastIndex, lastTerm } = coreOf(node).log;
    const term = lastTerm;
    const entry = (index: number, configuration: Configuration): Entry => ({
      index,
      term,
      kind: 'configuration',
      data: JSON.stringify(configuration),
    });
    const appended = (prevIndex: number, commitIndex: number, ...entries: readonly Entry[]): Message => ({
      type: 'append',
      prevIndex,
      prevTerm: term,
      entries,
      commitIndex,
      from: getNode(cluster, 'n1').id,
      to: node.id,
      term,
    });
    const two = votersNamed('n1', 'n2');
    const joint: Configuration = { ...two, outgoing: votersNamed('n1', 'n2', 'n3').members };
    const again: Configuration = { members: [...two.members, ...membersNamed(SENDER_NODE, 'n3')] };
    const at = lastIndex;
    const removal = appended(at, at + 2, entry(at + 1, joint), entry(at + 2, two));
    const addition = appended(at + 2, at + 2, entry(at + 3, again));
    stepNode(cluster, node, { type: 'receive', messages: [removal, addition] });
    runUntilIdle(cluster);
    assert.equal(currentRole(cluster, 'n3'), 'learner');
  });

  test('a removed member rejects proposals, reads and ReadIndex requests', () => {
    const cluster = clusterWithRemovedMember();
    const removed = getNode(cluster, 'n3');
    stepNode(cluster, removed, proposals('a'), { type: 'read', readIds: [7] });
    assert.deepEqual(effectsOf(cluster, 'n3', 'refused').at(-1)?.leader, null);
    assert.deepEqual(effectsOf(cluster, 'n3', 'read-refused').at(-1)?.readIds, [7]);
    const responses = inject(cluster, 'n3', 'n2', 1, { type: 'read-index', readIds: [8] });
    assert.deepEqual(
      ofType(responses, 'read-index-answer').map(({ readIds, index }) => ({ readIds, index })),
      [{ readIds: [8], index: null }],
    );
  });
});
