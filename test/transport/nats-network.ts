import { type NatsServer, startNatsServer } from '../../ops/tools/nats-server.ts';
import { systemClock } from '../../src/lib/base/clock.ts';
import type { ClusterId, Incarnation, InstanceId, NodeId } from '../../src/raft/types.ts';
import { createNatsTransport, type NatsTransportOptions } from '../../src/transport/nats-transport.ts';
import type { Transport } from '../../src/transport/transport.ts';
import { until } from '../harness/wait.ts';

/** A set of transports on a dedicated nats-server, with a record of the events that they reported. */
export interface NatsNetwork {
  readonly server: NatsServer;
  readonly clusterId: ClusterId;
  readonly events: string[];
  open(nodeId: string, overrides?: Partial<NatsTransportOptions>): Transport;
  /** Opens a transport and resolves once it is connected. */
  join(nodeId: string, overrides?: Partial<NatsTransportOptions>): Promise<Transport>;
  close(): Promise<void>;
}

const CLUSTER = 'demo';

export async function openNatsNetwork(given?: NatsServer): Promise<NatsNetwork> {
  const server = given ?? (await startNatsServer());
  const joined: Transport[] = [];
  const clusterId = 'c-1' as ClusterId;
  const events: string[] = [];
  const open = (nodeId: string, overrides: Partial<NatsTransportOptions> = {}): Transport => {
    const transport = createNatsTransport({
      access: { servers: [server.url], credential: { kind: 'none' }, tls: null },
      names: { cluster: CLUSTER, group: 0, nodeId: nodeId as NodeId },
      instance: `i-${nodeId}` as InstanceId,
      incarnation: 1 as Incarnation,
      clusterId: () => clusterId,
      secret: null,
      clock: systemClock,
      versions: { level: 1, admit: () => true },
      events: {
        connected: () => events.push(`${nodeId} connected`),
        disconnected: (reason) => events.push(`${nodeId} disconnected: ${reason}`),
        refused: (what) => events.push(`${nodeId} refused: ${what}`),
        permitted: (what) => events.push(`${nodeId} permitted: ${what}`),
        failed: (error) => events.push(`${nodeId} failed: ${error.message}`),
        duplicateProcess: () => events.push(`${nodeId} met another process`),
        dropped: (from, cause) => events.push(`${nodeId} dropped from ${from}: ${cause}`),
      },
      ...overrides,
    });
    joined.push(transport);
    return transport;
  };
  return {
    server,
    clusterId,
    events,
    open,
    async join(nodeId, overrides) {
      const transport = open(nodeId, overrides);
      await waitUntilConnected(transport);
      return transport;
    },
    async close() {
      await Promise.all(joined.map((transport) => transport.close()));
      if (given === undefined) await server.kill('SIGTERM');
    },
  };
}

export const waitUntilConnected = (transport: Transport): Promise<void> =>
  until(
    () => transport.connectionProblem() === null,
    () => transport.connectionProblem() ?? '',
  );
