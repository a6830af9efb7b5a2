import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Message } from '../../src/raft/messages.ts';
import {
  createCluster,
  deliver,
  elect,
  flushDisk,
  getNode,
  runFor,
  stepNode,
  type TestCluster,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { proposals } from './cluster/messages.ts';
import { coreOf, memberOf } from './cluster/node.ts';

const ENTRY_BYTES = 740_000;
const STEP_MS = 20;

function proposeLargeEntries(count: number): TestCluster {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  const data = 'x'.repeat(ENTRY_BYTES);
  for (let at = 0; at < count; at += 1) stepNode(cluster, getNode(cluster, 'n1'), proposals(data));
  return cluster;
}

const countBytes = (message: Message): number =>
  message.type === 'append' ? message.entries.reduce((sum, { data }) => sum + data.length, 0) : 0;

for (const megabitsPerSecond of [20, 10, 2]) {
  test(`a follower behind a link of ${megabitsPerSecond} Mbit/s receives each large entry once`, () => {
    const count = 12;
    const cluster = proposeLargeEntries(count);
    const follower = coreOf(getNode(cluster, 'n3'));
    const isOnSlowLink = (message: Message): boolean => message.to === memberOf('n3');
    let receivedBytes = 0;
    let capacityBytes = 0;
    for (let passedMs = 0; passedMs < 60_000 && follower.commitIndex <= count; passedMs += STEP_MS) {
      tickAll(cluster, STEP_MS);
      capacityBytes += megabitsPerSecond * 125 * STEP_MS;
      // The link keeps the order, so heartbeats wait behind appends.
      for (const next of cluster.inFlight.filter(isOnSlowLink)) {
        if (receivedBytes + countBytes(next) > capacityBytes) break;
        receivedBytes += countBytes(next);
        deliver(cluster, (message) => message === next);
      }
      deliver(cluster, (message) => !isOnSlowLink(message));
      for (const node of cluster.nodes.values()) flushDisk(cluster, node);
    }
    assert.equal(follower.commitIndex, count + 1);
    assert.equal(receivedBytes, count * ENTRY_BYTES);
  });
}

test('lost large appends are resent once the followers respond to later heartbeats', () => {
  const cluster = proposeLargeEntries(12);
  cluster.inFlight = [];
  runFor(cluster, 600);
  for (const node of cluster.nodes.values()) assert.equal(coreOf(node).commitIndex, 13, node.name);
});
