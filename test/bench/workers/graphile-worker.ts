import { createRequire } from 'node:module';
import { join } from 'node:path';
import { DEBOUNCE_MS, type Payload, type QueueDriver } from './drivers.ts';
import { CALLERS } from './workloads.ts';

export const GRAPHILE_WORKER_PACKAGES = ['graphile-worker@0.18.0', 'pg@8'];

/** The settings behind the figures of https://worker.graphile.org/docs/performance, under "Quick stats". */
const BATCHING = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
/** The documentation of `maxPoolSize` recommends `concurrentJobs + 2`. */
const POOL_SIZE = CALLERS + 2;

/** A completed job is deleted, and each job without a key has taken one id. */
const COUNT_COMPLETED = `
  SELECT coalesce(pg_sequence_last_value(pg_get_serial_sequence('graphile_worker._private_jobs', 'id')), 0) - count(*) AS completed
  FROM graphile_worker._private_jobs`;

/** The parts of the two APIs that this file uses. */
interface PgModule {
  readonly Pool: new (
    options: object,
  ) => {
    on(event: 'connect', listener: (client: NodeJS.EventEmitter) => void): void;
    on(event: 'error', listener: (error: Error) => void): void;
    query(sql: string): Promise<{ readonly rows: readonly { readonly completed: string }[] }>;
  };
}

interface GraphileWorkerModule {
  readonly Logger: new (factory: () => (level: string, message: string) => void) => object;
  makeWorkerUtils(options: object): Promise<{
    migrate(): Promise<void>;
    addJob(task: string, payload: Payload, spec?: object): Promise<{ readonly id: string }>;
    addJobs(jobs: readonly object[]): Promise<unknown>;
  }>;
  run(options: object): Promise<{ stop(): Promise<void> }>;
}

/** Returns a function that opens a queue. The queues share their connections, because each costs a process. */
export async function connectGraphileWorker(
  folder: string,
  port: number,
): Promise<(name: string) => Promise<QueueDriver>> {
  const load = createRequire(join(folder, 'package.json'));
  const { Pool }: PgModule = load('pg');
  const { Logger, makeWorkerUtils, run }: GraphileWorkerModule = load('graphile-worker');
  const pgPool = new Pool({ host: '127.0.0.1', port, user: 'postgres', max: POOL_SIZE, idleTimeoutMillis: 0 });
  const printError = ({ message }: Pick<Error, 'message'>): void => console.error(`graphile-worker: ${message}`);
  pgPool.on('error', printError);
  pgPool.on('connect', (client) => client.on('error', printError));
  // The default logger prints a line for each job.
  const logger = new Logger(() => (level, message) => {
    if (level === 'error' || level === 'warning') printError({ message });
  });
  const utils = await makeWorkerUtils({ pgPool, logger });
  await utils.migrate();
  const readCompleted = async (): Promise<number> => Number((await pgPool.query(COUNT_COMPLETED)).rows[0]?.completed);

  return async (name) => {
    const completedBefore = await readCompleted();
    return {
      enqueue: (payload) => utils.addJob(name, payload),
      enqueueMany: (payloads) => utils.addJobs(payloads.map((payload) => ({ identifier: name, payload }))),
      prefersBulk: true,
      enqueueWithKey: (payload, jobKey) => utils.addJob(name, payload, { jobKey }),
      debounce: (payload, key) =>
        utils.addJob(name, payload, { jobKey: `${name}-${key}`, runAt: new Date(Date.now() + DEBOUNCE_MS) }),
      async startWorker(concurrentJobs, handle) {
        const preset = { worker: { ...BATCHING, concurrentJobs } };
        const taskList = { [name]: handle };
        const runner = await run({ pgPool, logger, preset, taskList, parsedCronItems: [], noHandleSignals: true });
        return () => runner.stop();
      },
      countCompleted: async () => (await readCompleted()) - completedBefore,
      close: async () => {},
    };
  };
}
