import type { RaftCore } from '../../../raft/core.ts';
import { recentEntry } from '../../../raft/raft-log.ts';
import type { ClusterId, Entry, LogIndex, Term } from '../../../raft/types.ts';
import type { LogStore } from '../../../store/log/log-store.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { EntryContent } from '../../../tasks/log/entry.ts';
import type { TaskId } from '../../../tasks/task.ts';
import {
  FEED_BATCH_EVENTS_MAX,
  FEED_CACHE_CHARS_MAX,
  FEED_CACHE_ENTRIES_MAX,
  FEED_CACHE_EVENTS_MAX,
  FEED_LOG_READ_BYTES,
  FEED_SCAN_MAX,
} from '../limits.ts';
import { decodeFeedEntry, type EventPosition, type FeedEvent, formatEventId, toFeedEvents } from './feed-event.ts';

/** A consumer of the event feed. It must accept every batch, and applies backpressure by pausing its subscription. */
export interface EventSubscriber {
  /** The namespace of the subscriber's token, whose limit the subscription counts against. */
  readonly namespace?: string | null;
  wants(event: FeedEvent): boolean;
  /**
   * Receives one or more events in log order. The exception is a preclaimed run, whose claim arrives at its due time.
   */
  events(events: readonly FeedEvent[]): void;
  gap(gap: EventGap): void;
  /** Called when the feed ends the subscription, but not when the subscriber closes it. */
  ended(why: 'stopping' | 'storage_failed'): void;
}

/** Signals that events were skipped. Delivery is complete again from this point on. */
export interface EventGap {
  /** The subscription's new position. */
  readonly id: string;
  /**
   * `forgotten`: the next events were compacted out of the log, or this node does not know whether they took effect.
   * `replaced`: this log does not contain the entry in the subscriber's event id, for example because it lost its tail.
   */
  readonly reason: 'forgotten' | 'replaced';
}

export interface EventSubscription {
  /** The subscription's position. All events up to it have been delivered or filtered out. */
  readonly id: string;
  /** Suspends delivery until `resume` is called. */
  pause(): void;
  resume(): void;
  close(why: 'done' | 'slow'): void;
}

interface SubscriptionOptions {
  readonly clusterId: ClusterId;
  readonly position: EventPosition;
  readonly subscriber: EventSubscriber;
  readonly termAt: (index: LogIndex) => Term | undefined;
  readonly entries: EntryEventCache;
  readonly appliedIndex: () => LogIndex;
  readonly nowMs: () => number;
  readonly onResume: () => void;
  readonly onClosed: (why: 'done' | 'slow') => void;
}

export class Subscription implements EventSubscription {
  readonly #options: SubscriptionOptions;
  readonly #readAhead: ReadAhead = { entries: [], at: null };
  readonly #preclaimed = new PreclaimEventBuffer();
  #position: EventPosition;
  /** The start position comes from the client. It can be verified against this log only once its entry is applied. */
  #isUnverified = true;
  #paused = false;
  #isClosed = false;

  constructor(options: SubscriptionOptions) {
    this.#options = options;
    this.#position = options.position;
  }

  get id(): string {
    return formatEventId(this.#options.clusterId, this.#position);
  }

  /** The index of the next entry to scan. */
  get nextIndex(): LogIndex {
    const { index, event } = this.#position;
    return event === null ? index + 1 : index;
  }

  get isBehind(): boolean {
    return !this.#paused && !this.#isClosed && this.nextIndex <= this.#options.appliedIndex();
  }

  /** Whether claim events that were already read are waiting for their due time. */
  get hasPreclaimedRuns(): boolean {
    return !this.#paused && !this.#isClosed && !this.#preclaimed.isEmpty;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#options.onResume();
  }

  close(why: 'done' | 'slow'): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.onClosed(why);
  }

  end(why: 'stopping' | 'storage_failed'): void {
    this.close('done');
    this.#options.subscriber.ended(why);
  }

