import { decodeEntry } from '../../tasks/entry-codec.ts';
import type { NoteRecord, StepRecord, TracedEntry, TracedMessage, TraceRecord } from '../../trace/format.ts';

/**
 * Narrates a trace for readers who do not know Raft: one short text per significant line. Each rule is explained the
 * first time it applies.
 */
export class Narrator {
  readonly #scope: 'all' | 'leaders';
  readonly #nodes = new Map<string, NodeState>();
  /** Task names by entry index and term, because only the first trace line with an entry includes its data. */
  readonly #names = new Map<string, string>();
  /** The highest log index whose commit has been narrated. */
  #committedIndex = 0;
  readonly #explained = new Set<string>();

  /**
   * The sandbox narrates everything on its three nodes (`all`). A real cluster may have any number of nodes and far
   * more tasks, so only leadership changes are narrated (`leaders`).
   */
  constructor(scope: 'all' | 'leaders' = 'all') {
    this.#scope = scope;
  }

  /** Returns the narration of a line, or null if the line is not significant. */
  narrate(line: TraceRecord): string | null {
    if (line.what === 'note') return this.#describeNote(line);
    if (line.what !== 'step') return null;
    const state = this.#getOrCreateState(line.node);
    if (state.hasRestarted) for (const index of state.log.keys()) if (index > line.last) state.log.delete(index);
    state.hasRestarted = false;
    this.#observe(state, line);
    const discarded = this.#describeDiscarded(state, line);
    const sentences = [this.#role(state, line), ...this.#describeVoteResponses(state, line)];
    if (this.#scope === 'all') sentences.unshift(discarded);
    if (this.#scope === 'all') sentences.push(this.#describeWritten(state, line), this.#describeCommitted(state, line));
    return [...new Set(sentences)].filter((sentence) => sentence !== null).join(' ') || null;
  }

  #getOrCreateState(node: string): NodeState {
    const state = this.#nodes.get(node) ?? {
      log: new Map(),
      hasRestarted: true,
      ackedIndex: 0,
      downLeader: null,
      isTransferee: false,
      voteRequests: new Map(),
    };
    this.#nodes.set(node, state);
    return state;
  }

  /** Returns the explanation of a rule the first time, and an empty string afterwards. */
  #explainOnce(rule: string): string {
    if (this.#explained.has(rule)) return '';
    this.#explained.add(rule);
    return ` ${rule}`;
  }

  #observe(state: NodeState, { also = [], got = [], leader }: StepRecord): void {
    const gone = also.find(({ type }) => type === 'absent')?.peer;
    if (typeof gone === 'string' && gone === leader) state.downLeader = extractMemberNodeId(gone);
    for (const message of got) if (VOTE_REQUEST_KINDS.has(message.kind)) state.voteRequests.set(message.peer, message);
  }

