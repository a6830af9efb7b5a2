import assert from 'node:assert/strict';
import { createRandom } from '../../../src/sim/random.ts';
import { RUNS_LEVEL } from '../../../src/tasks/entry-version.ts';
import { call } from '../../faults/call.ts';
import { createClient } from '../../faults/client.ts';
import { startClients } from '../../faults/clients.ts';
import { type Cluster, isReady, type Machine } from '../../faults/cluster.ts';
import { brokenIn, onScene } from '../../faults/scenarios/scenario.ts';
import { checkStates } from '../../faults/state-check.ts';
import { until } from '../../faults/waiting.ts';
import { HEALTH_CHECK, refusesToStart } from './going-back.ts';

export interface Upgrade {
  readonly directory: string;
  /** The command lines of both versions. */
  readonly released: string;
  readonly present: string;
  /** The newest version of entries that the released version reads. */
  readonly entryVersion: number;
}

const MAIL = { name: 'mail', concurrency: 2, rate: '50/s' };
const LIMITED_TASKS = 3;
const READY_MS_MAX = 180_000;

/**
 * Upgrades three nodes as the runbook says, while clients create, read, pause and cancel tasks of all kinds. When only
 * the leader is left, another member takes over the leadership, goes back to the released version, and forward again.
 * At the end, none goes back any more. Resolves to what was promised and not kept.
 */
export const upgradeUnderLoad = ({ directory, released, present, entryVersion }: Upgrade): Promise<readonly string[]> =>
  onScene({ directory }, { program: released }, async ({ cluster, sink, ledger, judged }) => {
    const knowsLimits = entryVersion >= RUNS_LEVEL;
    const random = createRandom(1, 'clients');
    const urls = cluster.machines.map(({ node }) => node.url);
    const asking = { ledger, sinkUrl: sink.url, anyUrl: () => random.pick(urls) };
    const client = createClient({ ...asking, isOver: () => false });
    const limitTasks = async (): Promise<void> => {
      await untilDone(cluster, 'set-limit', MAIL);
      for (let task = 0; task < LIMITED_TASKS; task += 1)
        assert.ok(await client.create(ledger.open('cron'), '* * * * * *', { limit: MAIL.name }));
    };
    if (knowsLimits) await limitTasks();
    const clients = await startClients({ ...asking, sink, random, cronTasks: 12, passingTasks: 2 });

    const leader = (await cluster.leader()) ?? assert.fail('nobody leads');
    const [first, second] = cluster.voters.filter((machine) => machine !== leader);
    assert.ok(first !== undefined && second !== undefined);
    await replace(first, present);
    if (!knowsLimits) await assertLevelTooLow(first, 'set-limit', MAIL);
    await assertLevelTooLow(first, 'set-target', HEALTH_CHECK);
    await replace(second, present);
    await untilDone(cluster, 'transfer', { node_id: first.node.nodeId });
    // Now an upgraded member leads, and one released member is left.
    await assertLevelTooLow(first, 'set-target', HEALTH_CHECK);
    await replace(first, released);
    await replace(first, present);
    await replace(leader, present);

    // These are refused until every member can read them.
    await untilDone(cluster, 'set-target', HEALTH_CHECK);
    for (const { node } of cluster.voters) {
      const listed = await call({ method: 'GET', url: `${node.url}/v1/targets` });
      const expected = [{ prefix: HEALTH_CHECK.url, url: HEALTH_CHECK.health_check }];
      assert.deepEqual(listed.kind === 'answered' && listed.value.health_checks, expected, JSON.stringify(listed));
    }
    await limitTasks();
    await clients.stop();
    for (const entry of ledger.tasks) await client.read(entry);
    const judgement = await judged();
    const found: string[] = [];
    await checkStates(cluster, (what) => found.push(what));
    for (const { node } of cluster.voters) await refusesToStart(node, released);
    return [...brokenIn(judgement), ...found];
  });

async function assertLevelTooLow({ node }: Machine, operation: string, body: object): Promise<void> {
  const response = await call({ method: 'POST', url: `${node.url}/v1/cluster/${operation}`, body });
  assert.equal(response.kind === 'answered' && response.value.code, 'feature_level_too_low', JSON.stringify(response));
}

export async function replace({ node }: Machine, program: string): Promise<void> {
  const { how, words } = await node.end('SIGTERM');
  assert.equal(how, 0, words);
  node.program = program;
  node.start();
  await until(
    () => isReady({ node }),
    () => `${node.nodeId} is not ready`,
    READY_MS_MAX,
  );
}

/** An operation is refused while the leadership changes. */
export async function untilDone(cluster: Cluster, operation: string, body: object): Promise<void> {
  let said = '';
  await until(
    async () => {
      const url = `${cluster.machines[0]?.node.url}/v1/cluster/${operation}`;
      const answer = await call({ method: 'POST', url, body });
      said = JSON.stringify(answer);
      return answer.kind === 'answered' && answer.status === 200;
    },
    () => `${operation} is not done: ${said}`,
    READY_MS_MAX,
  );
}
