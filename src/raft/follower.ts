import { onCommitted } from './commit.ts';
import { onConfigurationCommitted } from './conf-change.ts';
import type { RaftCore } from './core.ts';
import type { StepEffects } from './effects.ts';
import { restartElectionTimer } from './election.ts';
import { recordSuccessor } from './leadership-transfer.ts';
import { CONFLICT_STEPS_MAX } from './limits.ts';
import type { MessageOf } from './messages.ts';
import { termAt } from './raft-log.ts';
import type { LogIndex, MemberId, Term } from './types.ts';

/**
 * Log replication on the follower side: how every non-leader handles the leader's appends and heartbeats (paper §5.3).
 */

export function onLeaderMessage(ctx: StepEffects, leader: MemberId): void {
  const { core, role } = ctx;
  if (ctx.leader !== leader || role === 'preCandidate' || role === 'candidate') {
    ctx.transition({ type: 'LEADER_SEEN', leader });
  }
  recordSuccessor(ctx, leader);
  recordLeaderContact(core, leader);
  restartElectionTimer(core);
}

export function recordLeaderContact(core: RaftCore, leader: MemberId): void {
  core.leaderContact = { leader, atMs: core.monotonicMs, probedAtMs: core.monotonicMs, isGone: false };
}

export function onAppend(ctx: StepEffects, message: MessageOf<'append'>): void {
  const { core } = ctx;
  // A snapshot is about to replace the log. The leader resends these entries if they are still needed.
  if (core.receiving?.installing === true) return;
  const { from, prevIndex, prevTerm, entries } = message;
  const { base } = core.log;
  if (prevIndex >= base.index && termAt(core.log, prevIndex) !== prevTerm) {
    rejectAppend(ctx, from, prevIndex, prevTerm);
    return;
  }
  // Entries up to the base are committed, so they need no comparison. Only the entry at the base itself must match.
  let at = Math.max(0, base.index - prevIndex);
  const atBase = entries[at - 1];
  if (atBase !== undefined && atBase.term !== base.term) {
    ctx.emit({ type: 'dropped', from, cause: describeConflict(base.index) });
    return;
  }
  while (at < entries.length && termAt(core.log, prevIndex + 1 + at) === entries[at]?.term) at += 1;
  const rest = entries.slice(at);
  const first = rest[0];
  if (first !== undefined && first.index <= core.log.lastIndex) {
    if (first.index <= core.commitIndex) {
      // A correct leader never overwrites a committed entry, so the message is invalid (known bug 26).
      ctx.emit({ type: 'dropped', from, cause: describeConflict(first.index) });
      return;
    }
    ctx.truncateFrom(first.index);
  }
  ctx.appendFrom(rest);
  const matchIndex = Math.max(prevIndex + entries.length, base.index);
  recordMatch(ctx, matchIndex);
  core.leaderCommitIndex = message.commitIndex;
  // Entries after `matchIndex` were not compared with the leader's, so this message must not commit them
  // (paper Figure 2; known bug 26).
  commitTo(ctx, Math.min(message.commitIndex, matchIndex));
  if (message.quiet !== true) ctx.sendWhenDurable(from, { type: 'appended', matchIndex });
}

/**
 * The drop reason for an append that conflicts with a committed entry. A single such message may just be corrupt. If
 * they recur, this node's committed entries are wrong, and the leader cannot repair them.
 */
const describeConflict = (index: LogIndex): string =>
  `entry ${index} conflicts with a committed one; if this is logged repeatedly, empty the data directory of this member and let it join again`;

function recordMatch({ core, term }: StepEffects, index: LogIndex): void {
  core.matched = { term, index: Math.max(index, matchedIndex(core, term)) };
}

/** The highest index at which this log is known to match the log of the leader of `term`. */
const matchedIndex = ({ matched }: RaftCore, term: Term): LogIndex => (matched.term === term ? matched.index : 0);

