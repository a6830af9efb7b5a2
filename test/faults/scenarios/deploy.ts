import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { cleanEnvironment } from '../../checks/clean-environment.ts';
import { WorkerProcess } from '../../checks/workers/worker-process.ts';
import { sleep, waitFor } from '../../harness/wait.ts';
import { type Delivery, findAnomalies, formatAnomalyCounts, listExamples } from '../delivery/checker.ts';
import { type DeliveryFixture, STABLE_LEADER, withCluster } from '../delivery/fixture.ts';
import { connectShop, type ShopVersion } from '../deploy/shop.ts';
import type { Scenario, ScenarioContext, ScenarioOutcome } from './scenario.ts';

const WORKER_PROGRAM = fileURLToPath(new URL('../deploy/shop-worker.ts', import.meta.url));
const WORKERS = 3;
/** A deploy continues once the worker that it has just started has run this many jobs. */
const JOBS_PER_STEP = 20;
const ORDERS_PER_BATCH = 4;
const BATCH_INTERVAL_MS = 100;

export const deployScenario: Scenario = {
  name: 'deploy',
  goal: 'rolling deploys and rollbacks of workers, with a new job type and payload: no job fails, runs twice or is charged an attempt',
  roundsDefault: 5,
  run: (context) => withCluster(context, STABLE_LEADER, (fixture) => runDeploys(context, fixture)),
};

/**
 * The producer is deployed first and rolled back last, which is the worst order. After a rollback, the jobs that only
 * the new version can run must wait without blocking the others, until the next deploy runs them.
 */
async function runDeploys({ rounds, log }: ScenarioContext, fixture: DeliveryFixture): Promise<ScenarioOutcome> {
  const workers = new WorkerFleet(fixture);
  const producer = new Producer(fixture);
  await workers.deploy('old');
  let survivors = 0;
  for (let round = 1; round <= rounds; round += 1) {
    producer.version = 'new';
    await workers.deploy('new');
    await workers.deploy('old');
    await producer.enqueueBatch();
    producer.version = 'old';
    const runnable = [...producer.taskIds.old];
    await waitFor(
      () => workers.countUnstarted(runnable) === 0,
      () => `${workers.countUnstarted(runnable)} jobs of the old version have not started after the rollback`,
    );
    const waiting = workers.countUnstarted(producer.taskIds.new);
    log(`${waiting} jobs wait for the new version after rollback ${round}`);
    survivors += waiting;
  }
  await workers.deploy('new');
  await producer.stop();
  const runs = await fixture.api.waitForRuns();
  await workers.stop();
  const deferrals = runs.flatMap(({ attempts }) => attempts).filter(({ deferred }) => deferred === 'rejected').length;
  const taskIds = Object.values(producer.taskIds).flat();
  const anomalies = findAnomalies(taskIds, runs, workers.starts);
  return {
    figure: `${taskIds.length} jobs, ${formatAnomalyCounts(anomalies)}; ${deferrals} deferrals; ${survivors} jobs waited from a rollback until the next deploy; ${fixture.countElections()} elections`,
    met: true,
    broken: [...listExamples(anomalies), ...(deferrals === 0 ? ['no old worker has deferred a new payload'] : [])],
  };
}

const listUrls = ({ cluster }: DeliveryFixture): readonly string[] => cluster.voters.map(({ node }) => node.url);

/** Enqueues jobs through the SDK until it is stopped. */
class Producer {
  version: ShopVersion = 'old';
  /** The jobs by the first version that can run them. */
  readonly taskIds: Record<ShopVersion, string[]> = { old: [], new: [] };
  readonly #shop: ReturnType<typeof connectShop>;
  readonly #enqueuing: Promise<void>;
  #orderCount = 0;
  #isStopped = false;

  constructor(fixture: DeliveryFixture) {
    this.#shop = connectShop(listUrls(fixture));
    this.#enqueuing = this.#enqueueUntilStopped();
    fixture.cleanup.defer(() => this.stop());
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#enqueuing;
  }

  async enqueueBatch(): Promise<void> {
    await Promise.all(
      Array.from({ length: ORDERS_PER_BATCH }, (_, at) => this.#enqueueOrder(at === 0 ? this.version : 'old')),
    );
  }

  async #enqueueUntilStopped(): Promise<void> {
    while (!this.#isStopped) await Promise.all([this.enqueueBatch(), sleep(BATCH_INTERVAL_MS)]);
  }

  async #enqueueOrder(format: ShopVersion): Promise<void> {
    this.#orderCount += 1;
    const options = this.#orderCount % 3 === 0 ? { key: `order-${this.#orderCount}` } : {};
    const data = { currency: format === 'new' ? 'CHF' : 'EUR' };
    const { mail, charge } = this.#shop[this.version];
    const types = format === 'new' ? [mail, charge, this.#shop.new.export] : [mail, charge];
    const jobs = await Promise.all(types.map((type) => type.enqueue(data, options)));
    this.taskIds[format].push(...jobs.map(({ id }) => id));
  }
}

class WorkerFleet {
  readonly #fixture: DeliveryFixture;
  /** All processes in the order of their start. The last `WORKERS` are running. */
  readonly #processes: WorkerProcess[] = [];

  constructor(fixture: DeliveryFixture) {
    this.#fixture = fixture;
  }

  get starts(): readonly Delivery[] {
    return this.#processes.flatMap(({ starts }) => starts);
  }

  countUnstarted(taskIds: readonly string[]): number {
    const started = new Set(this.#processes.flatMap(({ starts }) => starts.map(({ taskId }) => taskId)));
    return taskIds.filter((taskId) => !started.has(taskId)).length;
  }

  /** Replaces the workers one at a time. Each one tries another node first. */
  async deploy(version: ShopVersion): Promise<void> {
    const { cleanup, directory } = this.#fixture;
    const urls = listUrls(this.#fixture);
    for (let at = 0; at < WORKERS; at += 1) {
      const replaced = this.#processes.at(-WORKERS);
      const command = [process.execPath, WORKER_PROGRAM, version, ...urls.slice(at), ...urls.slice(0, at)];
      const worker = new WorkerProcess(command, directory, cleanEnvironment());
      cleanup.defer(() => worker.signal('SIGKILL'));
      this.#processes.push(worker);
      await worker.waitForEvent('start', JOBS_PER_STEP);
      if (replaced !== undefined) await stopWorker(replaced);
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.slice(-WORKERS).map(stopWorker));
  }
}

async function stopWorker(worker: WorkerProcess): Promise<void> {
  assert.equal(await worker.stop(), 0, worker.describe());
}
