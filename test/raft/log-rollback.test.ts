import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Message } from '../../src/raft/messages.ts';
import type { Entry } from '../../src/raft/types.ts';
import {
  createCluster,
  currentRole,
  deliver,
  elect,
  flushDisk,
  getNode,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { heartbeat, inject, ofType, proposals } from './cluster/messages.ts';
import { coreOf, crashNode, startNode, type TestNode } from './cluster/node.ts';

/**
 * A disk may roll back to an older log, as SQLite does when its WAL is lost. That log may end with entries that another
 * leader has since overwritten. The test cluster's safety checks verify that those entries are never committed.
 */

const COMMITTED_THROUGH = 6;

/**
 * Returns a cluster in which n1 leads term 2 and all entries are committed. n3 is down, and its log is rolled back to
 * term 1 entries through index `end`.
 */
function clusterAfterRollback(end: number): { readonly cluster: TestCluster; readonly damaged: TestNode } {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  for (const node of cluster.nodes.values()) {
    node.disk.hardState = { term: 1, votedFor: null };
    startNode(node);
  }
  elect(cluster, 'n1');
  stepNode(cluster, getNode(cluster, 'n1'), proposals('a', 'b', 'c', 'd', 'e'));
  runUntilIdle(cluster);
  const damaged = getNode(cluster, 'n3');
  crashNode(damaged);
  damaged.disk.entries = Array.from({ length: end }, (_, at): Entry => {
    return { index: at + 1, term: 1, kind: 'events', data: `replaced ${at + 1}` };
  });
  damaged.disk.appliedIndex = 0;
  return { cluster, damaged };
}

/** Runs several heartbeat intervals without any writes. */
function runIdle(cluster: TestCluster, transform: (message: Message) => Message = (message) => message): void {
  for (let heartbeats = 0; heartbeats < 12; heartbeats += 1) {
    tickAll(cluster, 80);
    for (let round = 0; round < 10; round += 1) {
      cluster.inFlight = cluster.inFlight.map(transform);
      deliver(cluster);
      for (const node of cluster.nodes.values()) flushDisk(cluster, node);
    }
  }
}

const entriesOf = (cluster: TestCluster, name: string) => getNode(cluster, name).disk.entries;

/** A leader omits these fields of a heartbeat if it has compacted the entry. */
function omitMatch(message: Message): Message {
  if (message.type !== 'heartbeat') return message;
  const { matchIndex: _, matchTerm: __, ...rest } = message;
  return rest;
}

describe('a log that rolled back to entries that another leader has overwritten', () => {
  for (const end of [3, COMMITTED_THROUGH, 9]) {
    for (const isDetectedByGuard of [true, false]) {
      const detection = isDetectedByGuard ? 'detected at startup' : 'undetected at startup';
      test(`a log rolled back to ${end} entries of ${COMMITTED_THROUGH}, ${detection}, is repaired without a new write`, () => {
        const { cluster, damaged } = clusterAfterRollback(end);
        startNode(damaged, isDetectedByGuard);
        runIdle(cluster);
        assert.deepEqual(entriesOf(cluster, 'n3'), entriesOf(cluster, 'n1'));
        assert.equal(coreOf(damaged).commitIndex, COMMITTED_THROUGH);
        assert.equal(currentRole(cluster, 'n3'), 'follower');
        const roles = effectsOf(cluster, 'n3', 'role-changed').map(({ role }) => role);
        assert.ok(isDetectedByGuard || roles.includes('recovering'), 'n3 must have been recovering in the meantime');
      });
    }

    test(`a leader that sends no match index repairs a follower’s log that rolled back to ${end} of ${COMMITTED_THROUGH} entries`, () => {
      const { cluster, damaged } = clusterAfterRollback(end);
      startNode(damaged, true);
      runIdle(cluster, omitMatch);
      assert.deepEqual(entriesOf(cluster, 'n3'), entriesOf(cluster, 'n1'));
      assert.equal(currentRole(cluster, 'n3'), 'follower');
    });
  }
});

describe('commit index after a restart', () => {
  for (const [leader, transform] of [
    ['that sends a match index', (message: Message) => message],
    ['that sends none', omitMatch],
  ] as const) {
    test(`a restarted follower regains its commit index without any new write, under a leader ${leader}`, () => {
      const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
      elect(cluster, 'n1');
      stepNode(cluster, getNode(cluster, 'n1'), proposals('a', 'b'));
      runUntilIdle(cluster);
      const node = getNode(cluster, 'n3');
      crashNode(node);
      node.disk.appliedIndex = 0;
      startNode(node);
      assert.equal(coreOf(node).commitIndex, 0);
      runIdle(cluster, transform);
      assert.equal(coreOf(node).commitIndex, 3);
      assert.ok(effectsOf(cluster, 'n3', 'role-changed').every(({ role }) => role !== 'recovering'));
    });
  }

  test('a heartbeat without a match index commits nothing on the follower, and triggers a replication probe', () => {
    const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
    const node = getNode(cluster, 'n3');
    node.disk.entries = [{ index: 1, term: 1, kind: 'events', data: 'replaced' }];
    node.disk.hardState = { term: 1, votedFor: null };
    startNode(node);
    const responses = inject(cluster, 'n3', 'n1', 2, heartbeat(1, 1));
    assert.equal(coreOf(node).commitIndex, 0);
    assert.equal(ofType(responses, 'append-refused')[0]?.prevIndex, 2, 'the follower must request a probe');
  });
});
