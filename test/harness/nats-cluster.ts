import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { readJson } from './client.ts';
import { LONG_ELECTION_TIMEOUT } from './election-timeout.ts';
import { serveInProcess, type TestNode } from './in-process-node.ts';
import { type NodeProcess, READY_MS_MAX, startNodeProcess } from './node-process.ts';
import { until } from './wait.ts';

/**
 * A cluster on a dedicated nats-server. Its nodes are separate processes, or run in the test process
 * (`openInProcessCluster`).
 */
export interface NatsCluster<Node extends TestNode = NodeProcess, Options = readonly string[]> {
  readonly nats: NatsServer;
  /** The running nodes by their id. */
  readonly nodes: ReadonlyMap<string, Node>;
  node(nodeId: string): Node;
  /** Starts a node on its existing directory, or on a new one if it has none. Resolves when the node is ready. */
  start(nodeId: string, options?: Options): Promise<Node>;
  /** Like `start`, but resolves as soon as the node listens. */
  startUntilListening(nodeId: string, options: Options): Promise<Node>;
  kill(nodeId: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  directoryOf(nodeId: string): string;
  /** Empties the directory of a stopped node. */
  wipe(nodeId: string): void;
  /** Resolves when all running nodes agree on a leader. */
  leader(): Promise<string>;
  close(): Promise<void>;
}

export interface ClusterStatusResponse {
  readonly cluster_id: string;
  readonly leader_id: string | null;
  readonly role: string;
  readonly term: number;
  readonly commit_index: number;
  readonly applied_index: number;
  readonly members: readonly {
    readonly node_id: string;
    readonly kind: string;
    readonly role: string | null;
    readonly http_url: string | null;
    readonly match_index: number | null;
    readonly lag_ms: number | null;
    readonly alive: boolean;
  }[];
}

export const fetchClusterStatus = async ({ url }: TestNode): Promise<ClusterStatusResponse> =>
  (await readJson<ClusterStatusResponse>(`${url}/v1/cluster`)).value;

/**
 * Opens a cluster whose nodes are separate processes. The `initialNodes` start first, with `initialFlags` in addition.
 */
export const openNatsCluster = (
  initialNodes: readonly string[],
  environment: NodeJS.ProcessEnv = {},
  initialFlags: readonly string[] = [],
  program?: string,
): Promise<NatsCluster> =>
  openCluster(initialNodes, ['--peers', initialNodes.join(','), ...initialFlags], (location, flags = [], until) => {
    const server = flags.includes('--nats-url') ? [] : ['--nats-url', location.natsUrl];
    return startNodeProcess(location.directory, {
      flags: ['--node-id', location.nodeId, '--cluster', 'demo', ...server, ...flags],
      environment: { XCRON_ELECTION_TIMEOUT: LONG_ELECTION_TIMEOUT, ...environment },
      program,
      until,
    });
  });

type Settings = Parameters<typeof serveInProcess>[1];

/**
 * Opens a cluster whose nodes run in the test process. Prefer this when no node has to be killed abruptly (see
 * `serveInProcess`). A node whose `nats_url` is null runs as a single node.
 */
export const openInProcessCluster = (
  initialNodes: readonly string[],
  initialSettings: Settings = {},
): Promise<NatsCluster<TestNode, Settings>> =>
  openCluster<TestNode, Settings>(
    initialNodes,
    { peers: initialNodes, ...initialSettings },
    async (location, settings = {}, until) => {
      const node = await serveInProcess(location.directory, {
        node_id: location.nodeId,
        cluster: 'demo',
        nats_url: location.natsUrl,
        ...settings,
      });
      if (until !== 'listening') await waitUntilReady(node);
      return node;
    },
  );

async function waitUntilReady(node: TestNode): Promise<void> {
  try {
    await until(
      async () => (await readJson(`${node.url}/readyz`)).status === 200,
      () => node.output(),
      READY_MS_MAX,
    );
  } catch (error) {
    await node.kill('SIGTERM');
    throw error;
  }
}

interface NodeLocation {
  readonly nodeId: string;
  readonly directory: string;
  readonly natsUrl: string;
}

async function openCluster<Node extends TestNode, Options>(
  initialNodes: readonly string[],
  initialOptions: Options,
  run: (location: NodeLocation, options?: Options, until?: 'listening') => Promise<Node>,
): Promise<NatsCluster<Node, Options>> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-cluster-'));
  const nats = await startNatsServer();
  const nodes = new Map<string, Node>();

  async function start(nodeId: string, options?: Options, until?: 'listening'): Promise<Node> {
    const node = await run({ nodeId, directory: join(directory, nodeId), natsUrl: nats.url }, options, until);
    nodes.set(nodeId, node);
    return node;
  }
  async function close(): Promise<void> {
    await Promise.all([...nodes.values()].map((node) => node.kill('SIGKILL')));
    await nats.kill('SIGKILL');
    removeOwn(directory);
  }
  try {
    await Promise.all(initialNodes.map((nodeId) => start(nodeId, initialOptions)));
  } catch (error) {
    await close();
    throw error;
  }
  return {
    nats,
    nodes,
    node(nodeId) {
      const node = nodes.get(nodeId);
      if (node === undefined) throw new Error(`${nodeId} does not run`);
      return node;
    },
    start: (nodeId, options) => start(nodeId, options),
    startUntilListening: (nodeId, options) => start(nodeId, options, 'listening'),
    async kill(nodeId, signal) {
      await nodes.get(nodeId)?.kill(signal);
      nodes.delete(nodeId);
    },
    directoryOf: (nodeId) => join(directory, nodeId),
    wipe: (nodeId) => removeOwn(join(directory, nodeId)),
    async leader() {
      let leaders: readonly (string | null)[] = [];
      await until(
        async () => {
          leaders = (await Promise.all([...nodes.values()].map(fetchClusterStatus))).map(({ leader_id }) => leader_id);
          return leaders[0] !== null && nodes.has(leaders[0] ?? '') && leaders.every((one) => one === leaders[0]);
        },
        () => `the nodes say that ${leaders.join(', ')} lead`,
      );
      return leaders[0] ?? '';
    },
    close,
  };
}
