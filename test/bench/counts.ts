import { type ClusterCosts, DEPLOYMENTS, measureClusterCosts, type OperationCost } from '../support/cluster-costs.ts';

/**
 * Prints the cost of a creation and of a run as machine-independent counts. The `counts` check enforces their limits.
 */
export async function benchCounts(): Promise<void> {
  const measured = new Map<string, ClusterCosts>();
  for (const [name, deployment] of Object.entries(DEPLOYMENTS))
    measured.set(name, await measureClusterCosts(deployment));
  console.log(`| | ${Object.values(COLUMNS).join(' | ')} |`);
  console.log(`|---|${'---|'.repeat(Object.keys(COLUMNS).length)}`);
  for (const [work, label] of Object.entries(ROWS) as [keyof ClusterCosts, string][])
    for (const [deployment, costs] of measured) {
      const counts = Object.keys(COLUMNS).map((name) => formatCount(costs[work][name as keyof OperationCost]));
      console.log(`| ${label}, ${deployment} | ${counts.join(' | ')} |`);
    }
}

const ROWS: Readonly<Record<keyof ClusterCosts, string>> = {
  creations: 'creation',
  sharedCreations: 'one of 64 at once',
  createTaskRequests: 'createTask request',
  jobs: 'job, 64 in a request',
  keyedJobs: 'job with a key',
  startedJobs: 'one job, until its worker has it',
  finishedJobs: 'one job, until its result',
  runs: 'run',
  recurringRuns: 'recurring run',
  jitteredRuns: 'recurring run with jitter',
};

const COLUMNS: Readonly<Record<keyof OperationCost, string>> = {
  messages: 'messages',
  messageBytes: 'their bytes',
  leaderTurns: 'turns of the leader',
  turns: 'of all nodes',
  fsyncs: 'flushes to disk',
  logBytes: 'bytes of the log',
  statements: 'statements of the state',
  calls: 'function calls',
};

const formatCount = (count: number): string =>
  count >= 100 ? count.toFixed(0) : count.toFixed(2).replace(/\.?0+$/, '');
