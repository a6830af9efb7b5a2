import { call } from '../harness/call.ts';
import type { ChaosCluster } from '../harness/chaos-cluster.ts';

const REQUEST_TIMEOUT_MS = 3_000;

/** Fetches a sub-list of a task, such as its events, from the first node that responds. */
export async function fetchTaskList(
  cluster: ChaosCluster,
  path: string,
): Promise<readonly Readonly<Record<string, unknown>>[]> {
  for (const { node } of cluster.machines) {
    if (!node.isRunning) continue;
    const response = await call({ method: 'GET', url: `${node.url}/v1/tasks/${path}`, timeoutMs: REQUEST_TIMEOUT_MS });
    if (response.kind !== 'answered') continue;
    // An error must not be treated as an empty list, because skipped due times would then count as lost.
    if (response.status !== 200)
      throw new Error(`${path} returned ${response.status}: ${String(response.value.detail)}`);
    return response.value.items as readonly Readonly<Record<string, unknown>>[];
  }
  return [];
}
