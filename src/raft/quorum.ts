import { type Configuration, type LogIndex, type Member, type MemberId, memberId } from './types.ts';

/** Quorum arithmetic (paper §5.3, §6). Only voters count, never learners or sender nodes. */

export const memberIdOf = (member: Member): MemberId => memberId(member.nodeId, member.instance);

const voterIds = (members: readonly Member[]): readonly MemberId[] =>
  members.filter((member) => member.kind === 'voter').map(memberIdOf);

/** The voters of a configuration. A joint configuration has two sets, and needs a majority of each. */
export interface VoterSets {
  readonly incoming: readonly MemberId[];
  readonly outgoing: readonly MemberId[] | null;
}

export function voterSetsOf(configuration: Configuration): VoterSets {
  const { members, outgoing } = configuration;
  return { incoming: voterIds(members), outgoing: outgoing === undefined ? null : voterIds(outgoing) };
}

export const isVoter = ({ incoming, outgoing }: VoterSets, member: MemberId): boolean =>
  incoming.includes(member) || (outgoing?.includes(member) ?? false);

/** The union of both voter sets. */
export const allVoters = ({ incoming, outgoing }: VoterSets): readonly MemberId[] =>
  outgoing === null ? incoming : [...new Set([...incoming, ...outgoing])];

/** Whether every quorum needs all voters. In that case, each voter has every entry that a quorum has acknowledged. */
export const quorumNeedsAllVoters = (voters: VoterSets): boolean => allVoters(voters).length <= 2;

export const isSoleVoter = ({ incoming, outgoing }: VoterSets, member: MemberId): boolean =>
  incoming.length === 1 && incoming[0] === member && (outgoing === null || outgoing.every((voter) => voter === member));

/** Whether `has` is true for more than half of the voters. An empty set has no majority. */
function hasMajority(voters: readonly MemberId[], has: (voter: MemberId) => boolean): boolean {
  let count = 0;
  for (const voter of voters) if (has(voter)) count += 1;
  return count * 2 > voters.length;
}

export const isQuorum = ({ incoming, outgoing }: VoterSets, has: (voter: MemberId) => boolean): boolean =>
  hasMajority(incoming, has) && (outgoing === null || hasMajority(outgoing, has));

function majorityIndex(voters: readonly MemberId[], reached: (voter: MemberId) => LogIndex): LogIndex {
  if (voters.length === 0) return 0;
  const descending = voters.map(reached).sort((a, b) => b - a);
  return descending[Math.floor(voters.length / 2)] ?? 0;
}

/** The highest index that a majority of each set has reached. */
export function quorumIndex({ incoming, outgoing }: VoterSets, reached: (voter: MemberId) => LogIndex): LogIndex {
  const newer = majorityIndex(incoming, reached);
  return outgoing === null ? newer : Math.min(newer, majorityIndex(outgoing, reached));
}

/** The result of an election. `lost` means that the outstanding votes can no longer produce a quorum. */
export type VoteResult = 'won' | 'lost' | 'open';

export function countVotes(sets: VoterSets, votes: ReadonlyMap<MemberId, boolean>): VoteResult {
  if (isQuorum(sets, (voter) => votes.get(voter) === true)) return 'won';
  return isQuorum(sets, (voter) => votes.get(voter) !== false) ? 'open' : 'lost';
}
