import type { Entry, Term } from '../../../src/raft/types.ts';
import { type MemberHistory, type RaftHistory, termHistoryOf } from './history.ts';
import { lastIndexOf } from './log-image.ts';
import { assertRule } from './rule.ts';

const TERMS_MAX = 2 ** 20;

/**
 * Whether the member leads this term. This includes the step in which it steps down, because it appended and sent
 * entries as the leader in that step.
 */
export const isLeaderOfTerm = (history: RaftHistory, member: MemberHistory, term: Term): boolean =>
  member.term === term && termHistoryOf(history, term).leader === member.id;

/** A leader only appends to its log (Leader Append-Only), and has at most one uncommitted configuration (thesis §4). */
export function checkLeaderWrite(history: RaftHistory, member: MemberHistory, entry: Entry): void {
  if (!isLeaderOfTerm(history, member, member.term)) return;
  const { id, log, term } = member;
  assertRule(
    entry.index === lastIndexOf(log) + 1 && entry.term === term,
    'Leader Append-Only',
    () => `${id}, leader of term ${term}, writes entry ${entry.index} of term ${entry.term} after ${lastIndexOf(log)}`,
  );
  if (entry.kind !== 'configuration') return;
  const { startIndex } = termHistoryOf(history, term);
  const newest = log.configurations.at(-1)?.index ?? 0;
  const committed = history.committed.length - 1;
  assertRule(
    newest <= committed && startIndex <= committed,
    'One Membership Change',
    () =>
      `${id} appends a configuration at ${entry.index}: the one at ${newest} or the term's first, ${startIndex}, is uncommitted`,
  );
}

/** Log Matching: all logs that have an entry with the same index and term must be identical up to that entry. */
export function checkLogMatching(history: RaftHistory, member: MemberHistory, entry: Entry, chain: number): void {
  const key = entry.index * TERMS_MAX + entry.term;
  const known = history.chainAt.get(key);
  if (known === undefined) history.chainAt.set(key, chain);
  else {
    assertRule(
      known === chain,
      'Log Matching',
      () => `${member.id} has another log up to entry ${entry.index} of term ${entry.term}`,
    );
  }
}
