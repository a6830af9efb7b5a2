import { connect, createInbox, type NatsConnection } from 'nats';
import type { NatsServer } from '../../../ops/tools/nats-server.ts';
import { type NatsService, type NatsServiceOptions, startAdminService } from '../../../src/api/admin/nats-service.ts';
import { ERROR_CATALOGUE } from '../../../src/api/http/responses/error-catalogue.ts';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { until } from '../../harness/wait.ts';
import { createFakeNode, type FakeNode } from '../http/fake-node.ts';

/**
 * Test harness: in-memory nodes that expose their admin operations on a real nats-server, and a client that acts as an
 * operator.
 */

/** A fake node with its NATS admin service. */
export interface AdminServiceFixture {
  readonly node: FakeNode;
  readonly service: NatsService;
  level(): string;
}

export interface NatsAdminResponse {
  readonly v: number;
  readonly ok: boolean;
  readonly node_id: string;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly code: string; readonly detail: string };
  /** The error header of the NATS service protocol. */
  readonly header: string;
}

export async function startAdminServiceFixture(
  server: NatsServer,
  nodeId: string,
  cluster: string,
  overrides: Partial<NatsServiceOptions> = {},
): Promise<AdminServiceFixture> {
  const node = createFakeNode();
  const events: string[] = [];
  let level = 'info';
  const service = startAdminService({
    access: { servers: [server.url], credential: { kind: 'none' }, tls: null },
    cluster,
    nodeId,
    version: '0.1.0',
    node,
    host: {
      logLevel: () => level,
      setLogLevel: (next) => {
        level = next;
      },
    },
    rules: { validateUrl: () => null },
    clock: systemClock,
    allowsWrites: true,
    statusOf: (code) => ERROR_CATALOGUE[code].status,
    events: {
      available: () => events.push('offered'),
      unavailable: (why) => events.push(`withdrawn: ${why}`),
      operationFinished: (operation) => events.push(`operated: ${operation}`),
    },
    ...overrides,
  });
  await until(
    () => events.includes('offered'),
    () => events.join('; '),
  );
  return { node, service, level: () => level };
}

export async function withAdminNodes(
  server: NatsServer,
  cluster: string,
  work: (nodes: readonly AdminServiceFixture[], operator: OperatorClient) => Promise<void>,
): Promise<void> {
  const nodes = await Promise.all(
    ['n1', 'n2', 'n3'].map((nodeId) => startAdminServiceFixture(server, nodeId, cluster)),
  );
  const operator = await connectOperator(server);
  try {
    await work(nodes, operator);
  } finally {
    await operator.connection.close();
    await Promise.all(nodes.map(({ service }) => service.close()));
  }
}

export interface OperatorClient {
  readonly connection: NatsConnection;
  request(subject: string, body?: unknown): Promise<NatsAdminResponse>;
  /** Publishes a request, and collects responses until there are `expectedCount` of them. */
  requestAll(subject: string, expectedCount: number, body?: unknown): Promise<readonly Record<string, unknown>[]>;
}

const serializeBody = (body: unknown): string => (typeof body === 'string' ? body : JSON.stringify(body));
/** Longer than a node may take to report an unknown outcome. */
const REQUEST_TIMEOUT_MS = 15_000;

export async function connectOperator(server: NatsServer): Promise<OperatorClient> {
  const connection = await connect({ servers: server.url });
  return {
    connection,
    async request(subject, body = '') {
      const message = await connection.request(subject, serializeBody(body), { timeout: REQUEST_TIMEOUT_MS });
      return { ...message.json<NatsAdminResponse>(), header: message.headers?.get('Nats-Service-Error-Code') ?? '' };
    },
    async requestAll(subject, expectedCount, body = '') {
      const inbox = createInbox();
      const responses: Record<string, unknown>[] = [];
      const subscription = connection.subscribe(inbox, {
        callback: (_error, message) => void responses.push(message.json()),
      });
      connection.publish(subject, serializeBody(body), { reply: inbox });
      await until(
        () => responses.length >= expectedCount,
        () => `${responses.length} of ${expectedCount} responded to ${subject}`,
      );
      subscription.unsubscribe();
      return responses;
    },
  };
}
