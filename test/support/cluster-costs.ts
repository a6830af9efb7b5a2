import type { ApiContext, ApiRoute } from '../../src/api/http/route.ts';
import { enqueueJobsRoute } from '../../src/api/http/routes/jobs/jobs.ts';
import { originalApiRoutes } from '../../src/api/http/routes/tasks/original-api.ts';
import { createRequestId } from '../../src/client/requests/request-id.ts';
import type { NodeMetrics } from '../../src/node/observability/metrics.ts';
import { DEFAULT_LOOK_AHEAD_MS } from '../../src/node/scheduler/limits.ts';
import { createRandom } from '../../src/sim/random.ts';
import type { TaskDraft } from '../../src/tasks/decide/command.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { by, committedTaskIdOf, leaderOf } from '../harness/cluster-actions.ts';
import { type ClusterNode, LOOK_AHEAD_MS, type MemoryCluster, startMemoryCluster } from '../harness/memory-cluster.ts';
import { draft } from '../tasks/scenario.ts';
import { countCalls } from './count-calls.ts';
import { countStatements } from './count-statements.ts';
import { createSteppedClock } from './stepped-clock.ts';

/**
 * The cost of one task creation or run to a cluster, averaged over a thousand operations. Time advances with event loop
 * iterations, so the counts are the same on every machine.
 */
export interface OperationCost {
  /** Messages between the nodes. */
  readonly messages: number;
  readonly messageBytes: number;
  readonly leaderTurns: number;
  /** The turns of all nodes together. */
  readonly turns: number;
  readonly fsyncs: number;
  /** Log bytes and SQL statements are counted on one node. */
  readonly logBytes: number;
  readonly statements: number;
  /** Calls of the product's functions on all nodes, as a measure of CPU time. */
  readonly calls: number;
}

export interface ClusterCosts {
  /** Creations by one client that waits for each response. */
  readonly creations: OperationCost;
  /** Creations by 64 concurrent clients. */
  readonly sharedCreations: OperationCost;
  /** `createTask` requests by one client, from their parsed JSON to their response. */
  readonly createTaskRequests: OperationCost;
  /** Jobs with request ids, in the requests into which the SDK batches 64 concurrent calls. */
  readonly jobs: OperationCost;
  readonly keyedJobs: OperationCost;
  /** One job at a time, from its request until a waiting worker gets it. */
  readonly startedJobs: OperationCost;
  /** One job at a time, from its request until its result is committed. */
  readonly finishedJobs: OperationCost;
  /** Runs of one-time tasks. */
  readonly runs: OperationCost;
  /** The second run of tasks that repeat every minute. */
  readonly recurringRuns: OperationCost;
  /** The same with jitter. */
  readonly jitteredRuns: OperationCost;
}

const OPERATIONS = 1_000;
const CLIENTS = 64;
const RUN_INTERVAL_MS = 2;
const LOOP_TURN_MS = 0.1;
/** The simulated duration of a turn while nothing is being measured. */
const LONG_TURN_MS = 2;
/** The client round trip: the time from a response until the client's next request reaches the node. */
const CLIENT_ROUND_TRIP_MS = 0.5;
const START_MS = Date.UTC(2027, 0, 1);
const YEARLY = { schedule: '0 0 1 1 *' };
const JOB = { app: 'shop', job: 'welcome', data: { name: 'Ada' }, delay: '1h' };
const CREATE_TASK_ROUTE = originalApiRoutes.find(({ id }) => id === 'originalCreateTask') as ApiRoute;
const CREATE_TASK_BODY = { type: 2, format: String(START_MS / 1_000 + 86_400), callback: { url: 'http://target/' } };
const MINUTE_MS = 60_000;
const JITTER_MS = 30_000;
/** The time after the last due time in which the last results are committed. */
const RESULTS_MS = 200;

interface Deployment {
  readonly nodes: number;
  readonly lookAheadMs: number;
}

