import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toActorClock } from '../../../src/lib/base/clock.ts';
import { DuplicateProcessMonitor } from '../../../src/node/cluster/duplicate-process.ts';
import { DUPLICATE_PROCESS_POLL_INTERVAL_MS } from '../../../src/node/cluster/limits.ts';
import type { ClusterId, Incarnation, InstanceId, NodeId } from '../../../src/raft/types.ts';
import { EMPTY_META } from '../../../src/tasks/entities.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

type Nodes = { n2?: { instance: string; incarnation: number; startedAtMs: number } };

/** The third incarnation of n2. `duplicateRuns` gives, for each poll, whether another process is running as n2. */
function createMonitor(...duplicateRuns: boolean[]) {
  const events: string[] = [];
  const nodes: Nodes = {};
  const disk = { isWritable: true };
  const clock = createSteppedClock(0);
  const stopping = new AbortController();
  const monitor = new DuplicateProcessMonitor({
    identity: {
      clusterId: 'c' as ClusterId,
      nodeId: 'n2' as NodeId,
      instance: 'i' as InstanceId,
      incarnation: 3 as Incarnation,
    },
    meta: () => ({ ...EMPTY_META, nodes }),
    transport: { detectDuplicateProcess: async () => duplicateRuns.shift() ?? false },
    clock,
    machineHost: { clock: toActorClock(clock), onTransition() {} },
    stopSignal: stopping.signal,
    failed: assert.fail,
    fence(incarnation) {
      events.push(`above ${incarnation}`);
      return disk.isWritable;
    },
    events: {
      duplicateProcessDetected: (isRunning) => events.push(isRunning ? 'wait' : 'start anew'),
      fencingFailed: () => events.push('fencing failed'),
    },
  });
  /** Advances the clock to the next poll and waits for its result. */
  async function poll(): Promise<void> {
    clock.pass(DUPLICATE_PROCESS_POLL_INTERVAL_MS);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return { monitor, stopping, events, nodes, disk, poll };
}

test('a node restarts with a higher incarnation if the cluster has recorded a later start of the same data directory', async () => {
  const { monitor, events, nodes, poll } = createMonitor();
  for (const [instance, incarnation] of [
    ['i', 3],
    ['before the disk was wiped', 9],
  ] as const) {
    nodes.n2 = { instance, incarnation, startedAtMs: 0 };
    monitor.afterTurn();
  }
  assert.deepEqual([events, monitor.description], [[], null]);
  nodes.n2 = { instance: 'i', incarnation: 4, startedAtMs: 0 };
  monitor.afterTurn();
  monitor.afterTurn();
  await poll();
  assert.deepEqual(events, ['above 4', 'start anew']);
});

test('a node fenced by a second process with the same identity does not restart while that process runs, and reports why', async () => {
  const { monitor, events, poll } = createMonitor(true, true, false);
  monitor.handleDuplicate(7);
  assert.deepEqual(events, ['above 7']);
  await poll();
  await poll();
  assert.deepEqual(events, ['above 7', 'wait']);
  assert.match(monitor.description ?? '', /another process is running as this node/);
  await poll();
  assert.deepEqual(events, ['above 7', 'wait', 'start anew']);
});

test('a node that is fenced by a duplicate process does not restart after it has been stopped', async () => {
  const { monitor, stopping, events, poll } = createMonitor(true, false);
  monitor.handleDuplicate(7);
  await poll();
  stopping.abort();
  await poll();
  assert.deepEqual(events, ['above 7', 'wait']);
});

test('a node that is fenced by a duplicate process does not restart if it cannot mark its log as stale', async () => {
  const { monitor, events, disk, poll } = createMonitor();
  disk.isWritable = false;
  monitor.handleDuplicate(7);
  await poll();
  assert.deepEqual(events, ['above 7', 'fencing failed']);
});
