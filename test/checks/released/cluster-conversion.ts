import assert from 'node:assert/strict';
import { join } from 'node:path';
import { recomputeStateHash } from '../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createAgedDirectory } from '../../bench/aging/fixture.ts';
import { withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { call } from '../../harness/call.ts';
import { type ChaosCluster, fetchNodeStatus } from '../../harness/chaos-cluster.ts';
import type { RestartableNode } from '../../harness/restartable-node.ts';
import { runXcron } from '../../harness/run-xcron.ts';
import { until } from '../../harness/wait.ts';
import {
  CONVERSION_TIMEOUT_MS,
  killDuringConversion,
  readGauge,
  readTaskIds,
  waitForBatch,
  waitForConversion,
} from './conversion-progress.ts';
import { assertRefusesToStart } from './downgrade.ts';
import { restartWithVersion, retryOperation, type UpgradeOptions } from './rolling-upgrade.ts';
import { assertListsRuns, assertReleasedRowForms, countRowForms, readRuns, waitForRunIndex } from './stored-runs.ts';

/** Ten batches. */
const AGED_TASKS = 2_000;

/**
 * Upgrades a three-node cluster with aged tasks. While a released member remains, no row changes its form, and a member
 * can be rolled back. After the last upgrade, the conversion survives the loss of a follower and then of the leader.
 */
export async function checkClusterConversion(
  { directory, released, current }: Omit<UpgradeOptions, 'entryVersion'>,
  releaseRoot: string,
): Promise<void> {
  const runReleased = async (...args: readonly string[]): Promise<void> => {
    const { code, output } = await runXcron(args, {}, released);
    assert.equal(code, 0, output);
  };
  // The aged tasks are not in the log. A restore discards the log, so the other members receive them in a snapshot.
  const aged = join(directory, 'aged');
  const backup = join(directory, 'aged.backup');
  await createAgedDirectory(releaseRoot, aged, AGED_TASKS);
  await runReleased('store', 'backup', backup, '--data-dir', aged);
  await runReleased('store', 'restore', backup, '--data-dir', join(directory, 'n1'), '--node-id', 'n1');
  const taskIds = readTaskIds(backup);
  const executionIds = Array.from(readRuns(backup), ({ executionId }) => executionId);

  await withScenarioFixture({ directory }, { program: released, voters: 1, joiners: 2 }, async ({ cluster, sink }) => {
    const [leader, follower, last] = cluster.machines;
    assert.ok(leader !== undefined && follower !== undefined && last !== undefined);
    await addJoiners(cluster);
    await restartWithVersion(follower, current);
    await restartWithVersion(leader, current);
    await retryOperation(cluster, 'transfer', { node_id: leader.node.nodeId });
    executionIds.push(await runKeyedTask(leader.node, 'before-rollback', sink.url));
    await waitForRunIndex(leader.node);

    await leader.node.stop('SIGTERM');
    assertReleasedRowForms(leader.node);
    await runReleased('verify-state', '--data-dir', leader.node.dataDirectory);
    await restartWithVersion(leader, released);
    // The released version does not maintain the index of all runs, so the next upgrade must rebuild it.
    executionIds.push(await runKeyedTask(leader.node, 'during-rollback', sink.url));
    await restartWithVersion(leader, current);
    await assertListsRuns(leader.node, executionIds);

    await retryOperation(cluster, 'transfer', { node_id: leader.node.nodeId });
    await Promise.all([restartWithVersion(last, current), waitForBatch(leader.node, taskIds, 0.15)]);
    await killDuringConversion(follower.node, taskIds);
    await waitForBatch(leader.node, taskIds, 0.6);
    await killDuringConversion(leader.node, taskIds);
    // The follower has missed batches, so the third member takes over. The old leader misses the remaining batches.
    for (const { node } of [follower, leader]) {
      node.start();
      await cluster.waitUntilReady();
      await waitForConversion(node);
    }

    await assertSameConvertedState(cluster, executionIds.length);
    await assertRefusesToStart(leader.node, released);
  });
}

async function addJoiners(cluster: ChaosCluster): Promise<void> {
  for (const { node } of cluster.joiners) node.start();
  await until(
    async () => {
      const statuses = await Promise.all(cluster.machines.map(fetchNodeStatus));
      const voters = statuses.map((status) => status?.members.filter(({ kind }) => kind === 'voter').length);
      return voters.every((count) => count === cluster.machines.length);
    },
    () => 'the new members do not become voters',
    CONVERSION_TIMEOUT_MS,
  );
  await cluster.waitUntilReady();
}

/** Creates a one-time task, and returns the id of its run when the node has applied the run's success. */
async function runKeyedTask({ url }: RestartableNode, key: string, callbackUrl: string): Promise<string> {
  const taskUrl = `${url}/v1/tasks/key:${key}`;
  const body = { schedule: new Date().toISOString(), callback: { url: callbackUrl } };
  let run: { readonly id: string; readonly state: string } | undefined;
  let lastResponse = '';
  await until(
    async () => {
      const response = await call({ method: 'GET', url: `${taskUrl}/executions` });
      lastResponse = JSON.stringify(response);
      if (response.kind !== 'answered') return false;
      if (response.status === 404) lastResponse = JSON.stringify(await call({ method: 'PUT', url: taskUrl, body }));
      else [run] = response.value.items as readonly (typeof run)[];
      return run?.state === 'succeeded';
    },
    () => `the task ${key} does not succeed: ${lastResponse}`,
    CONVERSION_TIMEOUT_MS,
  );
  return run?.id ?? '';
}

/** Kills all members when they have flushed the same entry, because a graceful shutdown would append more entries. */
async function assertSameConvertedState({ machines }: ChaosCluster, runCount: number): Promise<void> {
  const nodes = machines.map(({ node }) => node);
  let indexes: readonly number[] = [];
  await until(
    async () => {
      const gauges = ['xcron_applied_index', 'xcron_durable_index'];
      indexes = await Promise.all(nodes.flatMap((node) => gauges.map((name) => readGauge(node, name))));
      return new Set(indexes).size === 1;
    },
    () => `the members have applied and flushed different entries: ${indexes.join(', ')}`,
    CONVERSION_TIMEOUT_MS,
  );
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  const hashes = new Set<string>();
  for (const node of nodes) {
    const { examples, hash, appliedIndex } = await recomputeStateHash(groupPaths(node.dataDirectory).state);
    assert.deepEqual(examples, [], node.nodeId);
    const { runs, compactRuns } = countRowForms(node);
    assert.deepEqual({ runs, compactRuns }, { runs: runCount, compactRuns: runCount }, node.nodeId);
    hashes.add(`${hash} at entry ${appliedIndex}`);
  }
  assert.equal(hashes.size, 1, `I4: the members have the states ${[...hashes].join(', ')}`);
}
