import { setTimeout as sleep } from 'node:timers/promises';
import { connect, defineJob, type JobRun } from '../../../../src/client/client.ts';
import type { NodeProcess } from '../../../harness/node-process.ts';
import { createTempDir, startNodeIn } from '../../own-servers.ts';
import { countSockets, measureUsage, type ScaleScenario } from '../usage.ts';

/** One process awaits 10,000 results: without a worker, across a restart of the node, and then with a worker. */

const JOB_COUNT = 10_000;
const WAIT_SECONDS = 25;
const SINGLE_ENDINGS = 100;

export const measure: ScaleScenario = async (cleanup, share) => {
  const directory = createTempDir(cleanup, 'results');
  const first = await startNodeIn(cleanup, directory);
  const xcron = connect({ url: first.url });
  const app = xcron.app('bench', { echo: defineJob('echo', { run: ({ data }: JobRun<number>) => data }) });
  const count = Math.ceil(JOB_COUNT * share);
  const outcomes = await app.echo.enqueueMany(Array.from({ length: count }, (_, data) => ({ data })));
  const jobs = outcomes.map((job) => {
    if (job instanceof Error) throw job;
    return job;
  });
  const results = Promise.allSettled(jobs.map((job) => job.result()));
  const lines = [`${count} awaited for ${WAIT_SECONDS} s: ${await probe(first, WAIT_SECONDS)}`];

  await first.kill('SIGKILL');
  const node = await startNodeIn(cleanup, directory, ['--http-port', String(first.port)]);
  lines.push(`5 s after a restart: ${await probe(node, 5)}`);

  let describeUsage = measureUsage(node);
  const cancelled = jobs.filter((_, at) => at % SINGLE_ENDINGS === 0);
  for (const { id } of cancelled) await Promise.all([xcron.cancel(id), sleep(50)]);
  lines.push(`${cancelled.length} cancelled one by one: ${describeUsage()}`);

  describeUsage = measureUsage(node);
  const worker = await app.work({ concurrency: 25 });
  const settled = await results;
  await worker.stop();
  const arrived = settled.filter((one, at) =>
    one.status === 'fulfilled' ? one.value === at : one.reason.state === 'cancelled',
  );
  return [...lines, `with a worker, ${arrived.length} of ${count} outcomes arrived: ${describeUsage()}`];
};

async function probe(node: NodeProcess, seconds: number): Promise<string> {
  const describeUsage = measureUsage(node);
  const startCpu = process.cpuUsage();
  let failures = 0;
  let socketsMax = 0;
  for (let second = 0; second < seconds; second += 1) {
    await sleep(1_000);
    const response = await fetch(`${node.url}/livez`).catch(() => null);
    await response?.text();
    if (response?.ok !== true) failures += 1;
    socketsMax = Math.max(socketsMax, countSockets(node));
  }
  const { user, system } = process.cpuUsage(startCpu);
  const client = `the client used ${((user + system) / 1e6).toFixed(2)} s of CPU time`;
  return `${describeUsage()} (at most ${socketsMax}); ${failures} of ${seconds} probes failed; ${client}`;
}
