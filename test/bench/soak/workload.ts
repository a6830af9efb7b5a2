import { setTimeout as sleep } from 'node:timers/promises';
import { connect, defineJob, type JobRun, NonRetryableError } from '../../../src/client/client.ts';
import { startTarget } from '../calls.ts';

/** A mix of about 20 runs per second: 13 jobs, 5 recurring callbacks and 2 one-time callbacks. */

const RECURRING_TASKS = 25;
const RECURRING_SCHEDULE = '@every 5s';
const REUSED_KEYS = 50;
const WORKER_CONCURRENCY = 16;
const ROUND_MS = 1_000;
/** The shortest ages. */
const RETENTION = { runs: 1, age: '1m', dead_letters: '1m' };
const PLANNED_FAILURE = 'planned failure';
const READ_PATHS = ['/metrics', '/v1/tasks', '/v1/executions', '/v1/job-types', '/v1/workers', '/v1/targets'];

type Payload = { readonly round: number; readonly text: string };

const JOBS = {
  plain: defineJob('plain', { run: ({ data }: JobRun<Payload>) => ({ round: data.round }) }),
  slow: defineJob('slow', {
    run: ({ signal }: JobRun<Payload>) => sleep(5 * ROUND_MS, null, { signal }),
  }),
  flaky: defineJob('flaky', {
    retry: { attempts: 3, backoff: '1s' },
    run({ attempt }: JobRun<Payload>) {
      if (attempt === 1) throw new Error(PLANNED_FAILURE);
    },
  }),
  broken: defineJob('broken', {
    run(_: JobRun<Payload>) {
      throw new NonRetryableError(PLANNED_FAILURE);
    },
  }),
};

export interface Workload {
  /** The number of failed calls, by error message. */
  readonly errors: ReadonlyMap<string, number>;
}

async function request(url: string, init?: RequestInit): Promise<void> {
  const response = await fetch(url, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} responded with ${response.status}: ${text}`);
}

/** Starts the workload, which runs until `cleanup` is disposed. */
export async function startWorkload(cleanup: AsyncDisposableStack, urls: readonly string[]): Promise<Workload> {
  const errors = new Map<string, number>();
  function countError(error: unknown): void {
    const [message = ''] = String(error).split('\n');
    if (!message.includes(PLANNED_FAILURE)) errors.set(message, (errors.get(message) ?? 0) + 1);
  }
  const callback = { url: `${(await startTarget(cleanup)).origin}/0` };
  const headers = { 'content-type': 'application/json' };
  await request(`${urls[0]}/v1/cluster/set-retention`, { method: 'POST', headers, body: JSON.stringify(RETENTION) });

  // One client and one worker per node, so that the followers relay writes and polls.
  const clients = urls.map((url) => {
    const xcron = connect({ url });
    return { url, xcron, app: xcron.app('soak', JOBS) };
  });
  for (const { app } of clients) {
    const worker = await app.work({ concurrency: WORKER_CONCURRENCY, onError: countError });
    cleanup.defer(async () => void (await worker.stop()));
  }
  for (let index = 0; index < RECURRING_TASKS; index++)
    await clients[0]?.xcron.create({ schedule: RECURRING_SCHEDULE, callback });

  function startRound(round: number): readonly Promise<unknown>[] {
    const client = clients[round % clients.length];
    if (client === undefined) return [];
    const { url, xcron, app } = client;
    const data: Payload = { round, text: 'x'.repeat(200) };
    const newKey = `new-${round}`;
    const repeat = (count: number, call: () => Promise<unknown>): Promise<unknown>[] =>
      Array.from({ length: count }, call);
    return [
      ...repeat(6, () => app.plain.enqueue(data)),
      app.plain.enqueue(data).then((job) => job.result()),
      app.plain.enqueue(data, { key: newKey }),
      app.plain.enqueue(data, { key: `reused-${round % REUSED_KEYS}` }),
      app.plain.schedule(data, { key: `debounced-${Math.floor(round / 3)}`, debounce: '2s' }),
      app.flaky.enqueue(data),
      app.broken.enqueue(data),
      // One job is cancelled while it waits, and one while it runs.
      app.flaky.schedule(data, { key: newKey, delay: '1h' }).then(() => app.flaky.cancel(newKey)),
      app.slow
        .enqueue(data, { key: newKey })
        .then(() => sleep(ROUND_MS / 2))
        .then(() => app.slow.cancel(newKey)),
      ...repeat(2, () => xcron.create({ schedule: new Date(Date.now() + 3 * ROUND_MS), callback })),
      request(`${url}${READ_PATHS[Math.floor(round / clients.length) % READ_PATHS.length]}`),
    ];
  }

  let round = 0;
  const inFlight = new Set<Promise<unknown>>();
  const timer = setInterval(() => {
    const calls = Promise.all(startRound(round++).map((call) => call.catch(countError)));
    inFlight.add(calls);
    void calls.then(() => inFlight.delete(calls));
  }, ROUND_MS);
  cleanup.defer(async () => {
    clearInterval(timer);
    await Promise.all(inFlight);
  });
  return { errors };
}
