import { type ClusterCosts, measureClusterCosts, type OperationCost } from '../../test/node/counted-cluster.ts';

/** What a creation and a run cost, as numbers that every machine counts alike. The check `counts` has their bounds. */
export async function benchCounts(): Promise<void> {
  const [alone, cluster] = [await measureClusterCosts(1), await measureClusterCosts(3)];
  const rows: readonly (readonly [what: string, of: ClusterCosts, work: keyof ClusterCosts])[] = [
    ['creation, one node', alone, 'creations'],
    ['creation, three nodes', cluster, 'creations'],
    ['one of 64 at once, one node', alone, 'sharedCreations'],
    ['one of 64 at once, three nodes', cluster, 'sharedCreations'],
    ['run, one node', alone, 'runs'],
    ['run, three nodes', cluster, 'runs'],
  ];
  console.log(`| | ${Object.values(COLUMNS).join(' | ')} |`);
  console.log(`|---|${'---|'.repeat(Object.keys(COLUMNS).length)}`);
  for (const [what, of, work] of rows) {
    const counts = Object.keys(COLUMNS).map((name) => inWords(of[work][name as keyof OperationCost]));
    console.log(`| ${what} | ${counts.join(' | ')} |`);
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

const inWords = (count: number): string => (count >= 100 ? count.toFixed(0) : count.toFixed(2).replace(/\.?0+$/, ''));