  #describeNote({ node, kind, says }: NoteRecord): string | null {
    if (kind === 'started' && node !== undefined) this.#getOrCreateState(node).hasRestarted = true;
    const template = Object.hasOwn(NOTE_TEMPLATES, kind) ? NOTE_TEMPLATES[kind] : undefined;
    if (kind === 'task is created') return `${template?.(node, says)}${this.#explainOnce(COMMIT_BEFORE_RESPONSE)}`;
    return template?.(node, says) ?? null;
  }

  #role(state: NodeState, { node, role, leader, before, moves = [], got = [], sent = [] }: StepRecord): string | null {
    const former = got.find(({ kind }) => kind === 'timeout-now')?.peer;
    if (former !== undefined && role === 'candidate') {
      state.isTransferee = true;
      return `${former} transfers leadership to ${node}, which starts an election immediately.`;
    }
    if (sent.some(({ kind }) => kind === 'vote')) {
      const why = state.isTransferee ? '' : 'A majority would, so ';
      state.isTransferee = false;
      return `${why}${node} votes for itself and requests votes from the other nodes.${this.#explainOnce(ONE_VOTE_EXPLANATION)}`;
    }
    if (before === undefined) return null;
    if (role === 'leader' && before.role !== 'leader') {
      const voter = got.find(({ kind, says }) => kind === 'vote-answer' && says.granted === true)?.peer;
      if (this.#scope === 'leaders')
        return `${node} has a majority of the votes${voter === undefined ? '' : ` with the vote of ${voter}`}. It is now the leader.${this.#explainOnce(ONE_WINNER_EXPLANATION)}`;
      const whose = voter === undefined ? '' : `, its own and that of ${voter}`;
      return `${node} has two of three votes${whose}. It is now the leader.${this.#explainOnce(MAJORITY_EXPLANATION)}`;
    }
    if (role === 'preCandidate' && before.role !== 'preCandidate') {
      const { downLeader } = state;
      state.downLeader = null;
      const silent =
        before.leader === null ? 'from any leader' : `from the leader, ${extractMemberNodeId(before.leader)},`;
      const why =
        downLeader === null
          ? `${node} has not heard ${silent} for a while`
          : `${node} detects that ${downLeader} is down`;
      return `${why}. It starts a pre-vote to check whether the other nodes would vote for it.`;
    }
    if (before.role === 'leader' && role !== 'leader')
      return moves.some(({ type }) => type === 'QUORUM_LOST')
        ? `${node} has lost contact with the majority. It steps down, because the other nodes may have elected another leader.`
        : `${node} learns of a newer election. It steps down${leader === null ? '' : `, and follows ${extractMemberNodeId(leader)}`}.`;
    if (role === 'removed' && before.role !== 'removed') return `${node} is no longer a member.`;
    if (role === 'follower' && before.role === 'learner') return `${node} may vote from now on.`;
    if (leader !== null && leader !== before.leader) return `${node} follows ${extractMemberNodeId(leader)}.`;
    return null;
  }

  #describeVoteResponses(state: NodeState, line: StepRecord): readonly string[] {
    const responses = (line.sent ?? []).filter(({ kind }) => kind === 'vote-answer' || kind === 'pre-vote-answer');
    return responses.map(({ kind, peer, says }) => {
      const isVote = kind === 'vote-answer';
      if (says.granted === true && isVote) return `${line.node} votes for ${peer}.`;
      if (says.granted === true)
        return `${line.node} would vote for ${peer}.${this.#explainOnce(NO_LEADER_EXPLANATION)}`;
      return `${line.node} ${isVote ? 'does' : 'would'} not vote for ${peer}: ${explainVoteRejection(state, line, peer)}.`;
    });
  }

  #describeDiscarded({ log, ...state }: NodeState, { node, wrote = [] }: StepRecord): string | null {
    const [first] = wrote;
    if (first === undefined) return null;
    const replaced = [...log.values()].filter(({ index }) => index >= first.index);
    for (const { index } of replaced) log.delete(index);
    for (const entry of wrote) {
      log.set(entry.index, entry);
      if (entry.kind === 'events' && entry.data !== undefined) this.#names.set(entryKeyOf(entry), taskName(entry.data));
    }
    // After a crash, a node may rewrite an entry that had not reached its disk. Such an entry is not lost.
    const lost = replaced.filter((entry) => entry.kind === 'events' && log.get(entry.index)?.term !== entry.term);
    if (replaced.length > 0) this.#getOrCreateState(node).ackedIndex = Math.min(state.ackedIndex, first.index - 1);
    if (lost.length === 0) return null;
    return `${node} discards ${this.#listTaskNames(lost)}. Only ${node} had ${pronounFor(lost)}, and no client received a success response.`;
  }

  #describeWritten(state: NodeState, { node, role, commit, wrote = [], sent = [] }: StepRecord): string | null {
    if (role === 'leader') {
      state.ackedIndex = Math.max(state.ackedIndex, commit);
      const events = wrote.filter(({ kind }) => kind === 'events');
      return events.length === 0
        ? null
        : `${node} writes ${this.#listTaskNames(events)} to its disk, and sends ${pronounFor(events)} to the others.`;
    }
    const response = sent.findLast(({ kind }) => kind === 'appended');
    const through = Number(response?.says.matchIndex ?? 0);
    const events = [...state.log.values()].filter(
      ({ index, kind }) => kind === 'events' && index > state.ackedIndex && index <= through,
    );
    state.ackedIndex = Math.max(state.ackedIndex, through);
    return events.length === 0
      ? null
      : `${node} has ${this.#listTaskNames(events)} on its disk too, and acknowledges that to ${response?.peer}.`;
  }

  /** Uses the commit index, because the `committed` effect comes later if the leader's own disk is slow. */
  #describeCommitted({ log }: NodeState, { role, commit }: StepRecord): string | null {
    if (role !== 'leader' || commit <= this.#committedIndex) return null;
    const events = [...log.values()].filter(
      ({ index, kind }) => kind === 'events' && index > this.#committedIndex && index <= commit,
    );
    this.#committedIndex = commit;
    if (events.length === 0) return null;
    const are = events.length === 1 ? 'is' : 'are';
    return `${capitalize(this.#listTaskNames(events))} ${are} on the disks of a majority, and therefore committed.${this.#explainOnce(LEADER_COMPLETENESS)}`;
  }

  #listTaskNames(entries: readonly TracedEntry[]): string {
    const names = entries.map((entry) => this.#names.get(entryKeyOf(entry)) ?? 'a task');
    return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
  }
}

