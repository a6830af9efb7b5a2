import { extractNodeId } from '../../../raft/types.ts';
import { formatList } from '../../../schedule/format-values.ts';
import type {
  NoteRecord,
  StepRecord,
  TracedEntry,
  TracedMessage,
  TraceRecord,
  TransitionRecord,
} from '../../../trace/format.ts';
import { EntryDescriber, type EntryDescription, formatEntry, UNKNOWN_ENTRY } from './entry-describer.ts';

/**
 * Narrates a trace for readers who do not know Raft: one short text per significant line. Each rule is explained the
 * first time it applies.
 */
export class Narrator {
  readonly #scope: 'all' | 'leaders';
  readonly #nodes = new Map<string, NodeState>();
  /** Entries by index and term, because only the first trace line with an entry includes its data. */
  readonly #entries = new Map<string, EntryDescription>();
  readonly #describer = new EntryDescriber();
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
    if (line.what === 'move' && line.machine === 'node') return describeLifecycleEvent(line);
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

  /** Explains each rule again, for a reader who has not seen the narration so far. */
  resetExplanations(): void {
    this.#explained.clear();
  }

  #getOrCreateState(node: string): NodeState {
    const state = this.#nodes.get(node) ?? new NodeState();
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
    if (typeof gone === 'string' && gone === leader) state.absentLeader = extractNodeId(gone);
    for (const message of got) if (VOTE_REQUEST_KINDS.has(message.kind)) state.voteRequests.set(message.peer, message);
  }

  #describeNote({ node, kind, says }: NoteRecord): string | null {
    if (kind === 'started' && node !== undefined) this.#getOrCreateState(node).hasRestarted = true;
    const template = Object.hasOwn(NOTE_TEMPLATES, kind) ? NOTE_TEMPLATES[kind] : undefined;
    if (template === undefined) return null;
    const rule = NOTE_EXPLANATIONS[kind];
    return `${template(node, says)}${rule === undefined ? '' : this.#explainOnce(rule)}`;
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
      const { absentLeader } = state;
      state.absentLeader = null;
      const silent = before.leader === null ? 'from any leader' : `from the leader, ${extractNodeId(before.leader)},`;
      const why =
        absentLeader === null
          ? `${node} has not heard ${silent} for a while`
          : `${node} detects that ${absentLeader} has exited or lost its connection`;
      return `${why}. It starts a pre-vote to check whether the other nodes would vote for it.`;
    }
    if (before.role === 'leader' && role !== 'leader')
      return moves.some(({ type }) => type === 'QUORUM_LOST')
        ? `${node} has lost contact with the majority. It steps down, because the other nodes may have elected another leader.`
        : `${node} learns of a newer election. It steps down${leader === null ? '' : `, and follows ${extractNodeId(leader)}`}.`;
    if (role === 'removed' && before.role !== 'removed') return `${node} is no longer a member.`;
    if (role === 'follower' && before.role === 'learner') return `${node} may vote from now on.`;
    if (leader !== null && leader !== before.leader) return `${node} follows ${extractNodeId(leader)}.`;
    return null;
  }

  #describeVoteResponses(state: NodeState, line: StepRecord): readonly string[] {
    const sentences = (line.sent ?? []).flatMap(({ kind, peer, says }) => {
      if (kind === 'pre-vote') state.isCollectingPreVotes = true;
      if (kind !== 'vote-answer' && kind !== 'pre-vote-answer') return [];
      const isVote = kind === 'vote-answer';
      if (says.granted !== true)
        return `${line.node} ${isVote ? 'does' : 'would'} not vote for ${peer}: ${explainVoteRejection(state, line, peer)}.`;
      if (isVote) return `${line.node} votes for ${peer}.`;
      if (state.isCollectingPreVotes && state.voteRequests.has(peer)) return this.#describeTie(state, line, peer);
      return `${line.node} would vote for ${peer}.${this.#explainOnce(NO_LEADER_EXPLANATION)}`;
    });
    if (line.role !== 'preCandidate') state.isCollectingPreVotes = false;
    return sentences;
  }

  /** Describes a pre-vote that one pre-candidate grants to another. See `senderHasPriority` in src/raft/election.ts. */
  #describeTie(state: NodeState, { node, last }: StepRecord, peer: string): string {
    const request = state.voteRequests.get(peer)?.says;
    // A trace may begin after the last entry was written.
    const lastTerm = state.log.get(last)?.term ?? request?.lastTerm;
    const isSameLog = request?.lastIndex === last && request.lastTerm === lastTerm;
    const tie = `${node} would vote for ${peer}, but both are pre-candidates.${this.#explainOnce(TIE_EXPLANATION)}`;
    if (isSameLog && node > peer)
      return `${tie} Their logs are equal and ${node} has the higher ID, so ${node} continues.`;
    state.isCollectingPreVotes = false;
    const why = isSameLog
      ? `Their logs are equal and ${peer} has the higher ID`
      : `The log of ${peer} is more up to date`;
    return `${tie} ${why}, so ${node} withdraws.`;
  }

  #describeDiscarded({ log, ...state }: NodeState, { node, wrote = [] }: StepRecord): string | null {
    const [first] = wrote;
    if (first === undefined) return null;
    const replaced = [...log.values()].filter(({ index }) => index >= first.index);
    for (const { index } of replaced) log.delete(index);
    for (const entry of wrote) {
      log.set(entry.index, entry);
      if (this.#scope === 'all' && entry.kind === 'events' && entry.data !== undefined)
        this.#entries.set(entryKeyOf(entry), this.#describer.describe(entry.data));
    }
    // After a crash, a node may rewrite an entry that had not reached its disk. Such an entry is not lost.
    const lost = replaced.filter((entry) => entry.kind === 'events' && log.get(entry.index)?.term !== entry.term);
    if (replaced.length > 0) this.#getOrCreateState(node).ackedIndex = Math.min(state.ackedIndex, first.index - 1);
    if (lost.length === 0) return null;
    const effects = [
      this.#includes(lost, 'task') ? ' No client received a success response.' : '',
      this.#includes(lost, 'claim') ? ' No request is sent for an uncommitted claim.' : '',
    ];
    return `${node} discards ${this.#listEntries(lost)}, which ${lost.length === 1 ? 'was' : 'were'} never committed.${effects.join('')}`;
  }

  #describeWritten(state: NodeState, { node, role, commit, wrote = [], sent = [] }: StepRecord): string | null {
    if (role === 'leader') {
      state.ackedIndex = Math.max(state.ackedIndex, commit);
      const events = wrote.filter(({ kind }) => kind === 'events');
      if (events.length === 0) return null;
      const rule = this.#includes(events, 'claim') ? this.#explainOnce(CLAIM_EXPLANATION) : '';
      return `${node} writes ${this.#listEntries(events)} to its disk, and sends ${pronounFor(events)} to the others.${rule}`;
    }
    const response = sent.findLast(({ kind }) => kind === 'appended');
    const through = Number(response?.says.matchIndex ?? 0);
    const events = [...state.log.values()].filter(
      ({ index, kind }) => kind === 'events' && index > state.ackedIndex && index <= through,
    );
    state.ackedIndex = Math.max(state.ackedIndex, through);
    return events.length === 0
      ? null
      : `${node} has ${this.#listEntries(events)} on its disk too, and acknowledges that to ${response?.peer}.`;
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
    const rule = this.#includes(events, 'task') ? this.#explainOnce(LEADER_COMPLETENESS) : '';
    const subject = capitalize(this.#listEntries(events).replaceAll('a claim', 'the claim'));
    return `${subject} ${are} on the disks of a majority, and therefore committed.${rule}`;
  }

  #includes(entries: readonly TracedEntry[], kind: EntryDescription['kind']): boolean {
    return entries.some((entry) => this.#entries.get(entryKeyOf(entry))?.kind === kind);
  }

  #listEntries(entries: readonly TracedEntry[]): string {
    return formatList(entries.map((entry) => formatEntry(this.#entries.get(entryKeyOf(entry)) ?? UNKNOWN_ENTRY)));
  }
}

/** The state that the narrator tracks per node. */
class NodeState {
  readonly log = new Map<number, TracedEntry>();
  /** Whether the node has just started, so that its log has only the entries that reached its disk. */
  hasRestarted = true;
  /** The highest log index that the node has acknowledged to a leader. */
  ackedIndex = 0;
  /** The leader for which the node's probe found no connection. */
  absentLeader: string | null = null;
  /** Whether the leader is transferring leadership to the node, which then campaigns without a pre-vote. */
  isTransferee = false;
  /** Whether the node has started a pre-vote and has not withdrawn from it. */
  isCollectingPreVotes = false;
  /** The latest vote or pre-vote request from each peer. */
  readonly voteRequests = new Map<string, TracedMessage>();
}

const VOTE_REQUEST_KINDS: ReadonlySet<string> = new Set(['pre-vote', 'vote']);

const NO_LEADER_EXPLANATION = 'It has no contact with a leader either.';
const ONE_VOTE_EXPLANATION = 'Every node has one vote in each election.';
const MAJORITY_EXPLANATION = 'That is a majority, so no other node can win this election.';
const ONE_WINNER_EXPLANATION = 'No other node can win this election.';
const LEADER_COMPLETENESS =
  'A node votes only for a candidate whose log is at least as up to date as its own, so every later leader has all committed entries.';
const TIE_EXPLANATION = 'To avoid a split vote, the more up-to-date log breaks the tie, and then the higher node ID.';
const CLAIM_EXPLANATION = 'The claim names the only node that may send the callback.';

const NOTE_EXPLANATIONS: Readonly<Record<string, string>> = {
  'task is created': 'A client gets this response only after the task is committed.',
  'response received': 'Until this result is committed, no other node knows that the callback has arrived.',
  'claim lost': 'The log does not show whether the request was sent, so xcron sends it again rather than lose it.',
};

function explainVoteRejection(
  { log, voteRequests }: NodeState,
  { last, lastTerm: ownLastTerm, leader, vote }: StepRecord,
  peer: string,
): string {
  const request = voteRequests.get(peer)?.says;
  const lastEntryTerm = ownLastTerm ?? log.get(last)?.term;
  const term = lastEntryTerm ?? 0;
  const lastTerm = Number(request?.lastTerm ?? term);
  const lastIndex = Number(request?.lastIndex ?? last);
  if (lastTerm < term || (lastTerm === term && lastIndex < last)) return `the log of ${peer} is behind its own`;
  if (leader !== null) return `it is still in contact with the leader, ${extractNodeId(leader)}`;
  if (vote !== null) return `it has voted for ${extractNodeId(vote)}`;
  // A trace may begin after the last entry was written.
  return lastEntryTerm === undefined && lastIndex < last
    ? `the log of ${peer} is behind its own`
    : 'it knows of a later election';
}

export const hasExited = ({ event, to }: TransitionRecord): boolean =>
  event === 'exit' || to === 'stopped' || to === 'halted';

function describeLifecycleEvent(line: TransitionRecord): string | null {
  if (hasExited(line)) return `${line.node} has ${line.event === 'exit' ? 'exited abruptly' : line.to}.`;
  return Object.hasOwn(LIFECYCLE_LABELS, line.event) ? `${line.node} ${LIFECYCLE_LABELS[line.event]}.` : null;
}

const LIFECYCLE_LABELS: Readonly<Record<string, string>> = {
  'xstate.init': 'starts with only the state on its disk',
  READY: 'has caught up and accepts requests',
  STOP: 'is shutting down',
  STORAGE_FAILED: 'cannot write to its disk any more',
};

type NoteFields = NoteRecord['says'];

const NOTE_TEMPLATES: Readonly<Record<string, (node: string | undefined, says: NoteFields) => string>> = {
  started: (node) => `${node} restarts with only the state on its disk.`,
  stopped: (node) => `${node} is down. It loses the state in its memory, but keeps the state on its disk.`,
  'cut off': (node) => `The network of ${node} is cut. It can neither send nor receive messages.`,
  connected: (node) => `The network of ${node} works again.`,
  'disk is slow': (node) => `The disk of ${node} is slow now: it takes a hundred times as long to write.`,
  'disk is fast': (node) => `The disk of ${node} is fast again.`,
  'task requested': (node, says) =>
    `A client sends ${node} a request to create ${says?.task}, due in ${Number(says?.dueInMs) / 1_000} s.`,
  'is down': (node) => `There is no response: ${node} is down.`,
  'forwards request': (node, says) => `${node} is not the leader, so it forwards the request to ${says?.to}.`,
  'knows no leader': (node, says) => `${node} responds that it cannot create ${says?.task} now: it has no leader.`,
  'request abandoned': (_, says) => `The client that requested ${says?.task} gets no response and must retry.`,
  'gets no response': (node, says) =>
    `${node} gets no response from ${says?.to}, so it cannot confirm that ${says?.task} is created.`,
  'task is created': (node, says) => `${node} responds to the client: ${says?.task} is created.`,
  'task is refused': (node, says) => `${node} responds to the client: ${says?.task} is not created, please retry.`,
  'task is due': (_, says) =>
    `${capitalize(String(says?.task))} is due.${says?.hasLeader === true ? '' : ' It has to wait, because only a leader can claim it.'}`,
  'callback sent': (node, says) =>
    `${node} sends the callback of ${says?.task} to the target${says?.attempt === 1 ? '' : `, as attempt ${says?.attempt}`}.`,
  'callback received': (_, says) =>
    says?.count === 1
      ? `The target receives the callback of ${says.task} with webhook-id ${says.webhookId}, and responds with 200 OK.`
      : `The target receives ${says?.task} again, with the same webhook-id ${says?.webhookId}. It can recognize the duplicate by this ID, and responds with 200 OK.`,
  'response received': (node, says) => `${node} receives the response for ${says?.task}.`,
  'callback timed out': (node, says) => `${node} gets no response from the target for ${says?.task}.`,
  'claim lost': (node, says) =>
    `${node} finds a claim on ${says?.task} without a result. Its holder, ${says?.holder}, ${says?.hasRestarted === true ? 'has restarted since' : 'does not respond'}.`,
};

const entryKeyOf = ({ index, term }: TracedEntry): string => `${index}/${term}`;
const pronounFor = ({ length }: readonly TracedEntry[]): string => (length === 1 ? 'it' : 'them');
export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
