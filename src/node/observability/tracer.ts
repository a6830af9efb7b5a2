import type { RaftRoleEvent } from '../../../machines/raft-role.ts';
import type { Clock, Timer } from '../../lib/base/clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Effect, Input } from '../../raft/ports.ts';
import { step } from '../../raft/step.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { ApplyResult } from '../../tasks/log/entry.ts';
import type { RejectedDecision, StepRecord, TransitionRecord } from '../../trace/format.ts';
import { sanitizeTraceRecord } from '../../trace/sanitize-line.ts';
import { isHeartbeatStep } from '../../trace/step-kinds.ts';
import { estimateStepRecordBytes, isIdleStep, type ObservedStep, toStepRecord } from '../../trace/step-line.ts';
import type { TracePage, TraceTimeRange } from '../../trace/trace-page.ts';
import { ElectionDetector } from './election-detector.ts';
import { explainPreviousExit, type JournalStore } from './journal.ts';
import {
  ACTOR_CONTEXT_CHARS_MAX,
  TRACE_BYTES_MAX,
  TRACE_PAGE_BYTES_MAX,
  TRACE_RECORDS_MAX,
  TRACE_TRIM_BATCH_SIZE,
} from './limits.ts';
import { type RecordSelector, TRANSITION_RECORD_BYTES, TraceHistory } from './trace-history.ts';

/**
 * Records the inputs and effects of each Raft step while tracing is enabled. Otherwise only a sample is recorded
 * (`trace-history.ts`). The tracer keeps the newest records and counts the dropped ones (I10).
 */
export class Tracer {
  readonly node: string;
  readonly #history: TraceHistory;
  readonly #journal: JournalStore | undefined;
  /** The reasons to record with the events of the node machine. */
  readonly #reasons = new Map<string, string>();
  readonly #elections = new ElectionDetector();
  #moves: RaftRoleEvent[] = [];
  readonly #clock: Clock;
  #lines: (StepRecord | TransitionRecord)[] = [];
  #sizes: number[] = [];
  /** The index of the oldest record that is not dropped. The arrays are trimmed lazily, many records at a time. */
  #first = 0;
  #bytes = 0;
  #next = 1;
  #refused: RejectedDecision[] = [];
  /** The current state of each lifecycle machine that has run. */
  readonly #lifecycleStates = new Map<string, string>();
  #isPinned = false;
  #lease: Timer | null = null;
  /** Called with each new record, for callers that persist the trace. */
  onRecord: ((line: StepRecord | TransitionRecord) => void) | null = null;
  #hasInitialRecord = false;
  isOn = false;

  constructor(node: string, clock: Clock, journal?: JournalStore) {
    this.node = node;
    this.#clock = clock;
    this.#journal = journal;
    this.#history = new TraceHistory(journal);
    const previousExit = journal && explainPreviousExit(journal.restored);
    if (previousExit !== undefined) this.#reasons.set('xstate.init', previousExit);
  }

  /** Enables or disables tracing on behalf of an operator. */
  setEnabled(on: boolean): void {
    this.#isPinned = on;
    this.#updateEnabled();
  }