/** The state that the narrator tracks per node. */
interface NodeState {
  readonly log: Map<number, TracedEntry>;
  /** Whether the node has just started, so that its log has only the entries that reached its disk. */
  hasRestarted: boolean;
  /** The highest log index that the node has acknowledged to a leader. */
  ackedIndex: number;
  /** The leader that the node detected as down. */
  downLeader: string | null;
  /** Whether the leader is transferring leadership to the node, which then campaigns without a pre-vote. */
  isTransferee: boolean;
  /** The latest vote or pre-vote request from each peer. */
  readonly voteRequests: Map<string, TracedMessage>;
}

const VOTE_REQUEST_KINDS: ReadonlySet<string> = new Set(['pre-vote', 'vote']);

const NO_LEADER_EXPLANATION = 'It has no contact with a leader either.';
const ONE_VOTE_EXPLANATION = 'Every node has one vote in each election.';
const MAJORITY_EXPLANATION = 'That is a majority, so no other node can win this election.';
const ONE_WINNER_EXPLANATION = 'No other node can win this election.';
const LEADER_COMPLETENESS =
  'A node votes only for a candidate whose log is at least as up to date as its own, so every later leader has all committed entries.';
const COMMIT_BEFORE_RESPONSE = 'A client gets this response only after the task is committed.';

function explainVoteRejection(
  { log, voteRequests }: NodeState,
  { last, leader, vote }: StepRecord,
  peer: string,
): string {
  const request = voteRequests.get(peer)?.says;
  const lastEntryTerm = log.get(last)?.term;
  const term = lastEntryTerm ?? 0;
  const [lastTerm, lastIndex] = [Number(request?.lastTerm ?? term), Number(request?.lastIndex ?? last)];
  if (lastTerm < term || (lastTerm === term && lastIndex < last)) return `the log of ${peer} is behind its own`;
  if (leader !== null) return `it is still in contact with the leader, ${extractMemberNodeId(leader)}`;
  if (vote !== null) return `it has voted for ${extractMemberNodeId(vote)}`;
  // A trace may begin after the last entry was written.
  return lastEntryTerm === undefined && lastIndex < last
    ? `the log of ${peer} is behind its own`
    : 'it knows of a later election';
}

type NoteFields = NoteRecord['says'];

const NOTE_TEMPLATES: Readonly<Record<string, (node: string | undefined, says: NoteFields) => string>> = {
  started: (node) => `${node} restarts with only the state on its disk.`,
  stopped: (node) => `${node} is down. It loses the state in its memory, but keeps the state on its disk.`,
  'cut off': (node) => `The network of ${node} is cut. It can neither send nor receive messages.`,
  connected: (node) => `The network of ${node} works again.`,
  'disk is slow': (node) => `The disk of ${node} is slow now: it takes a hundred times as long to write.`,
  'disk is quick': (node) => `The disk of ${node} is fast again.`,
  'asked for a task': (node, says) => `A client sends ${node} a request to create ${says?.task}.`,
  'is off': (node) => `There is no response: ${node} is down.`,
  'passes on': (node, says) => `${node} is not the leader, so it forwards the request to ${says?.to}.`,
  'knows no leader': (node, says) => `${node} responds that it cannot create ${says?.task} now: it has no leader.`,
  'leaves unanswered': (_, says) => `The client that requested ${says?.task} gets no response and must retry.`,
  'gets no answer': (node, says) =>
    `${node} gets no response from ${says?.to}, so it cannot confirm that ${says?.task} is created.`,
  'task is created': (node, says) => `${node} responds to the client: ${says?.task} is created.`,
  'task is refused': (node, says) => `${node} responds to the client: ${says?.task} is not created, please retry.`,
};

const entryKeyOf = ({ index, term }: TracedEntry): string => `${index}/${term}`;
const pronounFor = ({ length }: readonly TracedEntry[]): string => (length === 1 ? 'it' : 'them');
const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns the node ID of a member ID such as `n1/i1`. */
export const extractMemberNodeId = (member: string): string => member.split('/', 1)[0] ?? member;

/** Returns the name of the task that a log entry creates. */
function taskName(data: string): string {
  const read = decodeEntry(data);
  const event = read.ok ? read.value.pairs[0]?.events[0] : undefined;
  return (event?.type === 'TaskCreated' ? event.definition.name : null) ?? 'a task';
}
