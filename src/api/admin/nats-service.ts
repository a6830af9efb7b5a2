import { headers, type Msg, type NatsConnection } from 'nats';
import type { Clock, Timer } from '../../lib/base/clock.ts';
import { ok, type Result } from '../../lib/base/result.ts';
import type { SchedulerNode } from '../../node/api.ts';
import { type NatsConnectionConfig, ReconnectingConnection } from '../../node/cluster/nats-connection.ts';
import {
  MEMBERSHIP_POLL_INTERVAL_MS,
  NATS_CHANGE_AGE_MS_MAX,
  NATS_OPERATIONS_IN_FLIGHT_MAX,
  NON_MEMBER_POLL_INTERVAL_MS,
  OVERLOADED_RETRY_MS,
} from './limits.ts';
import { createServiceSubscriptions, type MicroEndpoint, maxMessageBodyBytes } from './micro-service.ts';
import { parseAdminRequest, serializeAdminResponse } from './nats-protocol.ts';
import { resolveOperation } from './nats-routing.ts';
import {
  type AdminContext,
  type AdminErrorCode,
  type AdminOperation,
  type AdminOutcome,
  adminFailure,
  type HostProcessControls,
} from './operation.ts';
import { ADMIN_OPERATIONS } from './operations.ts';
import { RequestAgeBound } from './request-age.ts';
import { anyNodeSubject, broadcastSubject, singleNodeSubject } from './subjects.ts';

/**
 * Exposes the admin operations as a NATS micro service. Every node is an instance of the service, so `nats micro ls`
 * shows the cluster. The service has its own connection, so that admin requests and Raft traffic do not delay each
 * other, and it reconnects indefinitely. In single-node mode, the operations also work without NATS.
 */

/** What each NATS client of a node's API needs. */
export interface NatsClientOptions {
  readonly access: NatsConnectionConfig;
  readonly cluster: string;
  readonly nodeId: string;
  readonly node: SchedulerNode;
  readonly clock: Clock;
}

export interface NatsServiceOptions extends NatsClientOptions {
  readonly version: string;
  readonly host: HostProcessControls;
  readonly rules: AdminContext['rules'];
  /** False if any client of the NATS servers could send requests. Only the read operations are then exposed. */
  readonly allowsWrites: boolean;
  /** Maps an error code to its HTTP status, which is sent in a header of the error response. */
  readonly statusOf: (code: AdminErrorCode) => number;
  readonly events: NatsServiceEvents;
}

export interface NatsServiceEvents {
  available(): void;
  /** The operations are unavailable at the moment. The service keeps retrying. */
  unavailable(why: string): void;
  /** An operation has finished. Only called for write operations. */
  operationFinished(operation: string, outcome: AdminOutcome): void;
}

export interface NatsService {
  close(): Promise<void>;
}

const SERVICE_NAME = 'xcron';
const overloaded = (detail: string) => adminFailure('overloaded', detail, { retryAfterMs: OVERLOADED_RETRY_MS });
const STALE_CHANGE = overloaded(
  `the request may have waited over ${NATS_CHANGE_AGE_MS_MAX / 1_000} seconds for this node, so nothing was done`,
);

