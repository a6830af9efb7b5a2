import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeProcess } from '../../../harness/node-process.ts';
import { readCpuSeconds, readFileBytes, startObservedNode } from '../../aging/observed-node.ts';
import { LAUNCHER } from '../../measuring.ts';
import { createTempDir } from '../../own-servers.ts';
import { enqueueCopies, failJobs, post, waitUntilQuiet } from '../jobs.ts';
import { countSockets, formatMb, readReadBytes, type ScaleScenario } from '../usage.ts';

const FAILING_JOBS = 300_000;
/** The worker moves on to the next type before it gets many retries of the last one. */
const JOBS_PER_TYPE = 500;
const DOWNTIME_MS = 6_000;

/** The reads of a thread that has ended, such as the one that verifies a snapshot, count only for the process. */
function readLiveThreadBytes({ pid }: NodeProcess): number {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => readFileSync(`/proc/${pid}/task/${id}/io`, 'utf8'));
  return threads.reduce((sum, io) => sum + Number(/^rchar: (\d+)$/m.exec(io)?.[1]), 0);
}

/**
 * A restart without a worker, after each job has failed once. Half of the retries are due in hours. The others are due
 * within a time that grows with their number, as the time to fail them does, so that most are overdue at the start.
 */
export const measure: ScaleScenario = async (cleanup, share) => {
  const half = Math.ceil((FAILING_JOBS * share) / 2);
  const directory = createTempDir(cleanup, 'failing-restart');
  const first = await startObservedNode(cleanup, LAUNCHER, directory);
  for (const [app, backoff] of [
    ['mail', `${Math.ceil(120 * share)}s`],
    ['shop', '6h'],
  ] as const) {
    const options = { retry: { attempts: 10, backoff, backoff_max: backoff } };
    for (let done = 0; done < half; done += JOBS_PER_TYPE) {
      const job = `send-${done}`;
      const count = Math.min(half - done, JOBS_PER_TYPE);
      // The first worker of an app would get its backlog with slow start.
      await post(first, `/v1/receivers/${app}/poll`, { id: `${app}-${job}`, jobs: [job], take: 1, wait_ms: 1 });
      await enqueueCopies(first, { app, job, data: 'x'.repeat(100), options }, count);
      await failJobs(first, app, job, count);
    }
  }
  await first.kill('SIGTERM');
  await sleep(DOWNTIME_MS);

  const stateBytes = readFileBytes(first.paths.state);
  const node = await startObservedNode(cleanup, LAUNCHER, directory);
  await node.waitForStartCheck();
  await waitUntilQuiet(node);
  const restartBytes = readLiveThreadBytes(node) - readFileBytes(node.paths.snapshot);
  return [
    `${2 * half} failing jobs, a state of ${formatMb(stateBytes)}, a log of ${formatMb(readFileBytes(node.paths.log))}`,
    `the restart read ${formatMb(restartBytes)}, ${(restartBytes / stateBytes).toFixed(2)} times the state`,
    `the snapshot check read another ${formatMb(readReadBytes(node) - restartBytes)}`,
    `both took ${readCpuSeconds(node).toFixed(2)} s of CPU time, with ${countSockets(node)} sockets`,
  ];
};
