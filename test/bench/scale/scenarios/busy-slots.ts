import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';
import { startWorker } from '../../../../src/client/worker/worker.ts';
import { sendJson } from '../../../harness/client.ts';
import { sleep } from '../../../harness/wait.ts';
import { readCpuSeconds } from '../../aging/observed-node.ts';
import { startBenchNode } from '../../own-servers.ts';
import type { ScaleScenario } from '../usage.ts';

const WORKERS = 200;
const SLOTS = 25;
const JOB_MS = 30_000;
const WARM_UP_MS = 12_000;
const MEASURED_MS = 45_000;
const BULK_TASKS_MAX = 1_000;

/** 200 workers with 25 busy slots each work off a backlog of jobs that take 30 s. */
export const measure: ScaleScenario = async (cleanup, share) => {
  const [node] = await startBenchNode(cleanup);
  const workerCount = Math.ceil(WORKERS * share);
  const slots = workerCount * SLOTS;
  const tasks = Array.from({ length: 4 * slots }, () => ({ schedule: 'now', callback: { url: 'xcron://busy/work' } }));
  for (let at = 0; at < tasks.length; at += BULK_TASKS_MAX)
    await sendJson('POST', `${node.url}/v1/tasks/bulk`, { tasks: tasks.slice(at, at + BULK_TASKS_MAX) });

  const counts = { polls: 0, started: 0, lostLeases: 0, errors: 0 };
  const onRequest = (message: unknown): void => {
    if ((message as { readonly request: ClientRequest }).request.path.endsWith('/poll')) counts.polls += 1;
  };
  subscribe('http.client.request.start', onRequest);
  cleanup.defer(() => void unsubscribe('http.client.request.start', onRequest));
  const ended = Promise.withResolvers<void>();
  async function handle({ signal }: { readonly signal: AbortSignal }) {
    counts.started += 1;
    signal.addEventListener('abort', () => (counts.lostLeases += 1));
    // The first job of each slot is shorter, so that the jobs end evenly, also within a worker.
    const tookMs = counts.started <= slots ? Math.random() * JOB_MS : JOB_MS;
    await Promise.race([new Promise((resolve) => setTimeout(resolve, tookMs).unref()), ended.promise]);
    return { status: 204 };
  }
  const options = { url: node.url, name: 'busy', concurrency: SLOTS, onError: () => (counts.errors += 1) };
  const workers = Array.from({ length: workerCount }, () => startWorker(options, handle));
  cleanup.defer(async () => {
    const stopped = workers.map((worker) => worker.stop());
    ended.resolve();
    await Promise.all(stopped);
  });

  await sleep(WARM_UP_MS);
  const before = { ...counts, cpuSeconds: readCpuSeconds(node) };
  await sleep(MEASURED_MS);
  const jobs = counts.started - before.started;
  const cpuMs = 1_000 * (readCpuSeconds(node) - before.cpuSeconds);
  return [
    `${workerCount} workers started ${jobs} jobs in ${MEASURED_MS / 1_000} s: ${counts.lostLeases} lost leases, ${counts.errors} errors`,
    `per job: ${((counts.polls - before.polls) / jobs).toFixed(2)} polls, ${(cpuMs / jobs).toFixed(2)} ms of CPU time`,
  ];
};