  /** Publishes the claim events of preclaimed runs that are now due, and returns their number. */
  publishDuePreclaims(): number {
    const due = this.#preclaimed
      .takeDue(this.#options.nowMs())
      .filter((event) => this.#options.subscriber.wants(event));
    if (due.length > 0) this.#options.subscriber.events(due);
    return due.length;
  }

  /** Publishes the events of the next few entries. Call it only while `isBehind` is true. */
  step(): { readonly published: number; readonly gaps: number } {
    const { subscriber } = this.#options;
    let gap: EventGap | null;
    let events: readonly FeedEvent[] = [];
    try {
      gap = this.#detectGap();
      if (gap === null) events = this.#collectEvents();
    } catch {
      // The log is unreadable. The log writer reports the cause; here, only this subscription ends.
      this.end('storage_failed');
      return { published: 0, gaps: 0 };
    }
    if (gap !== null) {
      subscriber.gap(gap);
      return { published: 0, gaps: 1 };
    }
    if (events.length > 0) subscriber.events(events);
    return { published: events.length, gaps: 0 };
  }

  #detectGap(): EventGap | null {
    const { entries, appliedIndex, termAt } = this.#options;
    const compactedThrough = entries.compactedThrough;
    const { index, term } = this.#position;
    let reason: EventGap['reason'] | null = null;
    if (this.nextIndex <= compactedThrough) {
      reason = 'forgotten';
      this.#seek(compactedThrough);
    } else if (this.#isUnverified && index > 0 && (termAt(index) ?? term) !== term) {
      reason = 'replaced';
      this.#seek(appliedIndex());
    }
    this.#isUnverified = false;
    return reason === null ? null : { id: this.id, reason };
  }

  #seek(index: LogIndex): void {
    this.#position = { term: this.#options.termAt(index) ?? 0, index, event: null };
  }

  #collectEvents(): readonly FeedEvent[] {
    const { entries, subscriber, appliedIndex } = this.#options;
    const nowMs = this.#options.nowMs();
    const wanted: FeedEvent[] = [];
    // Entries without events count towards the scan limit too.
    for (let scanned = 0; scanned < FEED_SCAN_MAX && this.nextIndex <= appliedIndex(); scanned += 1) {
      const index = this.nextIndex;
      const lastSeen = index === this.#position.index ? (this.#position.event ?? -1) : -1;
      const { term, events } = entries.get(index, this.#readAhead);
      scanned += events.length;
      for (const event of events) {
        if (event.event <= lastSeen) continue;
        const matching = this.#preclaimed.handleEvent(event, nowMs).filter((one) => subscriber.wants(one));
        if (matching.length === 0) continue;
        wanted.push(...matching);
        if (wanted.length < FEED_BATCH_EVENTS_MAX) continue;
        this.#position = { term, index, event: event.event };
        return wanted;
      }
      this.#position = { term, index, event: null };
    }
    return wanted;
  }
}

export interface EntryEventCacheOptions {
  readonly clusterId: ClusterId;
  readonly core: Readonly<RaftCore>;
  readonly log: Pick<LogStore, 'read' | 'base'>;
  readonly projection: Pick<Projection, 'rejectedDecisions'>;
}

interface EntryEvents {
  readonly term: Term;
  readonly events: readonly FeedEvent[];
}

/** One subscription's read-ahead buffer: the entries read from disk, and the events of its current entry. */
interface ReadAhead {
  entries: readonly Entry[];
  at: { readonly index: LogIndex; readonly entry: EntryEvents } | null;
}

/**
 * Provides the events of applied entries. Recent entries are cached in memory for all subscribers; older ones are read
 * from the log.
 */
export class EntryEventCache {
  readonly #options: EntryEventCacheOptions;
  readonly #recent = new Map<LogIndex, EntryEvents & { readonly chars: number }>();
  #recentEvents = 0;
  #recentChars = 0;

  constructor(options: EntryEventCacheOptions) {
    this.#options = options;
  }

  /** The last entry whose events are no longer available. */
  get compactedThrough(): LogIndex {
    const { core, log, projection } = this.#options;
    // Compaction truncates the log on disk before it informs the Raft core, so both bases count.
    return Math.max(core.log.base.index, log.base.index, projection.rejectedDecisions.knownAfter);
  }

  /** Caches the events of an entry that was just applied. */
  add(index: LogIndex, content: EntryContent): void {
    const { clusterId, core, projection } = this.#options;
    const body = { kind: 'events' as const, content, refused: projection.rejectedDecisions.at(index) };
    const entry = recentEntry(core.log, index);
    // The entry is no longer in memory, so subscribers will read it from the log.
    if (entry === undefined) return;
    const { term } = entry;
    const chars = entry.data.length;
    const events = toFeedEvents(clusterId, { index, term, body });
    this.#recent.set(index, { term, events, chars });
    this.#recentEvents += events.length;
    this.#recentChars += chars;
    for (const oldest of this.#recent.keys()) {
      if (!this.#isFull) return;
      this.#evict(oldest);
    }
  }

  get #isFull(): boolean {
    return (
      this.#recentEvents > FEED_CACHE_EVENTS_MAX ||
      this.#recent.size > FEED_CACHE_ENTRIES_MAX ||
      this.#recentChars > FEED_CACHE_CHARS_MAX
    );
  }

