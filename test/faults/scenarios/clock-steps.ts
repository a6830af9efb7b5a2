import { defineJob, type JobRun } from '../../../src/client/client.ts';
import { fetchNodeStatus, type Machine } from '../../harness/chaos-cluster.ts';
import { waitFor } from '../../harness/wait.ts';
import { STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { brokenIf, type QueueTestbed, startWorker, toTestbed } from '../queue/testbed.ts';
import { checkStates } from '../state-check.ts';
import type { Scenario, ScenarioOutcome } from './scenario.ts';

type Interruption = (testbed: QueueTestbed) => Promise<void>;

const JOBS_PER_STEP = 5;
/** The Date header has whole seconds. */
const CLOCK_TOLERANCE_MS = 1_500;

/** The offset of all clocks from the true time, and what follows the step. Only a step above ten seconds is logged. */
const STEPS: readonly (readonly [offsetMs: number, Interruption])[] = [
  [-8_000, restartFollower],
  [60_000, transferLeadership],
  [52_000, transferLeadership],
  [0, restartLeader],
  [-8_000, restartFollower],
];

export const clockStepsScenario: Scenario = {
  name: 'clock-steps',
  goal: 'three nodes run jobs under backward and forward clock steps, restarts and leader changes, and end with equal state hashes',
  run: (context) =>
    withCluster(context, { ...STABLE_LEADER, shiftableClocks: true }, (fixture) => runSteps(toTestbed(fixture, 1))),
};

async function runSteps(testbed: QueueTestbed): Promise<ScenarioOutcome> {
  await runJobs(testbed);
  const { api, cluster } = testbed;
  await api.operate('pause', {});
  const { leader } = await api.findRoles();
  await waitFor(
    async () => {
      const statuses = await Promise.all(cluster.voters.map(fetchNodeStatus));
      return statuses.every((status) => status !== null && status.applied_index === statuses[0]?.applied_index);
    },
    () => 'the nodes do not reach the same entry',
  );
  const machines = cluster.voters.toSorted((one, other) => Number(one === leader) - Number(other === leader));
  const broken: string[] = [];
  const figure = await checkStates({ machines }, (what) => broken.push(what));
  const areAllReplayed = machines.every(({ node }) => figure.includes(`${node.nodeId} matches its log`));
  return { figure, met: true, broken: [...broken, ...brokenIf(!areAllReplayed, 'not every state matches the log')] };
}

async function runJobs(testbed: QueueTestbed): Promise<void> {
  const pending = new Set<string>();
  const note = defineJob('note', { run: ({ data }: JobRun<string>) => void pending.delete(data) });
  const app = testbed.client.app('clocks', { note });
  await using _worker = await startWorker(app, JOBS_PER_STEP);
  for (const [step, [offsetMs, interrupt]] of STEPS.entries()) {
    // The log time must be recent, so that the entries after a backward step are older.
    await app.note.enqueue('before the step');
    await Promise.all(testbed.cluster.voters.map((machine) => stepClock(machine, offsetMs)));
    const delayed = [];
    for (let number = 0; number < JOBS_PER_STEP; number += 1) {
      const name = `job ${number} of step ${step}`;
      pending.add(name);
      await app.note.enqueue(name);
      delayed.push(await app.note.schedule('never run', { delay: '1d' }));
    }
    await interrupt(testbed);
    // One node now reads these tasks from its file, and the others may have them in memory. The last one stays as it is.
    for (const { id } of delayed.slice(0, -1)) await testbed.api.request('POST', `/v1/tasks/${id}/pause`, {});
  }
  await waitFor(
    () => pending.size === 0,
    () => `these jobs have not run: ${[...pending].join(', ')}`,
  );
}

/** Resolves when the node reads the new time. */
async function stepClock({ node, shiftClock }: Machine, offsetMs: number): Promise<void> {
  shiftClock(offsetMs);
  await waitFor(
    async () => {
      const response = await fetch(`${node.url}/livez`);
      await response.arrayBuffer();
      return Math.abs(Date.parse(response.headers.get('date') ?? '') - Date.now() - offsetMs) < CLOCK_TOLERANCE_MS;
    },
    () => `the clock of ${node.nodeId} has not moved`,
  );
}

async function restartFollower(testbed: QueueTestbed): Promise<void> {
  await restart(testbed, (await testbed.api.findRoles()).follower, 'SIGTERM');
}

async function restartLeader(testbed: QueueTestbed): Promise<void> {
  await restart(testbed, (await testbed.api.findRoles()).leader, 'SIGKILL');
}

async function restart({ cluster }: QueueTestbed, { node }: Machine, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await node.stop(signal);
  node.start();
  await cluster.waitUntilReady();
}

async function transferLeadership({ api }: QueueTestbed): Promise<void> {
  const { follower } = await api.findRoles();
  await api.operate('transfer', { node_id: follower.node.nodeId });
}
