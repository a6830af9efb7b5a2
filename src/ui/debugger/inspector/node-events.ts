import { formatTimestamp } from '../../../lib/text/timestamp.ts';
import { extractNodeId } from '../../../raft/types.ts';
import type { StepRecord, TraceRecord, TransitionRecord } from '../../../trace/format.ts';
import { type RoleTransition, replayRoleMachine } from '../../../trace/role-replay.ts';
import { runsUrl } from '../../route.ts';
import { replayUrl } from '../replay-link.ts';
import { formatActorLink } from './actor-link.ts';
import type { ActorEvent, ContextEntry, Explanation } from './actor-view.ts';

/** Derives the events of a node's machines, and their causes, from trace records. */

/** A leader fails some time before a follower notices, and its successor needs a moment to resume the runs. */
const FAILOVER_MARGIN_MS = 2_000;

export const toEntries = (fields: Readonly<Record<string, ContextEntry[1]>>): readonly ContextEntry[] =>
  Object.entries(fields).map(([name, value]) =>
    ['self', 'leader', 'votedFor', 'candidate'].includes(name) && typeof value === 'string'
      ? [name, extractNodeId(value)]
      : [name, value],
  );

type RoleChange = RoleTransition & { readonly record: StepRecord };

/** Extracts the changes of a node's role, term, vote and leader. */
export function extractRoleEvents(records: readonly TraceRecord[], nodeId: string): readonly ActorEvent[] {
  // An election lasts until the node knows a leader again.
  const election: RoleChange[] = [];
  const events: ActorEvent[][] = [];
  const endElection = (): void => void events.push(toElectionEvents(election.splice(0)));
  for (const record of records) {
    if (record.what === 'move' && record.node === nodeId && isProcessStart(record)) {
      endElection();
      if (record.reason !== undefined) events.push([toRestartEvent(record)]);
    }
    if (record.what !== 'step' || record.node !== nodeId) continue;
    for (const change of replayRoleMachine(record)) {
      if ((['role', 'term', 'vote', 'leader'] as const).every((key) => change.from[key] === change.to[key])) continue;
      election.push({ ...change, record });
      if (change.to.leader !== null) endElection();
    }
  }
  endElection();
  return events.flat();
}

const isProcessStart = ({ machine, event }: TransitionRecord): boolean => machine === 'node' && event === 'xstate.init';

/** A leader that is killed records no role change, so only its restart explains why it no longer leads. */
const toRestartEvent = ({ atMs, node, reason }: TransitionRecord): ActorEvent => ({
  at: formatTimestamp(atMs),
  event: 'restart',
  from: null,
  to: null,
  why: {
    text: `${node} restarted, which ended its previous role; ${reason}.`,
    links: [{ label: `Lifecycle of ${node}`, href: formatActorLink({ kind: 'node', id: node }, 'node') }],
  },
});

function toElectionEvents(changes: readonly RoleChange[]): ActorEvent[] {
  const first = changes[0];
  const last = changes.at(-1);
  if (first === undefined || last === undefined) return [];
  const links = linkLeaderChange(first, last);
  return changes.map((change) => {
    const { record, from, to } = change;
    const { type, ...payload } = change.event;
    const origin = change.event.type === first.event.type ? '' : `, after it ${describeRoleChange(first)}`;
    return {
      at: formatTimestamp(record.atMs),
      event: type,
      from: from.role,
      to: to.role,
      detail: `term ${to.term}`,
      payload: toEntries(payload),
      context: toEntries({ self: record.node, term: to.term, votedFor: to.vote, leader: to.leader }),
      why: {
        text: `${record.node} ${describeRoleChange(change)}${origin}${WAITS_BY_ROLE[to.role] ?? ''}.`,
        links: [{ label: 'Replay', href: replayUrl(record.atMs) }, ...links],
      },
    };
  });
}

/** Links to the previous leader and to the runs that had to wait for its successor, if the leader has changed. */
function linkLeaderChange({ from, record }: RoleChange, last: RoleChange): Explanation['links'] {
  if (from.leader === null || (from.leader === last.to.leader && from.term === last.to.term)) return [];
  const id = extractNodeId(from.leader);
  const previous = { label: `Previous leader ${id}`, href: formatActorLink({ kind: 'node', id }, 'node') };
  if (last.to.leader === null) return [previous];
  const range = {
    from: formatTimestamp(record.atMs - FAILOVER_MARGIN_MS),
    to: formatTimestamp(last.record.atMs + FAILOVER_MARGIN_MS),
  };
  return [previous, { label: 'Runs due during this leader change', href: `./${runsUrl(range)}` }];
}

