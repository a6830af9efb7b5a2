import type { RaftCore } from './core.ts';
import type { StepEffects } from './effects.ts';
import { schedulePreVoteRetry } from './leader-probe.ts';
import { DRAINING_TIMEOUT_FACTOR } from './limits.ts';
import type { MessageOf } from './messages.ts';
import { allVoters, countVotes, isSoleVoter } from './quorum.ts';
import type { LogIndex, MemberId, Term } from './types.ts';

/**
 * Leader election (paper §5.2 and §5.4.1) with pre-vote (thesis §9.6). A voter that is in contact with a leader rejects
 * other candidates (thesis §4.2.3).
 */

/** Election timeouts are randomized so that split votes are rare (paper §5.2). A sole voter campaigns immediately. */
export function restartElectionTimer(core: RaftCore): void {
  const { electionTimeoutMinMs: min, electionTimeoutMaxMs: max } = core.timings;
  const sole = isSoleVoter(core.voters, core.self);
  const timeoutFactor = core.draining ? DRAINING_TIMEOUT_FACTOR : 1;
  core.electionDueAtMs = core.monotonicMs + (sole ? 0 : timeoutFactor * (min + core.random * (max - min)));
}

/**
 * Lengthens the election timeout of a node that is about to shut down, because its leadership would end soon and cost
 * another election. If no other node is elected, it still campaigns eventually: a short leadership is better than none.
 */
export function startDraining(core: RaftCore): void {
  core.draining = true;
  if (core.electionDueAtMs !== null) restartElectionTimer(core);
}

export function tickElection(ctx: StepEffects): void {
  const { core } = ctx;
  if (core.electionDueAtMs === null) restartElectionTimer(core);
  if (core.electionDueAtMs === null || core.monotonicMs < core.electionDueAtMs) return;
  // A learner does not campaign on timeout. It may have been promoted without knowing it yet, so its timer keeps
  // running (known bug 12).
  if (!ctx.transition({ type: 'ELECTION_DUE' })) restartElectionTimer(core);
}

export function requestPreVotes(ctx: StepEffects, forTerm: Term): void {
  const { core } = ctx;
  core.votes.clear();
  core.transferCampaign = false;
  restartElectionTimer(core);
  schedulePreVoteRetry(core);
  // A pre-vote is not binding, so this node counts its own without a disk write.
  core.votes.set(core.self, true);
  const { lastIndex, lastTerm } = core.log;
  for (const voter of otherVoters(core)) ctx.send(voter, { type: 'pre-vote', forTerm, lastIndex, lastTerm });
  countPreVotes(ctx);
}

/** Sends vote requests once this node's own vote and the new term are durable (invariant I8, known bug 2). */
export function requestVotes(ctx: StepEffects): void {
  const { core } = ctx;
  core.votes.clear();
  restartElectionTimer(core);
  const { lastIndex, lastTerm } = core.log;
  for (const voter of otherVoters(core)) {
    ctx.sendWhenDurable(voter, { type: 'vote', lastIndex, lastTerm, transfer: core.transferCampaign });
  }
}

const otherVoters = (core: RaftCore): readonly MemberId[] =>
  allVoters(core.voters).filter((voter) => voter !== core.self);

/** Counts a candidate's own vote once it is durable. Called after each completed write. */
export function countOwnVote(ctx: StepEffects): void {
  const { core } = ctx;
  if (ctx.role !== 'candidate' || core.durableTerm !== ctx.term || core.votes.has(core.self)) return;
  core.votes.set(core.self, true);
  checkElectionWon(ctx);
}

export function onPreVote(ctx: StepEffects, message: MessageOf<'pre-vote'>): void {
  const { core } = ctx;
  const granted =
    message.forTerm > ctx.term &&
    !hasLiveLeader(ctx) &&
    ctx.role !== 'recovering' &&
    isUpToDate(core, message.lastIndex, message.lastTerm);
  if (granted && isCollectingPreVotes(ctx) && senderHasPriority(core, message)) yieldCampaign(core);
  // A pre-vote from a lower term also gets a response, so the sender learns the current term instead of retrying
  // forever (known bug 15).
  ctx.sendWhenDurable(message.from, { type: 'pre-vote-answer', forTerm: message.forTerm, granted });
}

