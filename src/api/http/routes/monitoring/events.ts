import { Type } from 'typebox';
import type { Clock, Timer } from '../../../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../../../lib/base/result.ts';
import type { SchedulerNode } from '../../../../node/api.ts';
import type { EventStartPosition, SubscribeRefusal } from '../../../../node/observability/events/event-feed.ts';
import { EVENT_KINDS, type FeedEvent } from '../../../../node/observability/events/feed-event.ts';
import type { EventSubscriber, EventSubscription } from '../../../../node/observability/events/subscription.ts';
import { ALL_NAMESPACES_SUBSCRIBERS_MAX, SUBSCRIBERS_MAX } from '../../../../node/observability/limits.ts';
import { parseTaskName, TASK_NAME_PATTERN } from '../../../../tasks/task-name.ts';
import { closedObject, optionalPattern, optionalString } from '../../../admin/schema-builders.ts';
import {
  EVENT_HEARTBEAT_MS,
  EVENT_STREAM_RECONNECT_MS,
  EVENTS_RETRY_AFTER_MS,
  EVENTS_STALL_TIMEOUT_MS,
  TOKEN_POLL_INTERVAL_MS,
} from '../../limits.ts';
import { resolveTaskId, taskNotFoundError } from '../../requests/task-lookup.ts';
import { type ApiError, apiError, unavailableError } from '../../responses/api-error.ts';
import { type ApiRequest, defineRoute, type ResponseStream } from '../../route.ts';

/** /v1/events: the live event stream of the cluster. */

const EVENT_KIND_PATTERN = `(${EVENT_KINDS.join('|')})`;

export const eventStreamRoute = defineRoute({
  id: 'readEvents',
  method: 'GET',
  path: '/v1/events',
  summary: 'Stream the events of the cluster as Server-Sent Events',
  query: closedObject({
    after: optionalString(
      'Continue after the event with this id; it works at every node of the cluster. `oldest` starts with the oldest event in the log. By default, only new events are sent.',
    ),
    kind: optionalPattern(
      `^\\s*${EVENT_KIND_PATTERN}(\\s*,\\s*${EVENT_KIND_PATTERN})*\\s*$`,
      `the kinds of events to send, separated by commas. The kinds are ${EVENT_KINDS.join(', ')}`,
    ),
    task_id: optionalPattern(TASK_NAME_PATTERN, 'the id of a task, or `key:` and its key: only its events are sent'),
  }),
  headers: [
    {
      name: 'Last-Event-ID',
      description: 'Same as `after`, and takes precedence over it. Browsers send it when they reconnect.',
    },
  ],
  success: {
    status: 200,
    description:
      'An endless stream. `event` is the kind of an event, and `data` is a JSON object on one line with `id`, `kind`, `at` (log time; null for Raft events), `by` and the fields of its kind, see docs/events.md. `gap` means that events are missing, `end` that the node closes the stream, for example because your token was revoked.',
    schema: Type.String(),
    contentType: 'text/event-stream',
  },
  errors: ['task_not_found', 'event_id_refused', 'too_many_subscribers', 'starting', 'stopping'],
  async handle(request, { node, clock, caller }) {
    const filter = await parseEventFilter(request, node);
    if (!filter.ok) return filter.error;
    const isTokenValid = caller.isRevocable ? () => caller.isStillValid() : null;
    const stream = new EventStream(clock, filter.value, isTokenValid, caller.namespace);
    const subscribed = node.feed.subscribe(parseResumePosition(request), stream);
    if (!subscribed.ok) return toSubscribeError(subscribed.error, caller.namespace);
    return {
      status: 200,
      contentType: 'text/event-stream; charset=utf-8',
      // `x-accel-buffering` disables proxy buffering, so each event is forwarded immediately.
      headers: { 'cache-control': 'no-store', 'x-accel-buffering': 'no' },
      stream: (output) => stream.start(subscribed.value, output),
    };
  },
});

function parseResumePosition({ query, headers }: ApiRequest): EventStartPosition {
  // A browser that reconnects repeats the original URL, but sends the newer id in this header.
  const lastEventId = headers['last-event-id'];
  const after = typeof lastEventId === 'string' && lastEventId !== '' ? lastEventId : query.after;
  if (after === undefined) return 'now';
  return after === 'oldest' ? after : { id: after };
}

async function parseEventFilter(
  { query }: ApiRequest,
  node: SchedulerNode,
): Promise<Result<(event: FeedEvent) => boolean, ApiError>> {
  const name = query.task_id === undefined ? undefined : parseTaskName(query.task_id);
  if (name === null) return refused(taskNotFoundError(name));
  const taskId = name === undefined ? null : await resolveTaskId(name, node);
  if (taskId !== null && typeof taskId !== 'string') return refused(taskId);
  const kinds = query.kind === undefined ? null : new Set(query.kind.split(',').map((kind) => kind.trim()));
  return ok((event) => (kinds === null || kinds.has(event.kind)) && (taskId === null || event.taskId === taskId));
}

function toSubscribeError(reason: SubscribeRefusal, namespace: string | null): ApiError {
  switch (reason) {
    case 'malformed':
      return eventIdRefused('the id was not issued by this API');
    case 'foreign':
      return eventIdRefused('the id comes from another cluster');
    case 'too_many_subscribers':
      return subscriberLimitError(SUBSCRIBERS_MAX, namespace === null ? '' : ` for the namespace ${namespace}`);
    case 'too_many_in_all_namespaces':
      return subscriberLimitError(ALL_NAMESPACES_SUBSCRIBERS_MAX, ' for all namespaces together');
    case 'starting':
    case 'stopping':
      return unavailableError(reason, EVENTS_RETRY_AFTER_MS);
  }
}

