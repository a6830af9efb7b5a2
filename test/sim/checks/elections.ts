import type { IndexedConfiguration, Member, MemberId, Term } from '../../../src/raft/types.ts';
import { isMajority, type MemberHistory, type RaftHistory, termHistoryOf } from './history.ts';
import { configurationOf, type LogImage, lastIndexOf } from './log-image.ts';
import { assertRule } from './rule.ts';

/** Checks a member that has just become the leader of `term`. Its log has not changed since the election. */
export function checkElected(history: RaftHistory, member: MemberHistory, term: Term): void {
  const { id, log } = member;
  const { leader, votes } = termHistoryOf(history, term);
  assertRule(leader === null, 'Election Safety', () => `term ${term} has two leaders, ${leader} and ${id}`);
  assertRule(
    member.durableTerm === term && member.durableVote === id,
    'Promises Are Durable',
    () => `${id} leads term ${term}, and its disk holds a vote for ${member.durableVote} in ${member.durableTerm}`,
  );
  votes.set(id, id);
  assertRule(
    mayLead(log, id),
    'Elected By A Quorum',
    () => `${id} leads term ${term}, and neither its newest configuration nor the one that it replaces gives it a vote`,
  );
  assertRule(
    isMajority(configurationOf(log), (voter) => votes.get(voter) === id),
    'Elected By A Quorum',
    () => `${id} leads term ${term} by the votes of ${[...votes].filter(([, to]) => to === id).map(([from]) => from)}`,
  );
  // Only earlier terms count: a member may learn of its election late, and need not have entries committed in later
  // terms.
  let through = 0;
  for (const [other, { committedIndex }] of history.terms)
    if (other < term) through = Math.max(through, committedIndex);
  assertRule(
    log.chains[through] === history.committed[through],
    'Leader Completeness',
    () => `${id} leads term ${term} and its log, which ends at ${lastIndexOf(log)}, lacks committed entry ${through}`,
  );
  const termHistory = termHistoryOf(history, term);
  termHistory.leader = id;
  termHistory.chains = log.chains.slice();
  termHistory.startIndex = lastIndexOf(log) + 1;
}

/**
 * A member may lead if it is a voter, or if its newest configuration removes it and it was a voter in the previous one
 * (thesis §4.2.2).
 */
function mayLead({ configurations }: LogImage, id: MemberId): boolean {
  const [newest, before] = configurations.slice(-2).reverse();
  const kindIn = (placed: IndexedConfiguration | undefined): string | undefined => {
    const { members, outgoing } = placed?.configuration ?? { members: [] };
    const named = (one: Member): boolean => `${one.nodeId}/${one.instance}` === id;
    return (outgoing?.find(named) ?? members.find(named))?.kind;
  };
  return kindIn(newest) === 'voter' || (kindIn(newest) === undefined && kindIn(before) === 'voter');
}
