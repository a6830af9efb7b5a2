import type { Clock, Timer } from '../../../lib/base/clock.ts';
import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { termAt } from '../../../raft/raft-log.ts';
import type { LogIndex } from '../../../raft/types.ts';
import type { EntryContent } from '../../../tasks/log/entry.ts';
import {
  ALL_NAMESPACES_SUBSCRIBERS_MAX,
  FEED_PUBLISH_INTERVAL_MS,
  FEED_TIME_SLICE_MS,
  SUBSCRIBERS_MAX,
} from '../limits.ts';
import { type EventIdErrorCode, type EventPosition, parseEventId } from './feed-event.ts';
import {
  EntryEventCache,
  type EntryEventCacheOptions,
  type EventSubscriber,
  type EventSubscription,
  Subscription,
} from './subscription.ts';

interface EventFeedOptions extends EntryEventCacheOptions {
  readonly clock: Clock;
  /** Returns the index of the last applied entry. */
  readonly appliedIndex: () => LogIndex;
}

export type SubscribeRefusal =
  EventIdErrorCode | 'too_many_subscribers' | 'too_many_in_all_namespaces' | 'starting' | 'stopping';

/** Where a subscription starts: after the event with this id, at the oldest retained event, or now. */
export type EventStartPosition = { readonly id: string } | 'oldest' | 'now';

export interface EventFeed {
  subscribe(after: EventStartPosition, subscriber: EventSubscriber): Result<EventSubscription, SubscribeRefusal>;
  readonly counters: FeedCounters;
}

export interface FeedCounters {
  readonly subscribers: number;
  readonly published: number;
  readonly gaps: number;
  /** The number of subscribers that were disconnected for not accepting events for too long. */
  readonly slow: number;
}

export const EMPTY_FEED_COUNTERS: FeedCounters = { subscribers: 0, published: 0, gaps: 0, slow: 0 };

/** The feed of a node that has not discovered its cluster yet. It refuses all subscriptions. */
export const UNAVAILABLE_FEED: EventFeed = { subscribe: () => refused('starting'), counters: EMPTY_FEED_COUNTERS };

/**
 * Publishes the events of applied entries to subscribers. Followers and the leader publish the same events. The feed
 * stores only a log position per subscriber, so a slow subscriber costs no memory (invariant I10); if compaction passes
 * that position, the subscriber gets a gap. The feed is nearly free without subscribers, and otherwise uses at most
 * FEED_TIME_SLICE_MS of every FEED_PUBLISH_INTERVAL_MS.
 */
export class AppliedEventFeed implements EventFeed {
  readonly #options: EventFeedOptions;
  readonly #entries: EntryEventCache;
  readonly #subscriptions = new Set<Subscription>();
  readonly #namespaces = new WeakMap<Subscription, string>();
  #timer: Timer | null = null;
  #stopped = false;
  readonly #counts = { published: 0, gaps: 0, slow: 0 };

  constructor(options: EventFeedOptions) {
    this.#options = options;
    this.#entries = new EntryEventCache(options);
  }

  get counters(): FeedCounters {
    return { subscribers: this.#subscriptions.size, ...this.#counts };
  }

  /** Caches the events of a newly applied entry while there are subscribers. */
  applied(index: LogIndex, content: EntryContent): void {
    if (this.#subscriptions.size > 0) this.#entries.add(index, content);
  }

  afterTurn(): void {
    if (this.#subscriptions.size > 0) this.#schedulePublish();
  }

  subscribe(after: EventStartPosition, subscriber: EventSubscriber): Result<EventSubscription, SubscribeRefusal> {
    if (this.#stopped) return refused('stopping');
    const { namespace = null } = subscriber;
    const open = [...this.#subscriptions].map((one) => this.#namespaces.get(one) ?? null);
    if (open.filter((other) => other === namespace).length >= SUBSCRIBERS_MAX) return refused('too_many_subscribers');
    if (namespace !== null && open.filter((other) => other !== null).length >= ALL_NAMESPACES_SUBSCRIBERS_MAX)
      return refused('too_many_in_all_namespaces');
    const position = this.#resolvePosition(after);
    if (!position.ok) return position;
    const { clusterId, core } = this.#options;
    const subscription = new Subscription({
      clusterId,
      position: position.value,
      subscriber,
      termAt: (index) => termAt(core.log, index),
      entries: this.#entries,
      appliedIndex: this.#options.appliedIndex,
      nowMs: () => this.#options.clock.nowMs(),
      onResume: () => this.#schedulePublish(),
      onClosed: (why) => {
        this.#subscriptions.delete(subscription);
        if (why === 'slow') this.#counts.slow += 1;
        if (this.#subscriptions.size === 0) this.#entries.evictBefore(Number.POSITIVE_INFINITY);
      },
    });
    if (namespace !== null) this.#namespaces.set(subscription, namespace);
    this.#subscriptions.add(subscription);
    this.#schedulePublish();
    return ok(subscription);
  }

  /** Ends all subscriptions. Must be called before the log is closed. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    for (const subscription of [...this.#subscriptions]) subscription.end('stopping');
  }

  #resolvePosition(after: EventStartPosition): Result<EventPosition, SubscribeRefusal> {
    const { clusterId, core, appliedIndex } = this.#options;
    if (typeof after === 'object') return parseEventId(clusterId, after.id);
    const index = after === 'now' ? appliedIndex() : this.#entries.compactedThrough;
    return ok({ term: termAt(core.log, index) ?? 0, index, event: null });
  }

  #schedulePublish(): void {
    if (this.#timer !== null || this.#stopped) return;
    this.#timer = this.#options.clock.setTimer(FEED_PUBLISH_INTERVAL_MS, () => {
      this.#timer = null;
      this.#publish();
    });
  }

  #publish(): void {
    const { clock, appliedIndex } = this.#options;
    const untilMs = clock.monotonicMs() + FEED_TIME_SLICE_MS;
    let isSliceOver = false;
    for (const subscription of [...this.#subscriptions]) {
      if (subscription.hasPreclaimedRuns) this.#counts.published += subscription.publishDuePreclaims();
      while (subscription.isBehind && !isSliceOver) {
        const { published, gaps } = subscription.step();
        this.#counts.published += published;
        this.#counts.gaps += gaps;
        isSliceOver = clock.monotonicMs() >= untilMs;
      }
      if (isSliceOver) {
        // Round robin: the subscription that used up the time slice goes last in the next round.
        if (this.#subscriptions.delete(subscription)) this.#subscriptions.add(subscription);
        break;
      }
    }
    this.#entries.evictBefore(
      Math.min(appliedIndex() + 1, ...[...this.#subscriptions].map(({ nextIndex }) => nextIndex)),
    );
    if ([...this.#subscriptions].some(({ isBehind, hasPreclaimedRuns }) => isBehind || hasPreclaimedRuns))
      this.#schedulePublish();
  }
}
