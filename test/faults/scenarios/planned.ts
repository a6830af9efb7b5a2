import assert from 'node:assert/strict';
import type { Command } from '../../checks/workers/testbed.ts';
import type { Machine } from '../../harness/chaos-cluster.ts';
import { waitFor } from '../../harness/wait.ts';
import { Backlog, type Queue } from '../delivery/backlog.ts';
import { checkLimit, findPeakRate, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { AT_MOST_ONCE, type DeliveryFixture, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { startTarget } from '../delivery/target.ts';
import { findWorkerCommands, startWorker } from '../delivery/workers.ts';
import type { Scenario, ScenarioContext, ScenarioOutcome } from './scenario.ts';

const CONCURRENCY = 12;
const RATE_PER_SECOND = 10;
const PAUSE_MS_MAX = 1_500;
const NO_HARM = 'nothing is repeated, lost, unknown or charged an attempt';

type WorkerCommands = ReadonlyMap<string, Command>;

export const plannedScenario: Scenario = {
  name: 'planned',
  goal: `transfers, drains and rolling restarts under a backlog: ${NO_HARM}, limits hold, no queue pauses for ${PAUSE_MS_MAX} ms`,
  roundsDefault: 20,
  run(context) {
    const commands = findWorkerCommands(context);
    return withCluster(context, STABLE_LEADER, (fixture) => runPlannedOperations(context, fixture, commands));
  },
};

/** Without `at_most_once` jobs in between, the leader prefetches the most jobs, and the most results are in flight. */
export const jobBacklogScenario: Scenario = {
  name: 'job-backlog',
  goal: `transfers and a restart of the leader under a backlog of at-least-once jobs: ${NO_HARM}`,
  roundsDefault: 7,
  run(context) {
    const commands = findWorkerCommands(context);
    return withCluster(context, STABLE_LEADER, async (fixture) => {
      const queues = await startJobQueues(fixture, commands, { depth: 1_000, fieldsOf: () => ({}) });
      const backlog = new Backlog(fixture.cleanup, fixture.api, queues);
      const operator = new Operator(context, fixture, backlog);
      for (let round = 0; round < context.rounds; round += 1) await operator.transfer();
      await operator.restart((await fixture.api.findRoles()).leader);
      return checkBacklog(backlog);
    });
  },
};

async function runPlannedOperations(
  context: ScenarioContext,
  fixture: DeliveryFixture,
  commands: WorkerCommands,
): Promise<ScenarioOutcome> {
  const { api, cluster, cleanup } = fixture;
  const busy = await startTarget(cleanup, 150);
  const paced = await startTarget(cleanup, 50);
  await api.operate('set-target', { url: busy.url, concurrency: CONCURRENCY });
  await api.operate('set-limit', { name: 'paced', rate: `${RATE_PER_SECOND}/s` });
  const fieldsOf = (serial: number): object => (serial % 3 === 0 ? AT_MOST_ONCE : {});
  const pacedFieldsOf = (serial: number): object => ({ ...fieldsOf(serial), limit: 'paced' });
  const backlog = new Backlog(cleanup, api, [
    ...(await startJobQueues(fixture, commands, { depth: 400, fieldsOf })),
    { name: 'callbacks', url: busy.url, depth: 200, fieldsOf, listDeliveries: () => busy.requests },
    { name: 'rate limit', url: paced.url, depth: 25, fieldsOf: pacedFieldsOf, listDeliveries: () => paced.requests },
  ]);
  const operator = new Operator(context, fixture, backlog);
  for (let round = 0; round < context.rounds; round += 1) {
    if (round % 3 === 0) await operator.transfer();
    else if (round % 3 === 1) await operator.drainLeader();
    else for (const machine of cluster.voters) await operator.restart(machine);
  }
  const { figure, met, broken } = await checkBacklog(backlog);
  const peakRate = findPeakRate(paced.requests);
  const unplannedElections = fixture.countElections() - operator.plannedElections;
  return {
    figure: `${context.rounds} operations, ${operator.plannedElections} planned and ${unplannedElections} other elections; ${figure}; at most ${busy.peakConcurrency} of ${CONCURRENCY} at once, and ${peakRate} of ${RATE_PER_SECOND} a second`,
    met,
    broken: [
      ...broken,
      ...checkLimit("the target's concurrency", busy.peakConcurrency, CONCURRENCY),
      ...checkLimit('the rate limit', peakRate, RATE_PER_SECOND),
    ],
  };
}

/** Starts a worker for each language. Each one tries another node first. */
function startJobQueues(
  { cluster, cleanup, directory }: DeliveryFixture,
  commands: WorkerCommands,
  shape: Pick<Queue, 'depth' | 'fieldsOf'>,
): Promise<readonly Queue[]> {
  const nodeUrls = cluster.voters.map(({ node }) => node.url);
  return Promise.all(
    [...commands].map(async ([name, command], at) => {
      const urls = [...nodeUrls.slice(at), ...nodeUrls.slice(0, at)];
      const worker = startWorker(cleanup, { command, name, urls, directory });
      await worker.waitForEvent('launch');
      return { ...shape, name, url: `xcron://${name}/succeed`, listDeliveries: () => worker.starts };
    }),
  );
}

async function checkBacklog(backlog: Backlog): Promise<ScenarioOutcome> {
  const anomalies = await backlog.check();
  return {
    figure: `${backlog.taskIds.length} runs, ${formatAnomalyCounts(anomalies)}; longest pauses: ${backlog.describePauses()}`,
    met: backlog.longestPauseMs < PAUSE_MS_MAX,
    broken: listExamples(anomalies),
  };
}

/** Runs planned operations, each against a full backlog. */
class Operator {
  plannedElections = 0;
  readonly #context: ScenarioContext;
  readonly #fixture: DeliveryFixture;
  readonly #backlog: Backlog;

  constructor(context: ScenarioContext, fixture: DeliveryFixture, backlog: Backlog) {
    this.#context = context;
    this.#fixture = fixture;
    this.#backlog = backlog;
  }

  async transfer(): Promise<void> {
    const { api } = this.#fixture;
    const { leader, follower } = await api.findRoles();
    await this.#prepare('transfer from', leader);
    await api.operate('transfer', { node_id: follower.node.nodeId });
  }

  async drainLeader(): Promise<void> {
    const { api } = this.#fixture;
    const { leader } = await api.findRoles();
    await this.#prepare('drain', leader);
    await api.operate('drain', { node_id: leader.node.nodeId });
    await waitFor(
      async () => (await api.findRoles()).leader !== leader,
      () => `${leader.node.nodeId} still leads after its drain`,
    );
    await this.#backlog.refill();
    await api.operate('undrain', { node_id: leader.node.nodeId });
  }

  async restart(machine: Machine): Promise<void> {
    await this.#prepare('restart', machine);
    const { status, logTail } = await machine.node.stop('SIGTERM');
    assert.equal(status, 0, logTail);
    machine.node.start();
    await this.#fixture.cluster.waitUntilReady();
  }

  async #prepare(action: string, machine: Machine): Promise<void> {
    const isLeader = machine === (await this.#fixture.api.findRoles()).leader;
    if (isLeader) this.plannedElections += 1;
    await this.#backlog.refill();
    const subject = `${isLeader ? 'leader' : 'follower'} ${machine.node.nodeId}`;
    this.#context.log(`${new Date().toISOString()} ${action} ${subject}; waiting: ${this.#backlog.describeDepths()}`);
  }
}
