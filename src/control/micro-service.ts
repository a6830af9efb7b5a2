import { randomUUID } from 'node:crypto';
import type { Msg, NatsConnection } from 'nats';
import type { SubscriptionSpec } from '../node/members/nats-connecting.ts';

/**
 * Implements the protocol of NATS micro services (NATS ADR-32), so that `nats micro ls`, `info` and `stats` find the
 * nodes. Each node answers `$SRV.PING`, `$SRV.INFO` and `$SRV.STATS`, for all services, for a service name, and for one
 * instance. The official package only supports an older NATS client.
 */
export interface MicroService {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly endpoints: readonly Endpoint[];
  /** Data that changes while the service runs. */
  readonly data: () => unknown;
}

export interface Endpoint {
  readonly name: string;
  readonly subject: string;
  readonly queue: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /** Answers a message. Resolves with the error code that was sent, or null. */
  readonly answer: (message: Msg) => Promise<string | null>;
}

const PREFIX = '$SRV';
const HEADER_BYTES_MAX = 256;
const NS_PER_MS = 1_000_000;

/** The longest body that fits into one message with a header. The NATS client throws for a longer one. */
export const bodyBytesMax = ({ info }: NatsConnection): number =>
  (info?.max_payload ?? Number.POSITIVE_INFINITY) - HEADER_BYTES_MAX;

/** The subjects that a node must subscribe to for this service. */
export function subjectsOf(
  { endpoints, data, ...service }: MicroService,
  clock: { nowMs(): number; monotonicMs(): number },
): readonly SubscriptionSpec[] {
  const { name, version, metadata, description } = service;
  const started = new Date(clock.nowMs()).toISOString();
  const id = randomUUID();
  const identity = { name, id, version, metadata };
  const counted = endpoints.map((endpoint) => ({ endpoint, requests: 0, errors: 0, lastError: '', tookMs: 0 }));

  const told = {
    PING: () => identity,
    INFO: () => ({
      ...identity,
      description,
      endpoints: endpoints.map(({ name, subject, queue, metadata }) => ({
        name,
        subject,
        queue_group: queue,
        metadata,
      })),
    }),
    STATS: () => ({
      ...identity,
      started,
      endpoints: counted.map(({ endpoint: { name, subject, queue }, requests, errors, lastError, tookMs }) => ({
        name,
        subject,
        queue_group: queue,
        num_requests: requests,
        num_errors: errors,
        last_error: lastError,
        processing_time: Math.round(tookMs * NS_PER_MS),
        average_processing_time: requests === 0 ? 0 : Math.round((tookMs * NS_PER_MS) / requests),
        data: data(),
      })),
    }),
  };

  const asked = Object.entries(told).flatMap(([verb, tell]) => {
    const type = `io.nats.micro.v1.${verb.toLowerCase()}_response`;
    const take = (message: Msg): void => void message.respond(JSON.stringify({ type, ...tell() }));
    return [`${PREFIX}.${verb}`, `${PREFIX}.${verb}.${name}`, `${PREFIX}.${verb}.${name}.${id}`].map((subject) => ({
      subject,
      onMessage: take,
    }));
  });
  const offered = counted.map((counts) => ({
    subject: counts.endpoint.subject,
    queue: counts.endpoint.queue,
    onMessage(message: Msg): void {
      const beganMs = clock.monotonicMs();
      void counts.endpoint.answer(message).then((error) => {
        counts.requests += 1;
        counts.tookMs += clock.monotonicMs() - beganMs;
        if (error === null) return;
        counts.errors += 1;
        counts.lastError = error;
      });
    },
  }));
  return [...asked, ...offered];
}
