import { headers, type NatsConnection } from 'nats';
import type { Clock, Timer } from '../clock.ts';
import type { SchedulerNode } from '../node/api.ts';
import type { EventSubscriber, EventSubscription } from '../node/events/event-reader.ts';
import type { FeedEvent } from '../node/events/feed-event.ts';
import { type NatsAccess, ReconnectingConnection } from '../node/members/nats-connecting.ts';
import { OFFER_AGAIN_MS, PUBLISHED_BYTES_UNREAD_MAX } from './limits.ts';
import { bodyBytesMax } from './micro-service.ts';
import { subjectOfEvent } from './subjects.ts';

/**
 * Publishes events over NATS. Only the leader of a term publishes the events of that term, so each event is published
 * at most once. If the NATS servers are away and another node becomes leader meanwhile, the events of that time are
 * not published. Clients that must not miss any event read `/v1/events` instead. This uses its own connection, and
 * waits when the servers read slowly.
 */
export interface NatsEventsOptions {
  readonly access: NatsAccess;
  readonly cluster: string;
  readonly nodeId: string;
  readonly node: SchedulerNode;
  readonly clock: Clock;
  readonly events: {
    connected(): void;
    /** Events cannot be published at the moment. It keeps trying. */
    withdrawn(why: string): void;
    /** An event is longer than these servers allow for a message. It is only available in `/v1/events`. */
    leftOut(kind: string, bytes: number, bytesMax: number): void;
  };
}

export interface EventPublication {
  close(): Promise<void>;
}

export function publishEvents(options: NatsEventsOptions): EventPublication {
  const { access, cluster, nodeId, node, clock, events } = options;
  let connection: NatsConnection | null = null;
  let subscription: EventSubscription | null = null;
  let again: Timer | null = null;
  let unreadBytes = 0;

  const subscriber: EventSubscriber = {
    wants: () => true,
    events(told) {
      const { role, term } = node.status();
      if (role === 'leader') for (const event of told) if (event.term === term) publish(event);
      if (unreadBytes > PUBLISHED_BYTES_UNREAD_MAX) untilRead();
    },
    // A leader publishes events as it applies them, so it is behind only after an outage of the NATS servers.
    gap: () => {},
    ended: () => {
      subscription = null;
      again = clock.setTimer(OFFER_AGAIN_MS, begin);
    },
  };

  function publish(event: FeedEvent): void {
    if (connection === null || connection.isClosed()) return;
    const data = new TextEncoder().encode(event.text);
    const bytesMax = bodyBytesMax(connection);
    if (data.length > bytesMax) {
      events.leftOut(event.kind, data.length, bytesMax);
      return;
    }
    const about = headers();
    // A JetStream stream uses this id to recognise duplicates.
    about.set('Nats-Msg-Id', event.id);
    connection.publish(subjectOfEvent(cluster, event.kind), data, { headers: about });
    unreadBytes += data.length;
  }

  function untilRead(): void {
    const asked = connection;
    if (asked === null) return;
    subscription?.pause();
    void asked.flush().then(
      () => {
        // If the connection has broken, nothing is published until there is a new one.
        if (asked === connection) goOn();
      },
      () => {},
    );
  }

  function goOn(): void {
    unreadBytes = 0;
    subscription?.resume();
  }

  function begin(): void {
    again?.cancel();
    if (connection === null) return;
    // A node that does not lead has no events to catch up on.
    if (subscription !== null && node.status().role !== 'leader') {
      subscription.close('done');
      subscription = null;
    }
    if (subscription === null) {
      const subscribed = node.feed.subscribe('now', subscriber);
      if (!subscribed.ok) {
        // The node has not found its cluster yet, or is stopping.
        again = clock.setTimer(OFFER_AGAIN_MS, begin);
        return;
      }
      subscription = subscribed.value;
    }
    goOn();
  }

  const kept = new ReconnectingConnection({
    access,
    name: `xcron ${cluster} ${nodeId} events`,
    clock,
    subscriptions: [],
    connected(now) {
      connection = now;
      events.connected();
      begin();
    },
    disconnected(why) {
      // The position in the log is kept. Events that this node still leads are published later.
      subscription?.pause();
      connection = null;
      events.withdrawn(why);
    },
    refused: (what) => events.withdrawn(`the NATS server does not permit ${what}`),
    permitted: () => {},
  });
  return {
    async close() {
      again?.cancel();
      connection = null;
      subscription?.close('done');
      await kept.close();
    },
  };
}