  /** Evicts the entries before `index`, which all subscribers have passed. */
  evictBefore(index: LogIndex): void {
    for (const oldest of this.#recent.keys()) {
      if (oldest >= index) return;
      this.#evict(oldest);
    }
  }

  #evict(index: LogIndex): void {
    const { events, chars } = this.#recent.get(index) ?? { events: [], chars: 0 };
    this.#recentEvents -= events.length;
    this.#recentChars -= chars;
    this.#recent.delete(index);
  }

  /** Returns the events of an applied entry after `compactedThrough`. */
  get(index: LogIndex, readAhead: ReadAhead): EntryEvents {
    const recent = this.#recent.get(index);
    if (recent !== undefined) return recent;
    if (readAhead.at?.index !== index) readAhead.at = { index, entry: this.#read(index, readAhead) };
    return readAhead.at.entry;
  }

  #read(index: LogIndex, readAhead: ReadAhead): EntryEvents {
    const { clusterId, core, projection } = this.#options;
    const entry = recentEntry(core.log, index) ?? this.#readEntry(index, readAhead);
    if (entry === undefined) throw new RangeError(`entry ${index} is not in the log`);
    const decoded = decodeFeedEntry(entry, projection.rejectedDecisions.at(index));
    return { term: entry.term, events: decoded === null ? [] : toFeedEvents(clusterId, decoded) };
  }

  #readEntry(index: LogIndex, readAhead: ReadAhead): Entry | undefined {
    const offset = index - (readAhead.entries[0]?.index ?? index);
    const buffered = readAhead.entries[offset];
    if (buffered?.index === index) return buffered;
    readAhead.entries = this.#options.log.read(index, FEED_LOG_READ_BYTES);
    return readAhead.entries[0];
  }
}

/**
 * Buffers the claim events of preclaimed runs for one subscriber, and releases each at its due time. If a claim is
 * withdrawn before then, the subscriber never sees it.
 */
class PreclaimEventBuffer {
  readonly #claims = new Map<string, FeedEvent>();

  get isEmpty(): boolean {
    return this.#claims.size === 0;
  }

  /** Processes the subscriber's next event, and returns the events to publish now. */
  handleEvent(event: FeedEvent, nowMs: number): readonly FeedEvent[] {
    const { visibleAtMs, taskId, runs, kind } = event;
    if (visibleAtMs !== null && visibleAtMs > nowMs) {
      for (const run of runs) this.#claims.set(keyOf(taskId, run), event);
      return [];
    }
    if (this.isEmpty) return [event];
    if (kind === 'TaskCancelled') {
      for (const [key, claim] of this.#claims) if (claim.taskId === taskId) this.#claims.delete(key);
      return [event];
    }
    const pendingClaims = runs.flatMap((run) => this.#take(taskId, run));
    if (pendingClaims.length === 0) return [event];
    const isWithdrawn = kind === 'AttemptWithheld' || kind === 'AttemptLost' || kind === 'ExecutionsWithdrawn';
    // If this node's clock is behind, a run can end before it is due here. Its claim is then published first.
    return isWithdrawn ? [] : [...pendingClaims, event];
  }

  /** Removes and returns the claim events of runs that are now due. */
  takeDue(nowMs: number): readonly FeedEvent[] {
    if (this.isEmpty) return [];
    const due = [...this.#claims].filter(([, { visibleAtMs }]) => (visibleAtMs ?? 0) <= nowMs);
    for (const [key] of due) this.#claims.delete(key);
    return due.map(([, event]) => event);
  }

  #take(taskId: TaskId | null, run: number): readonly FeedEvent[] {
    const key = keyOf(taskId, run);
    const claim = this.#claims.get(key);
    this.#claims.delete(key);
    return claim === undefined ? [] : [claim];
  }
}

const keyOf = (taskId: TaskId | null, run: number): string => `${taskId}/${run}`;
