import { ConcurrencyLimiter } from '../../../../src/node/scheduler/limiters/concurrency-limiter.ts';
import { HttpPool } from '../../../../src/node/scheduler/limiters/http-pool.ts';
import { SharedLimits } from '../../../../src/node/scheduler/limiters/shared-limits.ts';
import { SlotUsage } from '../../../../src/node/scheduler/limiters/slot-usage.ts';
import { WorkerPool } from '../../../../src/node/scheduler/limiters/worker-pool.ts';
import { SHARED_QUEUE_KEY, type TargetQueueKey } from '../../../../src/node/scheduler/queues/queue-key.ts';
import { parseReceiverName } from '../../../../src/tasks/callbacks/receiver.ts';

export const key = (target: string, more: Partial<TargetQueueKey> = {}): TargetQueueKey => ({
  ...SHARED_QUEUE_KEY,
  kind: 'first_attempt',
  target,
  app: parseReceiverName(target),
  ...more,
});

/** Builds the pools without a node. `n1` sends, every app has three slots, and `freed` lists the lanes that were woken. */
export function createPools({ limits = {}, queues = {}, workers = {}, assigner = {}, ...capacity } = {}) {
  const freed: string[] = [];
  const usage = new SlotUsage();
  usage.setCapacity({ nodes: 1, slots: 512, targets: undefined, ...capacity });
  const options = {
    usage,
    limits: new SharedLimits(() => ({ limits })),
    assigner: { mayChangeSender: () => false, senderOf: () => ({ nodeId: 'n1', incarnation: 1 }), ...assigner },
    queues: {
      wake: (lane) => freed.push(lane),
      needsFreeSlot: () => false,
      hasDueInLane: () => true,
      hasSlowJobs: () => false,
      ...queues,
    },
    adaptive: { slotsOf: () => undefined },
    workers: {
      of: () => 3,
      at: () => 3,
      prefetchOf: () => 0,
      isQuick: () => true,
      hasOnlyPollingWorkers: () => false,
      ...workers,
    },
  };
  const pools = { ...options, httpPool: new HttpPool(options), workerPool: new WorkerPool(options) };
  return { ...pools, limiter: new ConcurrencyLimiter(pools), freed };
}
