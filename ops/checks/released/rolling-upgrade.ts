import assert from 'node:assert/strict';
import { createRandom } from '../../../src/sim/random.ts';
import { FEATURE_LEVELS } from '../../../src/tasks/entry-version.ts';
import { call } from '../../faults/call.ts';
import { createChaosClient } from '../../faults/client.ts';
import { startWorkload } from '../../faults/clients.ts';
import { type ChaosCluster, isReady, type Machine } from '../../faults/cluster.ts';
import { violationsOf, withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { checkStates } from '../../faults/state-check.ts';
import { until } from '../../faults/wait.ts';
import { assertRefusesToStart, HEALTH_CHECK } from './downgrade.ts';

export interface UpgradeOptions {
  readonly directory: string;
  /** The CLI paths of the released and the current version. */
  readonly released: string;
  readonly current: string;
  /** The latest log entry version that the released version can read. */
  readonly entryVersion: number;
}

const MAIL = { name: 'mail', concurrency: 2, rate: '50/s' };
const LIMITED_TASKS = 3;
const READY_TIMEOUT_MS = 180_000;

/**
 * Runs a rolling upgrade of three nodes as the runbook describes, while clients create, read, pause and cancel tasks of
 * all kinds. When only the leader remains on the old version, leadership is transferred to another member, which is
 * rolled back and upgraded again. At the end, no node can be rolled back. Resolves to the violated guarantees.
 */
export const upgradeUnderLoad = ({
  directory,
  released,
  current,
  entryVersion,
}: UpgradeOptions): Promise<readonly string[]> =>
  withScenarioFixture({ directory }, { program: released }, async ({ cluster, sink, ledger, check }) => {
    const knowsLimits = entryVersion >= FEATURE_LEVELS.runs;
    const random = createRandom(1, 'clients');
    const urls = cluster.machines.map(({ node }) => node.url);
    const clientOptions = { ledger, sinkUrl: sink.url, randomNodeUrl: () => random.pick(urls) };
    const client = createChaosClient({ ...clientOptions, isStopped: () => false });
    const limitTasks = async (): Promise<void> => {
      await retryOperation(cluster, 'set-limit', MAIL);
      for (let task = 0; task < LIMITED_TASKS; task += 1)
        assert.ok(await client.create(ledger.open('cron'), '* * * * * *', { limit: MAIL.name }));
    };
    if (knowsLimits) await limitTasks();
    const clients = await startWorkload({ ...clientOptions, sink, random, cronTasks: 12, transientTasks: 2 });

    const leader = (await cluster.leader()) ?? assert.fail('there is no leader');
    const [first, second] = cluster.voters.filter((machine) => machine !== leader);
    assert.ok(first !== undefined && second !== undefined);
    await restartWithVersion(first, current);
    if (!knowsLimits) await assertLevelTooLow(first, 'set-limit', MAIL);
    await assertLevelTooLow(first, 'set-target', HEALTH_CHECK);
    await restartWithVersion(second, current);
    await retryOperation(cluster, 'transfer', { node_id: first.node.nodeId });
    // An upgraded member now leads, and one released member remains.
    await assertLevelTooLow(first, 'set-target', HEALTH_CHECK);
    await restartWithVersion(first, released);
    await restartWithVersion(first, current);
    await restartWithVersion(leader, current);

    // These operations are rejected until every member can read their entries.
    await retryOperation(cluster, 'set-target', HEALTH_CHECK);
    for (const { node } of cluster.voters) {
      const listed = await call({ method: 'GET', url: `${node.url}/v1/targets` });
      const expected = [{ prefix: HEALTH_CHECK.url, url: HEALTH_CHECK.health_check }];
      assert.deepEqual(listed.kind === 'answered' && listed.value.health_checks, expected, JSON.stringify(listed));
    }
    await limitTasks();
    await clients.stop();
    for (const entry of ledger.tasks) await client.read(entry);
    const checkResult = await check();
    const violations: string[] = [];
    await checkStates(cluster, (what) => violations.push(what));
    for (const { node } of cluster.voters) await assertRefusesToStart(node, released);
    return [...violationsOf(checkResult), ...violations];
  });

async function assertLevelTooLow({ node }: Machine, operation: string, body: object): Promise<void> {
  const response = await call({ method: 'POST', url: `${node.url}/v1/cluster/${operation}`, body });
  assert.equal(response.kind === 'answered' && response.value.code, 'feature_level_too_low', JSON.stringify(response));
}

export async function restartWithVersion({ node }: Machine, program: string): Promise<void> {
  const { status, logTail } = await node.stop('SIGTERM');
  assert.equal(status, 0, logTail);
  node.program = program;
  node.start();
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
