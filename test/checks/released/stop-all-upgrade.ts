import assert from 'node:assert/strict';
import { createRandom } from '../../../src/sim/random.ts';
import { readIdentity } from '../../../src/store/data-directory.ts';
import { selectStoreFormatVersion } from '../../../src/store/store-format.ts';
import { createChaosClient } from '../../faults/client.ts';
import { startWorkload } from '../../faults/clients.ts';
import { violationsOf, withScenarioFixture } from '../../faults/scenarios/scenario.ts';
import { call } from '../../harness/call.ts';
import { type ChaosCluster, isReady, type Machine } from '../../harness/chaos-cluster.ts';
import { YEARLY_TASK } from '../../harness/client.ts';
import { until } from '../../harness/wait.ts';
import { listMembers, waitForIgnoredPeer } from './ignored-peers.ts';
import { checkStateHashes, READY_TIMEOUT_MS, restartWithVersion, type UpgradeOptions } from './upgrade-steps.ts';

/** A field that no cluster below the previous release can store. */
const TASK_WITH_VARIABLES = {
  ...YEARLY_TASK,
  variables: 'url',
  callback: { url: `http://127.0.0.1:9/\${run.date}` },
};
const CALLBACKS_BEFORE_KILL = 50;

/**
 * Upgrades a cluster of a release before the previous one, under load. An operator first tries a rolling upgrade. Then
 * all nodes are killed, and two start on the current version. The old leader comes last, at first on its old version.
 * Resolves to the violated guarantees.
 */
export const upgradeByStoppingAll = (options: UpgradeOptions): Promise<readonly string[]> =>
  withScenarioFixture(options, { program: options.released }, async ({ cluster, sink, ledger, check }) => {
    await using cleanup = new AsyncDisposableStack();
    const random = createRandom(1, 'clients');
    const urls = cluster.voters.map(({ node }) => node.url);
    const clientOptions = { ledger, sinkUrls: sink.urls, randomNodeUrl: () => random.pick(urls) };
    const clients = await startWorkload({ ...clientOptions, sink, random, cronTasks: 6, transientTasks: 1 });
    cleanup.defer(() => clients.stop());
    await tryRollingUpgrade(cluster, options);

    const sentBefore = sink.callbacks.length;
    await until(
      () => sink.callbacks.length >= sentBefore + CALLBACKS_BEFORE_KILL,
      () => 'the old cluster sends no callbacks',
      READY_TIMEOUT_MS,
    );
    const late = (await cluster.leader()) ?? assert.fail('there is no leader');
    const upgraded = cluster.voters.filter((machine) => machine !== late);
    await Promise.all(cluster.voters.map(({ node }) => node.stop('SIGKILL')));
    for (const { node } of upgraded) {
      node.program = options.current;
      node.start();
    }
    await cluster.waitUntilReady();
    await until(
      async () => (await createTask(upgraded[0], TASK_WITH_VARIABLES)) === 201,
      () => 'the upgraded majority does not accept "variables"',
      READY_TIMEOUT_MS,
    );

    await tryOldMember(cluster, late);
    late.node.program = options.current;
    late.node.start();
    await cluster.waitUntilReady();
    await clients.stop();
    const client = createChaosClient({ ...clientOptions, isStopped: () => false });
    for (const entry of ledger.tasks) await client.read(entry);
    return [...violationsOf(await check()), ...(await checkStateHashes(cluster))];
  });

/** One new node beside an old majority names the remedy, keeps its format, and can be rolled back. */
async function tryRollingUpgrade(cluster: ChaosCluster, { released, current, entryVersion }: UpgradeOptions) {
  const leader = await cluster.leader();
  const follower = cluster.voters.find((machine) => machine !== leader) ?? assert.fail();
  const { node } = follower;
  await node.stop('SIGTERM');
  node.program = current;
  node.start();
  await waitForIgnoredPeer([follower], /the older xcron on n\d.* Stop all nodes and start them on this version/);
  assert.equal(await isReady(follower), false);
  assert.equal(readIdentity(node.dataDirectory)?.format, selectStoreFormatVersion({ featureLevel: entryVersion }));
  await restartWithVersion(follower, released);
}

/** One old node beside a new majority takes no write. It is named, or exits at the first new entry and says why. */
async function tryOldMember(cluster: ChaosCluster, old: Machine): Promise<void> {
  const { node } = old;
  const others = cluster.voters.filter((machine) => machine !== old);
  node.start();
  const problem = new RegExp(`the older xcron on ${node.nodeId} .* Start ${node.nodeId} on this`);
  await waitForIgnoredPeer(others, problem, () => !node.isRunning);
  const name = 'through the old node';
  assert.notEqual(await createTask(old, { ...YEARLY_TASK, name }), 201);
  assert.equal(await isReady(old), false);
  const { status, logTail } = await node.stop('SIGKILL');
  assert.ok(status === 'SIGKILL' || /newer xcron/.test(logTail), logTail);
  const listed = await call({ method: 'GET', url: `${others[0]?.node.url}/v1/tasks?name=${encodeURIComponent(name)}` });
  assert.deepEqual(listed.kind === 'answered' && listed.value.items, []);
  assert.deepEqual(await listMembers(others[0]), ['n1', 'n2', 'n3']);
}

async function createTask({ node }: Machine, body: object): Promise<number | null> {
  const response = await call({ method: 'POST', url: `${node.url}/v1/tasks`, body });
  return response.kind === 'answered' ? response.status : null;
}
