import type { Clock } from '../../clock.ts';
import { InvariantBroken, invariant } from '../../invariant.ts';
import type { RaftCore } from '../../raft/core.ts';
import { featureLevelOf } from '../../raft/membership.ts';
import { recentEntry, termAt } from '../../raft/raft-log.ts';
import type { Entry, LogIndex, Term } from '../../raft/types.ts';
import type { LogStore } from '../../store/log/log-store.ts';
import type { Projection } from '../../store/state/projection.ts';
import { NEWER_DATA_REMEDY } from '../../store/store-format.ts';
import {
  type ApplyResult,
  applyEntry,
  type EntityRef,
  type EntryContent,
  entityRefsOf,
  rejectedIndexes,
} from '../../tasks/entry.ts';
import { decodeEntry } from '../../tasks/entry-text.ts';
import { CLOCK_JUMPS_LEVEL } from '../../tasks/entry-version.ts';
import {
  APPLY_AHEAD_CHARS_MAX,
  APPLY_AHEAD_ENTRIES_MAX,
  APPLY_AHEAD_REFS_MAX,
  APPLY_SLICE_MS,
  REPLAY_READ_BYTES,
} from '../limits.ts';
import { type OwnEntry, outcomeOf, type ProposalQueue } from './proposal-queue.ts';

/**
 * Applies committed entries to the state, in the order of the log and each one once (I4). It waits only until the rows
 * that an entry needs are in memory, and until there is room in the overlay.
 */
interface ApplyingOptions {
  readonly core: RaftCore;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly proposals: ProposalQueue;
  readonly clock: Clock;
  /** Called when everything up to this entry is applied. */
  readonly reached: (index: LogIndex) => void;
  readonly termStarted: (term: Term) => void;
  /** Called when the state was replaced by that of a later entry. Nobody here saw the entries before it. */
  readonly replaced: (index: LogIndex) => void;
  /** Called when whatever applying had to wait for is there. */
  readonly goOn: () => void;
  readonly failed: (error: unknown) => void;
}

/** An entry that has changed the state. */
export interface AppliedEntry {
  readonly index: LogIndex;
  readonly content: EntryContent;
  /** The result of each pair. */
  readonly results: readonly ApplyResult[];
}

export class Applying {
  readonly #options: ApplyingOptions;
  #index: LogIndex;
  readonly #entries: CommittedEntries;
  #lastLogTimeMs: number;
  #loading = false;
  /** The overlay is full, because entries are applied faster than a flush writes them (I10). */
  #pressed = false;
  /** The file of the state is being replaced, so nothing may be applied. */
  #still = false;

  constructor(options: ApplyingOptions) {
    this.#options = options;
    this.#entries = new CommittedEntries(options);
    this.#index = options.core.appliedIndex;
    this.#lastLogTimeMs = options.projection.entities.meta().logTimeMs;
  }

  /** The last entry that was applied. The core may not have been told yet. */
  get index(): LogIndex {
    return this.#index;
  }
  get isBehind(): boolean {
    return this.#index < this.#options.core.reportedCommitIndex;
  }
  get isWaiting(): boolean {
    return this.#loading || this.#pressed || this.#still;
  }
  get isPressed(): boolean {
    return this.#pressed;
  }

