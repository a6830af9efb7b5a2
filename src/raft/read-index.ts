import type { LeaderState } from './core.ts';
import type { StepEffects } from './effects.ts';
import { hasIntactLog, startHeartbeatRound } from './leader.ts';
import { READS_WAITING_MAX, REQUEST_TIMEOUT_HEARTBEATS } from './limits.ts';
import type { MessageOf } from './messages.ts';
import { isQuorum, isSoleVoter } from './quorum.ts';
import type { MemberId } from './types.ts';

/** Linearizable reads without a log entry, by ReadIndex (thesis §6.4). */

/** Handles a local read request. A follower forwards it to the leader. */
export function requestReadIndex(ctx: StepEffects, readIds: readonly number[]): void {
  ctx.incomingReads = { from: null, readIds };
  if (!ctx.transition({ type: 'READ_ASKED' })) forward(ctx, readIds);
}

/**
 * Forwards reads to the leader. Without a leader the reads are queued, because an election finishes sooner than a
 * rejected client would retry.
 */
function forward(ctx: StepEffects, readIds: readonly number[]): void {
  const { leader, term, core } = ctx;
  if (core.forwardedReads.size + readIds.length > READS_WAITING_MAX) {
    rejectReads(ctx, readIds);
    return;
  }
  for (const readId of readIds) core.forwardedReads.set(readId, ctx.nowMs);
  if (leader !== null && core.readsForwardedTerm === term) ctx.send(leader, { type: 'read-index', readIds });
}

/**
 * Sends the reads that the previous leader left unconfirmed to the new leader, which may be this node. This is safe
 * because a later read index is at least as fresh.
 */
export function forwardToNextLeader(ctx: StepEffects): void {
  const { leader, term, core } = ctx;
  // A follower that missed heartbeats has no leader for a while. It may then rediscover the same leader in the same
  // term, and must resend the reads.
  if (leader === null) core.readsForwardedTerm = 0;
  if (leader === null || core.readsForwardedTerm === term) return;
  core.readsForwardedTerm = term;
  const readIds = [...core.forwardedReads.keys()];
  if (readIds.length === 0) return;
  if (leader !== core.self) {
    ctx.send(leader, { type: 'read-index', readIds });
    return;
  }
  core.forwardedReads.clear();
  requestReadIndex(ctx, readIds);
}

export function onReadIndex(ctx: StepEffects, { from, readIds }: MessageOf<'read-index'>): void {
  ctx.incomingReads = { from, readIds };
  if (!ctx.transition({ type: 'READ_ASKED' })) ctx.send(from, { type: 'read-index-answer', readIds, index: null });
}

export function onReadIndexResponse(ctx: StepEffects, { from, readIds, index }: MessageOf<'read-index-answer'>): void {
  // The sender is no longer the leader. The reads will be sent to its successor.
  if (index === null && from !== ctx.leader) return;
  // Reads that have already timed out are no longer in the map.
  const pendingIds = readIds.filter((readId) => ctx.core.forwardedReads.delete(readId));
  if (pendingIds.length === 0) return;
  if (index === null) rejectReads(ctx, pendingIds);
  else ctx.emit({ type: 'read-ready', readIds: pendingIds, index });
}

/** Executes the role machine's `acceptReads` action, which only a leader emits. */
export function acceptReads(ctx: StepEffects, leading: LeaderState): void {
  const { incomingReads } = ctx;
  if (incomingReads === null) return;
  ctx.incomingReads = null;
  const waiting = leading.reads.waiting.reduce((sum, { readIds }) => sum + readIds.length, 0);
  if (waiting + incomingReads.readIds.length > READS_WAITING_MAX)
    respond(ctx, incomingReads.from, incomingReads.readIds, null);
  else leading.reads.waiting.push(incomingReads);
}

/**
 * Confirms pending reads. Reads that arrive during a heartbeat round are batched into the next round, because one round
 * per read would cost too many messages.
 */
export function confirmReads(ctx: StepEffects, leading: LeaderState): void {
  const { core } = ctx;
  const { reads } = leading;
  if (reads.confirming !== null && isConfirmed(ctx, leading, reads.confirming.round)) {
    for (const { from, readIds } of reads.confirming.batches) {
      // A read from another node renews that node's send lease (invariant I6), so it gets the latest commit index.
      // While the node had no lease, a cancellation may have been acknowledged without waiting for it, and the node
      // must apply that cancellation before it sends again.
      respond(ctx, from, readIds, from === null ? reads.confirming.index : core.commitIndex);
    }
    reads.confirming = null;
  }
  // Until an entry of its own term is committed, a leader does not know the full commit index of earlier leaders (known
  // bug 18).
  if (reads.confirming !== null || reads.waiting.length === 0 || core.commitIndex < leading.termStartIndex) return;
  const index = core.commitIndex;
  const batches = reads.waiting;
  if (isSoleVoter(core.voters, core.self)) for (const batch of batches) respond(ctx, batch.from, batch.readIds, index);
  else if (startHeartbeatRound(ctx, leading)) reads.confirming = { round: core.round, index, batches };
  else return;
  reads.waiting = [];
}

function isConfirmed(ctx: StepEffects, leading: LeaderState, round: number): boolean {
  const { core } = ctx;
  return isQuorum(
    core.voters,
    (voter) =>
      voter === core.self ||
      (hasIntactLog(leading, core, voter) && (leading.peers.get(voter)?.ackedRound ?? 0) >= round),
  );
}

function respond(ctx: StepEffects, from: MemberId | null, readIds: readonly number[], index: number | null): void {
  if (from !== null) {
    const progress = index === null ? undefined : ctx.core.leading?.peers.get(from);
    if (progress !== undefined) progress.readConfirmedAtMs = ctx.nowMs;
    ctx.send(from, { type: 'read-index-answer', readIds, index });
  } else if (index === null) rejectReads(ctx, readIds);
  else ctx.emit({ type: 'read-ready', readIds, index });
}

function rejectReads(ctx: StepEffects, readIds: readonly number[]): void {
  if (readIds.length > 0) ctx.emit({ type: 'read-refused', readIds, leader: ctx.leader });
}

/**
 * A leader that steps down can no longer confirm reads. Its local reads wait for the next leader, and reads from other
 * nodes are rejected so that those nodes can retry elsewhere.
 */
export function redirectReads(ctx: StepEffects, { reads }: LeaderState): void {
  for (const { from, readIds } of [...(reads.confirming?.batches ?? []), ...reads.waiting]) {
    if (from === null) forward(ctx, readIds);
    else respond(ctx, from, readIds, null);
  }
}

/** Rejects the pending reads of a removed member, because no leader will respond to them. */
export function rejectForwardedReads(ctx: StepEffects): void {
  const { forwardedReads } = ctx.core;
  rejectReads(ctx, [...forwardedReads.keys()]);
  forwardedReads.clear();
}

/** Rejects reads that no leader confirmed in time, so that no caller hangs. */
export function tickReads(ctx: StepEffects): void {
  const { core, nowMs } = ctx;
  if (core.forwardedReads.size === 0) return;
  const expired: number[] = [];
  for (const [readId, sinceMs] of core.forwardedReads) {
    if (nowMs - sinceMs >= REQUEST_TIMEOUT_HEARTBEATS * core.timings.heartbeatMs) expired.push(readId);
  }
  for (const readId of expired) core.forwardedReads.delete(readId);
  rejectReads(ctx, expired);
}
