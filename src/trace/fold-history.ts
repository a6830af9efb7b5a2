import type { CommittedEntry, TraceIndex } from './trace-index.ts';
import { type FoldedEntry, TraceEntityStore } from './traced-tasks.ts';

/**
 * Time travel for the debugger: computes the state of all tasks after any committed entry of a trace. It folds forward
 * from the last result or from a checkpoint, whichever is closer.
 */

/** The state of all tasks after one committed entry, and the changes that the entry made. */
export interface StateAtEntry {
  /** Do not modify or retain this object: folding the next entry mutates it. */
  readonly state: TraceEntityStore;
  readonly entry: CommittedEntry;
  readonly folded: FoldedEntry;
}

const CHECKPOINT_INTERVAL_ENTRIES = 256;

export class TaskStateReplayer {
  readonly #trace: TraceIndex;
  /** State checkpoints, keyed by the index of their last entry. */
  readonly #checkpoints = new Map<number, TraceEntityStore>();
  #state = new TraceEntityStore();
  #last: StateAtEntry | null = null;

  constructor(trace: TraceIndex) {
    this.#trace = trace;
  }

  /** Returns the state after the committed entry at this position in the trace's list of committed entries. */
  at(position: number): StateAtEntry | null {
    const { committed } = this.#trace;
    const wanted = committed[position];
    if (wanted === undefined) return null;
    if (this.#last?.entry.index === wanted.index) return this.#last;
    let next = this.#restoreBefore(wanted.index);
    for (; next <= position; next += 1) {
      const entry = committed[next];
      if (entry === undefined) break;
      const folded = this.#state.fold(entry, (decisionIndex) =>
        this.#trace.failedPreconditionOf(entry.index, decisionIndex),
      );
      this.#last = { state: this.#state, entry, folded };
      if (next % CHECKPOINT_INTERVAL_ENTRIES === 0)
        this.#checkpoints.set(entry.index, new TraceEntityStore(this.#state));
    }
    return this.#last;
  }

  /**
   * Restores the closest known state before the entry with this index, and returns the position of the first entry that
   * still has to be folded.
   */
  #restoreBefore(index: number): number {
    const { committed } = this.#trace;
    const reached = this.#last?.entry.index ?? 0;
    let from = reached < index ? reached : 0;
    for (const at of this.#checkpoints.keys()) if (at < index && at > from) from = at;
    if (from !== reached || this.#last === null)
      this.#state = new TraceEntityStore(this.#checkpoints.get(from) ?? null);
    const next = committed.findIndex((entry) => entry.index > from);
    return next < 0 ? committed.length : next;
  }
}
