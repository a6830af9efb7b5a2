import { setNewest } from '../lib/collections/recent-map.ts';
import type { Precondition } from '../tasks/log/entry.ts';
import type { GapRecord, StepRecord, TracedEntry, TracedRole, TraceHeader, TraceRecord } from './format.ts';

/**
 * An in-memory index of a trace. For any line, it returns the state of each node and the entries committed so far. Line
 * indexes stay stable when old lines are dropped.
 */

/** A period in which a node kept the same role and term, starting at line `from`. */
export interface RoleSpan extends Pick<TracedRole, 'role' | 'term'> {
  readonly from: number;
  readonly fromMs: number;
  /** The time of the last step that shows this role and term. */
  lastMs: number;
}

export interface CommittedEntry extends TracedEntry {
  /** The index of the first line that shows this entry as committed. */
  readonly lineIndex: number;
}

interface NodeIndex {
  steps: number[];
  spans: RoleSpan[];
}

/** The entries at a log index that is not yet known to be committed: term and kind by node, and data by term. */
interface UncommittedEntries {
  readonly byNode: Map<string, Pick<TracedEntry, 'term' | 'kind'>>;
  readonly dataByTerm: Map<number, string>;
}

/**
 * The maximum number of uncommitted log indexes that are tracked. It is far more than a deposed leader appends before
 * it detects that it has lost leadership.
 */
const UNCOMMITTED_MAX = 8_192;

export interface TraceLimits {
  readonly linesMax: number;
  readonly entriesMax: number;
}

export class TraceIndex {
  header: TraceHeader;
  readonly #limits: TraceLimits;
  #lines: TraceRecord[] = [];
  /** The index of the oldest retained line, which is also the number of lines that were dropped. */
  #first = 0;
  readonly #nodes = new Map<string, NodeIndex>();
  readonly #written = new Map<number, UncommittedEntries>();
  readonly #refused = new Map<string, Precondition>();
  #committed: CommittedEntry[] = [];
  /** The highest log index that is known to be committed. */
  #commit = 0;
  /** The number of lines that are missing from the trace because there were too many. */
  skipped = 0;
  /** The nodes that were unreachable for a while, and the number of lines lost as a result. */
  readonly unseen: { readonly nodes: Set<string>; lines: number } = { nodes: new Set(), lines: 0 };
  /** The indexes of the note lines, such as starts, stops and faults. */
  notes: number[] = [];
  lastMs = 0;

  constructor(header: TraceHeader, limits: TraceLimits) {
    this.header = header;
    this.#limits = limits;
    for (const node of header.nodes) this.#getOrCreateNode(node);
  }

  get first(): number {
    return this.#first;
  }
  /** The index after the last line. */
  get end(): number {
    return this.#first + this.#lines.length;
  }
  get nodes(): readonly string[] {
    return [...this.#nodes.keys()].sort();
  }
  /** The committed entries, in log order. */
  get committed(): readonly CommittedEntry[] {
    return this.#committed;
  }
  get firstMs(): number {
    return this.#lines[0]?.atMs ?? 0;
  }

  line(lineIndex: number): TraceRecord | undefined {
    return this.#lines[lineIndex - this.#first];
  }

  append(lines: readonly TraceRecord[]): void {
    for (const line of lines) this.#add(line);
    if (this.#lines.length > this.#limits.linesMax) this.#drop();
  }

  #add(line: TraceRecord): void {
    const lineIndex = this.end;
    this.#lines.push(line);
    this.lastMs = Math.max(this.lastMs, line.atMs);
    if (line.what === 'gap') this.#recordGap(line);
    if (line.what === 'note') this.notes.push(lineIndex);
    if (line.what === 'step') this.#recordStep(line, lineIndex);
  }

  #recordGap({ node, lines, why }: GapRecord): void {
    if (why !== 'unseen') this.skipped += lines;
    else {
      this.unseen.nodes.add(node);
      this.unseen.lines += lines;
    }
  }

