import type { RaftCore } from '../../raft/core.ts';
import { recentEntry } from '../../raft/raft-log.ts';
import type { ClusterId, Entry, LogIndex, Term } from '../../raft/types.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import type { EntryContent } from '../../tasks/entry.ts';
import {
  FEED_BATCH_EVENTS_MAX,
  FEED_LOOKED_AT_MAX,
  FEED_READ_BYTES,
  FEED_RECENT_CHARS_MAX,
  FEED_RECENT_ENTRIES_MAX,
  FEED_RECENT_EVENTS_MAX,
} from '../limits.ts';
import { ComingRuns } from './coming-runs.ts';
import { type EventPlace, eventIdOf, eventsOf, type FeedEvent, toldEntry } from './feed-event.ts';

/** Somebody who reads the feed. It has to take what it is given, and can pause the feed. */
export interface EventSubscriber {
  wants(event: FeedEvent): boolean;
  /**
   * Gets one or more events, in the order of the log. Only runs that were claimed ahead of their due time come later,
   * at that time.
   */
  events(events: readonly FeedEvent[]): void;
  gap(gap: EventGap): void;
  /** The feed ends by itself, and not because the subscriber has closed it. */
  ended(why: 'stopping' | 'storage_failed'): void;
}

/** Some events were left out. From here on, all are told again. */
export interface EventGap {
  /** Where the reader is now. */
  readonly id: string;
  /**
   * `forgotten` means that the log does not have the next events any more, or that this node does not know what came of
   * them. `replaced` means that this log does not have the entry in the reader's id, for example because it has lost
   * its end.
   */
  readonly reason: 'forgotten' | 'replaced';
}

export interface EventSubscription {
  /** Everything up to here was told, or was not wanted. */
  readonly id: string;
  /** Stops the events until `resume`. */
  pause(): void;
  resume(): void;
  close(why: 'done' | 'slow'): void;
}

interface EventReaderOptions {
  readonly clusterId: ClusterId;
  readonly place: EventPlace;
  readonly subscriber: EventSubscriber;
  readonly termAt: (index: LogIndex) => Term | undefined;
  readonly entries: ToldEntries;
  readonly appliedIndex: () => LogIndex;
  readonly nowMs: () => number;
  readonly wants: () => void;
  readonly closed: (why: 'done' | 'slow') => void;
}

export class EventReader implements EventSubscription {
  readonly #options: EventReaderOptions;
  readonly #ahead: ReadAhead = { entries: [], at: null };
  readonly #coming = new ComingRuns();
  #place: EventPlace;
  /** The id comes from the client. Whether this log has such an entry shows when that is applied. */
  #unproven = true;
  #paused = false;
  #isClosed = false;

  constructor(options: EventReaderOptions) {
    this.#options = options;
    this.#place = options.place;
  }

  get id(): string {
    return eventIdOf(this.#options.clusterId, this.#place);
  }

  /** The entry that it looks at next. */
  get next(): LogIndex {
    const { index, event } = this.#place;
    return event === null ? index + 1 : index;
  }

  get isBehind(): boolean {
    return !this.#paused && !this.#isClosed && this.next <= this.#options.appliedIndex();
  }

  /** Whether runs are to come that the log has already. */
  get waits(): boolean {
    return !this.#paused && !this.#isClosed && !this.#coming.isEmpty;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#options.wants();
  }

  close(why: 'done' | 'slow'): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.closed(why);
  }

  end(why: 'stopping' | 'storage_failed'): void {
    this.close('done');
    this.#options.subscriber.ended(why);
  }

  /** Sends the events of runs that begin now, and returns their number. */
  begin(): number {
    const begun = this.#coming.begun(this.#options.nowMs()).filter((event) => this.#options.subscriber.wants(event));
    if (begun.length > 0) this.#options.subscriber.events(begun);
    return begun.length;
  }

  /** Reads the next few entries. May only be called while there are any. */
  step(): { readonly told: number; readonly gaps: number } {
    const { subscriber } = this.#options;
    let gap: EventGap | null;
    let events: readonly FeedEvent[] = [];
    try {
      gap = this.#gap();
      if (gap === null) events = this.#gather();
    } catch {
      // The log cannot be read. The part that writes the log reports why. Only this reader ends.
      this.end('storage_failed');
      return { told: 0, gaps: 0 };
    }
    if (gap !== null) {
      subscriber.gap(gap);
      return { told: 0, gaps: 1 };
    }
    if (events.length > 0) subscriber.events(events);
    return { told: events.length, gaps: 0 };
  }

