import assert from 'node:assert/strict';
import { checkStates } from '../../faults/state-check.ts';
import { call } from '../../harness/call.ts';
import { type ChaosCluster, isReady, type Machine } from '../../harness/chaos-cluster.ts';
import { until } from '../../harness/wait.ts';

export interface UpgradeOptions {
  readonly directory: string;
  /** The CLI paths of the released and the current version. */
  readonly released: string;
  readonly current: string;
  /** The latest log entry version that the released version can read. */
  readonly entryVersion: number;
}

export const READY_TIMEOUT_MS = 180_000;

export async function restartWithVersion({ node }: Machine, program: string, flags?: readonly string[]): Promise<void> {
  const { status, logTail } = await node.stop('SIGTERM');
  assert.equal(status, 0, logTail);
  node.program = program;
  node.start(flags);
  await until(
    () => isReady({ node }),
    () => `${node.nodeId} is not ready`,
    READY_TIMEOUT_MS,
  );
}

/** Retries a cluster operation until it succeeds, because operations are rejected during a leadership change. */
export async function retryOperation(cluster: ChaosCluster, operation: string, body: object): Promise<void> {
  let lastResponse = '';
  await until(
    async () => {
      const url = `${cluster.machines[0]?.node.url}/v1/cluster/${operation}`;
      const response = await call({ method: 'POST', url, body });
      lastResponse = JSON.stringify(response);
      return response.kind === 'answered' && response.status === 200;
    },
    () => `${operation} is not done: ${lastResponse}`,
    READY_TIMEOUT_MS,
  );
}

/**
 * Stops the members, and compares their state hashes with each other and with a replay of their common log. Scheduling
 * is paused and the leader stops last, so that the members stop at nearly the same entry.
 */
export async function checkStateHashes(cluster: ChaosCluster): Promise<readonly string[]> {
  await retryOperation(cluster, 'pause', {});
  const leader = await cluster.leader();
  const machines = cluster.voters.toSorted((a, b) => Number(a === leader) - Number(b === leader));
  const violations: string[] = [];
  const summary = await checkStates({ machines }, (what) => violations.push(what));
  const areAllReplayed = machines.every(({ node }) => summary.includes(`${node.nodeId} matches its log`));
  return areAllReplayed ? violations : [...violations, summary];
}