function rejectAppend(ctx: StepEffects, leader: MemberId, prevIndex: LogIndex, prevTerm: Term): void {
  const { log } = ctx.core;
  let hintIndex = Math.min(prevIndex, log.lastIndex);
  for (let steps = 0; steps < CONFLICT_STEPS_MAX && hintIndex > log.base.index; steps += 1) {
    const term = termAt(log, hintIndex);
    if (term === undefined || term <= prevTerm) break;
    hintIndex -= 1;
  }
  const hintTerm = termAt(log, hintIndex) ?? 0;
  ctx.sendWhenDurable(leader, { type: 'append-refused', prevIndex, lastIndex: log.lastIndex, hintIndex, hintTerm });
}

export function onHeartbeat(ctx: StepEffects, message: MessageOf<'heartbeat'>): void {
  const { core } = ctx;
  if (message.logLost && ctx.role !== 'recovering') ctx.transition({ type: 'LOG_LOST' });
  checkForLogLoss(ctx, message);
  if (ctx.role === 'recovering' && core.recoveryTarget?.term !== ctx.term) {
    core.recoveryTarget = { term: ctx.term, index: message.lastIndex };
  }
  // Commit only entries that are known to match. The index alone is not enough: if this log was rolled back, that index
  // may hold another leader's entry.
  commitTo(ctx, Math.min(message.commitIndex, matchedIndex(core, ctx.term)));
  finishRecovery(ctx);
  ctx.sendWhenDurable(message.from, {
    type: 'heartbeat-answer',
    round: message.round,
    durableIndex: ctx.role === 'recovering' ? verifiedIndex(ctx) : core.durableIndex,
    appliedIndex: core.appliedIndex,
    recovering: ctx.role === 'recovering',
    featureLevel: core.featureLevel,
  });
}

/**
 * Detects log loss by checking for the last entry that this member acknowledged to the current leader. That entry was
 * durable, and a leader's entries are never overwritten during its term. If the entry is now missing or different, the
 * log has lost data.
 */
function checkForLogLoss(ctx: StepEffects, message: MessageOf<'heartbeat'>): void {
  const { core, term } = ctx;
  const { matchIndex, matchTerm, commitIndex } = message;
  if (matchIndex === undefined || matchTerm === undefined) {
    if (commitIndex > core.commitIndex && commitIndex > matchedIndex(core, term)) requestLogProbe(ctx, message);
  } else if (matchIndex < core.log.base.index) return;
  else if (termAt(core.log, matchIndex) === matchTerm) recordMatch(ctx, matchIndex);
  else if (ctx.role !== 'recovering') ctx.transition({ type: 'LOG_LOST' });
}

/**
 * Makes the leader compare the logs, if its heartbeat has no match index because that entry is compacted. A rejection at
 * an index past the leader's last entry causes it to send a probing append.
 */
function requestLogProbe(ctx: StepEffects, { from, lastIndex: prevIndex }: MessageOf<'heartbeat'>): void {
  rejectAppend(ctx, from, prevIndex + 1, ctx.term);
}

/**
 * The last index of a recovering member's log that is known to be correct. Later entries may have been overwritten in
 * the rest of the cluster.
 */
const verifiedIndex = ({ core, term }: StepEffects): LogIndex =>
  Math.min(core.durableIndex, Math.max(core.commitIndex, matchedIndex(core, term)));

export function commitTo(ctx: StepEffects, index: LogIndex): void {
  const { core } = ctx;
  if (index <= core.commitIndex) return;
  core.commitIndex = index;
  onCommitted(ctx);
}

/**
 * Ends recovery from log loss. The node may vote again once it has durably stored every entry that the leader had when
 * it first contacted the node. That includes every committed entry that the node ever acknowledged (I8, known bug 30).
 */
export function finishRecovery(ctx: StepEffects): void {
  const { core } = ctx;
  if (ctx.role !== 'recovering' || core.recoveryTarget === null) return;
  const { term, index } = core.recoveryTarget;
  if (term !== ctx.term || core.matched.term !== term) return;
  if (core.matched.index < index || core.durableIndex < index) return;
  core.recoveryTarget = null;
  ctx.transition({ type: 'CAUGHT_UP' });
  ctx.syncRoleWithConfiguration();
  onConfigurationCommitted(ctx);
}
