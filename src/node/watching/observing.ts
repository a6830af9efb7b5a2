import type { Clock } from '../../clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import { allMemberIds } from '../../raft/membership.ts';
import type { Incarnation, LogIndex, MemberId } from '../../raft/types.ts';
import type { ApplyResult, EntryContent } from '../../tasks/entry.ts';
import { AppliedEventFeed } from '../events/event-feed.ts';
import {
  TRACE_ANSWER_MS,
  TRACE_NOTE_BYTES_MAX,
  TRACE_PAGE_BYTES_MAX,
  TRACE_PAGE_MAX,
  TRACE_WATCH_MS_MAX,
} from '../limits.ts';
import { type MeasuredNote, measured, type PeerNote } from '../log/peer-notes.ts';
import type { TracePage, TracePlace, TraceSpan, Tracing } from '../log/tracing.ts';
import type { SharedParts } from '../shared-parts.ts';
import { Statistics } from './statistics.ts';

interface ObservingOptions extends SharedParts {
  readonly send: (to: MemberId, note: MeasuredNote) => void;
}

/** Everything that only watches: it tells and counts what was applied. The node decides nothing by it. */
export class Observing {
  readonly feed: AppliedEventFeed;
  readonly statistics: Statistics;
  readonly traces: PeerTraces;

  constructor(options: ObservingOptions) {
    const { identity, replica, projection, health } = options;
    this.feed = new AppliedEventFeed({
      ...options,
      clusterId: identity.clusterId,
      appliedIndex: () => replica.appliedIndex,
    });
    this.statistics = new Statistics(projection.entities, health);
    this.traces = new PeerTraces({ ...options, incarnation: identity.incarnation });
  }

  applied(index: LogIndex, content: EntryContent, results: readonly ApplyResult[]): void {
    this.statistics.applied(content, results);
    this.feed.applied(index, content);
  }

  replaced(): void {
    this.statistics.replaced();
  }
}

interface PeerTracesOptions {
  readonly core: RaftCore;
  readonly clock: Clock;
  readonly tracing: Tracing;
  readonly incarnation: Incarnation;
  readonly send: (to: MemberId, note: MeasuredNote) => void;
}

/**
 * Shows the traces of all members through any one of them, so that a page needs only one node. A trace stays on as long
 * as somebody looks at it. The pages are small because they travel together with consensus, so a busy node shows only a
 * part.
 */
class PeerTraces {
  readonly #options: PeerTracesOptions;
  readonly #waiting = new Map<number, (page: TracePage | null) => void>();
  #asked = 0;

  constructor(options: PeerTracesOptions) {
    this.#options = options;
  }

  /** Returns null if that node does not answer or is no member. */
  async of(nodeId: string, place: TracePlace | null, span?: TraceSpan): Promise<TracePage | null> {
    const { core, clock, send } = this.#options;
    if (core.self.startsWith(`${nodeId}/`)) return this.#page(place, TRACE_PAGE_BYTES_MAX, span);
    const member = allMemberIds(core.configuration).find((one) => one.startsWith(`${nodeId}/`));
    if (member === undefined) return null;
    this.#asked += 1;
    const askId = this.#asked;
    return new Promise((resolve) => {
      const timer = clock.setTimer(TRACE_ANSWER_MS, () => settle(null));
      const settle = (page: TracePage | null): void => {
        timer.cancel();
        this.#waiting.delete(askId);
        resolve(page);
      };
      this.#waiting.set(askId, settle);
      send(member, measured({ kind: 'trace-asked', askId, place, ...(span === undefined ? {} : { span }) }));
    });
  }

  noted(from: MemberId, note: Extract<PeerNote, { readonly kind: 'trace-asked' | 'trace-told' }>): void {
    if (note.kind === 'trace-told') this.#waiting.get(note.askId)?.(note.page);
    else
      this.#options.send(
        from,
        measured({
          kind: 'trace-told',
          askId: note.askId,
          page: this.#page(note.place, TRACE_NOTE_BYTES_MAX, note.span),
        }),
      );
  }

  #page(place: TracePlace | null, bytesMax: number, span: TraceSpan | undefined): TracePage {
    const { tracing, incarnation } = this.#options;
    if (span !== undefined) return { epoch: incarnation, ...tracing.between(span, bytesMax) };
    tracing.watch(TRACE_WATCH_MS_MAX);
    const line = place?.epoch === incarnation ? place.line : 0;
    const { lines, skipped } = tracing.newest(line, TRACE_PAGE_MAX, bytesMax);
    return { epoch: incarnation, skipped, lines };
  }
}
