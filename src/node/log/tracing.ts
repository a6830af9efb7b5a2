import type { InspectionEvent } from 'xstate';
import type { RaftRoleEvent } from '../../../machines/raft-role.ts';
import type { Clock, Timer } from '../../clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Effect, Input } from '../../raft/ports.ts';
import { step } from '../../raft/step.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { ApplyResult } from '../../tasks/entry.ts';
import type { MoveLine, PairRefused, StepLine } from '../../trace/format.ts';
import { publicLine } from '../../trace/public-line.ts';
import { type StepSeen, saysNothing, stepLine, weightOf } from '../../trace/step-line.ts';
import { TRACE_BYTES_MAX, TRACE_CUT_LINES, TRACE_LINES_MAX, TRACE_PAGE_BYTES_MAX } from '../limits.ts';
import { MOVE_BYTES, PastSteps } from './past-steps.ts';

/**
 * Records what consensus was told and what it answered, one line for each step, while somebody wants to see it.
 * Otherwise only a part of it is kept (past-steps.ts). It keeps the newest lines and counts those that it drops (I10).
 */
export class Tracing {
  readonly node: string;
  readonly #past = new PastSteps();
  #moves: RaftRoleEvent[] = [];
  readonly #clock: Clock;
  #lines: (StepLine | MoveLine)[] = [];
  #weights: number[] = [];
  /** The lines before this one are dropped. The arrays are shortened later, many lines at a time. */
  #first = 0;
  #bytes = 0;
  #next = 1;
  #refused: PairRefused[] = [];
  #life: string | null = null;
  #kept = false;
  #lease: Timer | null = null;
  /** Called with each new line, for callers that store them. */
  onLine: ((line: StepLine | MoveLine) => void) | null = null;
  #stood = false;
  isOn = false;

  constructor(node: string, clock: Clock) {
    this.node = node;
    this.#clock = clock;
  }

  /** An operator has switched the trace on or off. */
  keep(on: boolean): void {
    this.#kept = on;
    this.#look();
  }

