import { ok, type Result, refused } from '../lib/base/result.ts';
import { MEMBERS_MAX, VOTERS_MAX } from './limits.ts';
import type { MembershipChange } from './ports.ts';
import { isVoter, memberIdOf, voterSetsOf } from './quorum.ts';
import type { Configuration, IndexedConfiguration, LogIndex, Member, MemberId } from './types.ts';
import { SENDER_NODE } from './types.ts';

/**
 * Computes the configuration that results from a membership change (paper §6). `conf-change.ts` decides when a
 * change may start.
 */

export const isJoint = (configuration: Configuration): boolean => configuration.outgoing !== undefined;

export const featureLevelOf = (configuration: Configuration): number => configuration.featureLevel ?? 1;

/** All replication recipients: the members and, in a joint configuration, the outgoing voters. */
export function allMemberIds({ members, outgoing = [] }: Configuration): readonly MemberId[] {
  return [...new Set([...members, ...outgoing].map(memberIdOf))];
}

const isMember = (value: Partial<Member> | null): boolean =>
  typeof value?.nodeId === 'string' && typeof value.instance === 'string' && typeof value.kind === 'string';

const areMembers = (value: unknown): boolean => Array.isArray(value) && value.every(isMember);

/** Validates the shape of a configuration received from another node. */
export function isConfiguration(value: Partial<Configuration> | null): value is Configuration {
  if (value === null || typeof value !== 'object' || !areMembers(value.members)) return false;
  return value.outgoing === undefined || areMembers(value.outgoing);
}

/** Parses the data of a configuration entry. Returns null if it is not a configuration. */
export function parseConfiguration(data: string): Configuration | null {
  try {
    const value = JSON.parse(data) as Partial<Configuration> | null;
    return isConfiguration(value) ? value : null;
  } catch {
    return null;
  }
}

/** Returns the configuration after a change. It is a joint configuration if the set of voters changes. */
export function applyMembershipChange(from: Configuration, change: MembershipChange): Result<Configuration, string> {
  const members = membersAfter(from.members, change);
  if (!members.ok) return members;
  const voters = members.value.filter(({ kind }) => kind === 'voter');
  if (voters.length === 0) return refused('no voter would be left');
  if (voters.length > VOTERS_MAX) return refused(`at most ${VOTERS_MAX} voters are allowed`);
  if (members.value.length > MEMBERS_MAX) return refused(`at most ${MEMBERS_MAX} members are allowed`);
  return ok(enterJointIfNeeded(from, members.value));
}

function enterJointIfNeeded(from: Configuration, members: readonly Member[]): Configuration {
  const before = from.members.filter(({ kind }) => kind === 'voter');
  const after = members.filter(({ kind }) => kind === 'voter');
  const { outgoing: _, ...rest } = from;
  return sameMembers(before, after) ? { ...rest, members } : { ...rest, members, outgoing: before };
}

export function leaveJoint(joint: Configuration): Configuration {
  const { outgoing: _, ...simple } = joint;
  return simple;
}

const sameMembers = (a: readonly Member[], b: readonly Member[]): boolean =>
  a.length === b.length && a.every((member) => b.some((other) => memberIdOf(other) === memberIdOf(member)));

function membersAfter(members: readonly Member[], change: MembershipChange): Result<readonly Member[], string> {
  switch (change.type) {
    case 'add': {
      const { member } = change;
      const id = memberIdOf(member);
      const existing = members.find((other) => memberIdOf(other) === id);
      if (existing !== undefined) return refused(`${id} is already a member, as ${existing.kind}`);
      const voter = members.find(({ nodeId, kind }) => nodeId === member.nodeId && kind === 'voter');
      if (voter !== undefined && member.kind === SENDER_NODE) {
        return refused(`${memberIdOf(voter)} is a voter: remove it before its node rejoins as a sender node`);
      }
      // An older non-voting instance of the node is replaced immediately. A voter stays until the new instance has
      // caught up (invariant I8).
      return ok([...members.filter(({ nodeId, kind }) => nodeId !== member.nodeId || kind === 'voter'), member]);
    }
    case 'promote': {
      const { nodeId } = change;
      const learner = members.find((member) => member.nodeId === nodeId && member.kind === 'learner');
      if (learner === undefined) return refused(`${nodeId} is not a learner`);
      return ok([...members.filter((member) => member.nodeId !== nodeId), { ...learner, kind: 'voter' }]);
    }
    case 'remove': {
      const remaining = members.filter(({ nodeId }) => nodeId !== change.nodeId);
      return remaining.length === members.length ? refused(`${change.nodeId} is not a member`) : ok(remaining);
    }
  }
}

/** The newest configuration at or below `index`. The list is short and sorted oldest first. */
export const configurationAt = (
  configurations: readonly IndexedConfiguration[],
  index: number,
): IndexedConfiguration | undefined => configurations.findLast((entry) => entry.index <= index);

/**
 * Whether this member may campaign, as any voter of the current configuration may. A voter that is being removed may
 * also campaign until it knows that the removal is committed, because its log may be so far ahead that no other node
 * can be elected (thesis §4.2.2). Its own vote does not count in that case.
 */
export function mayCampaign(
  configurations: readonly IndexedConfiguration[],
  commitIndex: LogIndex,
  self: MemberId,
): boolean {
  const newest = configurations.at(-1);
  if (newest === undefined) return false;
  const votesIn = ({ configuration }: IndexedConfiguration): boolean => isVoter(voterSetsOf(configuration), self);
  if (votesIn(newest)) return true;
  // The removal need not be the newest configuration, because a leader may have raised the feature level after it.
  const at = configurations.findLastIndex(({ configuration }) => allMemberIds(configuration).includes(self));
  const before = configurations[at];
  const removal = configurations[at + 1];
  return before !== undefined && removal !== undefined && removal.index > commitIndex && votesIn(before);
}
