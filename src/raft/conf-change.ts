import { isChangingMembers, type LeaderState, type RaftCore } from './core.ts';
import type { StepEffects } from './effects.ts';
import { CAUGHT_UP_LAG_ENTRIES, RECENTLY_ACTIVE_HEARTBEATS } from './limits.ts';
import {
  allMemberIds,
  applyMembershipChange,
  configurationAt,
  featureLevelOf,
  isJoint,
  leaveJoint,
} from './membership.ts';
import type { ChangeOutcome, InputOf } from './ports.ts';
import { isRecentlyActive, type Progress } from './progress.ts';
import { isVoter, memberIdOf } from './quorum.ts';
import type { RaftRole } from './role.ts';
import type { Configuration, NodeId } from './types.ts';

/**
 * Membership changes by joint consensus (paper §6, thesis §4): when the leader may start one, and what happens when a
 * configuration commits. At most one change is in progress at a time.
 */

export function changeMembers(ctx: StepEffects, { changeId, change }: InputOf<'change-members'>): void {
  const refuse = (reason: string): void => finishChange(ctx, changeId, { kind: 'refused', reason });
  const { core } = ctx;
  const { leading } = core;
  if (leading === null) {
    refuse('this node is not the leader');
    return;
  }
  const blockedReason = changeBlockedReason(core, leading);
  if (blockedReason !== null) {
    refuse(blockedReason);
    return;
  }
  const next = applyMembershipChange(core.configuration, change);
  if (!next.ok) refuse(next.error);
  else if (change.type === 'promote' && !hasCaughtUp(core, leading, change.nodeId)) {
    refuse(`${change.nodeId} has not caught up with the log`);
  } else leading.change = { changeId, index: appendConfiguration(ctx, next.value) };
}

function changeBlockedReason(core: RaftCore, leading: LeaderState): string | null {
  // Until an entry of this term is committed, the log may hold an uncommitted change from an earlier leader (known bug
  // 5).
  if (core.commitIndex < leading.termStartIndex) return 'the leader has just been elected: try again';
  if (isChangingMembers(core)) return 'another membership change is in progress';
  if (core.transfer !== null) return 'a leadership transfer is in progress';
  return null;
}

const appendConfiguration = (ctx: StepEffects, configuration: Configuration): number =>
  ctx.append('configuration', JSON.stringify(configuration));

const finishChange = (ctx: StepEffects, changeId: number, outcome: ChangeOutcome): void =>
  ctx.emit({ type: 'change-settled', changeId, outcome });

/**
 * Promotes a learner that has caught up. If there is none, raises the feature level once all members support a higher
 * one.
 */
export function tickMembers(ctx: StepEffects, leading: LeaderState): void {
  const { core } = ctx;
  if (changeBlockedReason(core, leading) !== null) return;
  const next = nextPromotion(core, leading) ?? nextFeatureLevel(core, leading);
  if (next !== null) appendConfiguration(ctx, next);
}

function nextPromotion(core: RaftCore, leading: LeaderState): Configuration | null {
  for (const { nodeId, kind } of core.configuration.members) {
    if (kind !== 'learner' || !hasCaughtUp(core, leading, nodeId)) continue;
    // If this promotion would exceed the voter limit, another learner may still qualify by replacing an older instance
    // of its node.
    const next = applyMembershipChange(core.configuration, { type: 'promote', nodeId });
    if (next.ok) return next.value;
  }
  return null;
}

function hasCaughtUp(core: RaftCore, leading: LeaderState, nodeId: NodeId): boolean {
  const learner = core.configuration.members.find((member) => member.nodeId === nodeId && member.kind === 'learner');
  const progress = learner === undefined ? undefined : leading.peers.get(memberIdOf(learner));
  return progress !== undefined && isNearlyCaughtUp(core, progress);
}

const isNearlyCaughtUp = (core: RaftCore, progress: Progress): boolean =>
  progress.state === 'replicate' &&
  isRecentlyActive(progress, core.monotonicMs, RECENTLY_ACTIVE_HEARTBEATS * core.timings.heartbeatMs) &&
  progress.recoveryIndex === null &&
  progress.matchIndex + CAUGHT_UP_LAG_ENTRIES >= core.log.lastIndex &&
  (progress.featureLevel ?? 0) >= featureLevelOf(core.configuration);

function nextFeatureLevel(core: RaftCore, leading: LeaderState): Configuration | null {
  let level = core.featureLevel;
  for (const member of allMemberIds(core.configuration)) {
    if (member !== core.self) level = Math.min(level, leading.peers.get(member)?.featureLevel ?? 0);
  }
  return level > featureLevelOf(core.configuration) ? { ...core.configuration, featureLevel: level } : null;
}

const isCampaigningRole = (role: RaftRole): boolean =>
  role === 'follower' || role === 'preCandidate' || role === 'candidate';

export function onConfigurationCommitted(ctx: StepEffects): void {
  const { core } = ctx;
  const newest = core.configurations.at(-1);
  const committed = configurationAt(core.configurations, core.commitIndex);
  if (committed === undefined) return;
  // A removed voter must stop campaigning once its removal is committed.
  if (committed === newest && isCampaigningRole(ctx.role) && !isVoter(core.voters, core.self))
    ctx.syncRoleWithConfiguration();
  const { leading } = core;
  if (leading !== null && committed === newest && isJoint(committed.configuration)) {
    const index = appendConfiguration(ctx, leaveJoint(committed.configuration));
    if (leading.change !== null) leading.change.index = index;
    return;
  }
  if (leading?.change != null && core.commitIndex >= leading.change.index) {
    finishChange(ctx, leading.change.changeId, { kind: 'done' });
    leading.change = null;
  }
  // A voter has not been removed, so its commits skip the search of the member lists.
  if (isVoter(core.voters, core.self)) return;
  // A member that replays the log from the start also sees configurations from before it joined, which do not remove
  // it.
  const isMember = (configuration: Configuration): boolean => allMemberIds(configuration).includes(core.self);
  // An entry that has not arrived yet may re-add this member, so a removal takes effect only once the log is up to
  // date.
  const isCurrent = leading !== null || core.log.lastIndex >= core.leaderCommitIndex;
  if (ctx.role !== 'removed' && committed === newest && isCurrent && !isMember(committed.configuration)) {
    const wasMember = core.configurations.some(({ configuration }) => isMember(configuration));
    if (wasMember) ctx.removed = true;
  }
}

export function abandonChange(ctx: StepEffects, leading: LeaderState): void {
  if (leading.change !== null) finishChange(ctx, leading.change.changeId, { kind: 'unknown' });
}
