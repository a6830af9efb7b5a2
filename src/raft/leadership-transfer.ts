import type { LeaderState, PendingTransfer } from './core.ts';
import type { StepEffects } from './effects.ts';
import { RECENTLY_ACTIVE_HEARTBEATS, REQUEST_TIMEOUT_HEARTBEATS } from './limits.ts';
import { isJoint } from './membership.ts';
import type { InputOf, TransferOutcome } from './ports.ts';
import { isRecentlyActive } from './progress.ts';
import { isVoter, memberIdOf } from './quorum.ts';
import type { MemberId } from './types.ts';

/**
 * Leadership transfer (thesis §3.10). The leader pauses writes until the transferee has the whole log, and then sends
 * it `timeout-now` to make it campaign immediately.
 */

export function startTransfer(ctx: StepEffects, { transferId, to }: InputOf<'transfer'>): void {
  const { core } = ctx;
  const refuse = (reason: string): void =>
    ctx.emit({ type: 'transfer-settled', transferId, outcome: { kind: 'refused', reason } });
  const member = core.configuration.members.find(({ nodeId, kind }) => nodeId === to && kind === 'voter');
  const transferee = member === undefined ? null : memberIdOf(member);
  const contactTimeoutMs = RECENTLY_ACTIVE_HEARTBEATS * core.timings.heartbeatMs;
  const progress = transferee === null ? undefined : core.leading?.peers.get(transferee);
  if (core.leading === null) refuse('this node is not the leader');
  else if (transferee === core.self) refuse('this node is already the leader');
  else if (transferee === null || !isVoter(core.voters, transferee)) refuse(`${to} is not a voter`);
  else if (core.transfer !== null) refuse('another leadership transfer is in progress');
  else if (
    progress === undefined ||
    progress.recoveryIndex !== null ||
    !isRecentlyActive(progress, ctx.nowMs, contactTimeoutMs)
  ) {
    refuse(`${to} is unreachable or has not recovered its log yet`);
  } else {
    const untilMs = ctx.nowMs + REQUEST_TIMEOUT_HEARTBEATS * core.timings.heartbeatMs;
    core.transfer = { transferId, to: transferee, untilMs, term: ctx.term, timeoutNowSent: false, successor: null };
    maybeSendTimeoutNow(ctx, core.leading);
  }
}

/** Sends `timeout-now` once the transferee's log matches the leader's. Called whenever that may have changed. */
export function maybeSendTimeoutNow(ctx: StepEffects, leading: LeaderState): void {
  const { core } = ctx;
  if (core.transfer === null || core.transfer.timeoutNowSent) return;
  // Leaving a joint configuration takes one more entry, without which the transferee would lose the election.
  if (isJoint(core.configuration)) return;
  if (leading.peers.get(core.transfer.to)?.matchIndex !== core.log.lastIndex) return;
  core.transfer.timeoutNowSent = true;
  ctx.send(core.transfer.to, { type: 'timeout-now' });
}

/**
 * Transfers leadership from a leader that is being removed to a voter that has been sent the whole log. Otherwise the
 * cluster would have no leader for an election timeout.
 */
export function transferOnRemoval(ctx: StepEffects, leading: LeaderState): void {
  const { core, nowMs } = ctx;
  const isCaughtUp = (voter: MemberId): boolean => {
    const progress = leading.peers.get(voter);
    if (progress?.state !== 'replicate' || progress.recoveryIndex !== null) return false;
    return (
      progress.nextIndex > core.log.lastIndex &&
      isRecentlyActive(progress, nowMs, RECENTLY_ACTIVE_HEARTBEATS * core.timings.heartbeatMs)
    );
  };
  const matchOf = (voter: MemberId): number => leading.peers.get(voter)?.matchIndex ?? 0;
  const [next] = core.voters.incoming.filter(isCaughtUp).sort((a, b) => matchOf(b) - matchOf(a));
  if (next !== undefined) ctx.send(next, { type: 'timeout-now' });
}

/** Records the first leader that this node hears from after starting a transfer. */
export function recordSuccessor(ctx: StepEffects, leader: MemberId): void {
  const { transfer: pending } = ctx.core;
  if (pending !== null) pending.successor ??= { leader, term: ctx.term };
}

/** A transfer ends when another node leads a later term, or when it times out. */
export function tickTransfer(ctx: StepEffects): void {
  const { core } = ctx;
  const pending = core.transfer;
  if (pending === null) return;
  if (pending.successor !== null) finishTransfer(ctx, outcomeFromSuccessor(pending, pending.successor));
  else if (ctx.nowMs >= pending.untilMs) {
    const isStillLeader = ctx.role === 'leader' && ctx.term === pending.term;
    finishTransfer(ctx, { kind: isStillLeader ? 'timed-out' : 'unknown' });
  }
}

/**
 * Infers the outcome from the successor. A term has at most one leader, so if another node leads the very next term,
 * the transferee was not elected. If the term is later, the transferee may have led in between.
 */
function outcomeFromSuccessor(
  { to, term }: PendingTransfer,
  successor: NonNullable<PendingTransfer['successor']>,
): TransferOutcome {
  if (successor.leader === to) return { kind: 'done' };
  return successor.term === term + 1 ? { kind: 'refused', reason: 'another node was elected' } : { kind: 'unknown' };
}

export function finishTransfer(ctx: StepEffects, outcome: TransferOutcome): void {
  const { core } = ctx;
  if (core.transfer === null) return;
  ctx.emit({ type: 'transfer-settled', transferId: core.transfer.transferId, outcome });
  core.transfer = null;
}
