import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { SNAPSHOT_RETRY_MS } from '../../src/raft/limits.ts';
import {
  createCluster,
  deliver,
  elect,
  flushDisk,
  getNode,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { compactThrough } from './cluster/disk.ts';
import { effectsOf } from './cluster/effects.ts';
import { append, inject, injectWithoutFlush, ofType, proposals, restartWithLog } from './cluster/messages.ts';
import { coreOf, crashNode, startNode } from './cluster/node.ts';

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

function compact(cluster: TestCluster, name: string, index: number): void {
  const node = getNode(cluster, name);
  stepNode(cluster, node, { type: 'compacted', index, term: compactThrough(node.disk, index) });
}

describe('known bug 26: a stale snapshot truncates committed entries', () => {
  test('a snapshot whose write completes late does not replace a log that has advanced past it', () => {
    const cluster = createThreeVoters();
    const node = restartWithLog(cluster, 'n1', [1, 1]);
    const head = { snapshotId: 's', index: 5, term: 1, configuration: votersNamed('n1', 'n2', 'n3'), bytes: 10 };
    const data = new Uint8Array(head.bytes);
    injectWithoutFlush(cluster, node, 'n2', 1, { type: 'snapshot-chunk', head, offset: 0, data, checksum: 7 });
    const late = node.diskWork.splice(0);
    inject(cluster, 'n1', 'n3', 2, append(2, 1, [1, 1, 1, 2], 6));
    assert.equal(coreOf(node).commitIndex, 6);
    node.diskWork.push(...late);
    while (flushDisk(cluster, node));
    assert.equal(coreOf(node).log.lastIndex, 6);
    assert.equal(coreOf(node).commitIndex, 6);
  });
});

describe('known bug 31: lost snapshot messages are resent, and replication resumes', () => {
  test('a follower that restarts during a snapshot transfer still receives the whole snapshot', () => {
    const cluster = createThreeVoters();
    cluster.snapshotBytes = 1_000_000;
    const receiver = getNode(cluster, 'n3');
    crashNode(receiver);
    elect(cluster, 'n1');
    stepNode(cluster, getNode(cluster, 'n1'), proposals('a', 'b', 'c'));
    runUntilIdle(cluster);
    compact(cluster, 'n1', 3);
    startNode(receiver);
    while ((receiver.disk.partialSnapshot?.bytes ?? 0) < cluster.snapshotBytes / 2) {
      tickAll(cluster, 80);
      deliver(cluster);
      for (const node of cluster.nodes.values()) flushDisk(cluster, node);
    }
    crashNode(receiver);
    startNode(receiver);
    runFor(cluster, 1_000);
    assert.equal(coreOf(receiver).commitIndex, 4);
  });

  test('a briefly partitioned peer catches up without a snapshot if the leader has not compacted the entries that it needs', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    stepNode(cluster, getNode(cluster, 'n1'), proposals('a', 'b', 'c'));
    runFor(cluster, 100);
    compact(cluster, 'n2', 3);
    partition(cluster, ['n3'], ['n1', 'n2']);
    crashNode(getNode(cluster, 'n1'));
    tickAll(cluster, 400);
    startNode(getNode(cluster, 'n1'));
    elect(cluster, 'n2');
    runFor(cluster, 2_000);
    cluster.blockedLinks.clear();
    runFor(cluster, 500);
    assert.equal(coreOf(getNode(cluster, 'n3')).commitIndex, 5);
    assert.deepEqual(effectsOf(cluster, 'n2', 'make-snapshot'), []);
  });

  test('a follower accepts a resent snapshot chunk after a corrupt one, even if its disk writes complete out of order', () => {
    const cluster = createThreeVoters();
    const node = getNode(cluster, 'n1');
    const head = { snapshotId: 's', index: 5, term: 1, configuration: votersNamed('n1', 'n2', 'n3'), bytes: 30 };
    const offerChunk = (offset: number): boolean => {
      cluster.events = [];
      const data = new Uint8Array(10);
      injectWithoutFlush(cluster, node, 'n2', 1, { type: 'snapshot-chunk', head, offset, data, checksum: 7 });
      node.diskWork.length = 0;
      return effectsOf(cluster, 'n1', 'write-snapshot').length > 0;
    };
    const confirmWritten = (offset: number): void => {
      stepNode(cluster, node, { type: 'snapshot-written', snapshotId: 's', offset });
    };
    assert.deepEqual([offerChunk(0), offerChunk(10)], [true, true]);
    confirmWritten(20);
    confirmWritten(10);
    // The disk last confirmed ten bytes. The leader was notified, and resumes from there.
    offerChunk(20);
    offerChunk(10);
    // If the chunk at 20 was passed to the disk, it was corrupt.
    confirmWritten(20);
    assert.equal(offerChunk(20), true);
  });

  test('the leader creates a new snapshot after the receiver rejects a corrupt one', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    stepNode(cluster, leader, proposals('a', 'b', 'c'));
    runFor(cluster, 100);
    partition(cluster, ['n3'], ['n1', 'n2']);
    stepNode(cluster, leader, proposals('d'));
    runFor(cluster, 100);
    compact(cluster, 'n1', 5);
    cluster.blockedLinks.clear();
    const snapshotCount = (): number => effectsOf(cluster, 'n1', 'make-snapshot').length;
    const receiver = getNode(cluster, 'n3');
    receiver.isDiskStalled = true;
    runFor(cluster, 400);
    const before = snapshotCount();
    assert.equal(before, 1);
    const { receiving } = coreOf(receiver);
    assert.ok(receiving);
    receiver.diskWork.length = 0;
    stepNode(cluster, receiver, { type: 'snapshot-refused', snapshotId: receiving.head.snapshotId });
    receiver.isDiskStalled = false;
    runFor(cluster, SNAPSHOT_RETRY_MS + 400);
    assert.equal(snapshotCount(), before + 1);
    assert.equal(coreOf(receiver).commitIndex, coreOf(leader).commitIndex);
  });

  test('a follower that rejects every snapshot does not block another follower’s transfer', () => {
    const cluster = createCluster(votersNamed('n1', 'n2', 'n3', 'n4', 'n5'));
    cluster.snapshotBytes = 8_000_000;
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    stepNode(cluster, leader, proposals('a', 'b', 'c'));
    runFor(cluster, 100);
    partition(cluster, ['n4', 'n5'], ['n1', 'n2', 'n3']);
    stepNode(cluster, leader, proposals('d'));
    runFor(cluster, 200);
    compact(cluster, 'n1', 5);
    cluster.blockedLinks.clear();
    const rejecting = getNode(cluster, 'n4');
    const slow = getNode(cluster, 'n5');
    let rejections = 0;
    for (let round = 0; round < 2_000 && coreOf(slow).commitIndex < 5; round += 1) {
      tickAll(cluster, 20);
      deliver(cluster);
      const at = rejecting.diskWork.findIndex(({ type }) => type === 'install-snapshot');
      const work = rejecting.diskWork[at];
      if (work?.type === 'install-snapshot') {
        rejecting.diskWork.splice(at, 1);
        rejections += 1;
        stepNode(cluster, rejecting, { type: 'snapshot-refused', snapshotId: work.head.snapshotId });
      }
      for (const node of cluster.nodes.values()) if (node !== slow || round % 4 === 0) flushDisk(cluster, node);
    }
    assert.ok(rejections > 0);
    assert.equal(coreOf(slow).commitIndex, 5);
  });

  test('a follower responds to the new leader when that leader resumes a snapshot transfer', () => {
    const cluster = createThreeVoters();
    const head = { snapshotId: 's', index: 5, term: 1, configuration: votersNamed('n1', 'n2', 'n3'), bytes: 30 };
    const chunk = (offset: number) =>
      ({ type: 'snapshot-chunk', head, offset, data: new Uint8Array(10), checksum: 7 }) as const;
    assert.equal(ofType(inject(cluster, 'n1', 'n2', 1, chunk(0)), 'snapshot-received')[0]?.to, 'n2/i1');
    assert.equal(ofType(inject(cluster, 'n1', 'n3', 2, chunk(10)), 'snapshot-received')[0]?.to, 'n3/i1');
    assert.equal(ofType(inject(cluster, 'n1', 'n3', 2, chunk(20)), 'appended')[0]?.to, 'n3/i1');
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 5);
  });
});
