import { unreachable } from '../../../src/lib/base/invariant.ts';
import type { Message, SnapshotMetadata } from '../../../src/raft/messages.ts';
import type { Effect } from '../../../src/raft/ports.ts';
import type { Configuration, Entry, Member } from '../../../src/raft/types.ts';
import type { ClusterEvent } from './cluster.ts';

/** Formats messages and effects in the terminology of the Raft paper. `5@2` is entry 5 of term 2. */

/** Formats a member as its node id. An instance after a wipe keeps its suffix, such as `n3/i2`. */
export function formatMemberId(member: string | null): string {
  if (member === null) return 'nobody';
  return member.replace(/\/i1$/, '');
}

export function formatClusterEvent(event: ClusterEvent): string | null {
  if (event.kind === 'effect') {
    const text = formatEffect(event.effect);
    return text === null ? null : `${event.node} ${text}`;
  }
  const { from, to } = event.message;
  const lost = event.kind === 'lost' ? 'lost: ' : '';
  return `${lost}${formatMemberId(from)} → ${formatMemberId(to)}  ${formatMessage(event.message)}`;
}

const DATA_CHARS_MAX = 40;
const at = (index: number, term: number): string => `${index}@${term}`;

function formatEntry({ index, term, kind, data }: Entry): string {
  if (kind === 'events') return `${at(index, term)} ${data.length > DATA_CHARS_MAX ? `${data.length} bytes` : data}`;
  if (kind === 'configuration') return `${at(index, term)} ${formatConfiguration(JSON.parse(data) as Configuration)}`;
  return at(index, term);
}

const formatEntries = (entries: readonly Entry[]): string => `[${entries.map(formatEntry).join(', ')}]`;

const formatMember = ({ nodeId, instance, kind }: Member): string =>
  `${kind === 'voter' ? '' : `${kind} `}${formatMemberId(`${nodeId}/${instance}`)}`;

export function formatConfiguration({ members, outgoing, featureLevel }: Configuration): string {
  const incoming = members.map(formatMember).join(' ');
  const leaving = outgoing === undefined ? '' : ` leaving {${outgoing.map(formatMember).join(' ')}}`;
  return `{${incoming}}${leaving}${featureLevel === undefined ? '' : ` level ${featureLevel}`}`;
}

const formatSnapshot = ({ snapshotId, index, term }: SnapshotMetadata): string =>
  `${snapshotId} through ${at(index, term)}`;

function formatMessage(message: Message): string {
  const { term } = message;
  const formatGranted = (granted: boolean) => (granted ? 'granted' : 'refused');
  switch (message.type) {
    case 'pre-vote':
      return `PreVote for term ${message.forTerm}? my log ends at ${at(message.lastIndex, message.lastTerm)}`;
    case 'pre-vote-answer':
      return `PreVote for term ${message.forTerm} ${formatGranted(message.granted)}, I am in term ${term}`;
    case 'vote':
      return `RequestVote term ${term}, my log ends at ${at(message.lastIndex, message.lastTerm)}${message.transfer ? ', the leader asked me to' : ''}`;
    case 'vote-answer':
      return `RequestVote ${formatGranted(message.granted)}, term ${term}`;
    case 'append':
      return `AppendEntries term ${term}, after ${at(message.prevIndex, message.prevTerm)}: ${formatEntries(message.entries)}, commit ${message.commitIndex}`;
    case 'appended':
      return `AppendEntries done, matches through ${message.matchIndex}, term ${term}`;
    case 'append-refused':
      if (message.prevIndex === 0) return `refused: the term is ${term}`;
      return `AppendEntries refused after ${message.prevIndex}, term ${term}; may match at ${at(message.hintIndex, message.hintTerm)}`;
    case 'heartbeat':
      return `heartbeat ${message.round}, term ${term}, commit ${message.commitIndex}${message.logLost ? `; your log lost something: whole is ${message.lastIndex}` : ''}`;
    case 'heartbeat-answer':
      return `heartbeat ${message.round} heard, term ${term}, log on disk ends at ${message.durableIndex}${message.recovering ? ', recovering' : ''}`;
    case 'snapshot-chunk':
      return `InstallSnapshot term ${term}, ${formatSnapshot(message.head)}, bytes ${message.offset} to ${message.offset + message.data.length} of ${message.head.bytes}`;
    case 'snapshot-received':
      return `InstallSnapshot ${message.snapshotId}: I have ${message.offset} bytes${message.refused === true ? ', for the whole did not add up' : ''}`;
    case 'timeout-now':
      return `TimeoutNow term ${term}`;
    case 'read-index':
      return `ReadIndex for ${message.readIds.join(', ')}?`;
    case 'read-index-answer':
      return `ReadIndex for ${message.readIds.join(', ')}: ${message.index ?? 'not from me'}`;
    default:
      return unreachable(message);
  }
}

/** Formats an effect, or returns null for effects that would not help the reader. */
export function formatEffect(effect: Effect): string | null {
  switch (effect.type) {
    case 'send':
    case 'read-snapshot':
    case 'look-for':
      return null;
    case 'persist': {
      const { hardState, entries } = effect;
      const state =
        hardState === undefined ? [] : [`term ${hardState.term}, vote ${formatMemberId(hardState.votedFor)}`];
      return `writes ${[...state, ...(entries.length > 0 ? [formatEntries(entries)] : [])].join(', ')}`;
    }
    case 'accepted':
      return `appends proposal ${effect.at.map(({ proposalId, index }) => `${proposalId} as ${at(index, effect.term)}`).join(', ')}`;
    case 'refused':
      return `refuses proposal ${effect.proposalIds.join(', ')}; leader: ${formatMemberId(effect.leader)}`;
    case 'committed':
      return `commits through ${effect.index}`;
    case 'read-ready':
      return `may answer read ${effect.readIds.join(', ')} once ${effect.index} is applied`;
    case 'read-refused':
      return `refuses read ${effect.readIds.join(', ')}; leader: ${formatMemberId(effect.leader)}`;
    case 'role-changed':
      return `is ${effect.role} in term ${effect.term}${effect.leader === null || effect.role === 'leader' ? '' : `, led by ${formatMemberId(effect.leader)}`}`;
    case 'configuration-changed':
      return `uses ${formatConfiguration(effect.placed.configuration)} of entry ${effect.placed.index}`;
    case 'change-settled':
      return `change ${effect.changeId}: ${formatOutcome(effect.outcome)}`;
    case 'transfer-settled':
      return `transfer ${effect.transferId}: ${formatOutcome(effect.outcome)}`;
    case 'make-snapshot':
      return 'makes a snapshot';
    case 'write-snapshot':
      return `writes bytes ${effect.offset} to ${effect.offset + effect.data.length} of snapshot ${effect.head.snapshotId}`;
    case 'install-snapshot':
      return `installs snapshot ${formatSnapshot(effect.head)}`;
    case 'dropped':
      return `drops a message of ${formatMemberId(effect.from)}: ${effect.cause}`;
    default:
      return unreachable(effect);
  }
}

const formatOutcome = (outcome: { readonly kind: string; readonly reason?: string }): string =>
  outcome.reason === undefined ? outcome.kind : `${outcome.kind}: ${outcome.reason}`;
