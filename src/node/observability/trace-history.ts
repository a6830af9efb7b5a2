import type { StepRecord, TransitionRecord } from '../../trace/format.ts';
import { stripEntryData } from '../../trace/sanitize-line.ts';
import { estimateStepRecordBytes } from '../../trace/step-line.ts';
import type { TracePage, TraceTimeRange } from '../../trace/trace-page.ts';
import type { TraceSelection } from '../../trace/trace-query.ts';
import type { JournalStore } from './journal.ts';
import {
  ELECTION_HISTORY_BYTES_MAX,
  ELECTION_HISTORY_RETENTION_MS,
  ELECTION_RECORD_DATA_CHARS_MAX,
  ELECTION_WINDOW_MS,
  LIFECYCLE_HISTORY_BYTES_MAX,
  STRAY_ELECTION_BYTES_MAX,
  TRACE_HISTORY_BYTES_MAX,
  TRACE_HISTORY_DATA_CHARS_MAX,
  TRACE_HISTORY_RECORDS_PER_SECOND,
  TRACE_STALL_MS,
  TRACE_STALLS_MAX,
  TRACE_TRIM_BATCH_SIZE,
} from './limits.ts';

export type TraceHistoryRecord = StepRecord | TransitionRecord;

/** Applies a query to the records of one node. */
export type RecordSelector = (records: readonly TraceHistoryRecord[]) => TraceSelection;

/**
 * `change` is a change of the role or of the node's state, `message` is any other step of an election, and `lifecycle`
 * is a transition of another lifecycle machine.
 */
export type RetentionClass = 'change' | 'message' | 'lifecycle' | 'other';

/**
 * An always-on history of recent Raft steps, so that an operator can replay a leader change hours later. Every step of
 * an election is retained for a week, and other steps up to a few megabytes. A busy node samples the other steps, which
 * keeps the overhead negligible.
 */
export class TraceHistory {
  readonly #elections = new RecordBuffer(ELECTION_HISTORY_BYTES_MAX);
  /** Election messages far from any change. A partitioned node sends them endlessly, so they have their own limit. */
  readonly #strays = new RecordBuffer(STRAY_ELECTION_BYTES_MAX);
  readonly #others = new RecordBuffer(TRACE_HISTORY_BYTES_MAX);
  readonly #lifecycle = new RecordBuffer(LIFECYCLE_HISTORY_BYTES_MAX);
  /** The start of this process never expires, because it separates a kill from an earlier process's shutdown. */
  readonly #start = new RecordBuffer(LIFECYCLE_HISTORY_BYTES_MAX);
  readonly #journal: JournalStore | undefined;
  /** The records of earlier processes. Their timestamps are final. */
  #restored: readonly TraceHistoryRecord[];
  #changedAtMs = Number.NEGATIVE_INFINITY;
  /** The time since which all stalls are known, which is the first step unless there were too many. */
  #observedFromMs = Number.POSITIVE_INFINITY;
  #lastStepMs = Number.POSITIVE_INFINITY;
  readonly #stalls: TraceTimeRange[] = [];
  #next: number;
  #second = 0;
  #countInSecond = 0;
  /** Cluster time minus monotonic time, to correct startup timestamps. NaN at first, null once the node is serving. */
  #clockOffsetMs: number | null = Number.NaN;

  constructor(journal?: JournalStore) {
    this.#journal = journal;
    this.#restored = journal?.restored.records ?? [];
    this.#next = (this.#restored.at(-1)?.line ?? 0) + 1;
  }

