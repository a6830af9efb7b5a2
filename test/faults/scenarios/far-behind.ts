import { runHttpLoad } from '../../bench/measuring.ts';
import { fetchNodeStatus } from '../../harness/chaos-cluster.ts';
import { sleep, until } from '../../harness/wait.ts';
import { quantile } from '../report.ts';
import { formatFireCounts, latenessIn, type Scenario, violationsOf, withScenarioFixture } from './scenario.ts';

const FIRING = 200;
const CONNECTIONS = 64;
const STEP_SECONDS = 5;
const SETTLE_MS = 10_000;
const BASE_MS = 20_000;
const JOIN_TIMEOUT_MS = 300_000;
const GROWTH_MAX = 2;

export const snapshotCatchUpScenario: Scenario = {
  name: 'far-behind',
  goal: `a node that is a million tasks behind joins by snapshot, ${FIRING} fires a second meanwhile: their lateness p99 at most doubles`,
  run: (context) =>
    withScenarioFixture(context, { voters: 1, joiners: 1 }, async ({ cluster, sink, fireEverySecond, check }) => {
      const [first] = cluster.voters;
      const [joiner] = cluster.joiners;
      if (first === undefined || joiner === undefined) throw new Error('two are needed');
      const port = Number(new URL(first.node.url).port);
      let created = 0;
      while (created < context.tasks) {
        created += (await runHttpLoad(port, CONNECTIONS, STEP_SECONDS)).requests;
        context.log(`${created} tasks`);
      }
      await fireEverySecond(FIRING);
      await sleep(SETTLE_MS);
      const baseFromMs = Date.now();
      await sleep(BASE_MS);
      const joinFromMs = Date.now();
      joiner.node.start();
      await until(
        async () =>
          (await fetchNodeStatus(first))?.members.some(
            ({ node_id, kind }) => node_id === joiner.node.nodeId && kind === 'voter',
          ) === true,
        async () => `it did not become a voter: ${JSON.stringify((await fetchNodeStatus(first))?.members)}`,
        JOIN_TIMEOUT_MS,
      );
      const joinUntilMs = Date.now();
      const result = await check();
      const p99 = (fromMs: number, untilMs: number): number =>
        quantile(latenessIn(sink, fromMs, untilMs), 0.99) ?? Number.NaN;
      const before = p99(baseFromMs, joinFromMs);
      const during = p99(joinFromMs, joinUntilMs);
      return {
        figure: `${created} tasks, joined in ${((joinUntilMs - joinFromMs) / 1_000).toFixed(1)} s; lateness p99 ${before} ms before, ${during} ms meanwhile; ${formatFireCounts(result)}`,
        met: during <= before * GROWTH_MAX,
        broken: violationsOf(result),
      };
    }),
};
