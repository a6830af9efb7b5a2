import { sleep } from '../../harness/wait.ts';
import { findAnomalies, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { AT_MOST_ONCE, defineTasks, dueAt, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { findWorstLateness, startTarget } from '../delivery/target.ts';
import type { Scenario } from './scenario.ts';

const RUNS = 200;
const INTERVAL_MS = 25;
const WORST_MS_MAX = 250;

export const followerKillScenario: Scenario = {
  name: 'follower-kill',
  goal: `a follower is killed: every at_most_once run succeeds, worst lateness < ${WORST_MS_MAX} ms`,
  run: (context) =>
    withCluster(context, STABLE_LEADER, async ({ api, cleanup }) => {
      const { url, requests } = await startTarget(cleanup, 200);
      const startMs = Date.now() + 1_000;
      const taskIds = await api.createTasks(
        defineTasks(RUNS, url, (at) => ({ ...dueAt(startMs + at * INTERVAL_MS), ...AT_MOST_ONCE })),
      );
      await sleep(startMs + (RUNS / 2) * INTERVAL_MS - Date.now());
      await (await api.findRoles()).follower.node.stop('SIGKILL');
      const anomalies = findAnomalies(taskIds, await api.waitForRuns(), requests);
      const worstMs = findWorstLateness(requests);
      return {
        figure: `${RUNS} runs, ${formatAnomalyCounts(anomalies)}; worst lateness ${worstMs} ms`,
        met: worstMs < WORST_MS_MAX,
        broken: listExamples(anomalies),
      };
    }),
};
