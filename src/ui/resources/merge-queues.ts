import type { QueueResponse } from '../api/responses.ts';

/** Returns the limit that blocks a queue, or null if the queue waits for something else. */
export const getBlockingLimit = ({ blocked_by: blocker, limit }: QueueResponse): string | null =>
  blocker === 'limit_concurrency' || blocker === 'rate_limit' ? limit : null;

interface MergedQueue extends QueueResponse {
  readonly key: string;
  readonly namespaces: readonly string[];
}

/** Merges the queues that have the same target and wait reason. The largest result comes first. */
export function mergeQueues(queues: readonly QueueResponse[]): readonly MergedQueue[] {
  const merged = new Map<string, MergedQueue>();
  for (const queue of queues) {
    const key = JSON.stringify([
      queue.target,
      queue.blocked_by,
      getBlockingLimit(queue),
      queue.hold,
      queue.hold && queue.job,
    ]);
    const previous = merged.get(key) ?? { ...queue, key, depth: 0, namespaces: [] };
    const isOlder = Date.parse(queue.oldest_scheduled_at) < Date.parse(previous.oldest_scheduled_at);
    merged.set(key, {
      ...previous,
      depth: previous.depth + queue.depth,
      oldest_scheduled_at: (isOlder ? queue : previous).oldest_scheduled_at,
      namespaces: [...new Set([...previous.namespaces, ...(queue.namespace === null ? [] : [queue.namespace])])],
    });
  }
  return [...merged.values()].toSorted((a, b) => b.depth - a.depth);
}