  #recordStep(line: StepRecord, lineIndex: number): void {
    const node = this.#getOrCreateNode(line.node);
    node.steps.push(lineIndex);
    const span = node.spans.at(-1);
    if (span?.role !== line.role || span.term !== line.term) {
      node.spans.push({ from: lineIndex, fromMs: line.atMs, lastMs: line.atMs, role: line.role, term: line.term });
    } else span.lastMs = line.atMs;
    for (const { index, term, kind, data } of line.wrote ?? []) {
      if (index <= this.#commit) continue;
      const written = this.#writtenAt(index);
      written.byNode.set(line.node, { term, kind });
      if (data !== undefined) written.dataByTerm.set(term, data);
    }
    for (const { index, pair: decisionIndex, failed } of line.refused ?? [])
      this.#refused.set(`${index}/${decisionIndex}`, failed);
    if (line.commit > this.#commit) this.#commitThrough(line.commit, line.node, lineIndex);
  }

  #writtenAt(index: number): UncommittedEntries {
    let written = this.#written.get(index);
    if (written === undefined) {
      written = { byNode: new Map(), dataByTerm: new Map() };
      setNewest(this.#written, index, written, UNCOMMITTED_MAX);
    }
    return written;
  }

  #commitThrough(index: number, node: string, lineIndex: number): void {
    const through = this.#writtenThrough(index);
    this.#commit = index;
    for (const at of through) {
      const written = this.#written.get(at);
      this.#written.delete(at);
      // The entry is unknown if it was written before the trace began, or in a missing line.
      const entry = written?.byNode.get(node);
      if (entry === undefined) continue;
      const data = written?.dataByTerm.get(entry.term);
      this.#committed.push({ index: at, ...entry, lineIndex, ...(data === undefined ? {} : { data }) });
    }
  }

  /**
   * Returns the pending log indexes up to `index`. Iterates the range or the map, whichever is smaller, because a
   * corrupt file may contain any commit index.
   */
  #writtenThrough(index: number): readonly number[] {
    const count = index - this.#commit;
    if (count <= this.#written.size) return Array.from({ length: count }, (_, at) => this.#commit + 1 + at);
    return [...this.#written.keys()].filter((at) => at <= index).sort((a, b) => a - b);
  }

  #getOrCreateNode(name: string): NodeIndex {
    let node = this.#nodes.get(name);
    if (node === undefined) {
      node = { steps: [], spans: [] };
      this.#nodes.set(name, node);
    }
    return node;
  }

  /** Returns a node's last step at or before a line, which has the node's state at that line. */
  stepAt(node: string, lineIndex: number): StepRecord | null {
    const steps = this.#nodes.get(node)?.steps ?? [];
    const at = findLastAtMost(steps, lineIndex, (step) => step);
    const step = at < 0 ? undefined : this.line(steps[at] ?? -1);
    return step?.what === 'step' ? step : null;
  }

  spansOf(node: string): readonly RoleSpan[] {
    return this.#nodes.get(node)?.spans ?? [];
  }

  /** Returns the position in `committed` of the last entry committed at or before a line, or -1 if there is none. */
  committedAt(lineIndex: number): number {
    return findLastAtMost(this.#committed, lineIndex, (entry) => entry.lineIndex);
  }

  failedPreconditionOf(index: number, decisionIndex: number): Precondition | null {
    return this.#refused.get(`${index}/${decisionIndex}`) ?? null;
  }

  /** Returns the index of the last line at or before a time. */
  lineIndexAt(atMs: number): number {
    const at = findLastAtMost(this.#lines, atMs, (line) => line.atMs);
    return this.#first + Math.max(0, at);
  }

  /** Drops a quarter of the lines at once, to amortize the cost of copying the rest. */
  #drop(): void {
    const count = this.#lines.length - Math.floor(this.#limits.linesMax * 0.75);
    this.#lines = this.#lines.slice(count);
    this.#first += count;
    this.notes = this.notes.filter((lineIndex) => lineIndex >= this.#first);
    for (const node of this.#nodes.values()) {
      node.steps = node.steps.slice(findLastAtMost(node.steps, this.#first - 1, (step) => step) + 1);
      const kept = findLastAtMost(node.spans, this.#first, ({ from }) => from);
      node.spans = node.spans.slice(Math.max(0, kept));
    }
    if (this.#committed.length > this.#limits.entriesMax) {
      this.#committed = this.#committed.slice(-Math.floor(this.#limits.entriesMax * 0.75));
    }
  }
}

/**
 * Binary search: returns the index of the last item whose value is at most `max` in an ascending list, or -1 if there
 * is none.
 */
function findLastAtMost<T>(list: readonly T[], max: number, value: (one: T) => number): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (value(list[middle] as T) <= max) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
