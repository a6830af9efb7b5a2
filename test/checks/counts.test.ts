import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterCosts, DEPLOYMENTS, measureClusterCosts, type OperationCost } from '../support/cluster-costs.ts';

/**
 * The maximum cost of one creation and one run. These are counts rather than times, so they are the same on every
 * machine. If a change makes something cheaper, lower its limit; `npm run bench -- counts` prints the current counts.
 * The limits on function calls leave about 3 %. A commit may raise a limit if its message gives the reason.
 */
type CostLimits = Readonly<Record<keyof ClusterCosts, OperationCost>>;

const SINGLE_NODE_LIMITS: CostLimits = {
  creations: costLimit(0, 0, 1.02, 1.02, 1, 292, 0.22, 713),
  sharedCreations: costLimit(0, 0, 0.02, 0.02, 0.02, 255, 0.16, 165),
  createTaskRequests: costLimit(0, 0, 1.02, 1.02, 1, 255, 0.22, 817),
  jobs: costLimit(0, 0, 0.02, 0.02, 0.02, 442, 2.16, 284),
  keyedJobs: costLimit(0, 0, 0.04, 0.04, 0.02, 490, 3.16, 380),
  // One fsync: the entry that creates a job also claims it.
  startedJobs: costLimit(0, 0, 1.02, 1.02, 1, 720, 5.16, 1_744),
  finishedJobs: costLimit(0, 0, 2.04, 2.04, 2, 892, 6.16, 4_926),
  runs: costLimit(0, 0, 0.2, 0.2, 0.15, 300, 3.2, 1_023),
  recurringRuns: costLimit(0, 0, 0.04, 0.04, 0.02, 302, 3.2, 1_039),
  jitteredRuns: costLimit(0, 0, 0.5, 0.5, 0.07, 315, 3.6, 1_480),
};
const NO_LOOK_AHEAD_LIMITS: CostLimits = {
  creations: costLimit(4.1, 1_500, 2.1, 4.1, 3, 292, 0.22, 2_100),
  sharedCreations: costLimit(0.07, 620, 0.04, 0.07, 0.05, 255, 0.16, 245),
  createTaskRequests: costLimit(4.1, 1_400, 2.1, 4.1, 3, 255, 0.22, 2_201),
  jobs: costLimit(0.07, 1_050, 0.04, 0.07, 0.05, 442, 2.16, 367),
  keyedJobs: costLimit(0.13, 2_360, 0.07, 0.13, 0.05, 1_005, 4.16, 550),
  startedJobs: costLimit(6.1, 2_900, 2.1, 4.1, 3, 720, 5.16, 3_817),
  finishedJobs: costLimit(10.2, 4_100, 4.1, 8.2, 6, 892, 6.16, 8_844),
  // Runs are 2 ms apart and disks are instant, so each claim has its own commit.
  runs: costLimit(6.3, 2_050, 2.1, 6.3, 3.1, 335, 3.2, 3_929),
  recurringRuns: costLimit(0.15, 730, 0.05, 0.14, 0.04, 302, 3.2, 1_416),
  jitteredRuns: costLimit(2.1, 1_250, 0.7, 1.9, 0.22, 315, 3.3, 2_330),
};
const THREE_NODE_LIMITS: CostLimits = {
  ...NO_LOOK_AHEAD_LIMITS,
  runs: costLimit(0.9, 900, 0.36, 0.9, 0.4, 300, 3.2, 1_547),
  recurringRuns: costLimit(0.18, 740, 0.06, 0.17, 0.04, 302, 3.2, 1_397),
  jitteredRuns: costLimit(2.1, 1_250, 0.75, 2, 0.22, 315, 4.5, 2_350),
};

function costLimit(
  messages: number,
  messageBytes: number,
  leaderTurns: number,
  turns: number,
  fsyncs: number,
  logBytes: number,
  statements: number,
  calls: number,
): OperationCost {
  return { messages, messageBytes, leaderTurns, turns, fsyncs, logBytes, statements, calls };
}

for (const [name, limits] of [
  ['one node', SINGLE_NODE_LIMITS],
  ['three nodes without look-ahead', NO_LOOK_AHEAD_LIMITS],
  ['three nodes', THREE_NODE_LIMITS],
] as const) {
  test(`a creation and a run on ${name} stay within their cost limits`, async () => {
    const costs = await measureClusterCosts(DEPLOYMENTS[name]);
    const exceeded: string[] = [];
    for (const [work, cost] of Object.entries(limits) as [keyof ClusterCosts, OperationCost][]) {
      for (const [metric, limit] of Object.entries(cost) as [keyof OperationCost, number][]) {
        if (costs[work][metric] > limit) exceeded.push(`${work}: ${costs[work][metric]} ${metric}, at most ${limit}`);
      }
    }
    assert.deepEqual(exceeded, []);
  });
}
