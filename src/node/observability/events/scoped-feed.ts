import { ok } from '../../../lib/base/result.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { EventFeed } from './event-feed.ts';
import type { FeedEvent } from './feed-event.ts';
import type { EventSubscriber, EventSubscription } from './subscription.ts';

/**
 * Wraps the feed for a caller with a restricted scope. A task's tags are only in the state, so the check is
 * asynchronous; the subscription pauses meanwhile to keep events in order. Events without a task are not published.
 */
export function createScopedFeed(feed: EventFeed, isInScope: (taskId: TaskId) => Promise<boolean>): EventFeed {
  return {
    counters: feed.counters,
    subscribe(after, subscriber) {
      const scoped = new ScopedSubscription(subscriber, isInScope);
      const subscribed = feed.subscribe(after, scoped);
      if (!subscribed.ok) return subscribed;
      scoped.attach(subscribed.value);
      return ok(scoped);
    },
  };
}

class ScopedSubscription implements EventSubscriber, EventSubscription {
  readonly #subscriber: EventSubscriber;
  readonly #isInScope: (taskId: TaskId) => Promise<boolean>;
  #subscription: EventSubscription | null = null;
  #isFiltering = false;
  #paused = false;
  #isClosed = false;
  /**
   * The position up to which events were delivered. While a batch is being filtered, the underlying subscription is
   * already past it.
   */
  #id = '';

  constructor(subscriber: EventSubscriber, isInScope: (taskId: TaskId) => Promise<boolean>) {
    this.#subscriber = subscriber;
    this.#isInScope = isInScope;
  }

  attach(subscription: EventSubscription): void {
    this.#subscription = subscription;
    this.#id = subscription.id;
  }

  get namespace(): string | null {
    return this.#subscriber.namespace ?? null;
  }

  get id(): string {
    if (!this.#isFiltering) this.#id = this.#subscription?.id ?? this.#id;
    return this.#id;
  }

  wants(event: FeedEvent): boolean {
    return event.taskId !== null && this.#subscriber.wants(event);
  }

  events(events: readonly FeedEvent[]): void {
    this.#isFiltering = true;
    this.#subscription?.pause();
    const onFiltered = (): void => {
      this.#isFiltering = false;
      if (!this.#paused && !this.#isClosed) this.#subscription?.resume();
    };
    this.#publishInScope(events).then(onFiltered, () => {
      this.#subscription?.close('done');
      this.ended('storage_failed');
    });
  }

  async #publishInScope(events: readonly FeedEvent[]): Promise<void> {
    const taskIds = [...new Set(events.flatMap(({ taskId }) => taskId ?? []))];
    const visibleTaskIds = new Set<TaskId>();
    for (const taskId of taskIds) if (await this.#isInScope(taskId)) visibleTaskIds.add(taskId);
    const visible = events.filter(({ taskId }) => taskId !== null && visibleTaskIds.has(taskId));
    if (visible.length > 0 && !this.#isClosed) this.#subscriber.events(visible);
  }

  gap(...args: Parameters<EventSubscriber['gap']>): void {
    this.#subscriber.gap(...args);
  }

  ended(...args: Parameters<EventSubscriber['ended']>): void {
    this.#isClosed = true;
    this.#subscriber.ended(...args);
  }

  pause(): void {
    this.#paused = true;
    this.#subscription?.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#isFiltering) this.#subscription?.resume();
  }

  close(...args: Parameters<EventSubscription['close']>): void {
    this.#isClosed = true;
    this.#subscription?.close(...args);
  }
}
