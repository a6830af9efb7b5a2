import type { RaftRole } from '../../raft/role.ts';
import { extractNodeId } from '../../raft/types.ts';
import type { StepRecord, TracedRole, TraceRecord } from '../../trace/format.ts';
import { ELECTION_MESSAGE_KINDS } from '../../trace/step-kinds.ts';
import type { TraceTimeRange } from '../../trace/trace-page.ts';
import { sortCausally } from './causal-order.ts';
import { ArrowMatcher, type MessageArrow } from './narration/message-arrows.ts';
import type { NarratedMoment, NarratedNode } from './narration/moment.ts';
import { hasExited, Narrator } from './narration/narrator.ts';
import { findLateStartMs } from './replay-link.ts';

/** For each node, the time range in which its trace has every election message. Other nodes may lack any record. */
export type ElectionCoverage = ReadonlyMap<string, TraceTimeRange>;

/**
 * A message is lost only if the receiver's trace is complete from this long before it was sent until this long after,
 * and does not have it. The margin covers clock skew and network latency.
 */
const LOSS_MARGIN_MS = 2_000;

/** The narrated leadership changes of a real cluster. The lines of a node that is down are missing. */
export interface ReplayNarration {
  readonly moments: readonly ReplayMoment[];
  readonly arrows: readonly MessageArrow[];
}

export interface ReplayMoment extends NarratedMoment {
  /** The index of the trace record that this step of the replay describes. */
  readonly line: number;
}

/** `fromMs` is the start of the replayed time range. */
export function narrateReplay(
  nodes: readonly string[],
  allLines: readonly TraceRecord[],
  coverage: ElectionCoverage = new Map(),
  fromMs = allLines[0]?.atMs ?? 0,
): ReplayNarration {
  const lineIndexes = selectNarratedLines(allLines);
  const lines = lineIndexes.map((at) => allLines[at] as TraceRecord);
  const narrator = new Narrator('leaders');
  const arrows = new ArrowMatcher();
  const tracker = new NodeStatusTracker(nodes, lines);
  if (lines.length === 0) return { moments: [], arrows: [] };
  let last: ReplayMoment = {
    atMs: findLateStartMs(allLines, fromMs) ?? fromMs,
    node: null,
    sentence: `At this time, ${tracker.leader === null ? 'there is no known leader' : `${tracker.leader} is the leader`}.`,
    nodes: tracker.all,
    line: 0,
  };
  const moments = [last];
  for (const at of sortCausally(lines)) {
    const line = lines[at] as TraceRecord;
    tracker.apply(line);
    const sentence = narrator.narrate(line);
    arrows.add(line, moments.length, sentence !== null);
    if (sentence === null) continue;
    const atMs = Math.max(line.atMs, last.atMs);
    last = { atMs, node: line.node ?? null, sentence, nodes: tracker.all, line: lineIndexes[at] ?? 0 };
    moments.push(last);
  }
  const { leader } = tracker;
  if (moments.length > 1 && leader !== null) {
    // A node with an incomplete trace may have learned of the leader in a line that is missing.
    const statuses = tracker.all.map((status) =>
      status.role !== null && status.leader !== leader && !coverage.has(status.node)
        ? { ...status, isUnknown: true }
        : status,
    );
    moments.push({ ...last, node: null, sentence: `At the end, ${leader} is the leader.`, nodes: statuses });
  }
  arrows.resolveUndelivered((arrow) => (isCovered(arrow, coverage) ? 'lost' : 'no-data'));
  return { moments, arrows: arrows.all };
}

/** Whether the receiver's trace would have the message if it had arrived. */
function isCovered({ kind, to, sentMs }: MessageArrow, coverage: ElectionCoverage): boolean {
  const complete = coverage.get(to);
  if (complete === undefined || !ELECTION_MESSAGE_KINDS.has(kind)) return false;
  return complete.fromMs <= sentMs - LOSS_MARGIN_MS && complete.untilMs >= sentMs + LOSS_MARGIN_MS;
}

/**
 * Returns the indexes of the lines to narrate. If a node has marked its election steps, its other steps are ignored, so
 * that the narration does not change when they expire.
 */
function selectNarratedLines(lines: readonly TraceRecord[]): readonly number[] {
  const isMarked = (line: TraceRecord): boolean => line.what === 'step' && line.election === true;
  const markingNodes = new Set(lines.filter(isMarked).map(({ node }) => node));
  return lines.flatMap((line, at) => {
    const isNarrated = line.what === 'move' ? line.machine === 'node' : isMarked(line) || !markingNodes.has(line.node);
    return isNarrated ? [at] : [];
  });
}

