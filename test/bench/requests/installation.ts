import { setTimeout as sleep } from 'node:timers/promises';
import { connect, defineJob, NonRetryableError } from '../../../src/client/client.ts';
import { sendJson } from '../../harness/client.ts';

/** Fills a node through its API, so that its state is one that users can have. */

const TEAMS = 10;
const SCHEDULES = 1_000;
const JOBS = 20_000;
const DAYS_OF_HISTORY = 10;
const BATCH_SIZE = 500;
const BACKFILLS_IN_FLIGHT = 50;
/** Every tenth schedule of a team runs after the one before it. */
const CHAIN_EVERY = 10;
const FAILING_SCHEDULE_EVERY = 50;
const FAILING_JOB_EVERY = 100;

export interface Targets {
  readonly working: string;
  /** Only the schedules of the last team call it. */
  readonly rare: string;
}

export const countSchedules = (size: number): number => SCHEDULES * size;
export const countJobs = (size: number): number => JOBS * size;
const listNumbers = (length: number): number[] => Array.from({ length }, (_, at) => at);

export async function fillNode(url: string, targets: Targets, size: number): Promise<void> {
  for (const team of listNumbers(TEAMS)) await addSchedules(url, targets, team, countSchedules(size) / TEAMS);
  // The runs of the teams end up behind the jobs of the shop.
  await runJobs(url, 'team0', countJobs(size) / 10);
  await runJobs(url, 'shop', (countJobs(size) * 9) / 10);
}

async function addSchedules(url: string, { working, rare }: Targets, team: number, count: number): Promise<void> {
  const base = `${url}/v1/namespaces/team${team}`;
  // No run comes due during the benchmark.
  const schedule = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
  const origin = team === TEAMS - 1 ? rare : working;
  const tasks = listNumbers(count).map((at) => ({
    key: `task-${at}`,
    tags: [`group${team}`],
    ...(at % CHAIN_EVERY === 1 ? { after: [`task-${at - 1}`] } : { schedule }),
    callback: { url: `${origin}/${at % FAILING_SCHEDULE_EVERY === 7 ? 'missing' : 'work'}?day=\${run.date}` },
    variables: 'url',
  }));
  const { items } = await sendJson<{ items: { error?: object }[] }>('POST', `${base}/tasks/bulk`, { tasks });
  const refusal = items.find(({ error }) => error !== undefined);
  if (refusal !== undefined) throw new Error(`a schedule was refused: ${JSON.stringify(refusal)}`);
  const range = { from: new Date(Date.now() - DAYS_OF_HISTORY * 86_400_000).toISOString() };
  const backfill = (at: number) =>
    sendJson('POST', `${base}/tasks/key:task-${at}/backfill`, { ...range, chain: at % CHAIN_EVERY === 0 });
  const first = listNumbers(count).filter((at) => at % CHAIN_EVERY !== 1);
  while (first.length > 0) await Promise.all(first.splice(0, BACKFILLS_IN_FLIGHT).map(backfill));
  await waitUntilIdle(base);
}

async function runJobs(url: string, namespace: string, count: number): Promise<void> {
  const define = (name: string) =>
    defineJob<{ readonly order: number }>(name, {
      run({ data: { order }, log }) {
        if (order % FAILING_JOB_EVERY > 0) return { order };
        log(`order ${order} has no address`);
        throw new NonRetryableError('no address');
      },
    });
  const app = connect({ url, namespace }).app('orders', { mail: define('mail'), invoice: define('invoice') });
  const worker = await app.work({ concurrency: 200, onError() {} });
  for (let first = 0; first < count; first += BATCH_SIZE) {
    const type = first % (2 * BATCH_SIZE) === 0 ? app.mail : app.invoice;
    await type.enqueueMany(listNumbers(BATCH_SIZE).map((at) => ({ data: { order: first + at } })));
  }
  await waitUntilIdle(`${url}/v1/namespaces/${namespace}`);
  await worker.stop();
}

async function waitUntilIdle(base: string): Promise<void> {
  const count = async (path: string) => (await sendJson<{ items: unknown[] }>('GET', `${base}/${path}`)).items.length;
  while ((await count('jobs?state=queued&limit=1')) + (await count('running?limit=1')) > 0) await sleep(200);
}