export const DEPLOYMENTS = {
  'one node': { nodes: 1, lookAheadMs: DEFAULT_LOOK_AHEAD_MS },
  'three nodes': { nodes: 3, lookAheadMs: DEFAULT_LOOK_AHEAD_MS },
  'three nodes without look-ahead': { nodes: 3, lookAheadMs: 0 },
} as const satisfies Record<string, Deployment>;

export async function measureClusterCosts(deployment: Deployment): Promise<ClusterCosts> {
  const [creations, sharedCreations, runs] = await measureWorkload(deployment, createAndRunOnce);
  const [recurringRuns] = await measureWorkload(deployment, (driver) => runEveryMinute(driver, 0));
  const [jitteredRuns] = await measureWorkload(deployment, (driver) => runEveryMinute(driver, JITTER_MS));
  const [jobs, keyedJobs] = await measureWorkload(deployment, enqueueJobs);
  const [startedJobs] = await measureWorkload(deployment, startJobs);
  const [finishedJobs] = await measureWorkload(deployment, finishJobs);
  const [createTaskRequests] = await measureWorkload(deployment, requestCreations);
  return {
    creations,
    sharedCreations,
    createTaskRequests,
    jobs,
    keyedJobs,
    startedJobs,
    finishedJobs,
    runs,
    recurringRuns,
    jitteredRuns,
  } as ClusterCosts;
}

/** The operations of a workload on a new cluster. */
interface Driver {
  nowMs(): number;
  create(clients: number, fields: (nth: number) => Partial<TaskDraft>): Promise<void>;
  createTask(): Promise<void>;
  enqueue(fields: (nth: number) => object): Promise<void>;
  /** Enqueues a job while a worker waits, and resolves to its lease when the worker has it. */
  startJob(): Promise<string>;
  finishJob(lease: string): Promise<void>;
  idleUntil(atMs: number): Promise<void>;
  /** Adds the cost of `work` to the results. */
  measure(work: () => Promise<void>): Promise<void>;
  /** Measures the period in which every task runs once. */
  measureRuns(firstMs: number, endMs: number): Promise<void>;
}

async function createAndRunOnce({ nowMs, create, measure, measureRuns }: Driver): Promise<void> {
  await measure(() => create(1, () => YEARLY));
  await measure(() => create(CLIENTS, () => YEARLY));
  const firstMs = nowMs() + 3 * LOOK_AHEAD_MS;
  await create(CLIENTS, (nth) => ({ schedule: new Date(firstMs + nth * RUN_INTERVAL_MS).toISOString() }));
  await measureRuns(firstMs, firstMs + (OPERATIONS + 10) * RUN_INTERVAL_MS);
}

async function enqueueJobs({ enqueue, measure }: Driver): Promise<void> {
  await measure(() => enqueue(() => ({})));
  await measure(() => enqueue((nth) => ({ key: `key-${nth}` })));
}

async function repeat(operation: () => Promise<unknown>): Promise<void> {
  for (let count = 0; count < OPERATIONS; count += 1) await operation();
}

const requestCreations = ({ createTask, measure }: Driver): Promise<void> => measure(() => repeat(createTask));

async function startJobs({ startJob, measure }: Driver): Promise<void> {
  // The first job makes the cluster choose its report key.
  await startJob();
  await measure(() => repeat(startJob));
}

async function finishJobs({ startJob, finishJob, measure }: Driver): Promise<void> {
  await finishJob(await startJob());
  await measure(() => repeat(async () => finishJob(await startJob())));
}

async function runEveryMinute({ nowMs, create, idleUntil, measureRuns }: Driver, jitterMs: number): Promise<void> {
  const firstMs = Math.ceil((nowMs() + JITTER_MS) / MINUTE_MS) * MINUTE_MS;
  // Without the wait, a task with jitter could still run for the minute in which it is created.
  await idleUntil(firstMs - MINUTE_MS + JITTER_MS + 1_000);
  await create(CLIENTS, () => ({ schedule: '* * * * *', ...(jitterMs === 0 ? {} : { jitterMs }) }));
  await measureRuns(firstMs + MINUTE_MS, firstMs + MINUTE_MS + jitterMs + RESULTS_MS);
}

