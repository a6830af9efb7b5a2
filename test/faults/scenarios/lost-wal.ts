import { readFileSync } from 'node:fs';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { call } from '../../harness/call.ts';
import { openCluster } from '../../harness/chaos-cluster.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { corruptLog } from '../disk-corruption.ts';
import { collectDiagnostics, createWarningCollector, type NodeDiagnostics } from '../node-diagnostics.ts';
import { openSink } from '../sink.ts';
import { type CreatedTask, checkCalledOnce, checkNodeState, createTask, dueIn, runRounds } from './rounds.ts';
import type { Scenario } from './scenario.ts';

const ELECTION_TIMEOUT_MS = 60_000;
/**
 * The tasks are due after the restarts, because a callback that a killed node has just sent may be resent, which is
 * unrelated to this fault.
 */
const DUE_MS = 30_000;

/**
 * Rolls a member's log back to an older version that has a different entry at an index that the cluster has since
 * committed. The leader is partitioned while it accepts a task, and then restarted, which checkpoints that entry from
 * the WAL into the log file. The other nodes replace the entry. Then the WAL, which has the member's only copy of the
 * replacement, is lost.
 */
export const lostWalScenario: Scenario = {
  name: 'lost-wal',
  goal: 'a member of three loses its WAL right after a restart: every node shows the tasks that were created, and no other',
  async run(context) {
    const warnings = createWarningCollector();
    const sink = await openSink(null);
    const cluster = await openCluster({
      directory: context.directory,
      partitionableLinks: true,
      onLogLine: warnings.onLogLine,
    });
    const created: CreatedTask[] = [];
    try {
      return await runRounds(context, async (round) => {
        const victim = await cluster.leader();
        if (victim === null || victim.proxy === null) throw new Error('there is no leader before the fault');
        const { node, proxy } = victim;
        const other = cluster.voters.find((machine) => machine !== victim)?.node.url ?? '';
        const broken: string[] = [];
        const before = await createTask(() => other, sink, `before-${round}`, dueIn(DUE_MS));

        proxy.cut('both');
        const phantom = `phantom-${round}`;
        const body = { name: phantom, schedule: DISTANT_CRON, callback: { url: sink.url } };
        const response = await call({ method: 'POST', url: `${node.url}/v1/tasks`, body });
        if (response.kind === 'answered')
          broken.push(`a node that was partitioned returned ${response.status} for a create request`);
        await node.stop('SIGKILL');
        // Resets the connections, so that no buffered data arrives later.
        proxy.reset();
        proxy.heal();
        await until(
          async () => (await cluster.leader()) !== null,
          () => 'the others have no leader',
          ELECTION_TIMEOUT_MS,
        );
        const meanwhile = [
          await createTask(() => other, sink, `meanwhile-${round}-a`, dueIn(DUE_MS)),
          await createTask(() => other, sink, `meanwhile-${round}-b`, dueIn(DUE_MS)),
        ];
        node.start();
        await cluster.waitUntilReady();
        await node.stop('SIGKILL');
        const corruption = corruptLog(node.dataDirectory, 'lose-the-wal', 0);
        if (!readFileSync(groupPaths(node.dataDirectory).log).includes(phantom)) {
          throw new Error(`${corruption}, but the log of ${node.nodeId} did not go back to the replaced entry`);
        }
        for (const machine of cluster.voters) warnings.take(machine.node.nodeId);
        node.start();
        await cluster.waitUntilReady();
        context.log(`round ${round}: ${node.nodeId}: ${corruption}`);

        const due = [before, ...meanwhile];
        created.push(...due);
        broken.push(...(await checkCalledOnce(sink, due)));
        await cluster.waitUntilReady();
        const diagnostics = new Map<string, NodeDiagnostics>();
        // Queries all nodes in parallel, because an election between two responses would look like two leaders, or
        // none.
        const collected = await Promise.all(cluster.voters.map(({ node: each }) => collectDiagnostics(each, warnings)));
        for (const [at, each] of collected.entries()) {
          const machine = cluster.voters[at];
          const nodeId = machine?.node.nodeId ?? '';
          diagnostics.set(machine === victim ? `${nodeId} (lost its WAL)` : nodeId, each);
          broken.push(...checkNodeState(nodeId, each, created));
          if (machine === victim && !each.log.some((line) => line.includes('entries are missing from the log'))) {
            broken.push(`the log of ${nodeId} does not say that it lost something`);
          }
        }
        return { diagnostics, broken };
      });
    } finally {
      await cluster.close();
      await sink.close();
    }
  },
};
