import type { Configuration, LogIndex, MemberId, Term } from '../../../src/raft/types.ts';
import { emptyLogImage, type LogImage } from './log-image.ts';

/**
 * Everything that the safety checkers have observed. It is built from the nodes' messages and writes, not from the Raft
 * core's internal state.
 */
export interface RaftHistory {
  readonly members: Map<MemberId, MemberHistory>;
  /**
   * The hash chain value of every entry ever written, by index and term. Two logs with the same entry must be identical
   * up to it (Log Matching).
   */
  readonly chainAt: Map<number, number>;
  /** The hash chain values of the committed entries. Append-only. */
  readonly committed: number[];
  /** The hash of the state after each index. */
  readonly stateHash: (number | undefined)[];
  readonly terms: Map<Term, TermHistory>;
}

export interface TermHistory {
  leader: MemberId | null;
  /** The hash chain values of the leader's log in this term. Append-only. */
  chains: number[];
  startIndex: LogIndex;
  /** The last index that this term's leader committed. */
  committedIndex: LogIndex;
  /** The candidate that each voter has voted for. */
  readonly votes: Map<MemberId, MemberId>;
}

export interface MemberHistory {
  readonly id: MemberId;
  /** The log including writes that are not durable yet. */
  log: LogImage;
  durable: LogImage;
  durableTerm: Term;
  durableVote: MemberId | null;
  role: string;
  term: Term;
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  /** The member's latest acknowledgement: in `term`, its log was durable through `index`. */
  acked: { term: Term; index: LogIndex };
}

export const createRaftHistory = (): RaftHistory => ({
  members: new Map(),
  chainAt: new Map(),
  committed: [0],
  stateHash: [],
  terms: new Map(),
});

export function memberHistoryOf(history: RaftHistory, id: MemberId): MemberHistory {
  const existing = history.members.get(id);
  if (existing !== undefined) return existing;
  const member: MemberHistory = {
    id,
    log: emptyLogImage(),
    durable: emptyLogImage(),
    durableTerm: 0,
    durableVote: null,
    role: '',
    term: 0,
    commitIndex: 0,
    appliedIndex: 0,
    acked: { term: 0, index: 0 },
  };
  history.members.set(id, member);
  return member;
}

export function termHistoryOf(history: RaftHistory, term: Term): TermHistory {
  const existing = history.terms.get(term);
  if (existing !== undefined) return existing;
  const created: TermHistory = { leader: null, chains: [], startIndex: 0, committedIndex: 0, votes: new Map() };
  history.terms.set(term, created);
  return created;
}

export const committedThrough = (history: RaftHistory): LogIndex => history.committed.length - 1;

/**
 * Whether `has` is true for a majority; a joint configuration needs one in both sets (paper §6). This deliberately
 * duplicates the core's logic, so that a bug there is caught here.
 */
export function isMajority(configuration: Configuration, has: (voter: MemberId) => boolean): boolean {
  const sides = [configuration.members, configuration.outgoing ?? configuration.members];
  return sides.every((side) => {
    const voters = side.filter(({ kind }) => kind === 'voter');
    const count = voters.filter(({ nodeId, instance }) => has(`${nodeId}/${instance}` as MemberId)).length;
    return count > voters.length / 2;
  });
}
