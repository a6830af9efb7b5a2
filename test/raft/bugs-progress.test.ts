import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { NodeId } from '../../src/raft/types.ts';
import {
  createCluster,
  currentRole,
  deliver,
  elect,
  getNode,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tick,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { ofType, proposals, takeSent } from './cluster/messages.ts';
import { coreOf, crashNode, memberOf, TIMINGS } from './cluster/node.ts';

/**
 * Regression tests for known bug 31 of other Raft implementations: replication progress and leadership transfer (thesis
 * §3.10). The snapshot cases are in bugs-snapshots.test.ts.
 */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));
const transferTo = (cluster: TestCluster, to: string) =>
  stepNode(cluster, getNode(cluster, 'n1'), { type: 'transfer', transferId: 1, to: to as NodeId });
const transferOutcomes = (cluster: TestCluster) =>
  effectsOf(cluster, 'n1', 'transfer-settled').map(({ outcome }) => outcome);

function write(cluster: TestCluster, count: number): void {
  for (let at = 0; at < count; at += 1) stepNode(cluster, getNode(cluster, 'n1'), proposals(`w${at}`));
}

describe('known bug 31: every in-flight message is lost', () => {
  test('the leader resends unacknowledged appends, and all followers catch up', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    write(cluster, 200);
    cluster.inFlight = [];
    runUntilIdle(cluster);
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 1);
    runFor(cluster, 500);
    for (const name of ['n1', 'n2', 'n3']) assert.equal(coreOf(getNode(cluster, name)).commitIndex, 201, name);
  });

  test('the leader limits in-flight appends per peer and continues as they are acknowledged', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    takeSent(cluster, 'n1');
    write(cluster, 100);
    const sent = ofType(takeSent(cluster, 'n1'), 'append').filter(({ to }) => to === memberOf('n3'));
    assert.equal(sent.length, 64);
    runFor(cluster, 500);
    assert.equal(coreOf(getNode(cluster, 'n3')).commitIndex, 101);
  });

  test('the leader resends immediately when the transport reports a peer unreachable', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    write(cluster, 3);
    cluster.inFlight = [];
    stepNode(cluster, getNode(cluster, 'n1'), { type: 'unreachable', peer: memberOf('n2') });
    runUntilIdle(cluster);
    assert.equal(coreOf(getNode(cluster, 'n2')).log.lastIndex, 4);
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 4);
  });

  test('the leader resends a replication probe that was lost', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    partition(cluster, ['n3'], ['n1', 'n2']);
    write(cluster, 3);
    runFor(cluster, 1_000);
    cluster.blockedLinks.clear();
    runFor(cluster, 500);
    assert.equal(coreOf(getNode(cluster, 'n3')).commitIndex, 4);
  });
});

describe('known bug 31: leadership transfer during writes, or to a lagging node', () => {
  test('a leadership transfer rejects new writes, keeps accepted ones and elects the transferee', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    write(cluster, 5);
    transferTo(cluster, 'n2');
    write(cluster, 1);
    assert.deepEqual(
      effectsOf(cluster, 'n1', 'refused').map(({ leader }) => leader),
      [memberOf('n2')],
      'rejected proposals must name the transferee',
    );
    runUntilIdle(cluster);
    runFor(cluster, 100);
    assert.equal(currentRole(cluster, 'n2'), 'leader');
    assert.deepEqual(transferOutcomes(cluster), [{ kind: 'done' }]);
    const kept = getNode(cluster, 'n2').disk.entries.filter(({ kind }) => kind === 'events');
    assert.deepEqual(
      kept.map(({ data }) => data),
      ['w0', 'w1', 'w2', 'w3', 'w4'],
    );
    assert.equal(coreOf(getNode(cluster, 'n2')).commitIndex, 7);
  });

  test('followers vote for a transferee although they are in contact with the leader', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    runFor(cluster, 80);
    transferTo(cluster, 'n2');
    runUntilIdle(cluster);
    assert.equal(currentRole(cluster, 'n2'), 'leader');
    assert.equal(coreOf(getNode(cluster, 'n2')).role.context.term, 2);
  });

  test('the leader brings a lagging transferee up to date before it sends TimeoutNow', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    takeSent(cluster, 'n1');
    write(cluster, 5);
    const lost = takeSent(cluster, 'n1').length;
    assert.ok(lost > 0);
    transferTo(cluster, 'n2');
    assert.deepEqual(ofType(takeSent(cluster, 'n1'), 'timeout-now'), []);
    tick(cluster, getNode(cluster, 'n1'), 4 * TIMINGS.heartbeatMs);
    runUntilIdle(cluster);
    assert.equal(currentRole(cluster, 'n2'), 'leader');
    assert.equal(coreOf(getNode(cluster, 'n2')).commitIndex, 7);
  });

  test('after a leadership transfer times out, the leader stays and accepts writes again', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    crashNode(getNode(cluster, 'n2'));
    write(cluster, 1);
    runUntilIdle(cluster);
    transferTo(cluster, 'n2');
    runFor(cluster, TIMINGS.electionTimeoutMaxMs);
    assert.deepEqual(transferOutcomes(cluster), [{ kind: 'timed-out' }]);
    write(cluster, 1);
    runUntilIdle(cluster);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 3);
  });

  test('a transfer to a down, recovering or otherwise invalid transferee is rejected with a reason', () => {
    const rejectionReason = (prepare: (cluster: TestCluster) => void, to: string): string => {
      const cluster = createThreeVoters();
      elect(cluster, 'n1');
      prepare(cluster);
      transferTo(cluster, to);
      const [outcome] = transferOutcomes(cluster);
      return outcome?.kind === 'refused' ? outcome.reason : String(outcome?.kind);
    };
    const crashTransferee = (cluster: TestCluster): void => {
      crashNode(getNode(cluster, 'n2'));
      runFor(cluster, 1_000);
    };
    const markRecovering = (cluster: TestCluster): void => {
      const progress = coreOf(getNode(cluster, 'n1')).leading?.peers.get(memberOf('n2'));
      if (progress !== undefined) progress.recoveryIndex = 9;
    };
    const noop = (): void => {};
    assert.match(rejectionReason(crashTransferee, 'n2'), /is unreachable/);
    assert.match(rejectionReason(markRecovering, 'n2'), /has not recovered/);
    assert.match(rejectionReason(noop, 'n9'), /not a voter/);
    assert.match(rejectionReason(noop, 'n1'), /already the leader/);
    assert.match(
      rejectionReason((cluster) => void transferTo(cluster, 'n3'), 'n2'),
      /in progress/,
    );
  });

  test('a node ignores a TimeoutNow message from an earlier term', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    transferTo(cluster, 'n2');
    const late = cluster.inFlight.filter(({ type }) => type === 'timeout-now');
    assert.equal(late.length, 1);
    cluster.inFlight = [];
    runFor(cluster, TIMINGS.electionTimeoutMaxMs);
    crashNode(getNode(cluster, 'n1'));
    runFor(cluster, 2_000);
    const leader = ['n2', 'n3'].find((name) => currentRole(cluster, name) === 'leader');
    const { term } = coreOf(getNode(cluster, 'n2')).role.context;
    cluster.inFlight.push(...late);
    deliver(cluster);
    runUntilIdle(cluster);
    assert.equal(coreOf(getNode(cluster, 'n2')).role.context.term, term);
    assert.equal(currentRole(cluster, leader ?? ''), 'leader');
  });
});
