import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterCosts, measureClusterCosts, type OperationCost } from '../../test/node/counted-cluster.ts';

/**
 * What one creation and one run may cost at most. These are counts and no times, so they are the same on every machine.
 * If a change makes something cheaper, lower its bound; `npm run bench -- counts` prints the present counts.
 */
type Bounds = Readonly<Record<keyof ClusterCosts, OperationCost>>;

const ALONE: Bounds = {
  creations: bound(0, 0, 1.02, 1.02, 1, 292, 0.22),
  sharedCreations: bound(0, 0, 0.02, 0.02, 0.02, 255, 0.16),
  runs: bound(0, 0, 0.2, 0.2, 0.15, 300, 3.1),
};
const THREE: Bounds = {
  creations: bound(4.1, 1_500, 2.1, 4.1, 3, 292, 0.22),
  sharedCreations: bound(0.07, 620, 0.04, 0.07, 0.05, 255, 0.16),
  runs: bound(1.6, 1_400, 0.6, 1.5, 0.7, 300, 3.1),
};

function bound(
  messages: number,
  messageBytes: number,
  leaderTurns: number,
  turns: number,
  fsyncs: number,
  logBytes: number,
  statements: number,
): OperationCost {
  return { messages, messageBytes, leaderTurns, turns, fsyncs, logBytes, statements };
}

for (const [nodes, bounds] of [
  [1, ALONE],
  [3, THREE],
] as const) {
  test(`a creation and a run on ${nodes} ${nodes === 1 ? 'node' : 'nodes'} cost no more than they did`, async () => {
    const costs = await measureClusterCosts(nodes);
    const dearer: string[] = [];
    for (const [work, cost] of Object.entries(bounds) as [keyof ClusterCosts, OperationCost][]) {
      for (const [what, most] of Object.entries(cost) as [keyof OperationCost, number][]) {
        if (costs[work][what] > most) dearer.push(`${work}: ${costs[work][what]} ${what}, at most ${most}`);
      }
    }
    assert.deepEqual(dearer, []);
  });
}
