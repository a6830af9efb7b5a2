import { type ClusterCosts, measureClusterCosts, type OperationCost } from '../../test/support/cluster-costs.ts';

/**
 * Prints the cost of a creation and of a run as machine-independent counts. The `counts` check enforces their limits.
 */
export async function benchCounts(): Promise<void> {
  const [singleNode, cluster] = [await measureClusterCosts(1), await measureClusterCosts(3)];
  const rows: readonly (readonly [what: string, of: ClusterCosts, work: keyof ClusterCosts])[] = [
    ['creation, one node', singleNode, 'creations'],
    ['creation, three nodes', cluster, 'creations'],
    ['one of 64 at once, one node', singleNode, 'sharedCreations'],
    ['one of 64 at once, three nodes', cluster, 'sharedCreations'],
    ['run, one node', singleNode, 'runs'],
    ['run, three nodes', cluster, 'runs'],
    ['recurring run, one node', singleNode, 'recurringRuns'],
    ['recurring run, three nodes', cluster, 'recurringRuns'],
    ['recurring run with jitter, one node', singleNode, 'jitteredRuns'],
    ['recurring run with jitter, three nodes', cluster, 'jitteredRuns'],
  ];
  console.log(`| | ${Object.values(COLUMNS).join(' | ')} |`);
  console.log(`|---|${'---|'.repeat(Object.keys(COLUMNS).length)}`);
  for (const [label, costs, work] of rows) {
    const counts = Object.keys(COLUMNS).map((name) => formatCount(costs[work][name as keyof OperationCost]));
    console.log(`| ${label} | ${counts.join(' | ')} |`);
  }
}

const COLUMNS: Readonly<Record<keyof OperationCost, string>> = {
  messages: 'messages',
  messageBytes: 'their bytes',
  leaderTurns: 'turns of the leader',
  turns: 'of all nodes',
  fsyncs: 'flushes to disk',
  logBytes: 'bytes of the log',
  statements: 'statements of the state',
};

const formatCount = (count: number): string =>
  count >= 100 ? count.toFixed(0) : count.toFixed(2).replace(/\.?0+$/, '');