export function startAdminService(options: NatsServiceOptions): NatsService {
  const { access, cluster, nodeId, version, node, host, rules, clock, allowsWrites, statusOf, events } = options;
  const operations = ADMIN_OPERATIONS.filter((operation) => operation.access === 'read' || allowsWrites);
  let serviceConnection: ReconnectingConnection | null = null;
  let connection: NatsConnection | null = null;
  let pollTimer: Timer;
  const requestAge = new RequestAgeBound(clock);
  const inFlight = new Set<Promise<AdminOutcome>>();

  async function execute(operation: AdminOperation, data: Uint8Array): Promise<AdminOutcome> {
    const request = parseAdminRequest(operation, data);
    if (!request.ok) return { ok: false, error: request.error };
    const { input, requestId } = request.value;
    const isStale = operation.access === 'admin' && (await requestAge.measureMs()) > NATS_CHANGE_AGE_MS_MAX;
    const context = { node, requestContext: { by: 'nats' }, requestId, host, rules };
    const outcome = isStale ? STALE_CHANGE : await operation.run(input, context);
    if (operation.access === 'admin') events.operationFinished(operation.name, outcome);
    return outcome;
  }

  async function executeWithLimit(operation: AdminOperation, data: Uint8Array): Promise<AdminOutcome> {
    if (inFlight.size >= NATS_OPERATIONS_IN_FLIGHT_MAX)
      return overloaded(`${inFlight.size} operations are in progress on this node`);
    const running = execute(operation, data).catch((error: unknown) =>
      adminFailure(
        'outcome_unknown',
        `the operation failed with an error: ${error instanceof Error ? error.message : 'unknown'}`,
      ),
    );
    inFlight.add(running);
    return running.finally(() => inFlight.delete(running));
  }

  /** Executes a request and sends the response. Returns the error code that was sent, or null. */
  async function respond(operation: Result<AdminOperation, string>, message: Msg): Promise<string | null> {
    let outcome = operation.ok
      ? await executeWithLimit(operation.value, message.data)
      : adminFailure('validation_failed', operation.error);
    // The request has no reply subject, or the connection was lost in the meantime.
    if (!message.reply || connection === null || connection.isClosed()) return null;
    let body = new TextEncoder().encode(serializeAdminResponse(nodeId, outcome));
    const bytesMax = maxMessageBodyBytes(connection);
    if (body.length > bytesMax) {
      const detail = `the response has ${body.length} bytes, but these NATS servers allow only ${bytesMax} in a message: request less data, or use HTTP`;
      outcome = adminFailure('validation_failed', detail);
      body = new TextEncoder().encode(serializeAdminResponse(nodeId, outcome));
    }
    if (outcome.ok) message.respond(body);
    else {
      const responseHeaders = headers();
      responseHeaders.set('Nats-Service-Error-Code', String(statusOf(outcome.error.code)));
      responseHeaders.set('Nats-Service-Error', outcome.error.code);
      message.respond(body, { headers: responseHeaders });
    }
    return outcome.ok ? null : outcome.error.code;
  }

  /**
   * Whether this node is a cluster member. A node that has not joined yet, or was removed, must not serve operations,
   * because requests addressed to any node could be routed to it.
   */
  function isMember(): boolean {
    const { nodeId: self, role, members } = node.status();
    return role !== 'removed' && members.some((member) => member.nodeId === self);
  }

  function pollMembership(): void {
    if (allowsWrites && connection !== null) requestAge.ping(connection);
    if (isMember()) serviceConnection ??= connectService();
    else if (serviceConnection !== null) {
      void serviceConnection.close();
      serviceConnection = null;
      events.unavailable('this node is not a member of a cluster');
    }
    pollTimer = clock.setTimer(
      serviceConnection === null ? NON_MEMBER_POLL_INTERVAL_MS : MEMBERSHIP_POLL_INTERVAL_MS,
      pollMembership,
    );
  }

  function connectService(): ReconnectingConnection {
    const service = {
      name: SERVICE_NAME,
      version,
      description: `cluster ${cluster}: a scheduler of HTTP callbacks`,
      metadata: { cluster, node_id: nodeId },
      endpoints: endpoints(),
      // The metadata of a service is fixed at registration, so values that change are reported as statistics.
      data: () => nodeStatistics(node),
    };
    return new ReconnectingConnection({
      access,
      name: `xcron ${cluster} ${nodeId} operations`,
      clock,
      subscriptions: createServiceSubscriptions(service, clock),
      subscribing(newConnection) {
        connection = newConnection;
        requestAge.onConnected();
      },
      connected: () => events.available(),
      disconnected: events.unavailable,
      refused: (what) => events.unavailable(`the NATS server does not permit ${what}`),
      permitted: () => events.available(),
    });
  }

  function endpoints(): readonly MicroEndpoint[] {
    const anyNodeEndpoints = operations.map((operation) => ({
      name: operation.name,
      subject: anyNodeSubject(cluster, operation),
      queue: 'q',
      metadata: { about: operation.scope, access: operation.access, summary: operation.summary },
      respond: (message: Msg) => respond(ok(operation), message),
    }));
    const kinds = allowsWrites ? (['read', 'admin'] as const) : (['read'] as const);
    const perNodeEndpoints = kinds.flatMap((kind) =>
      [nodeId, null].map((addressee) => {
        const route = { cluster, access: kind, nodeId: addressee, allowsWrites };
        return {
          name: `${kind}-${addressee === null ? 'all' : 'node'}`,
          subject: addressee === null ? broadcastSubject(cluster, kind) : singleNodeSubject(cluster, kind, nodeId),
          // Each node has its own queue group. With a shared group, only one node would respond.
          queue: nodeId,
          respond: (message: Msg) => respond(resolveOperation(message.subject, route), message),
        };
      }),
    );
    return [...anyNodeEndpoints, ...perNodeEndpoints];
  }

  pollMembership();
  return {
    async close() {
      pollTimer.cancel();
      await serviceConnection?.stopListening();
      // In-flight operations still get their response. Each has its own deadline.
      await Promise.all(inFlight);
      await serviceConnection?.close();
    },
  };
}

function nodeStatistics(node: SchedulerNode): Readonly<Record<string, unknown>> {
  const { nodeId, role, term, leaderId, commitIndex, appliedIndex, schedulingPaused } = node.status();
  const { ready, state } = node.health();
  return {
    node_id: nodeId,
    role,
    term,
    leader_id: leaderId,
    commit_index: commitIndex,
    applied_index: appliedIndex,
    ready,
    state,
    scheduling: schedulingPaused ? 'paused' : 'running',
  };
}
