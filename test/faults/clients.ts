import type { Random } from '../../src/sim/random.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { sleepUnless } from '../harness/wait.ts';
import { type ChaosClient, type ChaosClientOptions, createChaosClient } from './client.ts';
import { type Ledger, type LedgerEntry, taskIdOf } from './ledger.ts';
import type { Sink } from './sink.ts';

/**
 * The workload of the chaos test: several kinds of rate-limited clients that run concurrently until they are stopped.
 */

export interface WorkloadOptions extends Omit<ChaosClientOptions, 'isStopped'> {
  readonly random: Random;
  readonly sink: Sink;
  readonly ledger: Ledger;
  /** `cronTasks` fire every second for the whole test. `transientTasks` are repeatedly created and cancelled. */
  readonly cronTasks: number;
  readonly transientTasks: number;
}

export interface Workload {
  /** Stops starting new work. Resolves when every in-flight call has a known outcome or was abandoned. */
  stop(): Promise<void>;
}

const EVERY_SECOND = '* * * * * *';
/** A schedule that does not fire during a test. */
const ONCE_AHEAD_MS_MAX = 4_000;
const HEALTHY_MS = 3_000;

export async function startWorkload(options: WorkloadOptions): Promise<Workload> {
  const { random, ledger, sink } = options;
  let isStopped = false;
  const sleep = (ms: number): Promise<void> => sleepUnless(() => isStopped, ms);
  const client = createChaosClient({ ...options, isStopped: () => isStopped });
  const permanent = Array.from({ length: options.cronTasks }, () => ledger.open('cron'));
  for (const entry of permanent) await client.create(entry, EVERY_SECOND);

  const loop = async (work: () => Promise<void>, intervalMs: number): Promise<void> => {
    while (!isStopped) {
      await work();
      await sleep(random.between(0.5, 1.5) * intervalMs);
    }
  };
  const oneShot = async (): Promise<void> => {
    const entry = ledger.open(random.chance(0.3) ? 'once-at-most' : 'once');
    const dueMs = Date.now() + Math.floor(random.between(0, ONCE_AHEAD_MS_MAX));
    await client.create(entry, new Date(dueMs).toISOString());
  };
  const working = [
    ...Array.from({ length: 2 }, () => loop(oneShot, 250)),
    ...Array.from({ length: 3 }, () => loop(() => exerciseRegister(client, ledger, random), 50)),
    ...Array.from({ length: options.transientTasks }, () =>
      loop(() => runTransientCron(client, ledger, sink, random, sleep, () => isStopped), 500),
    ),
    loop(async () => {
      const paused = random.pick(permanent);
      if (isHealthy(paused, sink)) await client.pauseFor(paused, random.between(500, 3_000));
    }, 8_000),
  ];
  return {
    async stop() {
      isStopped = true;
      await Promise.all(working);
    },
  };
}

/** Creates, reads and cancels one task from several clients concurrently. Their observations must be linearizable. */
async function exerciseRegister(client: ChaosClient, ledger: Ledger, random: Random): Promise<void> {
  const entry = ledger.open('register');
  const creating = client.create(entry, DISTANT_CRON);
  if (random.chance(0.3)) await client.create(entry, DISTANT_CRON);
  if (!(await creating)) return;
  await Promise.all(Array.from({ length: 2 }, () => client.read(entry)));
  const ends = [client.cancel(entry), client.read(entry), client.read(entry)];
  if (random.chance(0.5)) ends.push(client.cancel(entry));
  await Promise.all(ends);
  await client.read(entry);
}

/** Creates a task that fires every second, and cancels it after a while. */
async function runTransientCron(
  client: ChaosClient,
  ledger: Ledger,
  sink: Sink,
  random: Random,
  sleep: (ms: number) => Promise<void>,
  isStopped: () => boolean,
): Promise<void> {
  const entry = ledger.open('cron');
  if (!(await client.create(entry, EVERY_SECOND))) return;
  await sleep(random.between(500, 20_000));
  // Cancels only while callbacks are arriving, because a cancel during an outage would excuse every missing callback
  // before it.
  while (!isHealthy(entry, sink) && !isStopped()) await sleep(HEALTHY_MS / 10);
  await client.cancel(entry);
  await client.read(entry);
}

function isHealthy(entry: LedgerEntry, sink: Sink): boolean {
  const taskId = taskIdOf(entry);
  const secondMs = Math.floor(Date.now() / 1_000) * 1_000;
  for (let dueMs = secondMs; dueMs > secondMs - HEALTHY_MS; dueMs -= 1_000) {
    if (taskId !== null && sink.firstAtMs(taskId, dueMs) !== undefined) return true;
  }
  return false;
}
