import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Sdk from '../../../src/client/client.ts';
import { loadBullMq } from '../bullmq.ts';
import { readMetric } from '../measuring.ts';

export interface Payload {
  readonly index: number;
}

interface Enqueued {
  readonly id: string;
}

/** One queue, through the calls that an application uses. */
export interface QueueDriver {
  enqueue(payload: Payload): Promise<Enqueued>;
  enqueueMany(payloads: readonly Payload[]): Promise<unknown>;
  /** Its single calls are too slow to fill a queue. */
  readonly prefersBulk?: true;
  enqueueWithKey(payload: Payload, key: string): Promise<Enqueued>;
  /** Replaces the payload of the key's job, and moves it an hour ahead. */
  debounce(payload: Payload, key: string): Promise<Enqueued>;
  /** Starts a worker, and returns a function that stops it gracefully. */
  startWorker(concurrency: number, handle: (payload: Payload) => Promise<void>): Promise<() => Promise<void>>;
  /** Returns how many jobs the server has recorded as completed since the queue was opened. */
  countCompleted(): Promise<number>;
  close(): Promise<void>;
}

export const DEBOUNCE_MS = 3_600_000;

/** Uses the SDK of the checkout in `root`. */
export async function openXcron(root: string, url: string, name: string, groups?: number): Promise<QueueDriver> {
  const { connect, defineJob }: typeof Sdk = await import(pathToFileURL(join(root, 'src/client/client.ts')).href);
  let handler: (payload: Payload) => Promise<void>;
  const job = defineJob('job', { run: ({ data }: Sdk.JobRun<Payload>) => handler(data) });
  const app = connect({ url }).app(name, { job });
  const readCompleted = (): Promise<number> =>
    readMetric(Number(new URL(url).port), 'xcron_tasks\\{state="completed"\\}');
  // The metric is local. A linearizable read makes a follower first apply the last results of the previous queue.
  await (await fetch(`${url}/v1/tasks?limit=1`)).arrayBuffer();
  const completedBefore = await readCompleted();
  return {
    enqueue: (payload) =>
      app.job.enqueue(payload, groups === undefined ? undefined : { group: `customer-${payload.index % groups}` }),
    async enqueueMany(payloads) {
      // An older baseline has no bulk call.
      const jobs = await (app.job.enqueueMany?.(payloads.map((data) => ({ data }))) ??
        Promise.all(payloads.map((data) => app.job.enqueue(data))));
      for (const one of jobs) if (one instanceof Error) throw one;
    },
    enqueueWithKey: (payload, key) => app.job.enqueue(payload, { key }),
    debounce: (payload, key) => app.job.schedule(payload, { key, debounce: `${DEBOUNCE_MS / 1_000}s` }),
    async startWorker(concurrency, handle) {
      handler = handle;
      const worker = await app.work({ concurrency });
      return () => worker.stop();
    },
    countCompleted: async () => (await readCompleted()) - completedBefore,
    close: async () => {},
  };
}

/** The options are the "simple" and "debounce" modes of https://docs.bullmq.io/guide/jobs/deduplication. */
export function openBullMq(folder: string, port: number, name: string): QueueDriver {
  const { Queue, Worker } = loadBullMq(folder);
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue(name, { connection });
  return {
    enqueue: (payload) => queue.add('job', payload, {}),
    enqueueMany: (payloads) => queue.addBulk(payloads.map((data) => ({ name: 'job', data, opts: {} }))),
    enqueueWithKey: (payload, id) => queue.add('job', payload, { deduplication: { id } }),
    debounce: (payload, id) =>
      queue.add('job', payload, {
        delay: DEBOUNCE_MS,
        deduplication: { id, ttl: DEBOUNCE_MS, extend: true, replace: true },
      }),
    async startWorker(concurrency, handle) {
      const worker = new Worker<Payload>(name, ({ data }) => handle(data), { connection, concurrency });
      return () => worker.close();
    },
    countCompleted: () => queue.getCompletedCount(),
    close: () => queue.close(),
  };
}
