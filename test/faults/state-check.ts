import { verifyState } from '../../src/node/recovery/verify-state.ts';
import type { ChaosCluster } from '../harness/chaos-cluster.ts';
import { createLogAgreement, entriesThrough } from './log-agreement.ts';

/**
 * Shuts down all nodes gracefully, then compares each node's state with its log, and both with those of the other nodes
 * (I4). Skips a node that kept running with a corrupt log, because only `xcron store check` finds corruption far from
 * the end of a log.
 */
export async function checkStates(
  { machines }: Pick<ChaosCluster, 'machines'>,
  onViolation: (what: string) => void,
): Promise<string> {
  const hashAt = new Map<number, string>();
  const summaries: string[] = [];
  const logs = createLogAgreement(onViolation);
  for (const { node } of machines) {
    const { status } = await node.stop('SIGTERM');
    if (status !== 0) onViolation(`${node.nodeId} exited from a graceful shutdown with status ${status}`);
    if (node.hasCorruptLog) continue;
    const report = await verifyState(node.dataDirectory, () => {});
    logs.add(node.nodeId, entriesThrough(node.dataDirectory, report.index));
    switch (report.kind) {
      case 'same': {
        const other = hashAt.get(report.index) ?? report.recorded;
        if (other !== report.recorded)
          onViolation(`I4: at entry ${report.index} there are states ${other} and ${report.recorded}`);
        hashAt.set(report.index, report.recorded);
        summaries.push(`${node.nodeId} matches its log at entry ${report.index}`);
        break;
      }
      case 'out-of-reach':
        summaries.push(`${node.nodeId} has undamaged rows at entry ${report.index}`);
        break;
      case 'different':
      case 'rows-damaged':
        onViolation(`I4: the state of ${node.nodeId} is not what its log says: ${JSON.stringify(report)}`);
    }
  }
  return `${summaries.join(', ') || 'no node could be checked'}; ${logs.shared} entries are the same on several nodes`;
}
