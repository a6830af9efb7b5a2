import assert from 'node:assert/strict';
import { systemClock } from '../../src/lib/base/clock.ts';
import type { SubmitOutcome } from '../../src/node/rpc/outcomes.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { draft } from '../tasks/scenario.ts';
import { type ClusterNode, type MemoryCluster, startMemoryCluster } from './memory-cluster.ts';
import { NEVER_DUE } from './schedules.ts';
import { until } from './wait.ts';

/** Shared steps for tests that run an in-memory cluster. */
export const by = { by: 'test' };

export async function withCluster(
  work: (cluster: MemoryCluster) => Promise<void>,
  lookAheadMs?: number,
): Promise<void> {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], systemClock, lookAheadMs);
  try {
    await waitUntilClusterReady(cluster);
    await work(cluster);
    assert.deepEqual(cluster.failures, []);
  } finally {
    await cluster.stop();
  }
}

export const waitUntilClusterReady = (cluster: MemoryCluster, waitUntil = until): Promise<void> =>
  waitUntil(
    () => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready),
    () => JSON.stringify(cluster.nodes().map(({ node }) => node.health())),
  );

export const leaderOf = (cluster: MemoryCluster): ClusterNode => {
  const leader = cluster.leader();
  assert.ok(leader !== undefined);
  return leader;
};
export const followerOf = (cluster: MemoryCluster): ClusterNode => {
  const follower = cluster.nodes().find(({ nodeId }) => nodeId !== cluster.leader()?.nodeId);
  assert.ok(follower !== undefined);
  return follower;
};
export const nodeOf = (cluster: MemoryCluster, name: string): ClusterNode =>
  cluster.nodes().find(({ nodeId }) => nodeId === name) ?? assert.fail(`${name} does not run`);

export const submitCreateTask = ({ node }: ClusterNode, schedule: string): Promise<SubmitOutcome> =>
  node.submit({ type: 'CreateTask', draft: draft({ schedule }), idempotency: null }, by);

export function committedTaskIdOf(outcome: SubmitOutcome): TaskId {
  assert.equal(outcome.outcome, 'committed', JSON.stringify(outcome));
  return outcome.outcome === 'committed' ? outcome.task.taskId : ('' as TaskId);
}

/** Transfers the leadership, and waits until the new leader has committed a write. */
export async function transferLeadership(cluster: MemoryCluster, to = followerOf(cluster)): Promise<void> {
  const result = await leaderOf(cluster).node.operate({ type: 'transfer-leadership', to: to.nodeId }, by, null);
  assert.equal(result.outcome, 'done', JSON.stringify(result));
  committedTaskIdOf(await submitCreateTask(to, NEVER_DUE));
}
