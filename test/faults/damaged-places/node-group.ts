import { mkdirSync } from 'node:fs';
import { isReady, openCluster } from '../../harness/chaos-cluster.ts';
import type { RestartableNode } from '../../harness/restartable-node.ts';
import { until } from '../../harness/wait.ts';
import { createSingleNode } from '../scenarios/single-node.ts';

/**
 * A single node or a three-node cluster, started on existing data directories. A node that refuses to start has exited.
 */
export interface NodeGroup {
  readonly nodes: readonly RestartableNode[];
  /** Resolves when every node is ready or has exited. */
  waitUntilReady(): Promise<void>;
  close(): Promise<void>;
}

export const GROUP_SIZES = ['alone', 'three'] as const;
export type GroupSize = (typeof GROUP_SIZES)[number];

const READY_TIMEOUT_MS = 180_000;

/** Starts the nodes, each on the subfolder of `directory` that has its name. Their clocks are ahead by `aheadMs`. */
export async function openNodeGroup(
  size: GroupSize,
  directory: string,
  aheadMs: number,
  onLogLine: (nodeId: string, line: string) => void = () => undefined,
): Promise<NodeGroup> {
  mkdirSync(directory, { recursive: true });
  if (size === 'three') {
    const cluster = await openCluster({
      directory,
      shiftableClocks: true,
      aheadMs,
      onLogLine,
    });
    return {
      nodes: cluster.voters.map(({ node }) => node),
      waitUntilReady: cluster.waitUntilReady,
      close: cluster.close,
    };
  }
  const { node, shiftClock } = await createSingleNode({ directory }, 'n1', { onLogLine }, 'movable');
  const waitUntilReady = (): Promise<void> =>
    until(
      async () => !node.isRunning || (await isReady({ node })),
      () => 'the node is not ready',
      READY_TIMEOUT_MS,
    );
  const close = async (): Promise<void> => {
    await node.stop('SIGKILL');
  };
  shiftClock(aheadMs);
  node.start();
  try {
    await waitUntilReady();
  } catch (error) {
    await close();
    throw error;
  }
  return { nodes: [node], waitUntilReady, close };
}
