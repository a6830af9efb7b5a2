import type { Message } from '../../../src/raft/messages.ts';
import type { LogIndex, MemberId, Term } from '../../../src/raft/types.ts';
import { checkElected } from './elections.ts';
import { committedThrough, type MemberHistory, type RaftHistory, termHistoryOf } from './history.ts';
import { lastIndexOf } from './log-image.ts';
import { assertRule } from './rule.ts';

/**
 * Checks that every vote or acknowledgement in a message is durable on the sender when the message is sent (I1, I8).
 */
export function checkSentMessage(history: RaftHistory, member: MemberHistory, message: Message): void {
  const { type, term } = message;
  if (type === 'vote') checkVote(history, member, term, member.id);
  else if (type === 'vote-answer' && message.granted) checkVote(history, member, term, message.to);
  else if (type === 'appended') checkAcknowledgement(history, member, term, message.matchIndex);
  else if (type === 'append' || type === 'heartbeat') checkSenderIsLeader(history, member, term);
}

function checkVote(history: RaftHistory, member: MemberHistory, term: Term, candidate: MemberId): void {
  const { id, durableTerm, durableVote } = member;
  const { votes } = termHistoryOf(history, term);
  const earlier = votes.get(id);
  assertRule(
    earlier === undefined || earlier === candidate,
    'One Vote A Term',
    () => `${id} votes in term ${term} for ${earlier} and for ${candidate}`,
  );
  // A response may be sent late, when the disk already has a later term.
  assertRule(
    durableTerm > term || (durableTerm === term && durableVote === candidate),
    'Promises Are Durable',
    () => `${id} votes for ${candidate} in term ${term}; on its disk: ${durableVote} in ${durableTerm}`,
  );
  if (earlier === undefined) checkLogIntact(history, member, term);
  votes.set(id, candidate);
}

/** A node that lost acknowledged entries must not vote until it has recovered them (known bug 30). */
function checkLogIntact(history: RaftHistory, member: MemberHistory, term: Term): void {
  const { id, acked, durable } = member;
  const ackedChains = termHistoryOf(history, acked.term).chains;
  const index = Math.min(acked.index, committedThrough(history));
  const isStillCommitted = index > 0 && ackedChains[index] === history.committed[index];
  assertRule(
    !isStillCommitted || durable.chains[index] === history.committed[index],
    'Whole Log Before A Vote',
    () => `${id} votes in term ${term}, and its log, which ends at ${lastIndexOf(durable)}, lost entry ${index}`,
  );
}

function checkAcknowledgement(history: RaftHistory, member: MemberHistory, term: Term, index: LogIndex): void {
  const { id, durable, acked } = member;
  const { leader, chains } = termHistoryOf(history, term);
  assertRule(
    durable.chains[index] !== undefined && durable.chains[index] === chains[index],
    'Promises Are Durable',
    () => `${id} acknowledges ${index} to ${leader}, leader of term ${term}; its disk ends at ${lastIndexOf(durable)}`,
  );
  if (term > acked.term) member.acked = { term, index };
  else if (term === acked.term) acked.index = Math.max(acked.index, index);
}

function checkSenderIsLeader(history: RaftHistory, member: MemberHistory, term: Term): void {
  const { id } = member;
  // A node may be elected and see a later term within one step. The first evidence of its election is then a message
  // that it sent in between.
  if (termHistoryOf(history, term).leader === null && term < member.term) checkElected(history, member, term);
  const { leader } = termHistoryOf(history, term);
  assertRule(leader === id, 'Election Safety', () => `${id} speaks as leader of term ${term}, which ${leader} leads`);
}
