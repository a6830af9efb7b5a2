import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import { mergeByTime } from '../../trace/merge-by-time.ts';
import { readTrace, writeTrace } from '../../trace/read-trace.ts';
import { TraceIndex } from '../../trace/trace-index.ts';
import type { RequestProblem } from '../api/problem.ts';
import { isolateBidi } from '../components/names.ts';
import type { TraceBatch } from './live-trace.ts';

/** The size limits of a live trace and of a trace file. */

const LIVE_LIMITS = { linesMax: 60_000, entriesMax: 20_000 };
const FILE_LIMITS = { linesMax: 1_000_000, entriesMax: 1_000_000 };
/**
 * The maximum number of lines accepted from one poll. Larger responses are sampled; lines with a role change or a log
 * entry have priority.
 */
const LINES_PER_POLL_MAX = 4_000;

/**
 * The maximum size of a trace file; a larger file would freeze or crash the page. A complete trace of one node is at
 * most 32 MiB.
 */
export const TRACE_FILE_BYTES_MAX = 256 * 1_024 * 1_024;
const FILE_TOO_LARGE_MESSAGE = `The file is larger than ${TRACE_FILE_BYTES_MAX / 1_024 / 1_024} MiB, the limit for this page.`;

interface TraceFile {
  readonly name: string;
  /** The file content, or null if the file is larger than TRACE_FILE_BYTES_MAX and was not read. */
  readonly text: string | null;
}

/** The origin of the open trace. `past` is a historical trace that the nodes have retained. */
export type TraceSource = 'live' | 'file' | 'past';

/** A link cannot contain a file, so this fragment shows whichever one is open. */
const FILE_HASH = '#trace';

/** The trace that is open in the debugger, and its warnings. */
export class Debugger {
  trace: TraceIndex | null = null;
  source: TraceSource | null = null;
  /** The name of the open file, or the time of the open historical trace. */
  name = '';
  /** A problem with the opened file, or with the watched node. */
  problem: { readonly title: string; readonly detail: string } | null = null;
  connectionError: RequestProblem | null = null;
  /** Increases whenever another trace is opened. */
  openCount = 0;
  /** The URL fragment that last showed the open trace. */
  hash = FILE_HASH;
  /** The cluster ID of the node that served the page, or null until it is known. */
  cluster: string | null = null;
  /** The index after the last trace line that was saved to a file. */
  #savedEnd = 0;
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  appendLive({ header, lines }: TraceBatch): void {
    this.cluster = header.clusterId;
    if (this.source !== 'live' || this.trace === null) return;
    if (this.trace.header.clusterId !== header.clusterId && this.trace.header !== EMPTY_HEADER) {
      this.#open(new TraceIndex(header, LIVE_LIMITS), 'live');
      this.problem = {
        title: 'The cluster has changed',
        detail: 'The node now belongs to a different cluster. The trace starts again from there.',
      };
    } else this.trace.header = header;
    this.trace.append(this.#sample(lines));
    this.#onChange();
  }

  /** Samples the lines down to LINES_PER_POLL_MAX. A `gap` line per node records how many were dropped. */
  #sample(lines: readonly TraceRecord[]): readonly TraceRecord[] {
    if (lines.length <= LINES_PER_POLL_MAX) return lines;
    const kept: TraceRecord[] = [];
    const dropped = new Map<string, { atMs: number; lines: number }>();
    const share = LINES_PER_POLL_MAX / lines.length;
    let credit = 0;
    for (const line of lines) {
      credit += share;
      const isSignificant = line.what !== 'step' || line.wrote !== undefined || line.before?.role !== undefined;
      if (credit >= 1 || (isSignificant && kept.length < LINES_PER_POLL_MAX)) {
        kept.push(line);
        credit = Math.max(0, credit - 1);
      } else {
        const previous = dropped.get(line.node ?? '') ?? { atMs: line.atMs, lines: 0 };
        dropped.set(line.node ?? '', { atMs: line.atMs, lines: previous.lines + 1 });
      }
    }
    for (const [node, { atMs, lines: count }] of dropped) {
      kept.push({ what: 'gap', atMs, node, lines: count });
    }
    return kept;
  }

  setConnectionError(problem: RequestProblem | null): void {
    this.connectionError = problem;
    this.#onChange();
  }

  watch(): void {
    this.#open(new TraceIndex(EMPTY_HEADER, LIVE_LIMITS), 'live');
    this.#onChange();
  }

