import { startWorker } from '../../../../src/client/worker/worker.ts';
import type { NodeProcess } from '../../../harness/node-process.ts';
import { sleep } from '../../../harness/wait.ts';
import { startBenchNode } from '../../own-servers.ts';
import { enqueueCopies, enqueueJobs, post } from '../jobs.ts';
import type { ScaleScenario } from '../usage.ts';

const PARKED_JOBS = 100_000;
const GROUPS = 5_000;
const JOBS_PER_GROUP = 2;
const DELAY_SAMPLES = 200;
const SLOTS = 64;
const JOB = { app: 'shop', job: 'export' };
const LIMITED = { group_concurrency: 1 };

interface Shop {
  readonly node: NodeProcess;
  /** Resolves when this many more jobs have started. */
  waitForStarts(count: number): Promise<void>;
}

/** Starts a node and a worker. Handlers return at once, except for a job with the payload `endless`. */
async function startShop(cleanup: AsyncDisposableStack): Promise<Shop> {
  const [node] = await startBenchNode(cleanup);
  const ended = Promise.withResolvers<void>();
  let awaited = { count: 0, resolve: (): void => {} };
  const worker = startWorker({ url: node.url, name: JOB.app, concurrency: SLOTS }, async ({ text }) => {
    if (text.includes('endless')) await ended.promise;
    else if (--awaited.count === 0) awaited.resolve();
    return { status: 204 };
  });
  cleanup.defer(async () => {
    const stopped = worker.stop();
    ended.resolve();
    await stopped;
  });
  return { node, waitForStarts: (count) => new Promise((resolve) => (awaited = { count, resolve })) };
}

/** Returns the jobs per second at which a backlog drains. */
async function measureRate({ node, waitForStarts }: Shop, groups: number, options: object): Promise<number> {
  const jobs = Array.from({ length: groups * JOBS_PER_GROUP }, (_, at) => ({
    ...JOB,
    group: `g${at % groups}`,
    options,
  }));
  await post(node, '/v1/cluster/pause-jobs', JOB);
  await enqueueJobs(node, jobs);
  const startedAtMs = performance.now();
  await Promise.all([waitForStarts(jobs.length), post(node, '/v1/cluster/resume-jobs', JOB)]);
  return (1_000 * jobs.length) / (performance.now() - startedAtMs);
}

/** Returns the median time from enqueuing the only job of a group to its start. */
async function measureDelayMs({ node, waitForStarts }: Shop): Promise<number> {
  const delaysMs: number[] = [];
  while (delaysMs.length < DELAY_SAMPLES) {
    await sleep(5);
    const startedAtMs = performance.now();
    const started = waitForStarts(1).then(() => delaysMs.push(performance.now() - startedAtMs));
    await Promise.all([started, enqueueJobs(node, [{ ...JOB, group: `small${delaysMs.length}`, options: LIMITED }])]);
  }
  return delaysMs.sort((a, b) => a - b)[DELAY_SAMPLES / 2] ?? Number.NaN;
}

/** The cost of `group_concurrency` for groups that are rarely full, and for the neighbors of a full group. */
export const measure: ScaleScenario = async (cleanup, share) => {
  const groups = Math.ceil(GROUPS * share);
  const parked = Math.ceil(PARKED_JOBS * share);
  const shop = await startShop(cleanup);
  // After a warm-up, the symmetric order cancels a steady drift of the machine's speed.
  await measureRate(shop, Math.ceil(groups / 4), LIMITED);
  const rates = { limited: 0, unlimited: 0 };
  for (const kind of ['limited', 'unlimited', 'unlimited', 'limited'] as const)
    rates[kind] += (await measureRate(shop, groups, kind === 'limited' ? LIMITED : {})) / 2;

  const usualMs = await measureDelayMs(shop);
  await enqueueCopies(shop.node, { ...JOB, data: 'endless', group: 'large', options: LIMITED }, parked + 1);
  const besideMs = await measureDelayMs(shop);
  const compare = (value: number, usual: number): string =>
    `${value.toFixed(1)} against ${usual.toFixed(1)}, ratio ${(value / usual).toFixed(2)}`;
  return [
    `jobs/s in ${groups} groups, with and without a limit: ${compare(rates.limited, rates.unlimited)} (goal: at least 0.8)`,
    `median delay in ms, with and without ${parked} parked jobs: ${compare(besideMs, usualMs)} (goal: at most 2)`,
  ];
};
