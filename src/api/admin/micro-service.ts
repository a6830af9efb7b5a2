import { randomUUID } from 'node:crypto';
import type { Msg, NatsConnection } from 'nats';
import type { SubscriptionSpec } from '../../node/cluster/nats-connection.ts';

/**
 * A service in the NATS micro protocol (NATS ADR-32), which lets `nats micro ls`, `info` and `stats` discover the
 * nodes. Each node responds to `$SRV.PING`, `$SRV.INFO` and `$SRV.STATS`, addressed to all services, to a service name,
 * or to one instance. xcron implements the protocol itself, because the official package only supports an older NATS
 * client.
 */
export interface MicroService {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly endpoints: readonly MicroEndpoint[];
  /** Returns the custom statistics, which change while the service runs. */
  readonly data: () => unknown;
}

export interface MicroEndpoint {
  readonly name: string;
  readonly subject: string;
  readonly queue: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /** Handles a request and sends the response. Resolves to the error code that was sent, or null. */
  readonly respond: (message: Msg) => Promise<string | null>;
}

const PREFIX = '$SRV';
const HEADER_BYTES_MAX = 256;
const NS_PER_MS = 1_000_000;

/**
 * Returns the size of the largest body that fits into one message with headers. The NATS client throws for a larger
 * one.
 */
export const maxMessageBodyBytes = ({ info }: NatsConnection): number =>
  (info?.max_payload ?? Number.POSITIVE_INFINITY) - HEADER_BYTES_MAX;

const identifyEndpoint = ({ name, subject, queue }: MicroEndpoint) => ({ name, subject, queue_group: queue });

/** Returns the subscriptions that a node needs to serve this service: the discovery subjects and the endpoints. */
export function createServiceSubscriptions(
  { name, version, description, metadata, endpoints, data }: MicroService,
  clock: { nowMs(): number; monotonicMs(): number },
): readonly SubscriptionSpec[] {
  const started = new Date(clock.nowMs()).toISOString();
  const id = randomUUID();
  const identity = { name, id, version, metadata };
  const endpointStats = endpoints.map((endpoint) => ({
    endpoint,
    requests: 0,
    errors: 0,
    lastError: '',
    processingMs: 0,
  }));

  const discoveryResponses = {
    PING: () => identity,
    INFO: () => ({
      ...identity,
      description,
      endpoints: endpoints.map((endpoint) => ({ ...identifyEndpoint(endpoint), metadata: endpoint.metadata })),
    }),
    STATS: () => ({
      ...identity,
      started,
      endpoints: endpointStats.map(({ endpoint, requests, errors, lastError, processingMs }) => ({
        ...identifyEndpoint(endpoint),
        num_requests: requests,
        num_errors: errors,
        last_error: lastError,
        processing_time: Math.round(processingMs * NS_PER_MS),
        average_processing_time: requests === 0 ? 0 : Math.round((processingMs * NS_PER_MS) / requests),
        data: data(),
      })),
    }),
  };

  const discoverySubscriptions = Object.entries(discoveryResponses).flatMap(([command, buildResponse]) => {
    const type = `io.nats.micro.v1.${command.toLowerCase()}_response`;
    const onMessage = (message: Msg): void => void message.respond(JSON.stringify({ type, ...buildResponse() }));
    const subjects = [command, `${command}.${name}`, `${command}.${name}.${id}`];
    return subjects.map((subject) => ({ subject: `${PREFIX}.${subject}`, onMessage }));
  });
  const endpointSubscriptions = endpointStats.map((stats) => ({
    subject: stats.endpoint.subject,
    queue: stats.endpoint.queue,
    onMessage(message: Msg): void {
      const startedAtMs = clock.monotonicMs();
      void stats.endpoint.respond(message).then((error) => {
        stats.requests += 1;
        stats.processingMs += clock.monotonicMs() - startedAtMs;
        if (error === null) return;
        stats.errors += 1;
        stats.lastError = error;
      });
    },
  }));
  return [...discoverySubscriptions, ...endpointSubscriptions];
}
