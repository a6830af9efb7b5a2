import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Pool } from 'undici';
import { ensureSystemTools, findProgram, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import { checkOutRelease } from '../checks/released/checkout.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { startBullMq } from './bullmq.ts';
import { type BenchTarget, createUrlSequence, startTarget } from './calls.ts';
import { startCreateTaskClient } from './create-task-client.ts';
import { measureGrpcPuts, PUT, startEtcd } from './etcd.ts';
import { BODY, createBulkTasks, createDueSoon, YEAR_MS } from './falling-due.ts';
import type { LoadResult } from './load.ts';
import { median, readMetric, runHttpLoad } from './measuring.ts';
import { createTempDir, startBenchCluster, startBenchNode } from './own-servers.ts';
import { startPgBoss } from './pg-boss.ts';
import { findInitdb } from './postgres.ts';
import type { QueueProcess } from './queue-process.ts';

/**
 * Compares xcron with its last release, and with other products that also write to disk before responding. The sides of
 * a row are warmed up and alternate, so that other load on the machine affects all. Products that are not installed are
 * skipped and listed.
 */
interface Sizes {
  readonly rounds: number;
  readonly seconds: number;
  readonly tasks: number;
}
const FULL_SIZES: Sizes = { rounds: 12, seconds: 2, tasks: 10_000 };

interface Setup extends Sizes {
  /** The CLI of the baseline. */
  readonly baseline: string;
}

/** The release that runs beside the working tree. */
export const BASELINE = '950e1ec83';

const XCRON = 'xcron';
const CONNECTIONS = 64;
const MANY_CONNECTIONS = 256;
/** Single rounds of `createTask` differ by a third, so its median needs more of them. */
const CREATE_TASK_ROUNDS_MIN = 14;
const STEADY_PER_SECOND = 500;
const STEADY_SHARE = 0.3;
/** No round starts after this time, so that the benchmark also finishes on a busy machine. */
const ROUNDS_MS_MAX = 180_000;

type Measure<T> = () => Promise<T>;
/** The results of each side in one round. */
type Round<T> = Readonly<Record<string, T>>;

export const INSTALL_HINTS = {
  etcd: 'etcd: "apt-get install etcd-server", or a release from its project',
  h2load: 'etcd over gRPC, which needs h2load: "apt-get install nghttp2-client", or "brew install nghttp2"',
  redis: 'Redis with BullMQ: "apt-get install redis-server", or "brew install redis"',
  postgres: 'PostgreSQL with its job queue: "apt-get install postgresql", or "brew install postgresql"',
};

/**
 * Measures the sides alternately. The first round is a warm-up and is discarded. Every other round has the reverse
 * order, because a server's background writes may slow down the side that follows it.
 */
async function runAlternating<T>(rounds: number, sides: Round<Measure<T>>): Promise<readonly Round<T>[]> {
  const startedAtMs = performance.now();
  const done: Round<T>[] = [];
  while (done.length < 2 || (done.length <= rounds && performance.now() - startedAtMs < ROUNDS_MS_MAX)) {
    const round: Record<string, T> = {};
    const order = done.length % 2 === 1 ? Object.entries(sides) : Object.entries(sides).toReversed();
    for (const [side, measure] of order) round[side] = await measure();
    done.push(round);
  }
  return done.slice(1);
}

export const formatValue = (value: number): string =>
  value >= 100 ? Math.round(value).toLocaleString('en') : value.toPrecision(value < 1 ? 2 : 3);

/** Prints a row for each side that xcron is compared with. */
function print(work: string, unit: string, rounds: readonly Round<number>[]): void {
  const valuesOf = (side: string): readonly number[] => rounds.map((round) => round[side] ?? Number.NaN);
  const ours = valuesOf(XCRON);
  for (const peer of Object.keys(rounds[0] ?? {})) {
    if (peer === XCRON) continue;
    const theirs = valuesOf(peer);
    const ratios = ours.map((value, at) => value / (theirs[at] ?? Number.NaN));
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)} in ${rounds.length}`;
    const figures = `${formatValue(median(ours))}${unit} | ${peer}: ${formatValue(median(theirs))}${unit}`;
    console.log(`| ${work} | ${figures} | ${median(ratios).toFixed(2)} | ${range} |`);
  }
}

/** Extracts one metric from each side's results. */
const selectMetric = <Name extends string>(
  name: Name,
  rounds: readonly Round<Record<Name, number>>[],
): readonly Round<number>[] =>
  rounds.map((round) => Object.fromEntries(Object.entries(round).map(([side, figures]) => [side, figures[name]])));

export async function measureCreations(
  nodes: readonly NodeProcess[],
  connections: number,
  seconds: number,
): Promise<LoadResult> {
  const decisions = async (): Promise<number> =>
    (await Promise.all(nodes.map(({ port }) => readMetric(port, 'xcron_proposals_total')))).reduce((a, b) => a + b, 0);
  const before = await decisions();
  const result = await runHttpLoad(nodes[0]?.port ?? 0, connections, seconds);
  // createTask reports errors with status 200, and wrk checks only statuses.
  const decided = (await decisions()) - before;
  if (decided < result.responses) throw new Error(`${result.responses} responses, but ${decided} decisions in the log`);
  return result;
}

async function compareWithEtcd(setup: Setup, program: string, h2load: string | null): Promise<void> {
  const { rounds, seconds, baseline } = setup;
  await using cleanup = new AsyncDisposableStack();
  const port = await startEtcd(cleanup, program);
  const nodes = await startBenchCluster(cleanup);
  const released = await startBenchCluster(cleanup, baseline);
  for (const connections of [1, CONNECTIONS, MANY_CONNECTIONS]) {
    const put = async (): Promise<LoadResult> => {
      const result = await runHttpLoad(port, connections, seconds, PUT);
      if (result.errors > 0) console.error(`etcd: ${result.errors} puts failed or timed out`);
      return result;
    };
    const isMany = connections === MANY_CONNECTIONS;
    const results = await runAlternating<Pick<LoadResult, 'perSecond' | 'p99Ms'>>(rounds, {
      'etcd put': put,
      ...(isMany && h2load !== null
        ? { 'etcd put by gRPC': () => measureGrpcPuts(h2load, port, connections, seconds) }
        : {}),
      [BASELINE]: () => measureCreations(released, connections, seconds),
      [XCRON]: () => measureCreations(nodes, connections, seconds),
    });
    const work = `createTask, 3 nodes, ${connections} at once`;
    print(work, '/s', selectMetric('perSecond', results));
    if (isMany) print(`${work}: p99 latency`, ' ms', selectMetric('p99Ms', results));
  }
}

/** Measures callbacks per second when all are due at the same instant. */
export async function measureBurst(
  count: number,
  target: BenchTarget,
  create: (dueAtMs: number) => Promise<unknown>,
): Promise<number> {
  const all = target.waitForCalls(count);
  await createDueSoon(create);
  return (count * 1_000) / (await all).lastLateMs;
}

async function measureUndici(tasks: number, target: BenchTarget): Promise<number> {
  const pool = new Pool(target.origin, { connections: CONNECTIONS, pipelining: 1 });
  const all = target.waitForCalls(tasks);
  const path = `/${Date.now()}`;
  const headers = { 'content-type': 'application/json' };
  let left = tasks;
  const loop = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      const { body } = await pool.request({ path, method: 'POST', headers, body: JSON.stringify(BODY) });
      await body.dump();
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, loop));
  await pool.close();
  return (tasks * 1_000) / (await all).lastLateMs;
}

async function compareWithQueues(
  { rounds, seconds, tasks, baseline }: Setup,
  redis: string | null,
  initdb: string | null,
  onlyBulk: boolean,
): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const target = await startTarget(cleanup);
  const [current] = await startBenchNode(cleanup);
  const [released] = await startBenchNode(cleanup, baseline);
  if (current === undefined || released === undefined) return;
  const bothVersions = (measure: (node: NodeProcess) => Promise<number>): Round<Measure<number>> => ({
    [BASELINE]: () => measure(released),
    [XCRON]: () => measure(current),
  });
  const urlOf = createUrlSequence(target);
  const createCommand = (dueAtMs: number) =>
    ({ kind: 'many', count: tasks, dueAtMs, url: `${target.origin}/${dueAtMs}`, body: JSON.stringify(BODY) }) as const;
  const many = (queue: QueueProcess) => (): Promise<number> => queue.measure(createCommand(Date.now() + YEAR_MS));
  const boss = initdb === null ? null : await startPgBoss(cleanup, initdb);
  const bullMq = redis === null ? null : await startBullMq(cleanup, redis);

  const bulk = await runAlternating(rounds, {
    ...(boss === null ? {} : { 'pg-boss insert': many(boss) }),
    ...(bullMq === null ? {} : { 'BullMQ addBulk': many(bullMq) }),
    ...bothVersions((node) => createBulkTasks(node, tasks, urlOf, Date.now() + YEAR_MS)),
  });
  print('bulk creation, 1 node', '/s', bulk);
  if (onlyBulk) return;

  const oneByOne = (client: QueueProcess) => (): Promise<number> =>
    client.measure({ kind: 'single', concurrency: CONNECTIONS, seconds });
  const single = await runAlternating(Math.max(rounds, CREATE_TASK_ROUNDS_MIN), {
    ...(bullMq === null ? {} : { 'BullMQ add': oneByOne(bullMq) }),
    [BASELINE]: oneByOne(await startCreateTaskClient(cleanup, released)),
    [XCRON]: oneByOne(await startCreateTaskClient(cleanup, current)),
  });
  print(`createTask from Node, 1 node, ${CONNECTIONS} at once`, '/s', single);

  const bursts = await runAlternating(rounds, {
    'undici alone': () => measureUndici(tasks, target),
    ...(bullMq === null
      ? {}
      : { BullMQ: () => measureBurst(tasks, target, (dueAtMs) => bullMq.measure(createCommand(dueAtMs))) }),
    ...bothVersions((node) => measureBurst(tasks, target, (dueAtMs) => createBulkTasks(node, tasks, urlOf, dueAtMs))),
  });
  print(`${tasks.toLocaleString('en')} due at one instant, 1 node`, '/s', bursts);
}

/** Measures bulk creation through a follower, which is what a client behind a load balancer usually reaches. */
async function measureThroughFollower({ rounds, tasks, baseline }: Setup): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const [leader, follower] = await startBenchCluster(cleanup);
  const [, releasedFollower] = await startBenchCluster(cleanup, baseline);
  if (leader === undefined || follower === undefined || releasedFollower === undefined) return;
  const through = (node: NodeProcess) => (): Promise<number> =>
    createBulkTasks(node, tasks, () => 'http://127.0.0.1:9/', Date.now() + YEAR_MS);
  const results = await runAlternating(rounds, {
    'through the leader': through(leader),
    [BASELINE]: through(releasedFollower),
    [XCRON]: through(follower),
  });
  print('bulk creation, 3 nodes, through a follower', '/s', results);
}

interface SteadyLoadResult {
  readonly lateMs: number;
  readonly cpuMs: number;
}

async function measureSteadyLoad(
  count: number,
  nodes: readonly NodeProcess[],
  target: BenchTarget,
): Promise<SteadyLoadResult> {
  const [first] = nodes;
  if (first === undefined) throw new Error('no node');
  const cpuSeconds = async (): Promise<number> =>
    (await Promise.all(nodes.map(({ port }) => readMetric(port, 'process_cpu_seconds_total')))).reduce(
      (a, b) => a + b,
      0,
    );
  const urlOf = (dueAtMs: number): string => `${target.origin}/${dueAtMs}`;
  const all = target.waitForCalls(count);
  const dueAtMs = await createDueSoon((atMs) => createBulkTasks(first, count, urlOf, atMs, 1_000 / STEADY_PER_SECOND));
  await pause(Math.max(0, dueAtMs - Date.now()));
  const before = await cpuSeconds();
  const { medianLateMs } = await all;
  return { lateMs: medianLateMs, cpuMs: ((await cpuSeconds()) - before) * (1_000 / count) };
}

async function compareSteadyLoad({ rounds, tasks, baseline }: Setup): Promise<void> {
  const count = tasks * STEADY_SHARE;
  await using cleanup = new AsyncDisposableStack();
  const target = await startTarget(cleanup);
  const three = await startBenchCluster(cleanup);
  const one = await startBenchNode(cleanup);
  const released = await startBenchCluster(cleanup, baseline);
  const results = await runAlternating(rounds, {
    '1 node': () => measureSteadyLoad(count, one, target),
    [BASELINE]: () => measureSteadyLoad(count, released, target),
    [XCRON]: () => measureSteadyLoad(count, three, target),
  });
  const work = `at a steady ${STEADY_PER_SECOND} a second, 3 nodes`;
  print(`median lateness ${work}`, ' ms', selectMetric('lateMs', results));
  print(`processor time of a run ${work}`, ' ms', selectMetric('cpuMs', results));
}

/** Runs the comparisons. `onlyBulk` selects the rows about bulk creation, and `onlyOneNode` those without a cluster. */
export async function benchPeers(onlyBulk: boolean, onlyOneNode: boolean): Promise<void> {
  const needsEtcd = !onlyBulk && !onlyOneNode;
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  const etcd = findProgram('etcd');
  const redis = findProgram('redis-server');
  const initdb = findInitdb();
  const h2load = findProgram('h2load');
  await using cleanup = new AsyncDisposableStack();
  const baseline = checkOutRelease(BASELINE, join(createTempDir(cleanup, 'baseline'), BASELINE));
  const setup = { ...FULL_SIZES, baseline };
  const describeLoad = (): string => `${cpus().length} cores, load ${loadavg()[0]?.toFixed(1)}`;
  console.log(`before: ${describeLoad()}\n`);
  console.log('| work | xcron | beside it | ratio, median | its range in how many rounds |\n|---|---|---|---|---|');
  if (etcd !== null && needsEtcd) await compareWithEtcd(setup, etcd, h2load);
  await compareWithQueues(setup, redis, initdb, onlyBulk);
  if (!onlyOneNode) await measureThroughFollower(setup);
  if (!onlyOneNode && !onlyBulk) await compareSteadyLoad(setup);
  console.log(`\nafter: ${describeLoad()}`);
  if (etcd === null && needsEtcd) console.log(`skipped ${INSTALL_HINTS.etcd}`);
  if (h2load === null && needsEtcd) console.log(`skipped ${INSTALL_HINTS.h2load}`);
  if (redis === null) console.log(`skipped ${INSTALL_HINTS.redis}`);
  if (initdb === null) console.log(`skipped ${INSTALL_HINTS.postgres}`);
}
