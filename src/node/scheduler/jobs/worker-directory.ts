import type { PollQueue } from '../../delivery/polling/poll-queue.ts';
import type { ConnectedWorkers } from '../../rpc/messages.ts';
import type { ReceiverCapacity } from '../limiters/receiver-capacity.ts';
import type { SenderPool } from '../senders/sender-pool.ts';

interface WorkerDirectoryOptions {
  readonly self: { readonly nodeId: string };
  /** Only the workers of the nodes that are eligible for claims count. */
  readonly senders: Pick<SenderPool, 'nodeIds'>;
  readonly receiverCapacity: Pick<ReceiverCapacity, 'slotsAt' | 'workersAt'> | undefined;
  readonly polls: Pick<PollQueue, 'isQuick' | 'slotsOf' | 'prefetchOf' | 'isConnected' | 'workers'> | undefined;
}

/** Counts the slots of polling and in-process workers. With a job type, only the workers that can run it count. */
export class WorkerDirectory {
  readonly #options: WorkerDirectoryOptions;

  constructor(options: WorkerDirectoryOptions) {
    this.#options = options;
  }

  at(nodeId: string, app: string, jobType: string | null = null): number {
    const { self, receiverCapacity, polls } = this.#options;
    const polled = nodeId === self.nodeId ? (polls?.slotsOf(app, jobType) ?? 0) : 0;
    return polled + (receiverCapacity?.slotsAt(nodeId, app) ?? 0);
  }

  of(app: string, jobType: string | null = null): number {
    return this.#options.senders.nodeIds.reduce((sum, nodeId) => sum + this.at(nodeId, app, jobType), 0);
  }

  /** How many claims may wait for the next polls, beyond the free slots. */
  prefetchOf(app: string, jobType: string | null): number {
    const { self, senders, polls } = this.#options;
    return senders.nodeIds.includes(self.nodeId) && polls?.isConnected(app, jobType) ? polls.prefetchOf(app) : 0;
  }

  isQuick(app: string, jobType: string): boolean {
    return this.#options.polls?.isQuick(app, jobType) === true;
  }

  isPolling(app: string, jobType: string | null = null): boolean {
    return this.#options.polls?.isConnected(app, jobType) === true;
  }

  isConnected(app: string, jobType: string | null = null): boolean {
    return this.isPolling(app, jobType) || this.of(app, jobType) > 0;
  }

  /** An in-process worker declares nothing, so it gets every job type. */
  hasInProcessWorker(app: string): boolean {
    const { senders, receiverCapacity } = this.#options;
    return senders.nodeIds.some((nodeId) => (receiverCapacity?.slotsAt(nodeId, app) ?? 0) > 0);
  }

  hasOnlyPollingWorkers(app: string): boolean {
    return this.isPolling(app) && !this.hasInProcessWorker(app);
  }

  get connected(): ConnectedWorkers {
    const { senders, receiverCapacity, polls } = this.#options;
    const all = new Map(Object.entries(receiverCapacity?.workersAt(senders.nodeIds) ?? {}));
    for (const [app, polling] of Object.entries(polls?.workers ?? {})) {
      const { places = 0, sinceMs = Infinity } = all.get(app) ?? {};
      all.set(app, { ...polling, places: polling.places + places, sinceMs: Math.min(polling.sinceMs, sinceMs) });
    }
    return Object.fromEntries(all);
  }
}
