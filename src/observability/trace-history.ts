import type { StepRecord, TransitionRecord } from '../trace/format.ts';
import { estimateStepRecordBytes } from '../trace/step-line.ts';
import {
  ELECTION_HISTORY_BYTES_MAX,
  ELECTION_HISTORY_RETENTION_MS,
  TRACE_HISTORY_BYTES_MAX,
  TRACE_HISTORY_DATA_CHARS_MAX,
  TRACE_HISTORY_RECORDS_PER_SECOND,
  TRACE_TRIM_BATCH_SIZE,
} from './limits.ts';

export type TraceHistoryRecord = StepRecord | TransitionRecord;

/**
 * An always-on history of recent Raft steps, so that an operator can replay a leader change hours later. Elections and
 * votes are retained for a day, and other steps up to a few megabytes. A busy node samples its steps, which keeps the
 * overhead negligible.
 */
export class TraceHistory {
  readonly #elections = new RecordBuffer(ELECTION_HISTORY_BYTES_MAX);
  readonly #others = new RecordBuffer(TRACE_HISTORY_BYTES_MAX);
  #next = 1;
  #second = 0;
  #countInSecond = 0;
  /** Cluster time minus monotonic time, to correct startup timestamps. NaN at first, null once the node is serving. */
  #clockOffsetMs: number | null = Number.NaN;

  /** Whether the per-second rate limit allows another ordinary step to be recorded. */
  hasCapacity(nowMs: number): boolean {
    const second = Math.floor(nowMs / 1_000);
    if (second !== this.#second) this.#countInSecond = 0;
    this.#second = second;
    return this.#countInSecond < TRACE_HISTORY_RECORDS_PER_SECOND;
  }

  add(line: TraceHistoryRecord, isElection: boolean, monotonicMs: number): void {
    this.#correctTimestamps(line.atMs - monotonicMs);
    if (line.what === 'move' && line.to === 'serving') this.#clockOffsetMs = null;
    const record = { ...(line.what === 'step' ? stripLongData(line) : line), line: this.#next };
    this.#next += 1;
    this.#countInSecond += 1;
    if (isElection) this.#elections.dropBefore(line.atMs - ELECTION_HISTORY_RETENTION_MS);
    (isElection ? this.#elections : this.#others).add(record);
  }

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
    for (const lines of [this.#elections, this.#others]) lines.shiftTimestamps(Math.round(byMs));
  }

  /**
   * Returns the records in a time range that fit in `bytesMax`, oldest first, and the number skipped. Elections have
   * priority.
   */
  between(fromMs: number, untilMs: number, bytesMax: number): TraceHistoryPage {
    let bytesLeft = bytesMax;
    const wanted = [this.#elections, this.#others].flatMap((lines) => lines.between(fromMs, untilMs));
    const lines = wanted.filter((line) => {
      bytesLeft -= estimateBytes(line);
      return bytesLeft >= 0;
    });
    return { lines: lines.sort((one, other) => one.line - other.line), skipped: wanted.length - lines.length };
  }
}

interface TraceHistoryPage {
  readonly lines: readonly TraceHistoryRecord[];
  readonly skipped: number;
}

const TIMESTAMP_CORRECTION_THRESHOLD_MS = 50;

/** A buffer of the newest records, bounded by size. The array is trimmed lazily, many records at a time. */
class RecordBuffer {
  readonly #bytesMax: number;
  #lines: TraceHistoryRecord[] = [];
  #first = 0;
  #bytes = 0;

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

  shiftTimestamps(byMs: number): void {
    this.#lines = this.#lines.map((line) => ({ ...line, atMs: line.atMs + byMs }));
  }

  between(fromMs: number, untilMs: number): readonly TraceHistoryRecord[] {
    return this.#lines.slice(this.#first).filter(({ atMs }) => atMs >= fromMs && atMs <= untilMs);
  }

  #dropFirst(): void {
    const line = this.#lines[this.#first];
    if (line === undefined) return;
    this.#bytes -= estimateBytes(line);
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
function stripLongData(line: StepRecord): StepRecord {
  const { wrote } = line;
  if (wrote === undefined || wrote.every(({ data = '' }) => data.length <= TRACE_HISTORY_DATA_CHARS_MAX)) return line;
  const short = wrote.map(({ data, ...entry }) =>
    data === undefined || data.length > TRACE_HISTORY_DATA_CHARS_MAX ? entry : { ...entry, data },
  );
  return { ...line, wrote: short };
}
