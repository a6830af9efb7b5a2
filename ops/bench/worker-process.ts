import { setTimeout as sleep } from 'node:timers/promises';
import { receive } from '../../src/client/client.ts';
import { loadBullMq } from './bullmq.ts';
import { BULK_BATCH_SIZE, type QueueProcess, startQueueProcess } from './queue-process.ts';

/** The process that enqueues a backlog and then drains it with one worker, for xcron or for BullMQ. */
export interface DrainCommand {
  /** A name that no earlier command has used. */
  readonly queue: string;
  readonly count: number;
  readonly concurrency: number;
  readonly jobMs: number;
}

interface Payload {
  readonly index: number;
}

interface QueueDriver {
  enqueue(payloads: readonly Payload[]): Promise<unknown>;
  /** Starts a worker, and returns a function that stops it gracefully. */
  startWorker(concurrency: number, handle: (payload: Payload) => Promise<void>): () => Promise<void>;
  /** Returns how many of the `count` jobs the server has not recorded as completed. */
  countIncomplete(count: number): Promise<number>;
  close(): Promise<void>;
}

type ServerArgs = readonly ['xcron', url: string] | readonly ['bullmq', folder: string, port: string];

const DRAIN_TIMEOUT_MS = 60_000;
/** A follower can apply the last results shortly after the worker has stopped. */
const RESULTS_TIMEOUT_MS = 5_000;

export const startWorkerProcess = (
  cleanup: AsyncDisposableStack,
  server: ServerArgs,
): Promise<QueueProcess<DrainCommand>> => startQueueProcess(cleanup, import.meta.filename, server);

if (process.argv[1] === import.meta.filename) {
  const [product, location = '', port] = process.argv.slice(2);
  process.on('message', async (command: DrainCommand) => {
    const { queue } = command;
    const driver = product === 'xcron' ? openXcron(location, queue) : openBullMq(location, Number(port), queue);
    process.send?.(await measureDrain(driver, command));
  });
  process.on('disconnect', () => process.exit(0));
  process.send?.(0);
}

function openXcron(url: string, name: string): QueueDriver {
  return {
    async enqueue(payloads) {
      const tasks = payloads.map((body) => ({ schedule: 'now', callback: { url: `xcron://${name}/job`, body } }));
      const response = await fetch(`${url}/v1/tasks/bulk`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ tasks }),
      });
      const text = await response.text();
      if (!response.ok || text.includes('"refused"')) throw new Error(`not enqueued: ${text.slice(0, 500)}`);
    },
    startWorker(concurrency, handle) {
      const worker = receive({ url, name, concurrency }, ({ json }) => handle(json as Payload));
      return () => worker.stop();
    },
    async countIncomplete() {
      const metrics = await (await fetch(`${url}/metrics`)).text();
      return Number(/^xcron_tasks\{state="scheduled"\} (\d+)$/m.exec(metrics)?.[1]);
    },
    close: async () => {},
  };
}

function openBullMq(folder: string, port: number, name: string): QueueDriver {
  const { Queue, Worker } = loadBullMq(folder);
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue(name, { connection });
  return {
    enqueue: (payloads) => queue.addBulk(payloads.map((data) => ({ name: 'job', data }))),
    startWorker(concurrency, handle) {
      const worker = new Worker<Payload>(name, ({ data }) => handle(data), { connection, concurrency });
      return () => worker.close();
    },
    countIncomplete: async (count) => count - (await queue.getCompletedCount()),
    close: () => queue.close(),
  };
}

/** Returns jobs per second, from the start of the first handler to the end of the last. Throws unless each ran once. */
async function measureDrain(driver: QueueDriver, { queue, count, concurrency, jobMs }: DrainCommand): Promise<number> {
  const payloads = Array.from({ length: count }, (_, index) => ({ index }));
  while (payloads.length > 0) await driver.enqueue(payloads.splice(0, BULK_BATCH_SIZE));

  const starts = new Uint32Array(count);
  const drained = Promise.withResolvers<number>();
  let [startedAtMs, finished, running, runningMax] = [0, 0, 0, 0];
  const stop = driver.startWorker(concurrency, async ({ index }) => {
    startedAtMs ||= performance.now();
    starts[index] = (starts[index] ?? 0) + 1;
    running += 1;
    runningMax = Math.max(runningMax, running);
    if (jobMs > 0) await sleep(jobMs);
    running -= 1;
    finished += 1;
    if (finished === count) drained.resolve(performance.now() - startedAtMs);
  });
  const onTimeout = (): void => drained.reject(new Error(`${queue}: only ${finished} of ${count} jobs ran in time`));
  const timer = setTimeout(onTimeout, DRAIN_TIMEOUT_MS);
  const elapsedMs = await drained.promise;
  clearTimeout(timer);
  await stop();

  const wrong = starts.findIndex((times) => times !== 1);
  if (wrong >= 0) throw new Error(`${queue}: job ${wrong} ran ${starts[wrong]} times`);
  if (runningMax > concurrency) throw new Error(`${queue}: ${runningMax} jobs ran in ${concurrency} slots`);
  const deadlineMs = performance.now() + RESULTS_TIMEOUT_MS;
  for (let left = await driver.countIncomplete(count); left !== 0; left = await driver.countIncomplete(count)) {
    if (performance.now() > deadlineMs) throw new Error(`${queue}: ${left} of ${count} jobs are not completed`);
    await sleep(20);
  }
  await driver.close();
  return (count * 1_000) / elapsedMs;
}