async function measureWorkload(
  { nodes, lookAheadMs }: Deployment,
  workload: (driver: Driver) => Promise<void>,
): Promise<readonly OperationCost[]> {
  const clock = createSteppedClock(START_MS);
  const random = createRandom(1, 'counts');
  const names = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
  // A checkpoint would be the in-memory state's first flush, and charge all earlier changes to one measurement.
  const settingsOf = () => ({ checkpointIntervalMs: Number.POSITIVE_INFINITY });
  const reproducible = { random: () => random.next(), writesAfterSends: true, settingsOf };
  const cluster = startMemoryCluster(names, clock, lookAheadMs, ENTRY_VERSION, ENTRY_VERSION, reproducible);

  async function passUntil(isDone: () => boolean, turnMs = LOOP_TURN_MS): Promise<void> {
    while (!isDone()) {
      await new Promise((resolve) => setImmediate(resolve));
      clock.pass(turnMs);
    }
  }
  const idleUntil = (atMs: number): Promise<void> => passUntil(() => clock.nowMs() >= atMs, LONG_TURN_MS);
  async function advanceWhile<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const end = (): void => {
      isDone = true;
    };
    work.then(end, end);
    await passUntil(() => isDone);
    return work;
  }

  async function create(clients: number, fields: (nth: number) => Partial<TaskDraft>): Promise<void> {
    const { node } = leaderOf(cluster);
    let nth = 0;
    const client = async (): Promise<void> => {
      while (nth < OPERATIONS) {
        const command = { type: 'CreateTask', draft: draft(fields(nth)), idempotency: null } as const;
        nth += 1;
        committedTaskIdOf(await node.submit(command, by));
        await new Promise<void>((resolve) => clock.setTimer(CLIENT_ROUND_TRIP_MS, resolve));
      }
    };
    await advanceWhile(Promise.all(Array.from({ length: clients }, client)));
  }

  /** Found once, because the search reads the nodes' statuses, which no request does. */
  let leader: ClusterNode | undefined;
  async function post(route: ApiRoute, body: object): Promise<void> {
    leader ??= leaderOf(cluster);
    const { node } = leader;
    const rules = { validateUrl: () => null };
    const context = { node, clock, requestContext: by, defaults: { timezone: 'UTC' }, rules };
    const text = JSON.stringify(body);
    // An SDK sends this header with its jobs.
    const headers = { 'xcron-jobs-defined': 'true' };
    const request = { params: {}, query: {}, headers, json: { value: JSON.parse(text), text } };
    const response = await advanceWhile(Promise.resolve(route.handle(request, context as unknown as ApiContext)));
    if (!('body' in response) || String(response.body).includes('"error"'))
      throw new Error(`${route.path} failed: ${JSON.stringify(response)}`);
  }

  async function enqueue(fields: (nth: number) => object, count = OPERATIONS): Promise<void> {
    for (let from = 0; from < count; from += CLIENTS) {
      const jobs = Array.from({ length: Math.min(CLIENTS, count - from) }, (_, at) => ({
        ...JOB,
        request_id: createRequestId(),
        ...fields(from + at),
      }));
      await post(enqueueJobsRoute, { jobs });
    }
  }

  function poll(fields: object) {
    const worker = { receiver: JOB.app, id: createRequestId(), worker: 'w', concurrency: 1, take: 0, waitMs: 0 };
    const lists = { running: [], results: [], released: [], lost: [] };
    return leaderOf(cluster).node.poll({ ...worker, ...lists, ...fields }, { isAllowed: () => true, onGone: () => {} });
  }

  async function startJob(): Promise<string> {
    const polled = poll({ take: 1, waitMs: 5_000 });
    await enqueue(() => ({ delay: undefined }), 1);
    const outcome = await advanceWhile(polled);
    const job = outcome.outcome === 'polled' ? outcome.jobs[0] : undefined;
    if (job === undefined) throw new Error(`no job: ${JSON.stringify(outcome)}`);
    return job.lease;
  }

  async function finishJob(lease: string): Promise<void> {
    const results = [{ lease, status: 200, excerpt: null, retryAfterMs: null, tookMs: 1 }];
    const entries = leaderOf(cluster).entries().length;
    const outcome = await advanceWhile(poll({ results }));
    if (outcome.outcome !== 'polled' || leaderOf(cluster).entries().length === entries)
      throw new Error(`the result was not committed: ${JSON.stringify(outcome)}`);
  }

  const measured: { readonly from: Totals; readonly to: Totals }[] = [];
  async function measure(work: () => Promise<void>): Promise<void> {
    const from = totalsOf(cluster);
    await work();
    measured.push({ from, to: totalsOf(cluster) });
  }

  async function measureRuns(firstMs: number, endMs: number): Promise<void> {
    await idleUntil(firstMs - LOOK_AHEAD_MS - RUN_INTERVAL_MS);
    const sentBefore = cluster.sent.length;
    await measure(() => passUntil(() => clock.nowMs() >= endMs));
    const sent = cluster.sent.length - sentBefore;
    if (sent !== OPERATIONS) throw new Error(`${sent} of ${OPERATIONS} callbacks were sent`);
  }

  try {
    await passUntil(() => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready));
    await idleUntil(clock.nowMs() + 1_000);
    const createTask = (): Promise<void> => post(CREATE_TASK_ROUTE, CREATE_TASK_BODY);
    const operations = { create, createTask, enqueue, startJob, finishJob };
    await workload({ ...operations, nowMs: clock.nowMs, idleUntil, measure, measureRuns });
    const statements = await countStatements(
      leaderOf(cluster).entries(),
      measured.flatMap(({ from, to }) => [from.entries, to.entries]),
    );
    return measured.map(({ from, to }) => costOf(from, to, statements));
  } finally {
    await advanceWhile(cluster.stop());
  }
}

