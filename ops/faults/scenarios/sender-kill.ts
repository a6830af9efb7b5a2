import { describeLateCallback } from '../checker.ts';
import type { ChaosCluster, Machine } from '../cluster.ts';
import { sleep } from '../wait.ts';
import { formatFireCounts, type Scenario, violationsOf, withScenarioFixture } from './scenario.ts';

const TASKS = 200;
const KILLS_EACH = 5;
const DOWN_MS = 2_000;
const SETTLE_MS = 2_000;
const WORST_MS_MAX = 1_500;

/** Kills followers and workers that hold claims. */
export const senderKillScenario: Scenario = {
  name: 'sender-kill',
  goal: `${TASKS} fires a second, ${KILLS_EACH} followers and ${KILLS_EACH} workers killed: their claims go out from another node, worst lateness < ${WORST_MS_MAX} ms`,
  run: (context) =>
    withScenarioFixture(context, { workers: 1 }, async ({ cluster, fireEverySecond, check }) => {
      await fireEverySecond(TASKS);
      await sleep(SETTLE_MS);
      for (let kill = 0; kill < 2 * KILLS_EACH; kill += 1) {
        const machine = kill % 2 === 0 ? await followerOf(cluster) : cluster.workers[0];
        if (machine === undefined) throw new Error('there is no node to kill');
        context.log(`kill ${kill + 1}: ${machine.node.nodeId}`);
        await machine.node.stop('SIGKILL');
        await sleep(DOWN_MS);
        machine.node.start();
        await cluster.waitUntilReady();
        await sleep(SETTLE_MS);
      }
      const result = await check();
      for (const late of result.latest) context.log(`latest: ${describeLateCallback(late)}`);
      const worstMs = result.latenessMs.at(-1) ?? Number.NaN;
      return {
        figure: `${formatFireCounts(result)}; worst lateness ${worstMs} ms`,
        met: worstMs < WORST_MS_MAX,
        broken: violationsOf(result),
      };
    }),
};

async function followerOf(cluster: ChaosCluster): Promise<Machine | undefined> {
  const leader = await cluster.leader();
  return cluster.voters.find((machine) => machine !== leader);
}
