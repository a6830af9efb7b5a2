import { EMPTY_TRACE_FILTER, matchesTraceFilter, type TraceFilter } from '../../trace/describe.ts';
import { type StateAtEntry, TaskStateReplayer } from '../../trace/fold-history.ts';
import type { TraceHeader, TraceRecord } from '../../trace/format.ts';
import { mergeByTime } from '../../trace/merge-by-time.ts';
import { findNodeDowntimes, isDownAt } from '../../trace/node-downtime.ts';
import { readTrace, writeTrace } from '../../trace/read-trace.ts';
import { isHeartbeatStep } from '../../trace/step-kinds.ts';
import { TraceIndex } from '../../trace/trace-index.ts';
import type { RequestProblem } from '../api/problem.ts';
import { isolateBidi } from '../components/names.ts';
import type { ReplayedRun } from './historical-trace.ts';
import type { TraceBatch } from './live-trace.ts';
import { type MachineStep, MachineStepIndex } from './machine-steps.ts';

/**
 * The view model of the trace debugger: the open trace, the current position in it, and its warnings. The page renders
 * a Debugger and calls its methods.
 */

/** The size limits of a live trace and of a trace file. */

const LIVE_LIMITS = { linesMax: 60_000, entriesMax: 20_000 };
const FILE_LIMITS = { linesMax: 1_000_000, entriesMax: 1_000_000 };
/**
 * The maximum number of lines accepted from one poll. Larger responses are sampled; lines with a role change or a log
 * entry have priority.
 */
const LINES_PER_POLL_MAX = 4_000;

export const PLAYBACK_SPEEDS = [1, 2, 5, 10, 50] as const;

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
type TraceSource = 'live' | 'file' | 'past';