  /** Whether the per-second rate limit allows another ordinary step to be recorded. */
  hasCapacity(nowMs: number): boolean {
    const second = Math.floor(nowMs / 1_000);
    if (second !== this.#second) this.#countInSecond = 0;
    this.#second = second;
    return this.#countInSecond < TRACE_HISTORY_RECORDS_PER_SECOND;
  }

  /** Called for every Raft step, recorded or not. */
  onStep(atMs: number): void {
    if (this.#lastStepMs === Number.POSITIVE_INFINITY) this.#observedFromMs = atMs;
    else if (atMs - this.#lastStepMs > TRACE_STALL_MS) this.#stalls.push({ fromMs: this.#lastStepMs, untilMs: atMs });
    if (this.#stalls.length > TRACE_STALLS_MAX) this.#observedFromMs = this.#stalls.shift()?.untilMs ?? atMs;
    this.#lastStepMs = atMs;
  }

  add(line: TraceHistoryRecord, retention: RetentionClass, monotonicMs: number): void {
    this.#correctTimestamps(line.atMs - monotonicMs);
    if (line.what === 'move' && line.to === 'serving') this.#clockOffsetMs = null;
    const record = { ...(line.what === 'step' ? toHistoryStep(line, retention !== 'other') : line), line: this.#next };
    this.#next += 1;
    this.#countInSecond += 1;
    if (retention === 'other') {
      this.#others.add(record);
      return;
    }
    this.#expireBefore(line.atMs - ELECTION_HISTORY_RETENTION_MS);
    if (retention === 'change') {
      this.#changedAtMs = line.atMs;
      for (const earlier of this.#strays.takeSince(line.atMs - ELECTION_WINDOW_MS)) this.#elections.add(earlier);
    }
    if (retention === 'message' && line.atMs - this.#changedAtMs > ELECTION_WINDOW_MS) {
      this.#strays.add(record);
      return;
    }
    if (record.what === 'move' && record.machine === 'node' && record.event === 'xstate.init') this.#start.add(record);
    else (retention === 'lifecycle' ? this.#lifecycle : this.#elections).add(record);
    this.#journal?.scheduleWrite(this.#collectJournal);
  }

  #expireBefore(cutoffMs: number): void {
    for (const lines of [this.#elections, this.#strays]) lines.dropBefore(cutoffMs);
    if ((this.#restored[0]?.atMs ?? cutoffMs) < cutoffMs)
      this.#restored = this.#restored.filter(({ atMs }) => atMs >= cutoffMs);
  }

  readonly #collectJournal = (): readonly TraceHistoryRecord[] =>
    [...this.#restored, ...this.#start.records, ...this.#elections.records, ...this.#lifecycle.records].sort(
      byLineNumber,
    );

  /**
   * At startup, cluster time resumes from the end of the log until a peer supplies it (`cluster-clock.ts`). This
   * corrects the timestamps recorded until then. Otherwise a node would appear to have restarted before it stopped.
   */
  #correctTimestamps(clockOffsetMs: number): void {
    if (this.#clockOffsetMs === null) return;
    const byMs = clockOffsetMs - this.#clockOffsetMs;
    if (Math.abs(byMs) < TIMESTAMP_CORRECTION_THRESHOLD_MS) return;
    this.#clockOffsetMs = clockOffsetMs;
    if (Number.isNaN(byMs)) return;
    for (const lines of [this.#elections, this.#strays, this.#lifecycle, this.#start, this.#others])
      lines.shiftTimestamps(Math.round(byMs));
    this.#changedAtMs += Math.round(byMs);
    this.#observedFromMs += Math.round(byMs);
    this.#journal?.scheduleWrite(this.#collectJournal);
  }

  /**
   * Returns the selected records in a time range that fit in `bytesMax`, oldest first, and the number skipped. Elections
   * have priority. A query without an end prefers the newest records.
   */
  between(fromMs: number, untilMs: number, bytesMax: number, select?: RecordSelector): Omit<TracePage, 'epoch'> {
    const prefersNewest = select !== undefined && untilMs === Number.MAX_SAFE_INTEGER;
    const inRange = (records: readonly TraceHistoryRecord[]): readonly TraceHistoryRecord[] => {
      const found = records.filter(({ atMs }) => atMs >= fromMs && atMs <= untilMs);
      return prefersNewest ? found.reverse() : found;
    };
    const elections = [this.#collectJournal(), this.#strays.records].flatMap(inRange);
    const all = [...elections, ...inRange(this.#others.records)];
    const selection = select?.(all.toSorted(byLineNumber));
    const selected = new Set(selection?.lines ?? all);
    let bytesLeft = bytesMax;
    const lines = all.filter((line) => {
      if (!selected.has(line)) return false;
      bytesLeft -= estimateBytes(line);
      return bytesLeft >= 0;
    });
    // Election records come first in both lists, so a missing one shifts the last of them.
    const hasAllElections = lines[elections.length - 1] === elections.at(-1);
    const electionsComplete = hasAllElections ? this.#observedPartOf(fromMs, untilMs) : null;
    return {
      lines: lines.sort(byLineNumber),
      skipped: selected.size - lines.length + (selection?.unexamined.length ?? 0),
      ...(electionsComplete === null ? {} : { electionsComplete }),
    };
  }

  /**
   * Returns the part of a time range from which no election record was evicted. It ends early if the process was stalled
   * at the end of the range, because the messages that arrived meanwhile were recorded later.
   */
  #observedPartOf(rangeFromMs: number, rangeUntilMs: number): TraceTimeRange | null {
    const evictedMs = Math.max(this.#elections.droppedThroughMs, this.#strays.droppedThroughMs);
    const fromMs = Math.max(rangeFromMs, this.#observedFromMs, evictedMs + 1);
    const endMs = Math.min(rangeUntilMs, this.#lastStepMs);
    const stall = this.#stalls.find((one) => one.fromMs < endMs && endMs < one.untilMs + TRACE_STALL_MS);
    const untilMs = stall?.fromMs ?? endMs;
    return fromMs < untilMs ? { fromMs: Math.ceil(fromMs), untilMs: Math.floor(untilMs) } : null;
  }
}

const byLineNumber = (one: TraceHistoryRecord, other: TraceHistoryRecord): number => one.line - other.line;

const TIMESTAMP_CORRECTION_THRESHOLD_MS = 50;

/** A buffer of the newest records, bounded by size. The array is trimmed lazily, many records at a time. */
class RecordBuffer {
  readonly #bytesMax: number;
  #lines: TraceHistoryRecord[] = [];
  #first = 0;
  #bytes = 0;
  /** The time of the newest record that was evicted or has expired. */
  droppedThroughMs = Number.NEGATIVE_INFINITY;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(line: TraceHistoryRecord): void {
    this.#lines.push(line);
    this.#bytes += estimateBytes(line);
    while (this.#bytes > this.#bytesMax) this.#dropFirst();
  }

  dropBefore(atMs: number): void {
    while ((this.#lines[this.#first]?.atMs ?? atMs) < atMs) this.#dropFirst();
  }

  /** Removes and returns the newest records, from a point in time on. */
  takeSince(atMs: number): readonly TraceHistoryRecord[] {
    const taken = this.#lines.splice(Math.max(this.#first, this.#lines.findLastIndex((line) => line.atMs < atMs) + 1));
    for (const line of taken) this.#bytes -= estimateBytes(line);
    return taken;
  }

  shiftTimestamps(byMs: number): void {
    this.#lines = this.#lines.map((line) => ({ ...line, atMs: line.atMs + byMs }));
  }

  get records(): readonly TraceHistoryRecord[] {
    return this.#lines.slice(this.#first);
  }

  #dropFirst(): void {
    const line = this.#lines[this.#first];
    if (line === undefined) return;
    this.#bytes -= estimateBytes(line);
    this.droppedThroughMs = Math.max(this.droppedThroughMs, line.atMs);
    this.#first += 1;
    if (this.#first < TRACE_TRIM_BATCH_SIZE && this.#first < this.#lines.length) return;
    this.#lines = this.#lines.slice(this.#first);
    this.#first = 0;
  }
}

export const TRANSITION_RECORD_BYTES = 240;
const estimateBytes = (line: TraceHistoryRecord): number =>
  line.what === 'step' ? estimateStepRecordBytes(line) : TRANSITION_RECORD_BYTES;

/**
 * Strips long entry data. Short data shows what an entry did; long data holds callback bodies and would evict
 * everything else.
 */
function toHistoryStep(line: StepRecord, isElection: boolean): StepRecord {
  const step: StepRecord = isElection ? { ...line, election: true } : line;
  if (line.wrote === undefined) return step;
  let charsLeft = isElection ? ELECTION_RECORD_DATA_CHARS_MAX : Number.POSITIVE_INFINITY;
  const wrote = line.wrote.map((entry) => {
    const chars = entry.data?.length ?? 0;
    if (chars > Math.min(TRACE_HISTORY_DATA_CHARS_MAX, charsLeft)) return stripEntryData(entry);
    charsLeft -= chars;
    return entry;
  });
  return { ...step, wrote };
}
