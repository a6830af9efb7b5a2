import { setTimeout as sleep } from 'node:timers/promises';
import { ensureSystemTools, findProgram, localMachine, NATS_SERVER } from '../../../ops/tools/system-tools.ts';
import type { NodeProcess } from '../../harness/node-process.ts';
import { startBullMq } from '../bullmq.ts';
import { type BenchTarget, startTarget } from '../calls.ts';
import { PUT, startEtcd } from '../etcd.ts';
import { BODY, createBulkTasks } from '../falling-due.ts';
import { runHttpLoad } from '../measuring.ts';
import { createTempDir, startBenchCluster, startNodeIn } from '../own-servers.ts';
import { INSTALL_HINTS, measureBurst, measureCreations } from '../peers.ts';
import { readCpuSeconds, readPeakMemoryBytes, withCallbackTimeout } from './observed-node.ts';
import {
  type ByVersion,
  createLineBuilder,
  runConcurrently,
  runInterleaved,
  type Setup,
  type TableLine,
} from './setup.ts';

/** The rows `create` and `due`: the workloads of the `peers` benchmark, which must not become slower. */

const LOAD_SECONDS = 2;
const BURST_TASKS = 10_000;
/** The time that a node gets to record and flush the results of a burst. */
const BURST_FLUSH_MS = 1_500;

const sumCpuSeconds = (nodes: readonly NodeProcess[]): number =>
  nodes.reduce((sum, node) => sum + readCpuSeconds(node), 0);

export async function* measureCreate({ programs, rounds }: Setup): AsyncGenerator<TableLine> {
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  await using cleanup = new AsyncDisposableStack();
  const etcd = findProgram('etcd');
  if (etcd === null) console.error(`skipped ${INSTALL_HINTS.etcd}`);
  const etcdPort = etcd === null ? null : await startEtcd(cleanup, etcd);
  const clusters = await runConcurrently((version) => startBenchCluster(cleanup, programs[version]));
  const measure = async (nodes: readonly NodeProcess[], connections: number) => {
    const before = sumCpuSeconds(nodes);
    const { perSecond, responses, errors } = await measureCreations(nodes, connections, LOAD_SECONDS);
    if (errors > 0 || perSecond === 0) throw new Error(`${errors} of ${responses} createTask requests failed`);
    return { perSecond, cpuUs: ((sumCpuSeconds(nodes) - before) * 1e6) / responses };
  };
  // The warm-up lets V8 optimize the code.
  await runInterleaved(1, (version) => measure(clusters[version], 64));
  for (const connections of [1, 64, 256]) {
    const puts: number[] = [];
    const results = await runInterleaved(rounds, async (version, round) => {
      if (etcdPort !== null) puts[round] ??= (await runHttpLoad(etcdPort, connections, LOAD_SECONDS, PUT)).perSecond;
      return measure(clusters[version], connections);
    });
    const line = createLineBuilder('create', results);
    const work = `three nodes, ${connections} in flight`;
    yield line(`${work}: createTask per second`, ({ perSecond }) => perSecond, ['ratio', '≥', 0.9]);
    yield line(`${work}: processor time of all nodes per task, µs`, ({ cpuUs }) => cpuUs);
    if (etcdPort !== null)
      yield line(`${work}: ÷ etcd's HTTP put`, ({ perSecond }, round) => perSecond / (puts[round] ?? Number.NaN));
  }
}

/** Sends a burst of new tasks through the node, and measures its rate and the node's processor time. */
async function measureNodeBurst(node: NodeProcess, target: BenchTarget) {
  let before = 0;
  const perSecond = await runBurst(target, async (dueAtMs) => {
    await createBulkTasks(node, BURST_TASKS, () => `${target.origin}/${dueAtMs}`, dueAtMs);
    before = readCpuSeconds(node);
  });
  await sleep(BURST_FLUSH_MS);
  return { perSecond, cpuUs: ((readCpuSeconds(node) - before) * 1e6) / BURST_TASKS };
}

const runBurst = (target: BenchTarget, create: (dueAtMs: number) => Promise<unknown>): Promise<number> =>
  withCallbackTimeout(measureBurst(BURST_TASKS, target, create));

/** The row `sizing`: the burst of `due` on nodes with aged tasks, and their peak memory since the start. */
export async function* measureSizing({ rounds }: Setup, nodes: ByVersion<NodeProcess>): AsyncGenerator<TableLine> {
  await using cleanup = new AsyncDisposableStack();
  const target = await startTarget(cleanup);
  const results = await runInterleaved(rounds + 1, async (version) => ({
    ...(await measureNodeBurst(nodes[version], target)),
    peakBytes: readPeakMemoryBytes(nodes[version]),
  }));
  const line = createLineBuilder('sizing', results.slice(1));
  yield line(`${BURST_TASKS} more tasks due at once: runs per second`, ({ perSecond }) => perSecond);
  yield line('peak memory, including the start check, MB', ({ peakBytes }) => peakBytes / 1e6);
}

export async function* measureDue({ programs, rounds }: Setup): AsyncGenerator<TableLine> {
  await using cleanup = new AsyncDisposableStack();
  const redis = findProgram('redis-server');
  if (redis === null) console.error(`skipped ${INSTALL_HINTS.redis}`);
  const bullMq = redis === null ? null : await startBullMq(cleanup, redis);
  const target = await startTarget(cleanup);
  const nodes = await runConcurrently((version) =>
    startNodeIn(cleanup, createTempDir(cleanup, 'aging'), [], programs[version]),
  );
  const urlOf = (dueAtMs: number): string => `${target.origin}/${dueAtMs}`;

  // Round 0 is a warm-up and is discarded.
  const jobRates: number[] = [];
  const results = await runInterleaved(rounds + 1, async (version, round) => {
    if (bullMq !== null)
      jobRates[round] ??= await runBurst(target, (dueAtMs) =>
        bullMq.measure({ kind: 'many', count: BURST_TASKS, dueAtMs, url: urlOf(dueAtMs), body: JSON.stringify(BODY) }),
      );
    return measureNodeBurst(nodes[version], target);
  });
  const line = createLineBuilder('due', results.slice(1));
  yield line(`${BURST_TASKS} due at once: runs per second`, ({ perSecond }) => perSecond, ['ratio', '≥', 0.9]);
  yield line('processor time per run, µs', ({ cpuUs }) => cpuUs);
  if (bullMq !== null)
    yield line('÷ BullMQ', ({ perSecond }, round) => perSecond / (jobRates[round + 1] ?? Number.NaN));
}
