import Database from 'better-sqlite3';
import { connect, defineJob } from '../../../../src/client/client.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { until } from '../../../harness/wait.ts';
import { createTempDir, startNodeIn } from '../../own-servers.ts';
import { measureUsage, type ScaleScenario } from '../usage.ts';

/** The growth of the state per job, with and without a result or a stack of 1 KB. */
const JOBS = 20_000;
const ADDED_BYTES = 1_000;
const TIMEOUT_MS = 600_000;

interface Variant {
  readonly name: string;
  readonly run: () => unknown;
}

function throwWithStack(bytes: number): never {
  throw Object.assign(new Error('failed'), { stack: `Error: failed\n    at ${'x'.repeat(bytes)}` });
}

/** Each pair differs by `ADDED_BYTES`. */
const PAIRS: readonly (readonly [without: Variant, large: Variant])[] = [
  [
    { name: 'no result', run: () => undefined },
    { name: 'a result', run: () => 'x'.repeat(ADDED_BYTES - 2) },
  ],
  [
    { name: 'a failed attempt', run: () => throwWithStack(0) },
    { name: 'a failed attempt with a stack', run: () => throwWithStack(ADDED_BYTES) },
  ],
];

async function measureVariant({ name, run }: Variant, jobs: number) {
  await using cleanup = new AsyncDisposableStack();
  const directory = createTempDir(cleanup, 'results');
  const node = await startNodeIn(cleanup, directory);
  const describeUsage = measureUsage(node);
  let attempts = 0;
  const job = defineJob('job', {
    retry: { attempts: 2, backoff: '1h', backoff_max: '1h' },
    run(_: { readonly data: string }) {
      attempts += 1;
      return run();
    },
  });
  const app = connect({ url: node.url }).app('bench', { job });
  const enqueued = await app.job.enqueueMany(Array.from({ length: jobs }, () => ({ data: 'x'.repeat(98) })));
  for (const handle of enqueued) if (handle instanceof Error) throw handle;
  const worker = await app.work({ concurrency: 100, onError: () => undefined });
  await until(
    () => attempts >= jobs,
    () => `${attempts} of ${jobs} jobs have run`,
    TIMEOUT_MS,
  ).finally(() => worker.stop());
  const usage = describeUsage();
  // A graceful shutdown flushes the state.
  await node.kill('SIGTERM');
  const database = cleanup.adopt(new Database(groupPaths(directory).state), (opened) => void opened.close());
  const trees = database
    .prepare<[], { name: string; bytes: number }>(
      'SELECT name, sum(pgsize) AS bytes FROM dbstat GROUP BY name HAVING count(*) > 1 ORDER BY bytes DESC',
    )
    .all();
  const bytesPerJob = Math.round(trees.reduce((sum, { bytes }) => sum + bytes, 0) / jobs);
  const shares = trees.map((tree) => `${tree.name} ${Math.round(tree.bytes / jobs)}`).join(', ');
  return { bytesPerJob, line: `${jobs} jobs with ${name}: ${bytesPerJob} bytes each (${shares}); ${usage}` };
}

export const measure: ScaleScenario = async (_, share) => {
  const jobs = Math.ceil(JOBS * share);
  const lines: string[] = [];
  for (const [withoutVariant, largeVariant] of PAIRS) {
    const without = await measureVariant(withoutVariant, jobs);
    const large = await measureVariant(largeVariant, jobs);
    const ratio = ((large.bytesPerJob - without.bytesPerJob) / ADDED_BYTES).toFixed(2);
    lines.push(without.line, large.line, `${largeVariant.name} of ${ADDED_BYTES} bytes takes ${ratio} times its size`);
  }
  return lines;
};