  /**
   * Keeps the trace on for this time. A watcher has to call this again and again, so one that disappears costs nothing
   * for long.
   */
  watch(forMs: number): void {
    this.#lease?.cancel();
    this.#lease = this.#clock.setTimer(forMs, () => {
      this.#lease = null;
      this.#look();
    });
    this.#look();
  }

  #look(): void {
    const wasOn = this.isOn;
    this.isOn = this.#kept || this.#lease !== null;
    if (!this.isOn) this.#forget();
    else if (!wasOn && this.#life !== null) this.moved('node', this.node, 'watched', this.#life, this.#life);
  }

  /** Steps the core, and records the step if somebody wants to see it, or might want to later. */
  step(core: RaftCore, applied: LogIndex, inputs: readonly Input[]): readonly Effect[] {
    const before = core.role;
    core.tracedEvents = this.#moves;
    const effects = step(core, inputs);
    core.tracedEvents = null;
    const moves = this.#moves;
    const isElection = hasVoted(before, core.role);
    const atMs = this.#clock.nowMs();
    if (!this.isOn && !isElection && !this.#past.hasRoom(atMs)) {
      moves.length = 0;
      return effects;
    }
    if (moves.length > 0) this.#moves = [];
    const { node } = this;
    const refused = this.#refused;
    const seen: StepSeen = { line: this.#next, atMs, node, core, applied, before, moves, inputs, effects, refused };
    // The first line is always written, because it tells the state at the beginning.
    if (saysNothing(seen) && (this.#stood || !this.isOn)) return effects;
    const line = stepLine(seen);
    this.#past.add(line, isElection, this.#clock.monotonicMs());
    if (this.isOn) {
      this.#stood = true;
      this.#refused = [];
      this.#add(line, weightOf(line));
    }
    return effects;
  }

  /** Decisions that had no effect (I5) are in the line that says that the entry is applied. */
  folded(index: LogIndex, results: readonly ApplyResult[]): void {
    for (const [pair, result] of results.entries()) {
      if (!result.applied) this.#refused.push({ index, pair, failed: result.failed });
    }
  }

  /**
   * The state machine of this node has moved. Its state is remembered from the start, so that later watchers see it as
   * well.
   */
  lived(seen: InspectionEvent): void {
    if (seen.type !== '@xstate.snapshot') return;
    const to = String((seen.snapshot as { readonly value?: unknown }).value);
    const from = this.#life ?? to;
    this.#life = to;
    const atMs = this.#clock.nowMs();
    const { node } = this;
    this.#past.add(
      { what: 'move', line: 0, atMs, node, machine: 'node', of: node, event: seen.event.type, from, to },
      true,
      this.#clock.monotonicMs(),
    );
    if (this.isOn) this.moved('node', this.node, seen.event.type, from, to);
  }

  moved(machine: MoveLine['machine'], of: string, event: string, from: string, to: string): void {
    const atMs = this.#clock.nowMs();
    this.#add({ what: 'move', line: this.#next, atMs, node: this.node, machine, of, event, from, to }, MOVE_BYTES);
  }

  #add(line: StepLine | MoveLine, bytes: number): void {
    this.#next += 1;
    this.#lines.push(line);
    this.#weights.push(bytes);
    this.#bytes += bytes;
    while (this.#lines.length - this.#first > TRACE_LINES_MAX || this.#bytes > TRACE_BYTES_MAX) {
      if (this.#first === this.#lines.length - 1) break;
      this.#bytes -= this.#weights[this.#first] ?? 0;
      // This frees the dropped line at once.
      this.#lines[this.#first] = line;
      this.#first += 1;
    }
    if (this.#first >= TRACE_CUT_LINES) this.#cut();
    this.onLine?.(line);
  }

  #cut(): void {
    this.#lines = this.#lines.slice(this.#first);
    this.#weights = this.#weights.slice(this.#first);
    this.#first = 0;
  }

  /**
   * Returns the lines after `line`, oldest first, as many as fit on a page. It also tells how many were dropped in
   * between.
   */
  after(
    line: number,
    limit: number,
  ): { readonly lines: readonly (StepLine | MoveLine)[]; readonly dropped: number; readonly newest: number } {
    const count = this.#lines.length - this.#first;
    const oldest = this.#next - count;
    // A restarted process counts from 1 again. A reader that continues from before gets all lines.
    const from = line >= this.#next ? oldest : Math.max(oldest, line + 1);
    const at = this.#first + (from - oldest);
    let end = at;
    for (let room = TRACE_PAGE_BYTES_MAX; end < Math.min(this.#lines.length, at + limit); end += 1) {
      room -= this.#weights[end] ?? 0;
      if (room < 0 && end > at) break;
    }
    return {
      lines: this.#lines.slice(at, end).map(publicLine),
      dropped: line >= this.#next ? 0 : Math.max(0, oldest - line - 1),
      newest: this.#next - 1,
    };
  }

  /** Returns the newest lines after `line`. If there are too many, the older ones are left out. */
  newest(
    line: number,
    limit: number,
    bytesMax: number,
  ): { readonly lines: readonly (StepLine | MoveLine)[]; readonly skipped: number } {
    const oldest = Math.max(this.#first, this.#lines.length - (this.#next - 1 - line));
    let from = this.#lines.length;
    for (let room = bytesMax; from > oldest && this.#lines.length - from < limit; from -= 1) {
      room -= this.#weights[from - 1] ?? 0;
      if (room < 0 && from < this.#lines.length) break;
    }
    const lines = this.#lines.slice(from).map(publicLine);
    return { lines, skipped: Math.max(0, this.#next - 1 - line - lines.length) };
  }

  /** What is known of a time, as much as fits. */
  between({ fromMs, untilMs }: TraceSpan, bytesMax: number): Omit<TracePage, 'epoch'> {
    const { lines, skipped } = this.#past.between(fromMs, untilMs, bytesMax);
    return { lines: lines.map(publicLine), skipped };
  }

  #forget(): void {
    this.#stood = false;
    this.#lines = [];
    this.#weights = [];
    this.#refused = [];
    this.#first = 0;
    this.#bytes = 0;
  }
}

/** Whether the role, the term or the vote has changed. */
const hasVoted = (before: RaftCore['role'], after: RaftCore['role']): boolean =>
  before !== after &&
  (before.value !== after.value ||
    before.context.term !== after.context.term ||
    before.context.votedFor !== after.context.votedFor);

/** The part of a node's trace since somebody looked last. */
export interface TracePage {
  /** The start of the process that has numbered the lines. */
  readonly epoch: number;
  /** How many lines were left out, because they were dropped or did not fit. */
  readonly skipped: number;
  readonly lines: readonly (StepLine | MoveLine)[];
}

/** A time in the past, for which only lines are wanted that are kept anyway. */
export interface TraceSpan {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Where somebody has stopped looking. */
export interface TracePlace {
  readonly epoch: number;
  readonly line: number;
}
