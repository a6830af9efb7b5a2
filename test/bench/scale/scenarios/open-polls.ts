import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type ClientRequest, request } from 'node:http';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { sendJson, YEARLY_TASK } from '../../../harness/client.ts';
import { sleep } from '../../../harness/wait.ts';
import { startBenchNode } from '../../own-servers.ts';
import { JOB_BASELINE, openCheckout } from '../../workers/checkouts.ts';
import { countSockets, measureUsage, type ScaleScenario } from '../usage.ts';

const WORKERS = 200;
const SLOTS = 35;
/** The jobs start one by one during this time, so that a released worker opens a heartbeat for nearly each of them. */
const RAMP_MS = 25_000;
/** One lease, so that a job whose heartbeats fail loses it. */
const HOLD_MS = 30_000;
const PROBE_INTERVAL_MS = 250;
const BULK_TASKS_MAX = 1_000;

/**
 * Workers of the released TypeScript SDK hold 7,000 running jobs on one node, beside probes and writes. Only the full
 * size reaches the node's share for long polls. `XCRON_BENCH_BASELINE` can name an existing checkout of that release.
 */
export const measure: ScaleScenario = async (cleanup, share) => {
  const { root } = openCheckout(cleanup, process.env.XCRON_BENCH_BASELINE ?? JOB_BASELINE);
  const { startWorker } = await import(pathToFileURL(join(root, 'src/client/worker.ts')).href);
  const [node] = await startBenchNode(cleanup);
  const counts = { polls: 0, failedPolls: 0, started: 0, lostLeases: 0 };
  const onRequest = (message: unknown): void => {
    const sent = (message as { readonly request: ClientRequest }).request;
    if (!sent.path.endsWith('/poll')) return;
    counts.polls += 1;
    sent.once('response', ({ statusCode }) => (counts.failedPolls += statusCode === 200 ? 0 : 1));
    sent.once('error', () => (counts.failedPolls += 1));
  };
  subscribe('http.client.request.start', onRequest);
  cleanup.defer(() => void unsubscribe('http.client.request.start', onRequest));

  const finished = Promise.withResolvers<{ readonly status: number }>();
  const handle = ({ signal }: { readonly signal: AbortSignal }) => {
    counts.started += 1;
    signal.addEventListener('abort', () => (counts.lostLeases += 1));
    return finished.promise;
  };
  const options = { url: node.url, name: 'busy', concurrency: SLOTS, onError() {} };
  const workers = Array.from({ length: Math.ceil(WORKERS * share) }, () => startWorker(options, handle));
  cleanup.defer(async () => {
    finished.resolve({ status: 204 });
    await Promise.all(workers.map((worker) => worker.stop()));
  });
  const jobs = workers.length * SLOTS;
  const firstAtMs = Date.now() + 3_000;
  const tasks = Array.from({ length: jobs }, (_, at) => ({
    schedule: new Date(firstAtMs + (at * RAMP_MS) / jobs).toISOString(),
    callback: { url: 'xcron://busy/hold' },
  }));
  for (let at = 0; at < jobs; at += BULK_TASKS_MAX)
    await sendJson('POST', `${node.url}/v1/tasks/bulk`, { tasks: tasks.slice(at, at + BULK_TASKS_MAX) });

  async function observe(phase: string, forMs: number): Promise<readonly string[]> {
    const describeUsage = measureUsage(node);
    const pollsBefore = counts.polls;
    const probes: Promise<number | null>[] = [];
    const writes: Promise<number | null>[] = [];
    let socketsMax = 0;
    for (const untilMs = performance.now() + forMs; performance.now() < untilMs; await sleep(PROBE_INTERVAL_MS)) {
      probes.push(timeRequest(`${node.url}/livez`));
      writes.push(timeRequest(`${node.url}/v1/tasks`, YEARLY_TASK));
      if (probes.length % 8 === 0) socketsMax = Math.max(socketsMax, countSockets(node));
    }
    const rate = Math.round(((counts.polls - pollsBefore) * 1_000) / forMs);
    return [
      `${phase}: ${rate} polls a second, ${describeUsage()}, at most ${socketsMax}`,
      `${phase}: /livez ${summarize(await Promise.all(probes))}; writes ${summarize(await Promise.all(writes))}`,
    ];
  }
  const lines = [
    ...(await observe('starting', firstAtMs + RAMP_MS - Date.now())),
    ...(await observe('running', HOLD_MS)),
  ];
  const { started, lostLeases, failedPolls } = counts;
  return [
    ...lines,
    `${workers.length} workers started ${started} of ${jobs} jobs: ${lostLeases} lost leases, ${failedPolls} failed polls`,
  ];
};

/** Sends a request on a new connection. Resolves to its duration, or to null if it fails. */
const timeRequest = (url: string, body?: object): Promise<number | null> =>
  new Promise((resolve) => {
    const startedAtMs = performance.now();
    const options = { method: body ? 'POST' : 'GET', agent: false, headers: { 'content-type': 'application/json' } };
    request(url, options, (response) =>
      resolve((response.resume().statusCode ?? 500) < 300 ? performance.now() - startedAtMs : null),
    )
      .on('error', () => resolve(null))
      .end(body && JSON.stringify(body));
  });

function summarize(durations: readonly (number | null)[]): string {
  const succeeded = durations.filter((ms) => ms !== null);
  return `failed ${durations.length - succeeded.length} of ${durations.length} times, slowest ${Math.round(Math.max(0, ...succeeded))} ms`;
}
