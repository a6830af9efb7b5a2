import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ensureSystemTools, localMachine, NATS_SERVER } from '../../../ops/tools/system-tools.ts';
import { fetchNodeStatus, isReady, openCluster } from '../../harness/chaos-cluster.ts';
import { reservePort } from '../../harness/ports.ts';
import { createRestartableNode } from '../../harness/restartable-node.ts';
import { until } from '../../harness/wait.ts';
import { createTempDir, spawnServer } from '../own-servers.ts';
import type { Report } from './targets-process.ts';

/** Starts the processes of one measurement. They stop when `cleanup` is disposed. */

export interface Targets {
  readonly origins: readonly string[];
  report(): Promise<Report>;
}

export interface Deployment {
  /** The URL of the first leader. */
  readonly url: string;
  /** The URLs of all nodes. */
  readonly urls: readonly string[];
  /** Kills the leader, restarts it if it is the only node, and resolves when a leader is ready again. */
  killLeader(): Promise<void>;
}

const READY_TIMEOUT_MS = 120_000;
const REPORT_TIMEOUT_MS = 30_000;

export async function startTargets(cleanup: AsyncDisposableStack, count: number): Promise<Targets> {
  const file = fileURLToPath(new URL('targets-process.ts', import.meta.url));
  const child = spawnServer(cleanup, process.execPath, [file, String(count)], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const receive = async <Message>(): Promise<Message> =>
    (await once(child, 'message', { signal: AbortSignal.timeout(REPORT_TIMEOUT_MS) }))[0];
  return {
    origins: await receive<readonly string[]>(),
    report() {
      child.send('report');
      return receive<Report>();
    },
  };
}

export async function startSingleNode(cleanup: AsyncDisposableStack, program: string): Promise<Deployment> {
  const folder = createTempDir(cleanup, 'backlog');
  const port = await reservePort();
  const node = createRestartableNode({
    nodeId: 'n1',
    port,
    dataDirectory: join(folder, 'n1'),
    logFile: join(folder, 'n1.log'),
    flags: [],
    environment: {},
  });
  node.program = program;
  cleanup.defer(async () => void (await node.stop('SIGKILL')));
  const start = (): Promise<void> => {
    node.start();
    const isUp = (): Promise<boolean> => {
      const exit = node.takeUnexpectedExit();
      if (exit !== null) throw new Error(`the node exited with ${exit.status}:\n${exit.logTail}`);
      return isReady({ node });
    };
    return until(isUp, () => 'the node is not ready', READY_TIMEOUT_MS);
  };
  await start();
  return { url: node.url, urls: [node.url], killLeader: () => node.stop('SIGKILL').then(start) };
}

export async function startThreeNodes(cleanup: AsyncDisposableStack, program: string): Promise<Deployment> {
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  const cluster = await openCluster({
    directory: createTempDir(cleanup, 'backlog'),
    program,
  });
  cleanup.defer(() => cluster.close());
  const findLeader = async () => {
    const statuses = await Promise.all(cluster.voters.map(fetchNodeStatus));
    return cluster.voters[statuses.findIndex((status) => status?.role === 'leader' && status.ready)]?.node;
  };
  const waitForLeader = async () => {
    let leader = await findLeader();
    const isElected = async (): Promise<boolean> => {
      leader ??= await findLeader();
      return leader !== undefined;
    };
    await until(isElected, () => 'no leader is ready', READY_TIMEOUT_MS);
    return leader as NonNullable<typeof leader>;
  };
  return {
    url: (await waitForLeader()).url,
    urls: cluster.voters.map(({ node }) => node.url),
    async killLeader() {
      await (await waitForLeader()).stop('SIGKILL');
      await waitForLeader();
    },
  };
}
