import { headers, type NatsConnection } from 'nats';
import type { Timer } from '../../lib/base/clock.ts';
import { ReconnectingConnection } from '../../node/cluster/nats-connection.ts';
import type { FeedEvent } from '../../node/observability/events/feed-event.ts';
import type { EventSubscriber, EventSubscription } from '../../node/observability/events/subscription.ts';
import { NATS_RETRY_MS, UNFLUSHED_EVENT_BYTES_MAX } from './limits.ts';
import { maxMessageBodyBytes } from './micro-service.ts';
import type { NatsClientOptions, NatsService } from './nats-service.ts';
import { eventSubject } from './subjects.ts';

/**
 * Publishes events to NATS with at-most-once delivery: only the leader of a term publishes the events of that term. If
 * the NATS servers are unreachable and the leadership changes meanwhile, the events of that period are never published,
 * so clients that need every event must read `/v1/events` instead. The publisher has its own connection, and applies
 * backpressure when the servers read slowly.
 */

interface NatsEventPublisherOptions extends NatsClientOptions {
  readonly events: {
    connected(): void;
    /** Events cannot be published at the moment. The publisher keeps retrying. */
    unavailable(why: string): void;
    /** An event exceeds the maximum message size of the servers. It is only available from `/v1/events`. */
    oversized(kind: string, bytes: number, bytesMax: number): void;
  };
}

export function startEventPublisher(options: NatsEventPublisherOptions): NatsService {
  const { access, cluster, nodeId, node, clock, events } = options;
  let connection: NatsConnection | null = null;
  let subscription: EventSubscription | null = null;
  let retryTimer: Timer | null = null;
  let unflushedBytes = 0;

  const subscriber: EventSubscriber = {
    wants: () => true,
    events(batch) {
      const { role, term } = node.status();
      if (role === 'leader') for (const event of batch) if (event.term === term) publish(event);
      if (unflushedBytes > UNFLUSHED_EVENT_BYTES_MAX) pauseUntilFlushed();
    },
    // A leader publishes events as it applies them, so it only falls behind after a NATS outage.
    gap: () => {},
    ended: () => {
      subscription = null;
      retryTimer = clock.setTimer(NATS_RETRY_MS, subscribeToFeed);
    },
  };

  function publish(event: FeedEvent): void {
    if (connection === null || connection.isClosed()) return;
    const data = new TextEncoder().encode(event.text);
    const bytesMax = maxMessageBodyBytes(connection);
    if (data.length > bytesMax) {
      events.oversized(event.kind, data.length, bytesMax);
      return;
    }
    const messageHeaders = headers();
    // A JetStream stream uses this id for deduplication.
    messageHeaders.set('Nats-Msg-Id', event.id);
    connection.publish(eventSubject(cluster, event.kind), data, { headers: messageHeaders });
    unflushedBytes += data.length;
  }

  function pauseUntilFlushed(): void {
    const flushing = connection;
    if (flushing === null) return;
    subscription?.pause();
    void flushing.flush().then(
      () => {
        // If the connection was lost, publishing resumes only after the reconnect.
        if (flushing === connection) resume();
      },
      () => {},
    );
  }

  function resume(): void {
    unflushedBytes = 0;
    subscription?.resume();
  }

  function subscribeToFeed(): void {
    retryTimer?.cancel();
    if (connection === null) return;
    // A node that is not the leader has no events to catch up on.
    if (subscription !== null && node.status().role !== 'leader') {
      subscription.close('done');
      subscription = null;
    }
    if (subscription === null) {
      const subscribed = node.feed.subscribe('now', subscriber);
      if (!subscribed.ok) {
        // The node has not joined a cluster yet, or is shutting down.
        retryTimer = clock.setTimer(NATS_RETRY_MS, subscribeToFeed);
        return;
      }
      subscription = subscribed.value;
    }
    resume();
  }

  const reconnecting = new ReconnectingConnection({
    access,
    name: `xcron ${cluster} ${nodeId} events`,
    clock,
    subscriptions: [],
    connected(newConnection) {
      connection = newConnection;
      events.connected();
      subscribeToFeed();
    },
    disconnected(why) {
      // The subscription keeps its log position. Events of a term that this node still leads are published after the
      // reconnect.
      subscription?.pause();
      connection = null;
      events.unavailable(why);
    },
    refused: (what) => events.unavailable(`the NATS server does not permit ${what}`),
    permitted: () => {},
  });
  return {
    async close() {
      retryTimer?.cancel();
      connection = null;
      subscription?.close('done');
      await reconnecting.close();
    },
  };
}
