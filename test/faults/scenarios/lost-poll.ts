import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Command } from '../../checks/workers/testbed.ts';
import { portOf } from '../../harness/ports.ts';
import type { RestartableNode } from '../../harness/restartable-node.ts';
import { waitFor } from '../../harness/wait.ts';
import { findAnomalies, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import {
  AT_MOST_ONCE,
  type DeliveryFixture,
  defineTasks,
  runCases,
  STABLE_LEADER,
  withCluster,
} from '../delivery/fixture.ts';
import { findWorkerCommands, startWorker } from '../delivery/workers.ts';
import type { Scenario, ScenarioOutcome } from './scenario.ts';

const JOBS = 20;
const FINISH_MS_MAX = 3_000;

export const lostPollScenario: Scenario = {
  name: 'lost-poll',
  goal: `the leader is killed while a poll's response is on the wire: every job runs once, within ${FINISH_MS_MAX} ms`,
  run: (context) =>
    runCases(findWorkerCommands(context), (command) =>
      withCluster(context, STABLE_LEADER, (fixture) => losePoll(fixture, command)),
    ),
};

async function losePoll(fixture: DeliveryFixture, command: Command): Promise<ScenarioOutcome> {
  const { api, cleanup, directory } = fixture;
  const { leader, follower } = await api.findRoles();
  const taskIds = await api.createTasks(
    defineTasks(JOBS, 'xcron://mail/succeed', (at) => (at % 2 === 0 ? AT_MOST_ONCE : {})),
  );
  const proxy = await startKillingProxy(cleanup, leader.node, follower.node);
  const worker = startWorker(cleanup, { command, name: 'mail', urls: [proxy.url], directory });
  const { atMs, jobs } = await waitFor(proxy.findLoss, () => `no poll got a job: ${worker.describe()}`);
  const runs = await api.waitForRuns();
  const tookMs = Math.max(...runs.map(({ ended_at }) => Date.parse(ended_at ?? ''))) - atMs;
  const anomalies = findAnomalies(taskIds, runs, worker.starts);
  return {
    figure: `${JOBS} jobs, ${jobs} in the lost response, ${formatAnomalyCounts(anomalies)}; all ended ${tookMs} ms after the kill`,
    met: tookMs < FINISH_MS_MAX,
    broken: listExamples(anomalies),
  };
}

interface Loss {
  readonly atMs: number;
  readonly jobs: number;
}

/** Starts a proxy that kills the leader instead of forwarding its first jobs, and then connects to the follower. */
async function startKillingProxy(
  cleanup: AsyncDisposableStack,
  leader: RestartableNode,
  follower: RestartableNode,
): Promise<{ readonly url: string; findLoss(): Loss | null }> {
  let loss: Loss | null = null;
  const server = createServer((client) => {
    const node = loss === null ? leader : follower;
    const upstream = connect(Number(new URL(node.url).port), '127.0.0.1');
    client.on('error', () => upstream.destroy()).pipe(upstream);
    upstream.on('error', () => client.destroy()).on('close', () => client.end());
    upstream.on('data', (chunk) => {
      const jobs = String(chunk).match(/"lease":/g)?.length ?? 0;
      if (loss === null && jobs > 0) {
        loss = { atMs: Date.now(), jobs };
        void leader.stop('SIGKILL');
      }
      if (loss === null || node === follower) client.write(chunk);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanup.defer(() => void server.close());
  return { url: `http://127.0.0.1:${portOf(server)}`, findLoss: () => loss };
}