export function onPreVoteResponse(ctx: StepEffects, message: MessageOf<'pre-vote-answer'>): void {
  const { core } = ctx;
  if (!isCollectingPreVotes(ctx) || message.forTerm !== ctx.term + 1) return;
  core.votes.set(message.from, message.granted);
  countPreVotes(ctx);
}

export function onVote(ctx: StepEffects, message: MessageOf<'vote'>): void {
  const { core } = ctx;
  const { votedFor } = core.role.context;
  const upToDate = isUpToDate(core, message.lastIndex, message.lastTerm);
  // Once this node knows the leader of the term, the election is over and it grants no more votes.
  const canVote = ctx.leader === null && (votedFor === null || votedFor === message.from);
  const granted = upToDate && canVote && ctx.transition({ type: 'VOTE_GRANTED', candidate: message.from });
  if (granted) restartElectionTimer(core);
  ctx.sendWhenDurable(message.from, { type: 'vote-answer', granted });
}

export function onVoteResponse(ctx: StepEffects, message: MessageOf<'vote-answer'>): void {
  if (ctx.role !== 'candidate') return;
  ctx.core.votes.set(message.from, message.granted);
  checkElectionWon(ctx);
}

/** Campaigns immediately and skips the pre-vote, because the leader itself requested the election (thesis §3.10). */
export function onTimeoutNow(ctx: StepEffects): void {
  if (ctx.core.draining) return;
  ctx.core.transferCampaign = true;
  ctx.transition({ type: 'CAMPAIGN_NOW' });
}

/**
 * Whether a live leader exists: this node itself, or a leader that sent a message within the minimum election timeout
 * and is not known to have exited.
 */
export function hasLiveLeader(ctx: StepEffects): boolean {
  const { core } = ctx;
  if (ctx.role === 'leader') return true;
  if (ctx.leader === null || core.leaderContact === null || core.leaderContact.isGone) return false;
  return core.monotonicMs - core.leaderContact.atMs < core.timings.electionTimeoutMinMs;
}

/**
 * Tie-break between two pre-candidates: whether the sender takes priority over this node. Without it, simultaneous
 * pre-candidates grant each other's pre-vote and then each votes for itself. With one of three voters down, neither
 * wins, which cost a full extra timeout in 1 of 30 failovers. The more up-to-date log has priority, then the higher id.
 * Yielding is always safe, and the yielding node's timer keeps running in case the other node fails.
 */
function senderHasPriority({ log, self }: RaftCore, { from, lastIndex, lastTerm }: MessageOf<'pre-vote'>): boolean {
  const isSameLog = lastTerm === log.lastTerm && lastIndex === log.lastIndex;
  return !isSameLog || from > self;
}

/**
 * Whether this node is collecting pre-votes. False after it has yielded, so a member that keeps retrying without
 * winning can delay it only once.
 */
const isCollectingPreVotes = ({ role, core }: StepEffects): boolean =>
  role === 'preCandidate' && core.votes.has(core.self);

function yieldCampaign(core: RaftCore): void {
  core.votes.clear();
  restartElectionTimer(core);
}

/** Whether the candidate's log is at least as up to date as this node's (paper §5.4.1). */
function isUpToDate(core: RaftCore, lastIndex: LogIndex, lastTerm: Term): boolean {
  const { log } = core;
  return lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex);
}

// `countVotes` considers only current voters, so responses from removed members do not count (known bug 10).
function countPreVotes(ctx: StepEffects): void {
  if (countVotes(ctx.core.voters, ctx.core.votes) === 'won') ctx.transition({ type: 'PRE_VOTES_WON' });
}

function checkElectionWon(ctx: StepEffects): void {
  const { core } = ctx;
  if (core.durableTerm !== ctx.term) return;
  const count = countVotes(core.voters, core.votes);
  if (count === 'won') ctx.transition({ type: 'VOTES_WON' });
  // A lost election needs no action: the candidate starts a new pre-vote at its next timeout.
}
