import type { Execution } from '../../../src/client/types.ts';
import { sleep } from '../../harness/wait.ts';
import { findAnomalies, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { type DeliveryFixture, defineTasks, dueAt, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { findWorstLateness, startTarget } from '../delivery/target.ts';
import type { Scenario, ScenarioOutcome } from './scenario.ts';

const TARGETS = 100;
const SECONDS = 10;
const KILLED = 'w1';
const WORST_MS_MAX = 1_500;

export const senderNodesScenario: Scenario = {
  name: 'sender-nodes',
  goal: `two sender nodes and the leader share ${TARGETS} targets, and one sender node is killed: only its targets move, only its requests repeat, worst lateness < ${WORST_MS_MAX} ms`,
  run: (context) => withCluster(context, { ...STABLE_LEADER, senderNodes: 2 }, killSenderNode),
};

async function killSenderNode({ api, cluster, cleanup }: DeliveryFixture): Promise<ScenarioOutcome> {
  const targets = await Promise.all(Array.from({ length: TARGETS }, () => startTarget(cleanup, 200)));
  const startMs = Date.now() + 3_000;
  const taskIds = await api.createTasks(
    targets.flatMap(({ url }, at) =>
      defineTasks(SECONDS, url, (second) => dueAt(startMs + (second + at / TARGETS) * 1_000)),
    ),
  );
  await sleep(startMs + (SECONDS / 2) * 1_000 - Date.now());
  await cluster.machine(KILLED).node.stop('SIGKILL');
  const runs = await api.waitForRuns();

  const runsById = new Map(runs.map((run) => [run.id, run]));
  const sendersByTarget = targets.map(({ requests }) => [
    ...new Set(requests.flatMap(({ id }) => sendersOf(runsById.get(id)))),
  ]);
  const shares = Map.groupBy(sendersByTarget, (senders) => senders.join(' then '));
  const split = sendersByTarget.filter((senders) => senders.filter((nodeId) => nodeId !== KILLED).length > 1);
  const idle = cluster.senderNodes.filter(({ node }) => !sendersByTarget.some(([first]) => first === node.nodeId));

  const requests = targets.flatMap((target) => target.requests);
  const affected = new Set(runs.filter((run) => sendersOf(run).includes(KILLED)).map(({ task_id }) => task_id));
  const unaffected = taskIds.filter((taskId) => !affected.has(taskId));
  const anomalies = findAnomalies(taskIds, runs, requests);
  const worstMs = findWorstLateness(requests);
  const shareTexts = [...shares].map(([senders, { length }]) => `${senders} ${length}`).sort();
  return {
    figure: `targets by sender: ${shareTexts.join(', ')}; ${taskIds.length} runs, ${formatAnomalyCounts(anomalies)}; worst lateness ${worstMs} ms`,
    met: worstMs < WORST_MS_MAX,
    broken: listExamples({
      ...findAnomalies(unaffected, runs, requests),
      lost: anomalies.lost,
      'several senders': split.map(String),
      'no target': idle.map(({ node }) => node.nodeId),
    }),
  };
}

const sendersOf = (run: Execution | undefined): readonly string[] => run?.attempts.map(({ node_id }) => node_id) ?? [];