  /**
   * Returns the time for the next entry. Members of older versions stop if the time goes back from one entry to the
   * next.
   */
  timeOfEntry(nowMs: number): number {
    if (featureLevelOf(this.#options.core.configuration) >= CLOCK_JUMPS_LEVEL) return nowMs;
    this.#lastLogTimeMs = Math.max(this.#lastLogTimeMs, nowMs);
    return this.#lastLogTimeMs;
  }

  /** Applies nothing while `work` runs. `work` returns the entry that the state belongs to afterwards. */
  async standStill(work: () => Promise<LogIndex>): Promise<void> {
    this.#still = true;
    try {
      const index = await work();
      if (index > this.#index) this.#options.replaced(index);
    } finally {
      this.#still = false;
      this.#options.goOn();
    }
  }

  /** Applies as many entries as one turn may take, and passes on each that is about tasks. */
  apply(applied: (entry: AppliedEntry) => void): void {
    if (this.isWaiting || !this.isBehind) return;
    const { clock } = this.#options;
    const began = clock.monotonicMs();
    this.#applyUntil(() => clock.monotonicMs() - began > APPLY_SLICE_MS, applied);
    this.#awaitRoom();
  }

  /** A snapshot has replaced the state. */
  replaced(index: LogIndex): void {
    this.#options.proposals.replaced();
    this.#index = index;
    this.#entries.replaced();
    this.#lastLogTimeMs = Math.max(this.#lastLogTimeMs, this.#options.projection.entities.meta().logTimeMs);
  }

  #applyUntil(sliceOver: () => boolean, applied: (entry: AppliedEntry) => void): void {
    const { core, projection, reached, termStarted } = this.#options;
    while (!this.#loading && this.isBehind) {
      const index = this.#index + 1;
      const said = this.#entries.said(index);
      if (said === null) {
        projection.markApplied(index);
        this.#tellWhatWasLeft(index, []);
      } else {
        const missing = projection.findMissing(entityRefsOf(said.content));
        if (missing.length > 0) {
          this.#load([...missing, ...this.#entries.missingBehind(index)]);
          return;
        }
        applied(this.#fold(index, said));
      }
      this.#entries.folded(index);
      this.#index = index;
      reached(index);
      if (index === core.leading?.termStartIndex) termStarted(core.role.context.term);
      if (sliceOver()) return;
    }
  }

  #fold(index: LogIndex, { data, content }: Said): AppliedEntry {
    const { projection } = this.#options;
    const results = applyEntry(projection.entities, content);
    projection.rejectedDecisions.add(index, rejectedIndexes(results));
    projection.markApplied(index, data);
    this.#lastLogTimeMs =
      content.v >= CLOCK_JUMPS_LEVEL
        ? projection.entities.meta().logTimeMs
        : Math.max(this.#lastLogTimeMs, content.atMs);
    return { index, content, results };
  }

  /** Answers those whose decisions are in this entry. */
  answer({ index, results }: AppliedEntry): void {
    const { proposals } = this.#options;
    this.#tellWhatWasLeft(index, results);
    const own = proposals.at(index);
    if (own === undefined) return;
    for (const [at, { settle }] of own.waiters.entries()) {
      const result = results[at];
      invariant(result !== undefined, 'I4', `entry ${index} has no result for its pair ${at}`);
      settle(outcomeOf(result, index));
    }
    proposals.forget(index);
  }

  /** Answers those who have waited since this node stopped leading. */
  #tellWhatWasLeft(index: LogIndex, results: readonly ApplyResult[]): void {
    const { core, proposals } = this.#options;
    if (!proposals.hasLeft) return;
    const term = termAt(core.log, index);
    invariant(term !== undefined, 'I4', `entry ${index} is committed and not in the log`);
    proposals.committed(index, term, results);
  }

  /** Nothing is applied while the rows are loaded, so they are still up to date when they arrive. */
  #load(missing: readonly EntityRef[]): void {
    this.#loading = true;
    this.#options.projection.load(missing).then(() => {
      this.#loading = false;
      this.#options.goOn();
    }, this.#options.failed);
  }

  /** Resolves in this same turn, unless the overlay is full. */
  #awaitRoom(): void {
    this.#pressed = true;
    this.#options.projection.waitForCapacity().then(() => {
      this.#pressed = false;
      this.#options.goOn();
    }, this.#options.failed);
  }
}

export type Said = Pick<OwnEntry, 'data' | 'content'>;

/** The only thing wrong is that this xcron is too old for its cluster. */
export class NewerEntry extends InvariantBroken {
  constructor(message: string) {
    super('I4', message);
    // Nothing is broken.
    this.message = message;
  }
}

interface CommittedEntriesOptions {
  readonly core: RaftCore;
  readonly log: LogStore;
  readonly projection: Projection;
  readonly proposals: ProposalQueue;
}