const WAITS_BY_ROLE: Readonly<Partial<Record<StepRecord['role'], string>>> = {
  preCandidate: '; it waits for a quorum of pre-votes',
  candidate: '; it waits for a quorum of votes',
  recovering: '; it waits for the leader to send the lost entries',
  learner: '; it cannot campaign until it is promoted',
};

function describeRoleChange({ event, from, to, record }: RoleChange): string {
  const previous = from.leader === null ? 'the leader' : `the leader ${extractNodeId(from.leader)}`;
  switch (event.type) {
    case 'ELECTION_DUE':
      if (from.role === 'candidate') return `did not get a quorum of votes in term ${from.term}`;
      return from.leader === null ? 'found no leader' : `lost contact with ${previous}`;
    case 'PRE_VOTES_WON':
      return `won the pre-vote for term ${to.term}`;
    case 'VOTES_WON':
      return `won the election for term ${to.term}`;
    case 'CAMPAIGN_NOW':
      return `was asked by ${previous} to take over`;
    case 'HIGHER_TERM': {
      const message = record.got?.find(({ term }) => term === to.term);
      const source = message?.peer ?? 'a peer';
      if (message?.says.transfer === true) return `saw ${source} campaign in a leadership transfer`;
      return `learned of the higher term ${to.term} from ${source}`;
    }
    case 'LEADER_SEEN':
      return `heard from ${extractNodeId(String(to.leader))}, the leader of term ${to.term}`;
    case 'VOTE_GRANTED':
      return `voted for ${extractNodeId(String(to.vote))}`;
    case 'QUORUM_LOST':
      return 'stepped down because no quorum responded within the election timeout';
    case 'LOG_LOST':
      return 'lost log entries that it had acknowledged';
    case 'CAUGHT_UP':
      return 'received its lost log entries again';
    default:
      return `was ${event.type.toLowerCase()} by a membership change`;
  }
}

const NODE_EVENT_CAUSES: ReadonlyMap<string, string> = new Map([
  ['xstate.init', 'started'],
  ['OPENED', 'opened its data directory, and waits to catch up with a leader'],
  ['READY', 'is up to date and serves requests'],
  ['LEADER_LOST', 'lost contact with the leader, and waits to catch up with one'],
  ['STOP', 'was asked to stop'],
  ['DRAINED', 'finished its work in flight and stopped'],
  ['STORAGE_FAILED', 'had a storage failure'],
  ['INVARIANT_BROKEN', 'halted because an invariant was violated'],
  ['exit', 'exited abruptly'],
]);

/** Extracts the transitions of a lifecycle machine, over all recorded processes of a node. */
export function extractLifecycleEvents(
  records: readonly TraceRecord[],
  nodeId: string,
  machine: string,
): readonly ActorEvent[] {
  /** The reason of a start or stop also explains the transitions that follow it. */
  let cause: string | undefined;
  return records.flatMap((record) => {
    if (record.what !== 'move' || record.node !== nodeId) return [];
    const { event, from, to, reason } = record;
    if (record.machine === 'node' && !['OPENED', 'READY', 'DRAINED'].includes(event)) cause = reason;
    const isIgnored = from === to && !['xstate.init', 'watched', 'done', 'exit'].includes(event);
    if (record.machine !== machine || isIgnored) return [];
    const isStart = event === 'xstate.init';
    const action = machine === 'shutdown' ? 'was asked to stop' : machine === 'node' && NODE_EVENT_CAUSES.get(event);
    const text = `${nodeId} ${action}${cause === undefined ? '' : `; ${cause}`}.`;
    return {
      at: formatTimestamp(record.atMs),
      event: isStart ? 'start' : event,
      from: isStart ? null : from,
      to: event === 'exit' ? null : to,
      ...(reason && { detail: reason, payload: toEntries({ reason }) }),
      ...(action && { why: { text, links: [{ label: 'Replay', href: replayUrl(record.atMs) }] } }),
    };
  });
}
