import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Pool } from 'undici';
import { reservePort } from '../harness/ports.ts';
import { createTempDir, type PeerServer, spawnServer } from './own-servers.ts';
import {
  addConcurrently,
  addInBatches,
  installPackages,
  type JobBatch,
  type QueueCommand,
  type QueueProcess,
  serveCommands,
  startQueueProcess,
} from './queue-process.ts';

/**
 * BullMQ on a Redis that fsyncs every write before responding: a comparison with the same durability guarantee. The
 * queue and the worker share one process, as they do in an xcron node.
 */
export const BULLMQ_PACKAGES = ['bullmq@6.9.0', 'ioredis@5'];
const WORKER_FLAG = '--work';
export const BULLMQ_CONCURRENCY = 64;
const YEAR_MS = 365 * 86_400_000;
export const BULLMQ_RETRIES = { attempts: 5, backoff: { type: 'exponential', delay: 1_000 } };

if (process.argv[2] === WORKER_FLAG) await runQueueProcess(process.argv[3] ?? '', Number(process.argv[4]));

/** The part of BullMQ's API that the benchmarks use. */
interface BullMqModule {
  readonly Queue: new (
    name: string,
    options: object,
  ) => {
    add(name: string, data: object, options: object): Promise<{ readonly id: string }>;
    addBulk(jobs: readonly object[]): Promise<unknown>;
    getCompletedCount(): Promise<number>;
    close(): Promise<void>;
  };
  readonly Worker: new <Data>(
    name: string,
    handle: (job: { readonly data: Data }) => Promise<void>,
    options: object,
  ) => { waitUntilReady(): Promise<unknown>; close(): Promise<void> };
}

export function loadBullMq(folder: string): BullMqModule {
  return createRequire(join(folder, 'package.json'))('bullmq');
}

async function runQueueProcess(folder: string, port: number): Promise<void> {
  const { Queue, Worker } = loadBullMq(folder);
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue('calls', { connection });
  let pool: Pool | null = null;
  const call = async ({ url, body }: JobBatch): Promise<void> => {
    const { origin, pathname } = new URL(url);
    pool ??= new Pool(origin, { connections: BULLMQ_CONCURRENCY, pipelining: 1 });
    const headers = { 'content-type': 'application/json' };
    const { statusCode, body: response } = await pool.request({
      path: pathname,
      method: 'POST',
      headers,
      body,
    });
    await response.dump();
    if (statusCode >= 300) throw new Error(`status ${statusCode}`);
  };
  await new Worker<JobBatch>('calls', ({ data }) => call(data), {
    connection,
    concurrency: BULLMQ_CONCURRENCY,
  }).waitUntilReady();

  const addOne = (number: number): Promise<unknown> => {
    const data = { url: `http://127.0.0.1:9/orders/${number}`, body: '{"report":"daily","n":1}' };
    return queue.add('call', data, { ...BULLMQ_RETRIES, delay: YEAR_MS + number * 1_000 });
  };

  serveCommands((command: QueueCommand) => {
    if (command.kind === 'single') return addConcurrently(command.concurrency, command.seconds, addOne);
    const { url, body, dueAtMs, count } = command;
    let id = 0;
    return addInBatches(count, (size) => {
      const opts = { ...BULLMQ_RETRIES, delay: dueAtMs - Date.now() };
      const createJob = () => ({ name: 'call', data: { url: `${url}/${id++}`, body }, opts });
      return queue.addBulk(Array.from({ length: size }, createJob));
    });
  });
}

export async function startBullMq(cleanup: AsyncDisposableStack, redis: string): Promise<QueueProcess> {
  const folder = createTempDir(cleanup, 'bullmq');
  await installPackages(folder, BULLMQ_PACKAGES);
  const { port } = await startRedis(cleanup, redis);
  return startQueueProcess(cleanup, import.meta.filename, [WORKER_FLAG, folder, port]);
}

export async function startRedis(cleanup: AsyncDisposableStack, redis: string, env = process.env): Promise<PeerServer> {
  const port = String(await reservePort());
  const flags = ['--port', port, '--bind', '127.0.0.1', '--dir', createTempDir(cleanup, 'redis'), '--save', ''];
  const { pid = 0 } = spawnServer(cleanup, redis, [...flags, '--appendonly', 'yes', '--appendfsync', 'always'], {
    env,
  });
  return { port, pid };
}
