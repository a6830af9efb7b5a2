import { cpus, loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { ensureSystemTools, findProgram, localMachine, NATS_SERVER } from '../scripts/system-tools.ts';
import { startRedis } from './bullmq.ts';
import { median, type RunningServer } from './measuring.ts';
import { startBenchCluster, startBenchNode } from './own-servers.ts';
import { INSTALL_HINTS } from './peers.ts';
import type { QueueProcess } from './queue-process.ts';
import { type DrainCommand, startWorkerProcess } from './worker-process.ts';

/**
 * Drains a backlog with one worker: `receive` on one node and on three, and BullMQ on a Redis that fsyncs every write.
 * The systems take turns within each round, so that other load on the machine affects all of them.
 */
const USAGE =
  'usage: npm run bench -- workers [--concurrency 1,4,64] [--job-ms 0,10] [--nodes 1,3] [--rounds 1 to 100]';
const ROUNDS_MAX = 100;

type Workload = Omit<DrainCommand, 'queue'>;

/** Each backlog takes about a second to drain. */
const WORKLOADS: readonly Workload[] = [
  { jobMs: 0, concurrency: 1, count: 1_500 },
  { jobMs: 0, concurrency: 4, count: 3_000 },
  { jobMs: 0, concurrency: 64, count: 8_000 },
  { jobMs: 10, concurrency: 1, count: 100 },
  { jobMs: 10, concurrency: 4, count: 400 },
  { jobMs: 10, concurrency: 64, count: 4_000 },
];
const WARM_UP: Workload = { jobMs: 0, concurrency: 4, count: 5_000 };

interface System {
  readonly name: string;
  readonly worker: QueueProcess<DrainCommand>;
}

interface Options {
  readonly workloads: readonly Workload[];
  readonly nodes: readonly number[];
  readonly rounds: number;
}

function parseOptions(args: readonly string[]): Options {
  const list = { type: 'string' } as const;
  const { values } = parseArgs({
    args,
    options: { concurrency: list, 'job-ms': list, nodes: list, rounds: { type: 'string', default: '3' } },
  });
  const select = (flag: keyof typeof values, allowed: readonly number[]): readonly number[] => {
    const selected = values[flag]?.split(',') ?? allowed.map(String);
    if (selected.every((value) => allowed.map(String).includes(value))) return selected.map(Number);
    throw new Error(`--${flag} is ${values[flag]}; allowed: ${allowed.join(', ')}`);
  };
  const [concurrencies, durations] = [select('concurrency', [1, 4, 64]), select('job-ms', [0, 10])];
  const rounds = Number(values.rounds);
  if (!Number.isInteger(rounds) || rounds < 1 || rounds > ROUNDS_MAX)
    throw new Error(`--rounds is ${values.rounds}; allowed: 1 to ${ROUNDS_MAX}`);
  return {
    workloads: WORKLOADS.filter(
      ({ concurrency, jobMs }) => concurrencies.includes(concurrency) && durations.includes(jobMs),
    ),
    nodes: select('nodes', [1, 3]),
    rounds,
  };
}

/** Returns BullMQ first. A worker uses one node until it fails, so the leader and a follower are measured separately. */
async function startSystems(
  cleanup: AsyncDisposableStack,
  redis: string,
  nodes: readonly number[],
): Promise<readonly System[]> {
  const bullMq = await startWorkerProcess(cleanup, ['bullmq', ...(await startRedis(cleanup, redis))]);
  const systems: System[] = [{ name: 'BullMQ', worker: bullMq }];
  const [single] = nodes.includes(1) ? await startBenchNode(cleanup) : [];
  const [leader, follower] = nodes.includes(3) ? await startBenchCluster(cleanup) : [];
  const servers: Record<string, RunningServer | undefined> = {
    'one node': single,
    'three nodes, leader': leader,
    'three nodes, follower': follower,
  };
  for (const [name, server] of Object.entries(servers))
    if (server !== undefined)
      systems.push({ name, worker: await startWorkerProcess(cleanup, ['xcron', `http://127.0.0.1:${server.port}`]) });
  return systems;
}

const formatRate = (rates: readonly number[]): string => Math.round(median(rates)).toLocaleString('en');

function formatComparison(rates: readonly number[], baseline: readonly number[]): string {
  const ratios = rates.map((rate, round) => rate / (baseline[round] ?? Number.NaN));
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  return `${formatRate(rates)}: ${median(ratios).toFixed(2)} (${range})`;
}

async function compare({ workloads, nodes, rounds }: Options, redis: string): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const describeLoad = (): string => `${cpus().length} cores, load ${loadavg()[0]?.toFixed(1)}`;
  console.log(`before: ${describeLoad()}`);
  const systems = await startSystems(cleanup, redis, nodes);
  let drains = 0;
  const drain = ({ worker }: System, workload: Workload): Promise<number> => {
    drains += 1;
    return worker.measure({ ...workload, queue: `bench-${drains}` });
  };
  for (const system of systems) await drain(system, WARM_UP);

  console.log(`Jobs/s and the ratio to BullMQ in the same round, as the median (and range) of ${rounds} rounds.\n`);
  console.log(`| job | concurrency | ${systems.map(({ name }) => name).join(' | ')} |`);
  console.log(`${'|---'.repeat(systems.length + 2)}|`);
  for (const workload of workloads) {
    const results = systems.map((system) => ({ system, rates: [] as number[] }));
    for (let round = 0; round < rounds; round += 1)
      for (const { system, rates } of round % 2 === 0 ? results : results.toReversed())
        rates.push(await drain(system, workload));
    const [baseline = [], ...others] = results.map(({ rates }) => rates);
    const cells = [formatRate(baseline), ...others.map((rates) => formatComparison(rates, baseline))];
    const job = workload.jobMs === 0 ? 'empty' : `${workload.jobMs} ms`;
    console.log(`| ${job} | ${workload.concurrency} | ${cells.join(' | ')} |`);
  }
  console.log(`\nEvery job ran once, and was recorded as completed.\nafter: ${describeLoad()}`);
}

export async function benchWorkers(args: readonly string[]): Promise<void> {
  let options: Options;
  try {
    options = parseOptions(args);
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    process.exitCode = 2;
    return;
  }
  const redis = findProgram('redis-server');
  if (redis === null) return console.log(`skipped ${INSTALL_HINTS.redis}`);
  if (options.nodes.includes(3) && !(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs')))
    throw new Error('no nats-server');
  await compare(options, redis);
}
