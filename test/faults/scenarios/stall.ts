import { sleep, waitFor } from '../../harness/wait.ts';
import { checkLimit, findAnomalies, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { AT_MOST_ONCE, type DeliveryFixture, defineTasks, runCases, withCluster } from '../delivery/fixture.ts';
import { startTarget } from '../delivery/target.ts';
import type { Scenario, ScenarioOutcome } from './scenario.ts';

const REQUESTS = 6;
/** Slow responses outlast the claim lease, and quick ones arrive during the stall. */
const SLOW_MS = 7_000;
const QUICK_MS = 800;

interface Stall {
  /** A former leader is a follower that still has open requests. */
  readonly of: 'follower' | 'former leader' | 'leader';
  readonly forMs: number;
}

const STALLS: readonly Stall[] = [
  { of: 'follower', forMs: 1_000 },
  { of: 'former leader', forMs: 1_000 },
  { of: 'leader', forMs: 2_000 },
];

export const stallScenario: Scenario = {
  name: 'stall',
  goal: 'a node is stopped briefly: no open request is repeated or ends as unknown, and a named limit holds',
  run: (context) =>
    runCases(
      STALLS.map((stall) => [`${stall.of}, ${stall.forMs} ms`, stall]),
      (stall) => withCluster(context, {}, (fixture) => runStall(fixture, stall)),
    ),
};

async function runStall({ api, cleanup, countElections }: DeliveryFixture, stall: Stall): Promise<ScenarioOutcome> {
  const limited = await startTarget(cleanup, SLOW_MS);
  const others = [await startTarget(cleanup, SLOW_MS), await startTarget(cleanup, QUICK_MS)];
  const listRequests = () => [limited, ...others].flatMap(({ requests }) => requests);
  await api.operate('set-limit', { name: 'database', concurrency: REQUESTS });
  const { leader, follower } = await api.findRoles();
  const taskIds = await api.createTasks([
    ...defineTasks(2 * REQUESTS, limited.url, () => ({ limit: 'database' })),
    ...others.flatMap(({ url }) => defineTasks(REQUESTS, url, () => ({ overlap: 'skip' }))),
    ...others.flatMap(({ url }) => defineTasks(REQUESTS, url, () => AT_MOST_ONCE)),
  ]);
  await waitFor(
    () => listRequests().length >= taskIds.length - REQUESTS,
    () => `only ${listRequests().length} requests are open`,
  );
  if (stall.of === 'former leader') await api.operate('transfer', { node_id: follower.node.nodeId });
  const { node } = stall.of === 'follower' ? follower : leader;
  node.freeze();
  await sleep(stall.forMs);
  node.thaw();
  const anomalies = findAnomalies(taskIds, await api.waitForRuns(), listRequests());
  return {
    figure: `${taskIds.length} runs, ${formatAnomalyCounts(anomalies)}; at most ${limited.peakConcurrency} of ${REQUESTS} at once; elections ${countElections()}`,
    met: true,
    broken: [...listExamples(anomalies), ...checkLimit('the named limit', limited.peakConcurrency, REQUESTS)],
  };
}