  #gap(): EventGap | null {
    const { entries, appliedIndex, termAt } = this.#options;
    const forgottenThrough = entries.forgottenThrough;
    const { index, term } = this.#place;
    let reason: EventGap['reason'] | null = null;
    if (this.next <= forgottenThrough) {
      reason = 'forgotten';
      this.#goTo(forgottenThrough);
    } else if (this.#unproven && index > 0 && (termAt(index) ?? term) !== term) {
      reason = 'replaced';
      this.#goTo(appliedIndex());
    }
    this.#unproven = false;
    return reason === null ? null : { id: this.id, reason };
  }

  #goTo(index: LogIndex): void {
    this.#place = { term: this.#options.termAt(index) ?? 0, index, event: null };
  }

  #gather(): readonly FeedEvent[] {
    const { entries, subscriber, appliedIndex } = this.#options;
    const nowMs = this.#options.nowMs();
    const wanted: FeedEvent[] = [];
    // This also counts entries without events.
    for (let lookedAt = 0; lookedAt < FEED_LOOKED_AT_MAX && this.next <= appliedIndex(); lookedAt += 1) {
      const index = this.next;
      const seen = index === this.#place.index ? (this.#place.event ?? -1) : -1;
      const { term, events } = entries.at(index, this.#ahead);
      lookedAt += events.length;
      for (const event of events) {
        if (event.event <= seen) continue;
        const told = this.#coming.meet(event, nowMs).filter((one) => subscriber.wants(one));
        if (told.length === 0) continue;
        wanted.push(...told);
        if (wanted.length < FEED_BATCH_EVENTS_MAX) continue;
        this.#place = { term, index, event: event.event };
        return wanted;
      }
      this.#place = { term, index, event: null };
    }
    return wanted;
  }
}

export interface ToldEntriesOptions {
  readonly clusterId: ClusterId;
  readonly core: Readonly<RaftCore>;
  readonly log: Pick<LogStore, 'read' | 'base'>;
  readonly projection: Pick<Projection, 'rejectedDecisions'>;
}

interface EntryEvents {
  readonly term: Term;
  readonly events: readonly FeedEvent[];
}

/** The next entries of one reader, read from disk, and the events of its current entry. */
interface ReadAhead {
  entries: readonly Entry[];
  at: { readonly index: LogIndex; readonly told: EntryEvents } | null;
}

/**
 * Returns the events of applied entries. Recent ones are kept in memory for all readers, and older ones are read from
 * the log.
 */
export class ToldEntries {
  readonly #options: ToldEntriesOptions;
  readonly #recent = new Map<LogIndex, EntryEvents & { readonly chars: number }>();
  #recentEvents = 0;
  #recentChars = 0;

  constructor(options: ToldEntriesOptions) {
    this.#options = options;
  }

  /** Events up to this entry cannot be told any more. */
  get forgottenThrough(): LogIndex {
    const { core, log, projection } = this.#options;
    // A compaction first shortens the log on disk and tells the core afterwards.
    return Math.max(core.log.base.index, log.base.index, projection.rejectedDecisions.knownAfter);
  }

  /** Keeps the events of an entry that was just applied, because somebody reads. */
  keep(index: LogIndex, content: EntryContent): void {
    const { clusterId, core, projection } = this.#options;
    const says = { kind: 'events' as const, content, refused: projection.rejectedDecisions.at(index) };
    const entry = recentEntry(core.log, index);
    // Then the log has to be read anyway.
    if (entry === undefined) return;
    const { term } = entry;
    const chars = entry.data.length;
    const events = eventsOf(clusterId, { index, term, says });
    this.#recent.set(index, { term, events, chars });
    this.#recentEvents += events.length;
    this.#recentChars += chars;
    for (const oldest of this.#recent.keys()) {
      if (!this.#isFull) return;
      this.#forget(oldest);
    }
  }

  get #isFull(): boolean {
    return (
      this.#recentEvents > FEED_RECENT_EVENTS_MAX ||
      this.#recent.size > FEED_RECENT_ENTRIES_MAX ||
      this.#recentChars > FEED_RECENT_CHARS_MAX
    );
  }

  /** All readers are past this entry. */
  forgetBefore(index: LogIndex): void {
    for (const oldest of this.#recent.keys()) {
      if (oldest >= index) return;
      this.#forget(oldest);
    }
  }

  #forget(index: LogIndex): void {
    const { events, chars } = this.#recent.get(index) ?? { events: [], chars: 0 };
    this.#recentEvents -= events.length;
    this.#recentChars -= chars;
    this.#recent.delete(index);
  }

  forgetAll(): void {
    this.#recent.clear();
    this.#recentEvents = 0;
    this.#recentChars = 0;
  }

  /** Returns the events of an applied entry that is after `forgottenThrough`. */
  at(index: LogIndex, ahead: ReadAhead): EntryEvents {
    const recent = this.#recent.get(index);
    if (recent !== undefined) return recent;
    if (ahead.at?.index !== index) ahead.at = { index, told: this.#read(index, ahead) };
    return ahead.at.told;
  }

  #read(index: LogIndex, ahead: ReadAhead): EntryEvents {
    const { clusterId, core, projection } = this.#options;
    const entry = recentEntry(core.log, index) ?? this.#readEntry(index, ahead);
    if (entry === undefined) throw new RangeError(`entry ${index} is not in the log`);
    const told = toldEntry(entry, projection.rejectedDecisions.at(index));
    return { term: entry.term, events: told === null ? [] : eventsOf(clusterId, told) };
  }

  #readEntry(index: LogIndex, ahead: ReadAhead): Entry | undefined {
    const offset = index - (ahead.entries[0]?.index ?? index);
    const known = ahead.entries[offset];
    if (known?.index === index) return known;
    ahead.entries = this.#options.log.read(index, FEED_READ_BYTES);
    return ahead.entries[0];
  }
}
