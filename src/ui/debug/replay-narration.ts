import type { RaftRole } from '../../raft/role.ts';
import type { StepRecord, TracedRole, TraceRecord, TransitionRecord } from '../../trace/format.ts';
import { type MessageArrow, MessageArrowMatcher } from '../sandbox/message-arrows.ts';
import { extractMemberNodeId, Narrator } from '../sandbox/narrator.ts';
import type { SandboxNodeStatus } from '../sandbox/sandbox.ts';
import { sortCausally } from './causal-order.ts';

/** The narrated leadership changes of a real cluster. The lines of a node that has exited since then are missing. */
export interface ReplayNarration {
  readonly moments: readonly ReplayMoment[];
  readonly arrows: readonly MessageArrow[];
}

export interface ReplayMoment {
  readonly atMs: number;
  /** The node that the moment concerns, or null if it concerns the whole cluster. */
  readonly node: string | null;
  readonly sentence: string;
  readonly nodes: readonly SandboxNodeStatus[];
  /** The index of the trace record that this step of the replay describes. */
  readonly line: number;
}

/** A message that has not arrived after this time counts as lost. Real networks are slower than the sandbox. */
const IN_FLIGHT_MS_MAX = 1_000;

export function narrateReplay(nodes: readonly string[], lines: readonly TraceRecord[]): ReplayNarration {
  const narrator = new Narrator('leaders');
  const arrows = new MessageArrowMatcher(IN_FLIGHT_MS_MAX);
  const tracker = new NodeStatusTracker(nodes, lines);
  const moments: ReplayMoment[] = [];
  /** Messages whose delivery is unknown, because the receiver's own trace is missing. */
  const unconfirmed = new Set<MessageArrow>();
  const addMoment = (line: number, node: string | null, sentence: string): void => {
    const atMs = Math.max(lines[line]?.atMs ?? 0, moments.at(-1)?.atMs ?? 0);
    moments.push({ atMs, node, sentence, nodes: tracker.all, line });
  };
  if (lines.length > 0) addMoment(0, null, describeInitialLeader(tracker.all));
  for (const at of sortCausally(lines)) {
    const line = lines[at];
    if (line === undefined) continue;
    arrows.trackDeliveries(line, moments.length);
    tracker.apply(line);
    const sentence = line.what === 'move' ? describeLifecycleEvent(line) : narrator.narrate(line);
    if (sentence === null) continue;
    addMoment(at, line.node ?? null, sentence);
    const before = arrows.all.length;
    arrows.addArrows(line, moments.length - 1, (to) => !tracker.isDown(to));
    for (const arrow of arrows.all.slice(before)) if (tracker.isKnownOnlyFromPeers(arrow.to)) unconfirmed.add(arrow);
  }
  return { moments, arrows: arrows.all.map((arrow) => (unconfirmed.has(arrow) ? { ...arrow, isLost: false } : arrow)) };
}

function describeInitialLeader(nodes: readonly SandboxNodeStatus[]): string {
  const leader = nodes.find(({ role }) => role === 'leader')?.node;
  return leader === undefined ? 'At this time, there is no known leader.' : `At this time, ${leader} is the leader.`;
}

function describeLifecycleEvent({ machine, node, event }: TransitionRecord): string | null {
  if (machine !== 'node') return null;
  return Object.hasOwn(LIFECYCLE_LABELS, event) ? `${node} ${LIFECYCLE_LABELS[event]}.` : null;
}

const LIFECYCLE_LABELS: Readonly<Record<string, string>> = {
  'xstate.init': 'starts with only the state on its disk',
  READY: 'has caught up and accepts requests',
  STOP: 'is shutting down',
  STORAGE_FAILED: 'cannot write to its disk any more',
};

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

  constructor(nodes: readonly string[], lines: readonly TraceRecord[]) {
    for (const node of [...nodes].sort()) this.#statuses.set(node, UNKNOWN_NODE_STATUS);
    for (const node of nodes) {
      const first = lines.find((line) => line.node === node);
      if (first?.what === 'step') this.#recordRole(node, first.before ?? first);
    }
  }

  get all(): readonly SandboxNodeStatus[] {
    return [...this.#statuses].map(([node, { role, leader, isSelfReported }]) => ({
      node,
      role,
      leader,
      isUnknown: !isSelfReported && role === 'follower',
      isCutOff: false,
      isSlow: false,
    }));
  }

  isDown(node: string): boolean {
    return this.#statuses.get(node)?.role === null;
  }

  /** Whether the node is not known to be down, but appears only in its peers' traces. */
  isKnownOnlyFromPeers(node: string): boolean {
    return this.#statuses.get(node)?.isSelfReported === false && !this.isDown(node);
  }

  apply(line: TraceRecord): void {
    if (line.what === 'step') this.#applyStep(line);
    else if (line.what === 'move' && line.event === 'xstate.init')
      this.#statuses.set(line.node, { role: 'follower', leader: null, isSelfReported: true });
  }

  #applyStep(line: StepRecord): void {
    const formerLeader = line.role === 'preCandidate' ? (line.before?.leader ?? null) : null;
    if (formerLeader !== null) this.#markMissing(extractMemberNodeId(formerLeader), line.term, UNKNOWN_NODE_STATUS);
    for (const { type, peer } of line.also ?? [])
      if (type === 'absent' && typeof peer === 'string')
        this.#markMissing(extractMemberNodeId(peer), line.term, { ...UNKNOWN_NODE_STATUS, role: null });
    this.#recordRole(line.node, line);
  }

  #recordRole(node: string, { role, leader, term }: TracedRole): void {
    const leaderId = leader === null ? null : extractMemberNodeId(leader);
    this.#statuses.set(node, { role, leader: leaderId, isSelfReported: true });
    if (leaderId === null || term < this.#term || term <= (this.#missingInTerm.get(leaderId) ?? -1)) return;
    if (term > this.#term)
      for (const [other, { role: was }] of this.#statuses)
        if (was === 'leader') this.#recordPeerReport(other, UNKNOWN_NODE_STATUS);
    this.#term = term;
    this.#recordPeerReport(leaderId, { role: 'leader', leader: leaderId, isSelfReported: false });
  }

  #markMissing(node: string, term: number, status: NodeStatus): void {
    if (this.#missingInTerm.get(node) !== term || status.role === null) this.#recordPeerReport(node, status);
    this.#missingInTerm.set(node, term);
  }

  /** A peer's report counts only if the node has no trace lines of its own so far. */
  #recordPeerReport(node: string, status: NodeStatus): void {
    if (this.#statuses.get(node)?.isSelfReported !== true) this.#statuses.set(node, status);
  }
}

const UNKNOWN_NODE_STATUS: NodeStatus = { role: 'follower', leader: null, isSelfReported: false };
