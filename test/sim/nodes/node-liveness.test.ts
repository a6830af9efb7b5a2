import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QUEUE_LIMITS } from '../../../src/node/scheduler/limits.ts';
import { whyNotServing } from './node-liveness.ts';
import type { NodeHost } from './node-process.ts';

const members = ['n1', 'n2'].map((nodeId) => ({ nodeId, kind: 'voter' }));

/** A stub host that reports only the health and status fields that the check reads. */
const hostOf = (nodeId: string, leaderId: string): NodeHost =>
  ({
    nodeId,
    process: { node: { health: () => ({ state: 'serving' }), status: () => ({ leaderId, members }) } },
  }) as unknown as NodeHost;

const shape = {
  nodes: 2,
  voters: 2,
  evictsOnFlush: false,
  slowDisk: false,
  compacts: false,
  lookAheadMs: 0,
  nonVoterKind: 'learner',
  queueLimits: QUEUE_LIMITS,
  maxInFlight: 512,
} as const;

test('the liveness check fails while a deposed leader has not learned of its successor (seed 714343872)', () => {
  const leader = hostOf('n1', 'n1');
  const deposed = hostOf('n2', 'n2');
  assert.match(
    whyNotServing({ leader, hosts: [leader, deposed], keptDown: null, shape }) ?? '',
    /n2 takes n2 for its leader/,
  );
  assert.equal(whyNotServing({ leader, hosts: [leader, deposed], keptDown: deposed, shape }), null);
  assert.equal(whyNotServing({ leader, hosts: [leader, hostOf('n2', 'n1')], keptDown: null, shape }), null);
});
