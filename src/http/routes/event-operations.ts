import { Type } from 'typebox';
import type { Clock, Timer } from '../../clock.ts';
import type { SchedulerNode } from '../../node/api.ts';
import type { EventStartPosition, SubscribeRefusal } from '../../node/events/event-feed.ts';
import type { EventSubscriber, EventSubscription } from '../../node/events/event-reader.ts';
import { EVENT_KINDS, type FeedEvent } from '../../node/events/feed-event.ts';
import { SUBSCRIBERS_MAX } from '../../node/limits.ts';
import { ok, type Result, refused } from '../../result.ts';
import { parseTaskName, TASK_NAME_PATTERN } from '../../tasks/task-name.ts';
import { type ApiError, apiError, unavailableError } from '../answers/api-error.ts';
import {
  EVENT_HEARTBEAT_MS,
  EVENT_RETRY_MS,
  EVENTS_RETRY_AFTER_MS,
  EVENTS_STUCK_MS,
  TOKEN_LOOK_MS,
} from '../limits.ts';
import type { AnswerStream, ApiRequest, Operation } from '../operation.ts';
import { idOfNamed, noSuchTask } from '../requests/task-name.ts';

/** The live events of the cluster. */

const ONE_KIND = `(${EVENT_KINDS.join('|')})`;

const readEvents: Operation = {
  id: 'readEvents',
  method: 'GET',
  path: '/v1/events',
  summary: 'Follow the events of the cluster as Server-Sent Events',
  query: Type.Object(
    {
      after: Type.Optional(
        Type.String({
          description:
            'Continue after the event with this id; it works at every node of the cluster. `oldest` starts with the oldest event in the log. By default, only new events are sent.',
        }),
      ),
      kind: Type.Optional(
        Type.String({
          pattern: `^\\s*${ONE_KIND}(\\s*,\\s*${ONE_KIND})*\\s*$`,
          description: `the kinds of events to send, separated by commas. There are ${EVENT_KINDS.join(', ')}`,
        }),
      ),
      task_id: Type.Optional(
        Type.String({
          pattern: TASK_NAME_PATTERN,
          description: 'the id of a task, or `key:` and its key: only its events are sent',
        }),
      ),
    },
    { additionalProperties: false },
  ),
  headers: [
    {
      name: 'Last-Event-ID',
      description: 'Same as `after`, and takes precedence over it. Browsers send it when they reconnect.',
    },
  ],
  success: {
    status: 200,
    description:
      'An endless stream. `event` is the kind of an event, and `data` is a JSON object on one line with `id`, `kind`, `at` (log time; null for events of consensus), `by` and the fields of its kind, see docs/events.md. `gap` means that events are missing, `end` that the node closes the stream, for example because your token was revoked.',
    schema: Type.String(),
    contentType: 'text/event-stream',
  },
  errors: ['task_not_found', 'event_id_refused', 'too_many_subscribers', 'starting', 'stopping'],
  async handle(request, { node, clock, caller }) {
    const filter = await filterOf(request, node);
    if (!filter.ok) return filter.error;
    const stream = new EventStream(clock, filter.value, caller.isRevocable ? () => caller.isStill() : null);
    const subscribed = node.feed.subscribe(afterOf(request), stream);
    if (!subscribed.ok) return refusalOf(subscribed.error);
    return {
      status: 200,
      contentType: 'text/event-stream; charset=utf-8',
      // With this header, proxies pass on each event immediately.
      headers: { 'cache-control': 'no-store', 'x-accel-buffering': 'no' },
      stream: (to) => stream.begin(subscribed.value, to),
    };
  },
};

function afterOf({ query, headers }: ApiRequest): EventStartPosition {
  // A browser that reconnects repeats the original URL, but sends the newer id in this header.
  const given = headers['last-event-id'];
  const after = typeof given === 'string' && given !== '' ? given : query.after;
  if (after === undefined) return 'now';
  return after === 'oldest' ? after : { id: after };
}

async function filterOf(
  { query }: ApiRequest,
  node: SchedulerNode,
): Promise<Result<(event: FeedEvent) => boolean, ApiError>> {
  const name = query.task_id === undefined ? undefined : parseTaskName(query.task_id);
  if (name === null) return refused(noSuchTask(name));
  const taskId = name === undefined ? null : await idOfNamed(name, node);
  if (taskId !== null && typeof taskId !== 'string') return refused(taskId);
  const kinds = query.kind === undefined ? null : new Set(query.kind.split(',').map((kind) => kind.trim()));
  return ok((event) => (kinds === null || kinds.has(event.kind)) && (taskId === null || event.taskId === taskId));
}

