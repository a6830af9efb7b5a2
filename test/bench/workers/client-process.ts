import { type QueueProcess, startQueueProcess } from '../queue-process.ts';
import { openBullMq, openXcron, type QueueDriver } from './drivers.ts';
import { connectGraphileWorker } from './graphile-worker.ts';
import { measure, type Workload } from './workloads.ts';

/** The application: a process that enqueues and runs jobs through the client library of one product. */
export interface ClientCommand {
  /** A name that no earlier command has used, except the one that filled the queue for a `drain`. */
  readonly queue: string;
  readonly workload: Workload;
  /** Only for xcron: consecutive jobs go to this many groups in turn. */
  readonly groups?: number | undefined;
}

type ServerArgs =
  readonly ['xcron', root: string, url: string] | readonly ['bullmq' | 'graphile-worker', folder: string, port: string];

export const startClientProcess = (
  cleanup: AsyncDisposableStack,
  server: ServerArgs,
): Promise<QueueProcess<ClientCommand>> => startQueueProcess(cleanup, import.meta.filename, server);

async function connect([product, folder = '', address = '']: readonly string[]): Promise<
  (queue: string, groups?: number) => Promise<QueueDriver>
> {
  if (product === 'xcron') return (queue, groups) => openXcron(folder, address, queue, groups);
  if (product === 'bullmq') return async (queue) => openBullMq(folder, Number(address), queue);
  return connectGraphileWorker(folder, Number(address));
}

if (process.argv[1] === import.meta.filename) {
  const open = await connect(process.argv.slice(2));
  process.on('message', async ({ queue, workload, groups }: ClientCommand) => {
    const driver = await open(queue, groups);
    const figure = await measure(driver, workload);
    await driver.close();
    process.send?.(figure);
  });
  process.on('disconnect', () => process.exit(0));
  process.send?.(0);
}