export class Debugger {
  trace: TraceIndex | null = null;
  source: TraceSource | null = null;
  /** The name of the open file, or the time of the open historical trace. */
  name = '';
  /** A problem with the opened file, or with the watched node. */
  problem: { readonly title: string; readonly detail: string } | null = null;
  connectionError: RequestProblem | null = null;
  lineIndex = 0;
  isFollowing = false;
  isPlaying = false;
  speed: number = PLAYBACK_SPEEDS[1];
  filter: TraceFilter = EMPTY_TRACE_FILTER;
  /** Whether heartbeats are requested from the nodes and listed. */
  showsHeartbeats = false;
  /** Whether the nodes sent only the lines of one run, so that role changes are missing. */
  isRunOnly = false;
  /** The node that the user selected. If null, the leader at the current position is shown. */
  selectedNode: string | null = null;
  task: string | null = null;
  /** The cluster ID of the node that served the page, or null until it is known. */
  cluster: string | null = null;
  /** The number of lines that this page dropped by sampling. */
  sampledOutLines = 0;
  /** The index after the last trace line that was saved to a file. */
  #savedEnd = 0;
  /** The selected step. The line index does not identify it, because one line may contain several steps. */
  #step: MachineStep | null = null;
  #steps: MachineStepIndex | null = null;
  /** The node of the selected line. Its state machines are shown until the selection changes. */
  #lineNode: string | null = null;
  readonly #matches = new FilteredLines();
  #folds: TaskStateReplayer | null = null;
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  appendLive({ header, lines }: TraceBatch): void {
    this.cluster = header.clusterId;
    if (this.source !== 'live' || this.trace === null) return;
    if (this.trace.header.clusterId !== header.clusterId && this.trace.header !== EMPTY_HEADER) {
      const { isFollowing } = this;
      this.#open(new TraceIndex(header, LIVE_LIMITS), 'live');
      this.isFollowing = isFollowing;
      this.problem = {
        title: 'The cluster has changed',
        detail: 'The node now belongs to a different cluster. The trace starts again from there.',
      };
    } else this.trace.header = header;
    this.trace.append(this.#sample(lines));
    if (this.isFollowing) this.lineIndex = Math.max(0, this.trace.end - 1);
    this.lineIndex = Math.max(this.lineIndex, this.trace.first);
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
      this.sampledOutLines += count;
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
    this.isFollowing = true;
    this.#onChange();
  }

  /**
   * Opens a historical trace. If `run` is given, selects its task, filters the lines by that task, and moves to the
   * entry that claimed the run.
   */
  openHistorical(header: TraceHeader, lines: readonly TraceRecord[], name: string, run: ReplayedRun | null): void {
    this.cluster = header.clusterId;
    const trace = new TraceIndex(header, FILE_LIMITS);
    trace.append(lines);
    this.#open(trace, 'past');
    this.name = name;
    if (run !== null) {
      const { taskId: task, claimedMs } = run;
      this.task = task;
      this.isRunOnly = true;
      this.filter = { ...EMPTY_TRACE_FILTER, task };
      this.lineIndex = this.matches[0] ?? trace.first;
      const claim = trace.committed.find(
        ({ data, lineIndex }) => data?.includes(task) === true && (trace.line(lineIndex)?.atMs ?? 0) >= claimedMs,
      );
      const step = this.steps.find(({ entry }) => entry !== null && entry === claim?.index);
      if (step !== undefined) this.#selectStep(step);
    }
    this.#onChange();
  }

  /** Replaces the lines of the open historical trace, and keeps the filter and the selected time. */
  replaceHistorical(header: TraceHeader, lines: readonly TraceRecord[]): void {
    const { filter, selectedNode } = this;
    const atMs = this.trace?.line(this.lineIndex)?.atMs ?? 0;
    this.openHistorical(header, lines, this.name, null);
    this.set({ filter, selectedNode });
    this.goTo(this.trace?.lineIndexAt(atMs) ?? 0);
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
      this.#open(trace, 'file');
      // Starts at the end of the trace, where the problem usually is.
      this.lineIndex = Math.max(trace.first, trace.end - 1);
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

  #open(trace: TraceIndex, source: TraceSource): void {
    this.trace = trace;
    this.source = source;
    this.#folds = new TaskStateReplayer(trace);
    this.#steps = new MachineStepIndex(trace);
    this.problem = null;
    this.connectionError = null;
    this.sampledOutLines = 0;
    this.isRunOnly = false;
    this.#savedEnd = 0;
    this.lineIndex = trace.first;
    this.#step = null;
    this.isFollowing = false;
    this.isPlaying = false;
    this.filter = EMPTY_TRACE_FILTER;
    this.selectedNode = null;
    this.#lineNode = null;
    this.task = null;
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

  get matches(): readonly number[] {
    return this.trace === null ? [] : this.#matches.indexesOf(this.trace, this.filter, this.showsHeartbeats);
  }

  set(change: Partial<Pick<Debugger, 'filter' | 'selectedNode' | 'task' | 'speed' | 'showsHeartbeats'>>): void {
    Object.assign(this, change);
    if (change.selectedNode !== undefined) this.#lineNode = null;
    this.#onChange();
  }

  /** Selects a line, and stops following and playback so that the selection stays in view. */
  goTo(lineIndex: number): void {
    if (this.trace === null) return;
    this.#lineNode = null;
    this.isFollowing = false;
    this.isPlaying = false;
    this.#step = null;
    this.lineIndex = Math.min(Math.max(lineIndex, this.trace.first), Math.max(this.trace.first, this.trace.end - 1));
    this.#onChange();
  }

  /** Selects a line and its node, so that the node's state machines are shown. */
  goToLine(lineIndex: number): void {
    this.goTo(lineIndex);
    const node = this.trace?.line(this.lineIndex)?.node ?? null;
    this.#lineNode = node !== null && this.trace?.nodes.includes(node) ? node : null;
  }

  follow(): void {
    if (this.trace === null) return;
    this.#lineNode = null;
    this.isFollowing = true;
    this.isPlaying = false;
    this.#step = null;
    this.lineIndex = Math.max(this.trace.first, this.trace.end - 1);
    this.#onChange();
  }

  pause(): void {
    this.isFollowing = false;
    this.isPlaying = false;
    this.#onChange();
  }

  get node(): string | null {
    return this.#lineNode ?? this.selectedNode ?? (this.trace === null ? null : leaderAt(this.trace, this.lineIndex));
  }

  /** The current position in the list of committed entries, or -1 before the first entry. */
  get entryPosition(): number {
    const { trace } = this;
    if (trace === null) return -1;
    const entry = this.#step?.entry;
    if (entry === undefined) return trace.committedAt(this.lineIndex);
    // Within one line, the node's transitions come before the commit of the entries.
    if (entry === null) return trace.committedAt(this.lineIndex - 1);
    return trace.committed.findLastIndex(({ index }) => index === entry);
  }

  /** The steps at which playback and the slider stop. */
  get steps(): readonly MachineStep[] {
    return this.#steps?.all ?? [];
  }

  /** The current position in the list of steps, or -1 before the first step. */
  get stepIndex(): number {
    const nth = this.#step?.nth ?? Number.POSITIVE_INFINITY;
    return this.steps.findLastIndex(
      (step) => step.lineIndex < this.lineIndex || (step.lineIndex === this.lineIndex && step.nth <= nth),
    );
  }

  /** The selected role transition, or null if the selection is not a role transition. */
  get roleStep(): MachineStep['role'] {
    return this.#step?.role ?? null;
  }

  goToStep(at: number): void {
    const step = this.steps[at];
    if (step === undefined) return;
    this.isFollowing = false;
    this.isPlaying = false;
    this.#selectStep(step);
    this.#onChange();
  }

  #selectStep(step: MachineStep): void {
    this.lineIndex = step.lineIndex;
    this.#step = step;
    this.#lineNode = step.node;
  }

  play(): void {
    if (this.trace === null) return;
    this.isFollowing = false;
    const { steps } = this;
    const [first] = steps;
    if (first !== undefined && this.stepIndex >= steps.length - 1) this.#selectStep(first);
    this.isPlaying = true;
    this.#onChange();
  }

  /** Advances playback by one step. Called `speed` times per second. */
  tick(): void {
    if (!this.isPlaying || this.trace === null) return;
    const next = this.steps[this.stepIndex + 1];
    if (next === undefined) this.isPlaying = false;
    else this.#selectStep(next);
    this.#onChange();
  }

  get folded(): StateAtEntry | null {
    return this.#folds?.at(this.entryPosition) ?? null;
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

/**
 * Returns the leader at a line; if several nodes claim leadership, the highest term wins. Nodes that are down are
 * ignored, because their last known role is stale. Falls back to the first node that is up, then to the first node.
 */
function leaderAt(trace: TraceIndex, lineIndex: number): string | null {
  const upNodes = trace.nodes.filter(
    (node) => !findNodeDowntimes(trace, node).some((outage) => isDownAt(outage, lineIndex)),
  );
  const steps = upNodes.map((node) => trace.stepAt(node, lineIndex)).filter((step) => step !== null);
  const [leader] = steps.filter(({ role }) => role === 'leader').sort((one, other) => other.term - one.term);
  return leader?.node ?? upNodes[0] ?? trace.nodes[0] ?? null;
}

/** Caches the indexes of the lines that match a filter. A trace is append-only, so each line is checked once. */
class FilteredLines {
  #filter: TraceFilter = EMPTY_TRACE_FILTER;
  #trace: TraceIndex | null = null;
  #showsHeartbeats = false;
  #next = 0;
  #lineIndexes: number[] = [];

  indexesOf(trace: TraceIndex, filter: TraceFilter, showsHeartbeats: boolean): readonly number[] {
    if (trace !== this.#trace || filter !== this.#filter || showsHeartbeats !== this.#showsHeartbeats) {
      this.#showsHeartbeats = showsHeartbeats;
      this.#trace = trace;
      this.#filter = filter;
      this.#next = trace.first;
      this.#lineIndexes = [];
    }
    for (let lineIndex = Math.max(this.#next, trace.first); lineIndex < trace.end; lineIndex += 1) {
      const line = trace.line(lineIndex);
      if (line === undefined || (!showsHeartbeats && isHeartbeatStep(line))) continue;
      if (matchesTraceFilter(line, filter)) this.#lineIndexes.push(lineIndex);
    }
    this.#next = trace.end;
    const kept = this.#lineIndexes.findIndex((lineIndex) => lineIndex >= trace.first);
    if (kept > 0) this.#lineIndexes = this.#lineIndexes.slice(kept);
    else if (kept < 0) this.#lineIndexes = [];
    return this.#lineIndexes;
  }
}