const subscriberLimitError = (limit: number, scope: string): ApiError => ({
  ...apiError('too_many_subscribers', `this node has reached its limit of ${limit} event subscribers${scope}`),
  headers: { 'retry-after': String(EVENTS_RETRY_AFTER_MS / 1_000) },
});

const eventIdRefused = (detail: string): ApiError =>
  apiError('event_id_refused', detail, [{ path: '/after', message: 'must be the id of an event, or oldest' }]);

/**
 * Streams the event feed to one subscriber of `/v1/events` as Server-Sent Events (WHATWG HTML §9.2).
 *
 * Backpressure: if the client reads too slowly, the subscription pauses, and the socket buffers at most one batch. The
 * connection is closed after `EVENTS_STALL_TIMEOUT_MS`. Heartbeats carry the current event ID, so that a subscriber
 * with a narrow filter does not resume from far behind when it reconnects.
 */
export class EventStream implements EventSubscriber {
  readonly wants: (event: FeedEvent) => boolean;
  readonly namespace: string | null;
  readonly #clock: Clock;
  readonly #isTokenValid: (() => boolean) | null;
  #subscription: EventSubscription | null = null;
  #output: ResponseStream | null = null;
  #heartbeat: Timer | null = null;
  #tokenTimer: Timer | null = null;
  #stallTimer: Timer | null = null;

  /**
   * `isTokenValid` reports whether the subscriber's token is still valid. It is null if the token cannot be revoked or
   * expire.
   */
  constructor(
    clock: Clock,
    wants: (event: FeedEvent) => boolean,
    isTokenValid: (() => boolean) | null = null,
    namespace: string | null = null,
  ) {
    this.namespace = namespace;
    this.#clock = clock;
    this.wants = wants;
    this.#isTokenValid = isTokenValid;
  }

  start(subscription: EventSubscription, output: ResponseStream): void {
    this.#subscription = subscription;
    this.#output = output;
    output.onDrained(() => this.#onDrained());
    this.#write(`retry: ${EVENT_STREAM_RECONNECT_MS}\nid: ${subscription.id}\n\n`);
    this.#scheduleHeartbeat();
    if (this.#isTokenValid !== null) this.#scheduleTokenPoll();
    // Register this last: if the client has already disconnected, the callback runs immediately and cleans up
    // everything started above.
    output.onClosed(() => this.#cleanUp());
  }

  events(events: readonly FeedEvent[]): void {
    if (this.#isTokenValid?.() === false) {
      this.ended('token');
      return;
    }
    let text = '';
    for (const event of events) {
      // The event of a run that was claimed before its due time is published at that due time, after newer events. Omit
      // its ID, which would move the client's resume position backwards.
      const id = event.visibleAtMs === null ? `id: ${event.id}\n` : '';
      text += `${id}event: ${event.kind}\ndata: ${event.text}\n\n`;
    }
    this.#write(text);
  }

  gap({ id, reason }: Parameters<EventSubscriber['gap']>[0]): void {
    const data = { id, kind: 'gap', reason, detail: GAP_DESCRIPTIONS[reason] };
    this.#write(`id: ${id}\nevent: gap\ndata: ${JSON.stringify(data)}\n\n`);
  }

  /**
   * After `stopping`, a client resumes on another node. After `token`, it reconnects to learn whether its token was
   * revoked, has expired, or cannot be verified with the leader.
   */
  ended(reason: 'stopping' | 'storage_failed' | 'token'): void {
    this.#write(`event: end\ndata: ${JSON.stringify({ kind: 'end', reason })}\n\n`);
    this.#output?.end();
    this.#cleanUp();
  }

  #write(text: string): void {
    if (this.#output === null || this.#output.write(text) || this.#stallTimer !== null) return;
    this.#subscription?.pause();
    this.#stallTimer = this.#clock.setTimer(EVENTS_STALL_TIMEOUT_MS, () => {
      this.#subscription?.close('slow');
      this.#output?.destroy();
      this.#cleanUp();
    });
  }

  #onDrained(): void {
    this.#stallTimer?.cancel();
    this.#stallTimer = null;
    this.#subscription?.resume();
  }

  #scheduleHeartbeat(): void {
    this.#heartbeat = this.#clock.setTimer(EVENT_HEARTBEAT_MS, () => {
      if (this.#stallTimer === null) this.#write(`: heartbeat\nid: ${this.#subscription?.id ?? ''}\n\n`);
      this.#scheduleHeartbeat();
    });
  }

  /** Polls the token, so that an idle stream also ends when its token is revoked. */
  #scheduleTokenPoll(): void {
    this.#tokenTimer = this.#clock.setTimer(TOKEN_POLL_INTERVAL_MS, () => {
      if (this.#isTokenValid?.() === false) this.ended('token');
      else this.#scheduleTokenPoll();
    });
  }

  #cleanUp(): void {
    this.#tokenTimer?.cancel();
    this.#subscription?.close('done');
    this.#heartbeat?.cancel();
    this.#stallTimer?.cancel();
    this.#output = null;
  }
}

const GAP_DESCRIPTIONS = {
  forgotten: 'events after this id are missing, because they are no longer in the log of this node',
  replaced: 'the log of this node has a different entry at this id, so events may be missing',
} as const;
