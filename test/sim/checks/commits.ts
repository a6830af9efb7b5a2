import type { LogIndex, MemberId } from '../../../src/raft/types.ts';
import {
  committedThrough,
  isMajority,
  type MemberHistory,
  memberHistoryOf,
  type RaftHistory,
  termHistoryOf,
} from './history.ts';
import { configurationOf } from './log-image.ts';
import { assertRule } from './rule.ts';

/** Checks that the entries through `index`, which this member considers committed, really are committed. */
export function checkCommit(history: RaftHistory, member: MemberHistory, index: LogIndex): void {
  const { committed } = history;
  const { chains } = member.log;
  const before = committedThrough(history);
  for (let at = member.commitIndex + 1; at <= Math.min(index, before); at += 1) {
    assertRule(
      chains[at] === committed[at],
      'State Machine Safety',
      () => `${member.id} commits entry ${at}, and another one is committed there`,
    );
  }
  if (index <= before) return;
  assertRule(
    isMajority(configurationOf(member.log), (voter) => isDurableOn(history, voter, index, chains[index])),
    'Committed By A Durable Majority',
    () => `${member.id}, ${member.role} of term ${member.term}, commits ${index}: no majority has it on disk`,
  );
  for (let at = before + 1; at <= index; at += 1) committed[at] = chains[at] ?? 0;
  termHistoryOf(history, member.term).committedIndex = index;
  // Leaders of later terms must have the entry too, even if they were elected before it was known to be committed.
  for (const other of history.members.values()) {
    if (other.role !== 'leader' || other.term <= member.term) continue;
    assertRule(
      termHistoryOf(history, other.term).chains[index] === committed[index],
      'Leader Completeness',
      () => `${other.id} leads term ${other.term} without entry ${index}, committed in term ${member.term}`,
    );
  }
}

/**
 * Whether the entry is on the voter's disk, or was when the voter acknowledged it. A later loss is caused by an
 * injected fault.
 */
function isDurableOn(history: RaftHistory, voter: MemberId, index: LogIndex, chain: number | undefined): boolean {
  const { durable, acked } = memberHistoryOf(history, voter);
  if (durable.chains[index] === chain) return true;
  return acked.index >= index && termHistoryOf(history, acked.term).chains[index] === chain;
}