interface NodeStatus {
  readonly role: RaftRole | null;
  readonly leader: string | null;
  /** Whether the status comes from the node's own trace rather than from its peers. */
  readonly isSelfReported: boolean;
}

/** Tracks the role of each node, from the node's own trace lines and from those of its peers. */
class NodeStatusTracker {
  readonly #statuses = new Map<string, NodeStatus>();
  /**
   * The term in which each node was detected as missing. A follower that still names it as leader in that term is out
   * of date.
   */
  readonly #missingInTerm = new Map<string, number>();
  /** The highest term whose leader is known to any node. */
  #term = -1;
  #termLeader: string | null = null;
  /** The last line of each process. After it, only the peers know what became of the node. */
  readonly #lastLines = new Set<TraceRecord>();
  readonly #silentNodes = new Set<string | undefined>();

  constructor(nodes: readonly string[], lines: readonly TraceRecord[]) {
    for (const node of [...nodes].sort()) this.#statuses.set(node, UNKNOWN_NODE_STATUS);
    for (const node of nodes) {
      const own = lines.filter((line) => line.node === node);
      for (const [at, line] of own.entries()) {
        const next = own[at + 1];
        if (next === undefined || isStart(next)) this.#lastLines.add(line);
      }
      const first = own.find((line) => line.what === 'step' || isStart(line));
      if (first?.what === 'step') this.#recordRole(node, first.before ?? first);
    }
  }

  get all(): readonly NarratedNode[] {
    return [...this.#statuses].map(([node, { role, leader, isSelfReported }]) => ({
      node,
      role,
      leader,
      isDeposed: role === 'leader' && node !== this.#termLeader && this.#termLeader !== null,
      isUnknown: !isSelfReported && role === 'follower',
      isUnreachable: !isSelfReported && role === null,
      isCutOff: false,
      isSlow: false,
    }));
  }

  /** The leader of the highest term, unless it has stepped down or is missing. */
  get leader(): string | null {
    const node = this.#termLeader;
    return node !== null && this.#statuses.get(node)?.role === 'leader' ? node : null;
  }

  apply(line: TraceRecord): void {
    if (this.#lastLines.has(line)) this.#silentNodes.add(line.node);
    else this.#silentNodes.delete(line.node);
    if (line.what === 'step') this.#applyStep(line);
    if (line.what !== 'move') return;
    if (isStart(line)) this.#statuses.set(line.node, { role: 'follower', leader: null, isSelfReported: true });
    else if (hasExited(line)) this.#statuses.set(line.node, { role: null, leader: null, isSelfReported: true });
  }

  #applyStep(line: StepRecord): void {
    const formerLeader = line.role === 'preCandidate' ? (line.before?.leader ?? null) : null;
    if (formerLeader !== null) this.#markMissing(extractNodeId(formerLeader), line.term, UNKNOWN_NODE_STATUS);
    for (const { type, peer } of line.also ?? [])
      if (type === 'absent' && typeof peer === 'string')
        this.#markMissing(extractNodeId(peer), line.term, { ...UNKNOWN_NODE_STATUS, role: null });
    this.#recordRole(line.node, line);
  }

  #recordRole(node: string, { role, leader, term }: TracedRole): void {
    const leaderId = leader === null ? null : extractNodeId(leader);
    this.#statuses.set(node, { role, leader: leaderId, isSelfReported: true });
    if (leaderId === null || term < this.#term || term <= (this.#missingInTerm.get(leaderId) ?? -1)) return;
    if (term > this.#term)
      for (const [other, { role: was }] of this.#statuses)
        if (was === 'leader' && other !== leaderId) this.#recordPeerReport(other, UNKNOWN_NODE_STATUS);
    this.#term = term;
    this.#termLeader = leaderId;
    this.#recordPeerReport(leaderId, { role: 'leader', leader: leaderId, isSelfReported: false });
  }

  #markMissing(node: string, term: number, status: NodeStatus): void {
    if (this.#missingInTerm.get(node) !== term || status.role === null) this.#recordPeerReport(node, status);
    this.#missingInTerm.set(node, term);
  }

  /** A node's own lines take precedence over a peer's report, unless they end without showing that it failed. */
  #recordPeerReport(node: string, status: NodeStatus): void {
    const own = this.#statuses.get(node);
    if (own?.isSelfReported === true && own.role === null) return;
    const isFailure = status.role === null || (own?.role === 'leader' && status.role !== 'leader');
    if (own?.isSelfReported !== true || (isFailure && this.#silentNodes.has(node))) this.#statuses.set(node, status);
  }
}

const isStart = (line: TraceRecord): boolean => line.what === 'move' && line.event === 'xstate.init';

const UNKNOWN_NODE_STATUS: NodeStatus = { role: 'follower', leader: null, isSelfReported: false };
