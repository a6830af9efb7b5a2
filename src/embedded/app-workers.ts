import type { Receiving, WorkOptions } from '../client/client.ts';
import type { EmbeddedNode } from './types.ts';

/** How long `stop` waits for running jobs before it aborts their signals. */
const JOB_STOP_TIMEOUT = '30s';

/** Makes `stop` end the workers of the node's apps first, so that they can still deliver their results. */
export function stopWorkersWithNode(node: EmbeddedNode): EmbeddedNode {
  const workers: Receiving[] = [];
  const app: EmbeddedNode['client']['app'] = (name, jobs, appOptions) => {
    const created = node.client.app(name, jobs, appOptions);
    async function work(options?: WorkOptions): Promise<Receiving> {
      const worker = await created.work(options);
      workers.push(worker);
      return worker;
    }
    return { ...created, work };
  };
  let stopped: Promise<void> | null = null;
  const stop = (): Promise<void> => {
    stopped ??=
      workers.length === 0
        ? node.stop()
        : Promise.all(workers.map((worker) => worker.stop({ timeout: JOB_STOP_TIMEOUT }))).then(node.stop);
    return stopped;
  };
  return { ...node, client: { ...node.client, app }, stop };
}