function refusalOf(why: SubscribeRefusal): ApiError {
  switch (why) {
    case 'malformed':
      return eventIdRefused('the id does not come from this API');
    case 'foreign':
      return eventIdRefused('the id comes from another cluster');
    case 'too_many_subscribers':
      return {
        ...apiError(why, `${SUBSCRIBERS_MAX} readers already follow this node, which is the limit`),
        headers: { 'retry-after': String(EVENTS_RETRY_AFTER_MS / 1_000) },
      };
    case 'starting':
    case 'stopping':
      return unavailableError(why, EVENTS_RETRY_AFTER_MS);
  }
}

const eventIdRefused = (detail: string): ApiError =>
  apiError('event_id_refused', detail, [{ path: '/after', message: 'must be the id of an event, or oldest' }]);

export const eventOperations: readonly Operation[] = [readEvents];

/**
 * One reader of `/v1/events`, as Server-Sent Events (WHATWG HTML §9.2). If the client reads too slowly, the feed waits
 * at its place and the socket holds at most one batch. After EVENTS_STUCK_MS, the connection is closed. Heartbeats also
 * carry the current id, so that a reader with a narrow filter does not have to start far behind when it reconnects.
 */
export class EventStream implements EventSubscriber {
  readonly wants: (event: FeedEvent) => boolean;
  readonly #clock: Clock;
  readonly #isStill: (() => boolean) | null;
  #subscription: EventSubscription | null = null;
  #to: AnswerStream | null = null;
  #heartbeat: Timer | null = null;
  #look: Timer | null = null;
  #stuck: Timer | null = null;

  /** `isStill` tells whether the reader's token still works. Null if it cannot end. */
  constructor(clock: Clock, wants: (event: FeedEvent) => boolean, isStill: (() => boolean) | null = null) {
    this.#clock = clock;
    this.wants = wants;
    this.#isStill = isStill;
  }

  begin(subscription: EventSubscription, to: AnswerStream): void {
    this.#subscription = subscription;
    this.#to = to;
    to.onDrained(() => this.#drained());
    this.#write(`retry: ${EVENT_RETRY_MS}\nid: ${subscription.id}\n\n`);
    this.#beat();
    if (this.#isStill !== null) this.#lookLater();
    // This must come last: if the client has already gone, the function is called immediately and cleans up everything
    // that was started above.
    to.onClosed(() => this.#over());
  }

  events(events: readonly FeedEvent[]): void {
    if (this.#isStill?.() === false) {
      this.ended('token');
      return;
    }
    let text = '';
    for (const event of events) {
      // A run that was claimed ahead is told after newer events. Its id must not take the client back to its place.
      const id = event.visibleAtMs === null ? `id: ${event.id}\n` : '';
      text += `${id}event: ${event.kind}\ndata: ${event.text}\n\n`;
    }
    this.#write(text);
  }

  gap({ id, reason }: Parameters<EventSubscriber['gap']>[0]): void {
    const data = { id, kind: 'gap', reason, detail: GAP_IN_WORDS[reason] };
    this.#write(`id: ${id}\nevent: gap\ndata: ${JSON.stringify(data)}\n\n`);
  }

  ended(why: 'stopping' | 'storage_failed' | 'token'): void {
    this.#write(`event: end\ndata: ${JSON.stringify({ kind: 'end', reason: why })}\n\n`);
    this.#to?.end();
    this.#over();
  }

  #write(text: string): void {
    if (this.#to === null || this.#to.write(text) || this.#stuck !== null) return;
    this.#subscription?.pause();
    this.#stuck = this.#clock.setTimer(EVENTS_STUCK_MS, () => {
      this.#subscription?.close('slow');
      this.#to?.cutOff();
      this.#over();
    });
  }

  #drained(): void {
    this.#stuck?.cancel();
    this.#stuck = null;
    this.#subscription?.resume();
  }

  #beat(): void {
    this.#heartbeat = this.#clock.setTimer(EVENT_HEARTBEAT_MS, () => {
      if (this.#stuck === null) this.#write(`: heartbeat\nid: ${this.#subscription?.id ?? ''}\n\n`);
      this.#beat();
    });
  }

  /** A stream may be silent for long, and should end all the same. */
  #lookLater(): void {
    this.#look = this.#clock.setTimer(TOKEN_LOOK_MS, () => {
      if (this.#isStill?.() === false) this.ended('token');
      else this.#lookLater();
    });
  }

  #over(): void {
    this.#look?.cancel();
    this.#subscription?.close('done');
    this.#heartbeat?.cancel();
    this.#stuck?.cancel();
    this.#to = null;
  }
}

const GAP_IN_WORDS = {
  forgotten: 'events after this id are missing, because they are no longer in the log of this node',
  replaced: 'the log of this node has a different entry at this id, so events may be missing',
} as const;
