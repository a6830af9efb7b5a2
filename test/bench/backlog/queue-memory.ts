import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { QUEUE_LIMITS } from '../../../src/node/scheduler/limits.ts';
import { SHARED_QUEUE_KEY } from '../../../src/node/scheduler/queues/queue-key.ts';
import { RunQueues } from '../../../src/node/scheduler/queues/run-queues.ts';
import { WaitTracker } from '../../../src/node/scheduler/waits/wait-tracker.ts';
import type { TaskId } from '../../../src/tasks/task.ts';

function usedBytes(): number {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  // The second collection frees the array buffers that the first one has found.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Returns the queue memory per run, in bytes, for a scanned backlog of `runs` runs across `origins` origins. */
export function measureQueueMemory(runs: number, origins: number): number {
  const before = usedBytes();
  const gates = {
    blockerOf: () => null,
    priorityOf: () => 'backlog' as const,
    admits: () => false,
    reservedPerSecond: () => 1,
    hasPreclaimSlot: () => false,
    isLoaded: () => true,
    load: () => {},
    causeOf: () => ({ reason: 'target_concurrency', name: null }) as const,
    waits: new WaitTracker(),
  };
  const queues = new RunQueues(gates, QUEUE_LIMITS.queuesMax);
  for (let index = 0; index < runs; index += 1) {
    const key = {
      ...SHARED_QUEUE_KEY,
      kind: 'first_attempt',
      target: `https://customer-${index % origins}.example`,
    } as const;
    queues.put(key, { dueAtMs: 0, taskId: String(2n ** 57n + BigInt(index)) as TaskId, run: null }, 'bulk');
  }
  return (usedBytes() - before) / queues.size;
}
