import { measureCreations } from '../peers.ts';
import { flushState, readCpuUs } from './cpu-time.ts';
import type { Measurement, Row } from './rows.ts';
import type { SlowDisk } from './slow-disk.ts';
import type { Contender, System } from './systems.ts';
import { CALLERS, type Workload } from './workloads.ts';

export interface Result {
  readonly contender: Contender;
  /** One figure per round. */
  readonly figures: number[];
  /** The figure of the first round after the start. Null if the row warms up with another workload. */
  coldFigure: number | null;
}

const SEQUENTIAL_JOBS = 20;
const WARM_UP_JOBS = 3_000;
/** The rates of a new process keep rising for several seconds of load. */
const WARM_UP_MS = 15_000;

async function runWorkload({ client, jobShare }: Contender, queue: string, workload: Workload): Promise<number> {
  if (workload.kind === 'drain') await client.measure({ queue, workload: { kind: 'preload', count: workload.count } });
  const own = workload.kind === 'mixed' ? { ...workload, count: Math.ceil(workload.count * jobShare) } : workload;
  return client.measure({ queue, workload: own });
}

/** The CPU time per job of the server and the client. */
async function measureCpuUs(
  { client, serverPids, nodes, jobShare }: Contender,
  queue: string,
  jobs: number,
): Promise<number> {
  const count = Math.ceil(jobs * jobShare);
  const pids = [...serverPids, client.pid];
  const beforeUs = readCpuUs(pids);
  for (const workload of [
    { kind: 'fill', count },
    { kind: 'drain', count, concurrency: CALLERS, jobMs: 0 },
  ] as const) {
    await client.measure({ queue, workload });
    for (const { url } of nodes) await flushState(url);
  }
  return (readCpuUs(pids) - beforeUs) / count;
}

async function measure(contender: Contender, queue: string, measurement: Measurement): Promise<number> {
  switch (measurement.kind) {
    case 'workload':
      return runWorkload(contender, queue, measurement.workload);
    case 'cpu':
      return measureCpuUs(contender, queue, measurement.count);
    case 'create-task':
      return (await measureCreations(contender.nodes, CALLERS, measurement.seconds)).perSecond;
  }
}

/** Lets V8 optimize the code of both sides, which takes longer than a round with few jobs. */
const warmUpFor = ({ name, measurement }: Row): Measurement =>
  ['slots', 'delay', 'slow-delay'].includes(name)
    ? { kind: 'workload', workload: { kind: 'mixed', count: WARM_UP_JOBS } }
    : measurement;

/**
 * A server that uses io_uring or `O_DSYNC` would bypass the delay, and one that does not flush each commit would avoid
 * it. Jobs that are enqueued one after the other cannot share a flush.
 */
async function assertIsDelayed({ name, client }: Contender, disk: SlowDisk): Promise<void> {
  const before = disk.countFsyncs();
  await client.measure({ queue: 'sequential', workload: { kind: 'delay', count: SEQUENTIAL_JOBS } });
  const fsyncs = disk.countFsyncs() - before;
  if (fsyncs < SEQUENTIAL_JOBS) throw new Error(`${name} ran ${SEQUENTIAL_JOBS} jobs with ${fsyncs} delayed fsyncs`);
}

/** Each row gets new servers, without the jobs of the rows before it. */
export async function measureRow(
  systems: readonly System[],
  row: Row,
  rounds: number,
  disk: SlowDisk | null,
): Promise<readonly Result[]> {
  await using cleanup = new AsyncDisposableStack();
  // Waits for every start, so that a failed one leaves no other server behind.
  const starts = systems.map((start) => start(cleanup, disk?.environment ?? process.env));
  await Promise.allSettled(starts);
  const results: Result[] = (await Promise.all(starts))
    .flat()
    .map((contender) => ({ contender, figures: [], coldFigure: null }));
  let queues = 0;
  const takeTurn = async (contender: Contender, measurement: Measurement): Promise<number> => {
    const figure = await measure(contender, `bench-${queues++}`, measurement);
    // Otherwise the deferred writes would slow down the next contender.
    for (const { url } of contender.nodes) await flushState(url);
    return figure;
  };
  const warmUp = warmUpFor(row);
  for (const result of results) {
    const { contender } = result;
    if (disk !== null) await assertIsDelayed(contender, disk);
    const warmAtMs = performance.now() + WARM_UP_MS;
    const firstFigure = await takeTurn(contender, warmUp);
    if (warmUp === row.measurement) result.coldFigure = firstFigure;
    while (performance.now() < warmAtMs) await takeTurn(contender, warmUp);
  }
  for (let round = 0; round < rounds; round += 1)
    for (const { contender, figures } of round % 2 === 0 ? results : results.toReversed())
      figures.push(await takeTurn(contender, row.measurement));
  return results;
}
