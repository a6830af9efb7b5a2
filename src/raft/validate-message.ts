import { unreachable } from '../lib/base/invariant.ts';
import type { RaftCore } from './core.ts';
import { READS_WAITING_MAX, TERM_JUMP_MAX } from './limits.ts';
import { isConfiguration, parseConfiguration } from './membership.ts';
import type { Message, MessageOf } from './messages.ts';

/**
 * Returns the reason why a Raft message is invalid, or null if it is valid. Invalid messages are dropped and counted,
 * so that a corrupt or forged message cannot crash a node or change its state. The decoder has already validated the
 * message's shape.
 */
export function validateMessage(core: RaftCore, message: Message): string | null {
  if (message.to !== core.self) return 'addressed to another member';
  if (message.from === core.self) return 'from this member itself';
  if (!isCount(message.term)) return 'the term is not a whole number';
  if (isTermTooFarAhead(core, message.term)) return 'the term is too far ahead';
  switch (message.type) {
    case 'append':
      return validateAppend(message);
    case 'appended':
      if (!isCount(message.matchIndex)) return 'an index that is not a whole number';
      if (message.term === core.role.context.term && core.leading !== null && message.matchIndex > core.log.lastIndex) {
        return 'acknowledges more than was sent';
      }
      return null;
    case 'append-refused':
      return [message.prevIndex, message.lastIndex, message.hintIndex, message.hintTerm].every(isCount)
        ? null
        : 'an index that is not a whole number';
    case 'heartbeat':
      return validateHeartbeat(message);
    case 'heartbeat-answer':
      if (![message.round, message.durableIndex, message.appliedIndex, message.featureLevel].every(isCount)) {
        return 'an index that is not a whole number';
      }
      // A restarted leader keeps its term, and can still get responses to the rounds of its previous process.
      return message.term === core.role.context.term && core.leading !== null && message.round > core.round
        ? 'responds to a heartbeat that was never sent'
        : null;
    case 'vote':
      return validateLastEntry(message, message.term);
    case 'pre-vote':
      return message.forTerm <= message.term
        ? 'a pre-vote for a term that is not later than its own'
        : validateLastEntry(message, message.forTerm);
    case 'snapshot-chunk':
      return validateSnapshotChunk(message);
    case 'pre-vote-answer':
      return isCount(message.forTerm) ? null : 'the term is not a whole number';
    case 'snapshot-received':
      return isCount(message.offset) ? null : 'the offset is not a whole number';
    case 'read-index-answer':
      if (!areValidReadIds(message.readIds)) return 'invalid read ids';
      return message.index === null || isCount(message.index) ? null : 'an index that is not a whole number';
    case 'timeout-now':
      return validateTimeoutNow(core, message);
    case 'read-index':
      return areValidReadIds(message.readIds) ? null : 'invalid read ids';
    case 'vote-answer':
      return null;
    default:
      return unreachable(message);
  }
}

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/**
 * Whether `term` is implausibly far ahead. A joining node has no configuration and does not know the cluster's term
 * yet, so it accepts any term.
 */
const isTermTooFarAhead = ({ role, configuration }: RaftCore, term: number): boolean =>
  configuration.members.length > 0 && term > role.context.term + TERM_JUMP_MAX;

const areValidReadIds = (readIds: readonly number[]): boolean =>
  readIds.length <= READS_WAITING_MAX && readIds.every(isCount);

/**
 * Only the leader may request a campaign (thesis §3.10). A receiver that does not know the term's leader yet trusts the
 * sender.
 */
function validateTimeoutNow({ role }: RaftCore, { from, term }: MessageOf<'timeout-now'>): string | null {
  const { leader, term: currentTerm } = role.context;
  return term === currentTerm && leader !== null && leader !== from
    ? 'requests an election, but is not the leader'
    : null;
}

function validateLastEntry(
  message: { readonly lastIndex: number; readonly lastTerm: number },
  term: number,
): string | null {
  if (!isCount(message.lastIndex) || !isCount(message.lastTerm)) return 'an index that is not a whole number';
  return message.lastTerm > term ? 'a log with a later term than its own' : null;
}

function validateAppend(message: MessageOf<'append'>): string | null {
  const { prevIndex, prevTerm, entries, commitIndex, term } = message;
  if (![prevIndex, prevTerm, commitIndex].every(isCount)) return 'an index that is not a whole number';
  let index = prevIndex;
  let entryTerm = prevTerm;
  for (const entry of entries) {
    index += 1;
    if (entry.index !== index) return 'entries that are not consecutive';
    if (!isCount(entry.term) || entry.term < entryTerm) return 'entries whose terms decrease';
    entryTerm = entry.term;
    if (entry.kind === 'configuration' && parseConfiguration(entry.data) === null)
      return 'a configuration that cannot be read';
  }
  return entryTerm > term ? 'entries with a later term than its own' : null;
}

function validateHeartbeat(message: MessageOf<'heartbeat'>): string | null {
  const { round, commitIndex, lastIndex, matchIndex = 0, matchTerm = 0, term } = message;
  if (![round, commitIndex, lastIndex, matchIndex, matchTerm].every(isCount))
    return 'an index that is not a whole number';
  if (commitIndex > lastIndex) return 'commits past the end of its log';
  return matchIndex > lastIndex || matchTerm > term ? 'an acknowledged entry that is not in its log' : null;
}

function validateSnapshotChunk({ head, offset, data, term }: MessageOf<'snapshot-chunk'>): string | null {
  if (![head.index, head.term, head.bytes, offset].every(isCount)) return 'an index that is not a whole number';
  if (!isConfiguration(head.configuration)) return 'a configuration that cannot be read';
  if (head.term > term) return 'a snapshot with a later term than its own';
  return data.length === 0 || offset + data.length > head.bytes ? 'a chunk outside its snapshot' : null;
}
