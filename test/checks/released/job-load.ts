import { ClusterApi } from '../../faults/delivery/api.ts';
import { findAnomalies, listExamples } from '../../faults/delivery/checker.ts';
import { defineTasks } from '../../faults/delivery/fixture.ts';
import { startWorker } from '../../faults/delivery/workers.ts';
import type { ChaosCluster } from '../../harness/chaos-cluster.ts';
import { sleep } from '../../harness/wait.ts';
import { TYPESCRIPT_WORKER } from '../workers/commands.ts';

const NAME = 'jobs';
const BATCH_SIZE = 10;
const INTERVAL_MS = 250;
/** A released leader can strand a job until its timeout. */
const FIELDS = { tags: [NAME], timeout: '5s', retry: { attempts: 50, backoff: '100ms', backoff_max: '1s' } };

export interface JobLoad {
  /** Stops enqueuing, waits for all jobs, and resolves to those that were lost. A released leader may repeat jobs. */
  finish(): Promise<readonly string[]>;
}

/** Enqueues jobs continuously for a current worker. */
export function startJobLoad(cleanup: AsyncDisposableStack, cluster: ChaosCluster, directory: string): JobLoad {
  const api = new ClusterApi(cluster);
  const urls = cluster.voters.map(({ node }) => node.url);
  const worker = startWorker(cleanup, { command: TYPESCRIPT_WORKER, name: NAME, urls, directory });
  const taskIds: string[] = [];
  let isStopped = false;

  async function enqueue(): Promise<void> {
    while (!isStopped) {
      taskIds.push(...(await api.createTasks(defineTasks(BATCH_SIZE, `xcron://${NAME}/succeed`, () => FIELDS))));
      await sleep(INTERVAL_MS);
    }
  }

  const enqueuing = enqueue();
  const stop = (): Promise<void> => {
    isStopped = true;
    return enqueuing;
  };
  cleanup.defer(stop);
  return {
    async finish() {
      await stop();
      const { lost, unknown } = findAnomalies(taskIds, await api.waitForRuns(NAME), worker.starts);
      return listExamples({ lost, unknown });
    },
  };
}
