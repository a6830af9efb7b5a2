import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Broker, openBrokers } from './broker.ts';
import { call } from './call.ts';
import { faketimeEnvironment } from './clock-shift.ts';
import { reservePorts } from './ports.ts';
import { createRestartableNode, type RestartableNode } from './restartable-node.ts';
import { openTcpProxy, type TcpProxy } from './tcp-proxy.ts';
import { until } from './wait.ts';

/** A cluster of real node processes, started as users start them. Each node reaches its broker over its own link. */
export interface ChaosCluster {
  readonly voters: readonly Machine[];
  readonly senderNodes: readonly Machine[];
  /** The nodes that have not been started yet. Each joins the cluster when it starts. */
  readonly joiners: readonly Machine[];
  readonly machines: readonly Machine[];
  readonly brokers: readonly Broker[];
  /** Returns the leader according to the running nodes, or null if no node responds or none leads. */
  leader(): Promise<Machine | null>;
  machine(nodeId: string): Machine;
  isReady(machine: Machine): Promise<boolean>;
  /** Resolves when all running nodes report that they are ready. */
  waitUntilReady(withinMs?: number): Promise<void>;
  /** The number of comparisons at checkpoints that found equal states. */
  countStateMatches(): number;
  /** Stops all processes. Rejects if a leader has ever found different states. */
  close(): Promise<void>;
}

/** A node process, its link to the broker, and its clock. */
export interface Machine {
  readonly node: RestartableNode;
  /** The proxy on the broker link, or null if the link cannot be partitioned. */
  readonly proxy: TcpProxy | null;
  readonly broker: Broker;
  /** Offsets the running node's clock by `byMs` from the true time. */
  shiftClock(byMs: number): void;
}

export interface ClusterOptions {
  readonly directory: string;
  /** The default is three voters and no other members. */
  readonly voters?: number;
  readonly senderNodes?: number;
  readonly joiners?: number;
  /** One broker for all nodes, which is the default, or one per node. */
  readonly brokers?: 'one' | 'routed';
  /** Makes the clocks shiftable, which slows the nodes slightly. */
  readonly shiftableClocks?: boolean;
  /** The initial offset of the shiftable clocks. */
  readonly aheadMs?: number;
  /**
   * Routes the broker links through proxies so that they can be partitioned. Scenarios that measure latency disable
   * this, because all messages between nodes would pass through this process.
   */
  readonly partitionableLinks?: boolean;
  /** Makes the members compare their states every few seconds. */
  readonly frequentCheckpoints?: boolean;
  readonly flags?: readonly string[];
  /** The CLI path of another xcron version to start the nodes with. */
  readonly program?: string;
  readonly onLogLine?: (nodeId: string, line: string) => void;
}

/** Far longer than normally needed, because the machine may be heavily loaded. */
const READY_TIMEOUT_MS = 180_000;
const REQUEST_TIMEOUT_MS = 1_000;
const FREQUENT_CHECKPOINTS = { NODE_OPTIONS: `--import=${new URL('./frequent-checkpoints.ts', import.meta.url)}` };

export interface NodeStatusResponse {
  readonly node_id: string;
  readonly ready: boolean;
  readonly role: string;
  readonly term: number;
  readonly leader_id: string | null;
  readonly applied_index: number;
  readonly members: readonly {
    readonly node_id: string;
    readonly instance: string;
    readonly kind: string;
    readonly alive: boolean;
    readonly match_index: number | null;
  }[];
}

export async function fetchNodeStatus({ node }: Machine): Promise<NodeStatusResponse | null> {
  if (!node.isRunning) return null;
  const response = await call({ method: 'GET', url: `${node.url}/v1/cluster`, timeoutMs: REQUEST_TIMEOUT_MS });
  return response.kind === 'answered' && response.status === 200
    ? (response.value as unknown as NodeStatusResponse)
    : null;
}

export async function isReady({ node }: Pick<Machine, 'node'>): Promise<boolean> {
  if (!node.isRunning) return false;
  const response = await call({ method: 'GET', url: `${node.url}/readyz`, timeoutMs: REQUEST_TIMEOUT_MS });
  return response.kind === 'answered' && response.status === 200;
}

