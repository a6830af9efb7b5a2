import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterCosts, measureClusterCosts, type OperationCost } from '../../test/support/cluster-costs.ts';

/**
 * The maximum cost of one creation and one run. These are counts rather than times, so they are the same on every
 * machine. If a change makes something cheaper, lower its limit; `npm run bench -- counts` prints the current counts.
 */
type CostLimits = Readonly<Record<keyof ClusterCosts, OperationCost>>;

const SINGLE_NODE_LIMITS: CostLimits = {
  creations: costLimit(0, 0, 1.02, 1.02, 1, 292, 0.22),
  sharedCreations: costLimit(0, 0, 0.02, 0.02, 0.02, 255, 0.16),
  runs: costLimit(0, 0, 0.2, 0.2, 0.15, 300, 3.2),
  recurringRuns: costLimit(0, 0, 0.04, 0.04, 0.02, 302, 3.2),
  jitteredRuns: costLimit(0, 0, 0.5, 0.5, 0.07, 315, 3.6),
};
const THREE_NODE_LIMITS: CostLimits = {
  creations: costLimit(4.1, 1_500, 2.1, 4.1, 3, 292, 0.22),
  sharedCreations: costLimit(0.07, 620, 0.04, 0.07, 0.05, 255, 0.16),
  runs: costLimit(1.6, 1_400, 0.6, 1.5, 0.7, 300, 3.2),
  recurringRuns: costLimit(0.25, 900, 0.08, 0.2, 0.07, 302, 3.2),
  jitteredRuns: costLimit(2.6, 1_650, 0.8, 2.3, 0.3, 315, 4.5),
};

function costLimit(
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

for (const [nodes, limits] of [
  [1, SINGLE_NODE_LIMITS],
  [3, THREE_NODE_LIMITS],
] as const) {
  test(`a creation and a run on ${nodes} ${nodes === 1 ? 'node' : 'nodes'} stay within their cost limits`, async () => {
    const costs = await measureClusterCosts(nodes);
    const exceeded: string[] = [];
    for (const [work, cost] of Object.entries(limits) as [keyof ClusterCosts, OperationCost][]) {
      for (const [metric, limit] of Object.entries(cost) as [keyof OperationCost, number][]) {
        if (costs[work][metric] > limit) exceeded.push(`${work}: ${costs[work][metric]} ${metric}, at most ${limit}`);
      }
    }
    assert.deepEqual(exceeded, []);
  });
}