/**
 * Reads committed entries, from memory or from the log, one page at a time. It also looks at what the next entries will
 * need, so that a replay asks the thread of the state once for many of them. Each entry is decoded only once.
 */
class CommittedEntries {
  readonly #options: CommittedEntriesOptions;
  #page: readonly Entry[] = [];
  /** Entries that were decoded but are not applied yet. There are at most APPLY_AHEAD_ENTRIES_MAX and one. */
  readonly #decoded = new Map<LogIndex, Said>();
  /** Everything that entries up to this one need was asked for. */
  #lookedThrough: LogIndex = 0;

  constructor(options: CommittedEntriesOptions) {
    this.#options = options;
  }

  /** Returns null for an entry that is not about tasks. */
  said(index: LogIndex): Said | null {
    const own = this.#options.proposals.at(index);
    if (own !== undefined) return own;
    const entry = this.#inMemory(index) ?? this.#read(index);
    invariant(entry?.index === index, 'I4', `entry ${index} is committed and not in the log`);
    if (entry.kind !== 'events') return null;
    const said = this.#decode(entry);
    // If this node skipped what it does not know, its state would differ from that of the others (I4).
    if (typeof said === 'string') throw new NewerEntry(`entry ${index} is ${said}. ${NEWER_DATA_REMEDY}`);
    return said;
  }

  folded(index: LogIndex): void {
    this.#decoded.delete(index);
    if (this.#page.at(-1)?.index === index) this.#page = [];
  }

  /** The state was replaced, so other entries come next. */
  replaced(): void {
    this.#page = [];
    this.#decoded.clear();
    this.#lookedThrough = 0;
  }

  /**
   * Returns the rows that the entries after this one need and that are not in memory. It goes by the present state;
   * what earlier entries change is seen when it is their turn. Returns nothing if this entry was looked at before: then
   * the cache was too small, or the needs have changed.
   */
  missingBehind(index: LogIndex): readonly EntityRef[] {
    if (index <= this.#lookedThrough) return [];
    const { core, projection } = this.#options;
    const through = Math.min(core.reportedCommitIndex, index + APPLY_AHEAD_ENTRIES_MAX);
    const refs: EntityRef[] = [];
    let chars = 0;
    this.#lookedThrough = index;
    for (let next = index + 1; next <= through && chars < APPLY_AHEAD_CHARS_MAX; next += 1) {
      const said = this.#peek(next);
      if (said === undefined) break;
      const missing = said === null ? [] : projection.findMissing(entityRefsOf(said.content));
      if (refs.length + missing.length > APPLY_AHEAD_REFS_MAX) break;
      refs.push(...missing);
      chars += said?.data.length ?? 0;
      this.#lookedThrough = next;
    }
    return refs;
  }

  /** Returns undefined if the entry would have to be read from disk first, or cannot be decoded. */
  #peek(index: LogIndex): Said | null | undefined {
    const own = this.#options.proposals.at(index);
    if (own !== undefined) return own;
    const entry = this.#inMemory(index);
    if (entry === undefined) return undefined;
    if (entry.kind !== 'events') return null;
    const said = this.#decode(entry);
    return typeof said === 'string' ? undefined : said;
  }

  #decode({ index, data }: Entry): Said | string {
    const known = this.#decoded.get(index);
    if (known !== undefined) return known;
    const decoded = decodeEntry(data);
    if (!decoded.ok) return decoded.error;
    const said = { data, content: decoded.value };
    this.#decoded.set(index, said);
    return said;
  }

  #inMemory(index: LogIndex): Entry | undefined {
    return recentEntry(this.#options.core.log, index) ?? this.#page[index - (this.#page[0]?.index ?? index)];
  }

  /** Entries that are not committed are cut off, because they may still be replaced. */
  #read(index: LogIndex): Entry | undefined {
    const { core, log } = this.#options;
    this.#page = log.read(index, REPLAY_READ_BYTES).slice(0, core.reportedCommitIndex - index + 1);
    return this.#page[0];
  }
}