  close(): void {
    this.#open(null, null);
    this.hash = FILE_HASH;
  }

  openHistorical(header: TraceHeader, lines: readonly TraceRecord[], name: string): void {
    this.cluster = header.clusterId;
    const trace = new TraceIndex(header, FILE_LIMITS);
    trace.append(lines);
    // The same range is loaded again for its heartbeats, which must not reset the view.
    if (this.source === 'past' && this.name === name) this.trace = trace;
    else this.#open(trace, 'past');
    this.name = name;
    this.#onChange();
  }

  /** Opens trace files and merges them by time. All files must come from nodes of the same cluster. */
  openFiles(files: readonly TraceFile[]): void {
    const problems: string[] = [];
    let header: TraceHeader | null = null;
    let lines: readonly TraceRecord[] = [];
    const mergeHeaders = (one: TraceHeader | null, more: TraceHeader): TraceHeader =>
      one === null ? more : { ...one, nodes: [...new Set([...one.nodes, ...more.nodes])] };
    for (const { name, text } of files) {
      const read = text === null ? { header: null, problem: FILE_TOO_LARGE_MESSAGE } : readTrace(text);
      const prefixFileName = (problem: string): string =>
        files.length === 1 ? problem : `${isolateBidi(name)}: ${problem}`;
      if (read.problem !== null) problems.push(prefixFileName(read.problem));
      if (read.header === null) continue;
      if (header !== null && header.clusterId !== read.header.clusterId) {
        problems.push(
          prefixFileName(
            `it comes from cluster ${read.header.clusterId}, but the first file from ${header.clusterId}, so it was skipped.`,
          ),
        );
        continue;
      }
      header = mergeHeaders(header, read.header);
      lines = mergeByTime([lines, read.lines]);
    }
    if (header !== null) {
      if (header.source === 'live' && this.cluster !== null && header.clusterId !== this.cluster) {
        problems.push(
          `This trace comes from another cluster, ${header.clusterId}. This node belongs to ${this.cluster}.`,
        );
      }
      const trace = new TraceIndex(header, FILE_LIMITS);
      trace.append(lines);
      // After a reload, the selection in the URL applies to the first file that is opened.
      if (this.trace !== null) this.hash = FILE_HASH;
      this.#open(trace, 'file');
      this.name = formatFileNames(files);
    } else problems.push(this.#describeOpenTrace());
    const title =
      header === null
        ? `Not opened: ${formatFileNames(files)}`
        : 'This trace is incomplete, or comes from another cluster';
    this.problem = files.length === 0 || problems.length === 0 ? null : { title, detail: problems.join(' ').trim() };
    this.#onChange();
  }

  #describeOpenTrace(): string {
    if (this.trace === null) return '';
    return this.source === 'live' ? 'The page still shows the live cluster.' : `The page still shows ${this.name}.`;
  }

  #open(trace: TraceIndex | null, source: TraceSource | null): void {
    this.trace = trace;
    this.source = source;
    this.problem = null;
    this.connectionError = null;
    this.#savedEnd = 0;
    this.openCount += 1;
  }

  /** Serializes the trace for download, and marks its lines as saved. */
  exportFile(): { readonly name: string; readonly text: string } | null {
    const { trace } = this;
    if (trace === null) return null;
    const lines: TraceRecord[] = [];
    for (let lineIndex = trace.first; lineIndex < trace.end; lineIndex += 1) {
      const line = trace.line(lineIndex);
      if (line !== undefined) lines.push(line);
    }
    this.#savedEnd = trace.end;
    const cluster = trace.header.clusterId.replace(/[^a-z0-9-]+/gi, '-');
    return { name: `xcron-trace-${cluster}.jsonl`, text: writeTrace(trace.header, lines) };
  }

  /** The number of unsaved live lines, which opening another trace would discard. */
  get unsavedLines(): number {
    const { trace, source } = this;
    return trace === null || source !== 'live' ? 0 : trace.end - Math.max(trace.first, this.#savedEnd);
  }
}

const formatFileNames = (files: readonly TraceFile[]): string => files.map(({ name }) => isolateBidi(name)).join(', ');

const EMPTY_HEADER: TraceHeader = {
  format: 'xcron-trace',
  version: 1,
  source: 'live',
  clusterId: '',
  nodes: [],
  made: '',
};
