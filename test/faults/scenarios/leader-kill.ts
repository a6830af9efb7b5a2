import { sleep } from '../../harness/wait.ts';
import { describeLateCallback } from '../checker.ts';
import { quantile } from '../report.ts';
import {
  formatFireCounts,
  latenessIn,
  type Scenario,
  type ScenarioContext,
  type ScenarioFixture,
  violationsOf,
  withScenarioFixture,
} from './scenario.ts';

const TASKS = 500;
const KILLS = 10;
/**
 * How long a killed leader stays down: longer than a failover plus the resulting backlog. All nodes share one machine,
 * and a starting process occupies a core for up to a second. Running with fewer nodes for longer only makes the
 * scenario harder.
 */
const DOWN_MS = 2_500;
/**
 * The pause before each kill. A process that started seconds ago runs code that V8 has not compiled yet. With a 3 s
 * pause, the survivors were as slow as the node restarted after the previous kill, so the scenario measured a restart.
 */
const SETTLE_MS = 10_000;
const WORST_MS_MAX = 1_500;
const FAILOVER_MS_MAX = 700;

const formatMs = (ms: number | undefined): string => (ms ?? Number.NaN).toFixed(0);

export const leaderKillScenario: Scenario = {
  name: 'leader-kill',
  goal: `${TASKS} fires a second, ${KILLS} leaders killed: none missing, no second id, worst lateness < ${WORST_MS_MAX} ms, median failover < ${FAILOVER_MS_MAX} ms`,
  run: (context) =>
    withScenarioFixture(context, {}, async (fixture) => {
      const killsMs = await killLeaders(context, fixture);
      const result = await fixture.check();
      for (const killMs of killsMs) {
        const worst = [0, 1, 2, 3, 4, 5].map((second) => {
          const fromMs = killMs + second * 1_000;
          return formatMs(latenessIn(fixture.sink, fromMs, fromMs + 1_000).at(-1));
        });
        context.log(
          `killed ${1_000 - (killMs % 1_000)} ms before fires: these and the next five at worst ${worst.join(', ')} ms late`,
        );
      }
      for (const late of result.latest) context.log(`latest: ${describeLateCallback(late)}`);
      const worstMs = result.latenessMs.at(-1) ?? Number.NaN;
      const tookMs = [...fixture.failovers.tookMs].sort((a, b) => a - b);
      const medianMs = quantile(tookMs, 0.5) ?? Number.NaN;
      return {
        figure: `${formatFireCounts(result)}; lateness p99 ${formatMs(quantile(result.latenessMs, 0.99))} ms, worst ${worstMs} ms; failover median ${formatMs(medianMs)} ms of ${tookMs.length}, worst ${formatMs(tookMs.at(-1))} ms`,
        met: worstMs < WORST_MS_MAX && medianMs < FAILOVER_MS_MAX && tookMs.length >= KILLS,
        broken: violationsOf(result),
      };
    }),
};

/** Kills the leader repeatedly under load, and resolves to the time of each kill. */
async function killLeaders(
  context: ScenarioContext,
  { cluster, failovers, fireEverySecond }: ScenarioFixture,
): Promise<readonly number[]> {
  const killsMs: number[] = [];
  await fireEverySecond(TASKS);
  await sleep(SETTLE_MS);
  for (let kill = 1; kill <= KILLS; kill += 1) {
    const leader = await cluster.leader();
    if (leader === null) throw new Error('there is no leader before the kill');
    failovers.onLeaderLost();
    killsMs.push(Date.now());
    await leader.node.stop('SIGKILL');
    context.log(`kill ${kill}: ${leader.node.nodeId}`);
    await sleep(DOWN_MS);
    leader.node.start();
    await cluster.waitUntilReady();
    await sleep(SETTLE_MS);
  }
  return killsMs;
}