export async function openCluster(options: ClusterOptions): Promise<ChaosCluster> {
  const { directory, shiftableClocks } = options;
  const voterIds = Array.from({ length: options.voters ?? 3 }, (_, at) => `n${at + 1}`);
  const senderNodeIds = Array.from({ length: options.senderNodes ?? 0 }, (_, at) => `w${at + 1}`);
  const joinerIds = Array.from({ length: options.joiners ?? 0 }, (_, at) => `n${voterIds.length + at + 1}`);
  const nodeIds = [...voterIds, ...senderNodeIds, ...joinerIds];
  const brokerCount = options.brokers === 'routed' ? nodeIds.length : 1;
  const ports = await reservePorts(nodeIds.length + 2 * brokerCount);
  const httpPorts = ports.slice(0, nodeIds.length);
  const clientPorts = ports.slice(nodeIds.length, nodeIds.length + brokerCount);
  const brokers = await openBrokers(clientPorts, ports.slice(nodeIds.length + brokerCount));
  const machines: Machine[] = [];
  const stateMismatches: string[] = [];
  let stateMatches = 0;
  const onLogLine = (nodeId: string, line: string): void => {
    if (line.includes('the state hashes differ')) stateMismatches.push(line);
    if (line.includes('the state hashes match')) stateMatches += 1;
    options.onLogLine?.(nodeId, line);
  };

  for (const [at, nodeId] of nodeIds.entries()) {
    const broker = brokers[at % brokers.length] as Broker;
    const proxy = options.partitionableLinks ? await openTcpProxy(broker.port) : null;
    const natsUrl = `nats://127.0.0.1:${(proxy ?? broker).port}`;
    const clockFile = join(directory, `${nodeId}.clock`);
    writeFileSync(clockFile, `+${(options.aheadMs ?? 0) / 1_000}\n`);
    const role = senderNodeIds.includes(nodeId)
      ? ['--role', 'worker']
      : joinerIds.includes(nodeId)
        ? ['--join']
        : ['--peers', voterIds.join(',')];
    const node = createRestartableNode({
      nodeId,
      port: httpPorts[at] ?? 0,
      dataDirectory: join(directory, nodeId),
      logFile: join(directory, `${nodeId}.log`),
      flags: ['--cluster', 'faults', '--nats-url', natsUrl, ...role, ...(options.flags ?? [])],
      environment: {
        ...(shiftableClocks && faketimeEnvironment(clockFile)),
        ...(options.frequentCheckpoints && FREQUENT_CHECKPOINTS),
      },
      onLogLine,
    });
    if (options.program !== undefined) node.program = options.program;
    machines.push({
      node,
      proxy,
      broker,
      shiftClock: (byMs) => writeFileSync(clockFile, `${byMs < 0 ? '' : '+'}${byMs / 1_000}\n`),
    });
  }

  const running = (): readonly Machine[] => machines.filter(({ node }) => node.isRunning);
  const machine = (nodeId: string): Machine => {
    const found = machines.find(({ node }) => node.nodeId === nodeId);
    if (found === undefined) throw new Error(`no node is called ${nodeId}`);
    return found;
  };
  const cluster: ChaosCluster = {
    machines,
    voters: machines.filter(({ node }) => voterIds.includes(node.nodeId)),
    senderNodes: machines.filter(({ node }) => senderNodeIds.includes(node.nodeId)),
    joiners: machines.filter(({ node }) => joinerIds.includes(node.nodeId)),
    brokers,
    machine,
    isReady,
    async leader() {
      const statuses = (await Promise.all(running().map(fetchNodeStatus))).filter((status) => status !== null);
      // A partitioned node may still consider itself the leader, so the status with the highest term wins.
      const [newest] = statuses.filter(({ leader_id }) => leader_id !== null).sort((a, b) => b.term - a.term);
      if (newest?.leader_id === undefined || newest.leader_id === null) return null;
      const leader = machine(newest.leader_id);
      return leader.node.isRunning ? leader : null;
    },
    waitUntilReady: (withinMs = READY_TIMEOUT_MS) =>
      until(
        async () => (await Promise.all(running().map(isReady))).every(Boolean),
        async () => {
          const states = running().map(async (one) => {
            const status = await fetchNodeStatus(one);
            return `${one.node.nodeId} ${status === null ? 'is unreachable' : `${status.role} of term ${status.term}${status.ready ? '' : ', not ready'}`}`;
          });
          return `not all nodes are ready: ${(await Promise.all(states)).join('; ')}`;
        },
        withinMs,
      ),
    countStateMatches: () => stateMatches,
    async close() {
      await Promise.all(machines.map(({ node }) => node.stop('SIGKILL')));
      await Promise.all(machines.map(({ proxy }) => proxy?.close()));
      await Promise.all(brokers.map((broker) => broker.kill()));
      assert.ok(stateMismatches.length === 0, `I4: members had different states: ${stateMismatches[0]}`);
    },
  };
  try {
    for (const { node } of cluster.voters) node.start();
    await cluster.waitUntilReady();
    for (const { node } of cluster.senderNodes) node.start();
    await cluster.waitUntilReady();
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}
