import { createHash } from 'node:crypto';
import type { JoinIntent } from '../raft/forming.ts';
import type { ClusterId, NodeId } from '../raft/types.ts';
import { maxPayloadWarning } from '../transport/counts.ts';
import type { NatsAccess } from '../transport/nats-access.ts';
import type { NatsEvents } from '../transport/nats-transport.ts';
import type { Transport } from '../transport/transport.ts';
import type { SchedulerNode } from './api.ts';
import { schedulePlanner } from './due/schedule-planner.ts';
import { Tracing } from './log/tracing.ts';
import { statusBefore } from './members/cluster-status.ts';
import { FindingNode, findCluster } from './members/finding-cluster.ts';
import type { NodeEvents } from './node-parts.ts';
import { appendFirst, type Opened } from './open-stores.ts';
import { metricsBefore } from './watching/node-metrics.ts';
import { Statistics } from './watching/statistics.ts';

const CLUSTER_ID_CHARS = 24;

export interface Peering {
  /** The name under which the nodes of the cluster talk to each other. */
  readonly cluster: string;
  readonly access: NatsAccess;
  readonly secret: string | null;
  /** The nodes that found the cluster together. Only a node with an empty data directory reads this. */
  readonly peers: readonly NodeId[];
  readonly wants: JoinIntent;
  readonly events: NatsEvents;
}

interface WithoutCluster {
  readonly opened: Opened;
  readonly peering: Peering;
  readonly events: NodeEvents;
  /** `clusterId` returns null until the cluster is found. */
  readonly connect: (clusterId: () => ClusterId | null) => Transport;
  /** Starts the node when it knows its cluster. */
  readonly begin: (transport: Transport) => SchedulerNode;
}

/** Starts a node on an empty data directory that is to be part of a cluster. It looks for its cluster first. */
export function findClusterFirst({ opened, peering, events, connect, begin }: WithoutCluster): SchedulerNode {
  const { directory, log, projection, clock } = opened;
  let isFound = false;
  let awaited: readonly NodeId[] = [];
  let node: SchedulerNode | null = null;
  const transport = connect(() => (isFound ? directory.identity.clusterId : null));
  const finding = findCluster({
    self: directory.identity,
    peers: peering.peers,
    wants: peering.wants,
    transport,
    clock,
    digest: (text) => createHash('sha256').update(text).digest('hex').slice(0, CLUSTER_ID_CHARS),
    waiting: (nodeIds) => {
      awaited = nodeIds;
      if (node !== null) events.lifeChanged(node.health());
    },
  });
  node = new FindingNode({
    becomes: finding.found.then((found) => {
      if (found === null) return null;
      directory.joinCluster(found.clusterId);
      isFound = true;
      if (found.configuration !== null) appendFirst(log, found.configuration);
      return begin(transport);
    }),
    stopFinding: finding.stop,
    waitsFor: () => waitsInWords(peering, awaited, transport),
    metrics: () => metricsBefore(transport.counts()),
    status: () => statusBefore(directory.identity),
    statistics: (window) => new Statistics(projection.entities).read(window, clock.nowMs()),
    tracing: new Tracing(directory.identity.nodeId, clock),
    planner: schedulePlanner,
    failed: (error) => events.failed('storage', error),
    async close() {
      await transport.close();
      await projection.close({ flush: false });
      log.close();
      directory.close();
    },
  });
  events.lifeChanged(node.health());
  return node;
}

function waitsInWords({ cluster, wants }: Peering, awaited: readonly NodeId[], transport: Transport): string {
  const trouble = transport.connectionProblem();
  const narrow = maxPayloadWarning(transport.counts());
  if (wants === 'found' && narrow !== null) return `cluster ${cluster} is not founded: ${narrow}`;
  const what =
    wants === 'found'
      ? `waiting for ${awaited.join(', ')}, to found cluster ${cluster} together`
      : `looking for a member of cluster ${cluster}, to be taken in as a ${wants}`;
  return trouble === null ? what : `${what}; ${trouble}`;
}
