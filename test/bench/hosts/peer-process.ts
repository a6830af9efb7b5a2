import { createHmac } from 'node:crypto';
import type { LookupFunction } from 'node:net';
import { Agent } from 'undici';
import { BULLMQ_CONCURRENCY, BULLMQ_RETRIES, loadBullMq } from '../bullmq.ts';
import { BODY } from '../falling-due.ts';
import { BULK_BATCH_SIZE, type QueueProcess, serveCommands, startQueueProcess } from '../queue-process.ts';
import { ADDRESS, listUrls, type PlannedBurst, SECRET } from './burst.ts';

/**
 * Sends a burst as an application would without xcron: from BullMQ's delayed jobs, or from a timer with no storage. Both
 * sign each request, and use undici's default agent with as many requests at once as the worker has handlers.
 */
const PEER_FLAG = '--peer-process';

const lookup: LookupFunction = (_name, _options, done) => done(null, [{ address: ADDRESS, family: 6 }]);
const agent = new Agent({ connect: { lookup } });

if (process.argv[2] === PEER_FLAG) {
  const [packages, redisPort] = process.argv.slice(3);
  serveCommands(packages === undefined ? sendFromTimer : await startQueue(packages, Number(redisPort)));
}

async function call(url: string): Promise<void> {
  const { origin, pathname, search } = new URL(url);
  const path = pathname + search;
  const body = JSON.stringify(BODY);
  const timestamp = String(Math.floor(Date.now() / 1_000));
  const signature = createHmac('sha256', SECRET).update(`${path}.${timestamp}.${body}`).digest('base64');
  const headers = {
    'content-type': 'application/json',
    'webhook-id': path,
    'webhook-timestamp': timestamp,
    'webhook-signature': `v1,${signature}`,
  };
  const response = await agent.request({ origin, path, method: 'POST', headers, body });
  await response.body.dump();
}

async function sendFromTimer(burst: PlannedBurst): Promise<number> {
  const urls = listUrls(burst).values();
  const loop = async (): Promise<void> => {
    for (const url of urls) await call(url);
  };
  setTimeout(() => Array.from({ length: BULLMQ_CONCURRENCY }, loop), burst.dueAtMs - Date.now());
  return burst.due;
}

async function startQueue(packages: string, port: number): Promise<(burst: PlannedBurst) => Promise<number>> {
  const { Queue, Worker } = loadBullMq(packages);
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue('calls', { connection });
  const options = { connection, concurrency: BULLMQ_CONCURRENCY };
  await new Worker<{ readonly url: string }>('calls', ({ data }) => call(data.url), options).waitUntilReady();
  return async (burst) => {
    const timestamp = Date.now();
    const opts = { ...BULLMQ_RETRIES, timestamp, delay: burst.dueAtMs - timestamp };
    const jobs = listUrls(burst).map((url) => ({ name: 'call', data: { url }, opts }));
    while (jobs.length > 0) await queue.addBulk(jobs.splice(0, BULK_BATCH_SIZE));
    return burst.due;
  };
}

/** With `bullMq`, the directory of its packages and the port of Redis, the process is a BullMQ worker. */
export const startPeer = (
  cleanup: AsyncDisposableStack,
  bullMq: readonly [packages: string, redisPort: string] | readonly [] = [],
): Promise<QueueProcess<PlannedBurst>> => startQueueProcess(cleanup, import.meta.filename, [PEER_FLAG, ...bullMq]);
