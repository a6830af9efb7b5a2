import type { ApiClient } from '../api/client.ts';
import type { TaskWithHealth } from '../api/responses.ts';
import { taskPathByKey } from '../api/task-path.ts';
import { useFetch } from '../api/use-fetch.ts';

/** Finds an upstream task, which a dependent task names only by its key. */

export const LINK_POLL_INTERVAL_MS = 5_000;

/** Returns null until the node has responded, and without a key. A task that the token cannot read is `missing` too. */
export function useUpstreamTask(
  client: ApiClient,
  namespace: string | null | undefined,
  key: string | undefined,
  pollIntervalMs: number = LINK_POLL_INTERVAL_MS,
): TaskWithHealth | 'missing' | null {
  const path = key === undefined ? null : taskPathByKey(namespace, key);
  const { value, problem, current } = useFetch<TaskWithHealth>(client, path, {}, pollIntervalMs);
  if (problem?.code === 'task_not_found') return 'missing';
  return current ? value : null;
}
