import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OTHER_PROCESS_LOOK_MS } from '../../../src/node/limits.ts';
import { LaterStart } from '../../../src/node/members/later-start.ts';
import type { ClusterId, Incarnation, InstanceId, NodeId } from '../../../src/raft/types.ts';
import type { StateMeta } from '../../../src/tasks/entities.ts';
import { steppedClock } from '../stepped-clock.ts';

type Nodes = { n2?: { instance: string; incarnation: number; startedAtMs: number } };

/** The third start of n2. `others` says, for each question, whether another process runs as n2. */
function thirdStart(...others: boolean[]) {
  const told: string[] = [];
  const nodes: Nodes = {};
  const disk = { isWritable: true };
  const clock = steppedClock(0);
  const laterStart = new LaterStart({
    identity: {
      clusterId: 'c' as ClusterId,
      nodeId: 'n2' as NodeId,
      instance: 'i' as InstanceId,
      incarnation: 3 as Incarnation,
    },
    meta: () => ({ nodes }) as unknown as StateMeta,
    transport: { detectDuplicateProcess: async () => others.shift() ?? false },
    clock,
    outrun(incarnation) {
      told.push(`above ${incarnation}`);
      return disk.isWritable;
    },
    events: {
      otherProcess: (isRunning) => told.push(isRunning ? 'wait' : 'start anew'),
      fencingFailed: () => told.push('fencing failed'),
    },
  });
  /** Lets the time pass until the next look, and the answer arrive. */
  async function look(): Promise<void> {
    clock.pass(OTHER_PROCESS_LOOK_MS);
    await new Promise((answered) => setImmediate(answered));
  }
  return { laterStart, told, nodes, disk, look };
}

test('a node whose state knows a later start of its directory starts anew, above it', async () => {
  const { laterStart, told, nodes, look } = thirdStart();
  for (const [instance, incarnation] of [
    ['i', 3],
    ['before the disk was wiped', 9],
  ] as const) {
    nodes.n2 = { instance, incarnation, startedAtMs: 0 };
    laterStart.turned();
  }
  assert.deepEqual([told, laterStart.inWords], [[], null]);
  nodes.n2 = { instance: 'i', incarnation: 4, startedAtMs: 0 };
  laterStart.turned();
  laterStart.turned();
  await look();
  assert.deepEqual(told, ['above 4', 'start anew']);
});

test('while the other process runs, the node promises nothing and waits, and says why', async () => {
  const { laterStart, told, look } = thirdStart(true, true, false);
  laterStart.heard(7);
  assert.deepEqual(told, ['above 7']);
  await look();
  await look();
  assert.deepEqual(told, ['above 7', 'wait']);
  assert.match(laterStart.inWords ?? '', /another process runs as this node/);
  await look();
  assert.deepEqual(told, ['above 7', 'wait', 'start anew']);
});

test('a node that is stopped does not start anew', async () => {
  const { laterStart, told, look } = thirdStart(true, false);
  laterStart.heard(7);
  await look();
  laterStart.stop();
  await look();
  assert.deepEqual(told, ['above 7', 'wait']);
});

test('a node that cannot mark its log as stale does not restart', async () => {
  const { laterStart, told: events, disk, look: poll } = thirdStart();
  disk.isWritable = false;
  laterStart.heard(7);
  await poll();
  assert.deepEqual(events, ['above 7', 'fencing failed']);
});