  /**
   * Enables tracing for `forMs`. A watcher must keep renewing this lease, so tracing stops soon after the watcher
   * disappears.
   */
  watch(forMs: number): void {
    this.#lease?.cancel();
    this.#lease = this.#clock.setTimer(forMs, () => {
      this.#lease = null;
      this.#updateEnabled();
    });
    this.#updateEnabled();
  }

  /** Ends a watcher's lease, whose timer would keep the process of a stopped node alive. */
  stop(): void {
    this.#lease?.cancel();
  }

  #updateEnabled(): void {
    const wasOn = this.isOn;
    this.isOn = this.#isPinned || this.#lease !== null;
    if (!this.isOn) this.#clear();
    else if (!wasOn)
      for (const [machine, state] of this.#lifecycleStates)
        this.recordTransition(machine, this.node, 'watched', state, state);
  }

  /** Steps the Raft core, and records the step if tracing is enabled or the history samples it. */
  step(core: RaftCore, applied: LogIndex, inputs: readonly Input[]): readonly Effect[] {
    const before = core.role;
    core.tracedEvents = this.#moves;
    const effects = step(core, inputs);
    core.tracedEvents = null;
    const moves = this.#moves;
    const monotonicMs = this.#clock.monotonicMs();
    const retention = this.#elections.classify(before, core.role, inputs, effects, monotonicMs);
    const atMs = this.#clock.nowMs();
    this.#history.onStep(atMs);
    if (!this.isOn && retention === 'other' && !this.#history.hasCapacity(atMs)) {
      moves.length = 0;
      return effects;
    }
    if (moves.length > 0) this.#moves = [];
    const { node } = this;
    const refused = this.#refused;
    const observed: ObservedStep = {
      line: this.#next,
      atMs,
      node,
      core,
      applied,
      before,
      moves,
      inputs,
      effects,
      refused,
    };
    // The first record is always written, because it shows the initial state.
    if (isIdleStep(observed) && (this.#hasInitialRecord || !this.isOn)) return effects;
    const line = toStepRecord(observed);
    this.#history.add(line, retention, monotonicMs);
    if (this.isOn) {
      this.#hasInitialRecord = true;
      this.#refused = [];
      this.#add(line, estimateStepRecordBytes(line));
    }
    return effects;
  }

  /** Collects decisions that had no effect (I5), for the record that reports the entry as applied. */
  recordResults(index: LogIndex, results: readonly ApplyResult[]): void {
    for (const [decisionIndex, result] of results.entries()) {
      if (!result.applied) this.#refused.push({ index, pair: decisionIndex, failed: result.failed });
    }
  }

  /** Records a transition of a lifecycle machine. The state is always tracked, so that later watchers see it too. */
  readonly recordLifecycle = (machine: string, event: string, to: string): void => {
    const from = event === 'xstate.init' ? to : (this.#lifecycleStates.get(machine) ?? to);
    this.#lifecycleStates.set(machine, to);
    const atMs = this.#clock.nowMs();
    const { node } = this;
    const reason = machine === 'node' ? this.#reasons.get(event) : undefined;
    this.#history.add(
      { what: 'move', line: 0, atMs, node, machine, of: node, event, from, to, ...(reason && { reason }) },
      // The other machines can repeat transitions, which must not evict elections.
      machine === 'node' ? 'change' : 'lifecycle',
      this.#clock.monotonicMs(),
    );
    if (this.isOn) this.recordTransition(machine, node, event, from, to);
  };

  /** Sets the reason for an upcoming event of the node machine. It is stored, so it must not contain users' data. */
  setReason(event: 'STOP' | 'STORAGE_FAILED' | 'exit', reason: string): void {
    this.#reasons.set(event, reason.slice(0, ACTOR_CONTEXT_CHARS_MAX));
  }

  /** Records that the process is about to exit without a graceful shutdown, and writes the journal. */
  recordExit(reason: string, isCrash = false): void {
    this.setReason('exit', reason);
    this.recordLifecycle('node', 'exit', this.#lifecycleStates.get('node') ?? 'booting');
    this.#journal?.flushSync(isCrash ? this.#clock.nowMs() : null);
  }

  recordTransition(machine: TransitionRecord['machine'], of: string, event: string, from: string, to: string): void {
    const atMs = this.#clock.nowMs();
    this.#add(
      { what: 'move', line: this.#next, atMs, node: this.node, machine, of, event, from, to },
      TRANSITION_RECORD_BYTES,
    );
  }

  #add(line: StepRecord | TransitionRecord, bytes: number): void {
    this.#next += 1;
    this.#lines.push(line);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
    while (this.#lines.length - this.#first > TRACE_RECORDS_MAX || this.#bytes > TRACE_BYTES_MAX) {
      if (this.#first === this.#lines.length - 1) break;
      this.#bytes -= this.#sizes[this.#first] ?? 0;
      // Overwrite the dropped record, so that it can be garbage collected immediately.
      this.#lines[this.#first] = line;
      this.#first += 1;
    }
    if (this.#first >= TRACE_TRIM_BATCH_SIZE) this.#trim();
    this.onRecord?.(line);
  }

  #trim(): void {
    this.#lines = this.#lines.slice(this.#first);
    this.#sizes = this.#sizes.slice(this.#first);
    this.#first = 0;
  }

  /**
   * Returns one page of the records after number `line`, oldest first, and the number of records dropped in between.
   */
  readAfter(
    line: number,
    limit: number,
  ): { readonly lines: readonly (StepRecord | TransitionRecord)[]; readonly dropped: number; readonly newest: number } {
    const count = this.#lines.length - this.#first;
    const oldest = this.#next - count;
    // Numbering restarts at 1 with the process. A reader with a cursor from an earlier process gets all records.
    const from = line >= this.#next ? oldest : Math.max(oldest, line + 1);
    const at = this.#first + (from - oldest);
    let end = at;
    for (let bytesLeft = TRACE_PAGE_BYTES_MAX; end < Math.min(this.#lines.length, at + limit); end += 1) {
      bytesLeft -= this.#sizes[end] ?? 0;
      if (bytesLeft < 0 && end > at) break;
    }
    return {
      lines: this.#lines.slice(at, end).map(sanitizeTraceRecord),
      dropped: line >= this.#next ? 0 : Math.max(0, oldest - line - 1),
      newest: this.#next - 1,
    };
  }

  /** Returns the newest records after number `line`. If there are too many, the older ones are skipped. */
  readNewest(line: number, limit: number, bytesMax: number): Omit<TracePage, 'epoch'> {
    const oldest = Math.max(this.#first, this.#lines.length - (this.#next - 1 - line));
    let from = this.#lines.length;
    for (let bytesLeft = bytesMax; from > oldest && this.#lines.length - from < limit; from -= 1) {
      bytesLeft -= this.#sizes[from - 1] ?? 0;
      if (bytesLeft < 0 && from < this.#lines.length) break;
    }
    const lines = this.#lines.slice(from).map(sanitizeTraceRecord);
    return { lines, skipped: Math.max(0, this.#next - 1 - line - lines.length) };
  }

  /** Like `readNewest`, but only the selected records count against the limits. */
  readNewestSelected(line: number, limit: number, bytesMax: number, select: RecordSelector): Omit<TracePage, 'epoch'> {
    const newest = this.#next - 1;
    const oldest = Math.max(this.#first, this.#lines.length - Math.max(0, newest - line));
    const selection = select(this.#lines.slice(this.#findUnappliedStart(oldest)));
    const selected = selection.lines.filter((record) => record.line > line);
    let from = selected.length;
    for (let bytesLeft = bytesMax; from > 0 && selected.length - from < limit; from -= 1) {
      bytesLeft -= this.#sizes[this.#lines.length - 1 - (newest - (selected[from - 1]?.line ?? 0))] ?? 0;
      if (bytesLeft < 0 && from < selected.length) break;
    }
    const dropped = Math.max(0, newest - line - (this.#lines.length - oldest));
    const last = this.#lines.at(-1);
    const isOmitted = last?.what === 'step' && last.line > line && last !== selected.at(-1) && isHeartbeatStep(last);
    return {
      lines: selected.slice(from).map(sanitizeTraceRecord),
      skipped: dropped + from + selection.unexamined.filter((record) => record.line > line).length,
      filteredThrough: newest,
      ...(isOmitted ? { lastHeartbeat: last } : {}),
    };
  }

  /**
   * Returns the position from which the buffer has the writes of all entries that were not yet applied at `position`. A
   * query needs them, because an entry may be committed one page after it was written.
   */
  #findUnappliedStart(position: number): number {
    let applied: LogIndex | null = null;
    for (let at = position - 1; at >= this.#first; at -= 1) {
      const record = this.#lines[at];
      if (record?.what !== 'step') continue;
      applied ??= record.applied;
      if (record.last <= applied) return at + 1;
    }
    return this.#first;
  }

  /** Returns the selected history records in a time range, up to `bytesMax`. */
  readHistory(
    { fromMs, untilMs }: TraceTimeRange,
    bytesMax: number,
    select?: RecordSelector,
  ): Omit<TracePage, 'epoch'> {
    const page = this.#history.between(fromMs, untilMs, bytesMax, select);
    return {
      ...page,
      lines: page.lines.map(sanitizeTraceRecord),
      ...(select === undefined ? {} : { filteredThrough: 0 }),
    };
  }

  #clear(): void {
    this.#hasInitialRecord = false;
    this.#lines = [];
    this.#sizes = [];
    this.#refused = [];
    this.#first = 0;
    this.#bytes = 0;
  }
}