interface Totals extends Omit<OperationCost, 'statements'> {
  readonly entries: number;
}

function totalsOf(cluster: MemoryCluster): Totals {
  const nodes = cluster.nodes().map(({ node }) => node.metrics());
  const sum = (count: (metrics: NodeMetrics) => number): number => nodes.reduce((all, one) => all + count(one), 0);
  const entries = leaderOf(cluster).entries();
  return {
    messages: sum(({ transport }) => transport.sentMessages),
    messageBytes: sum(({ transport }) => transport.sentBytes),
    calls: countCalls(),
    leaderTurns: leaderOf(cluster).node.metrics().turns,
    turns: sum(({ turns }) => turns),
    fsyncs: sum(({ fsyncs }) => fsyncs),
    logBytes: entries.reduce((bytes, data) => bytes + data.length, 0),
    entries: entries.length,
  };
}

const costOf = (from: Totals, to: Totals, statements: ReadonlyMap<number, number>): OperationCost => ({
  messages: (to.messages - from.messages) / OPERATIONS,
  messageBytes: (to.messageBytes - from.messageBytes) / OPERATIONS,
  calls: (to.calls - from.calls) / OPERATIONS,
  leaderTurns: (to.leaderTurns - from.leaderTurns) / OPERATIONS,
  turns: (to.turns - from.turns) / OPERATIONS,
  fsyncs: (to.fsyncs - from.fsyncs) / OPERATIONS,
  logBytes: (to.logBytes - from.logBytes) / OPERATIONS,
  statements: ((statements.get(to.entries) ?? 0) - (statements.get(from.entries) ?? 0)) / OPERATIONS,
});
