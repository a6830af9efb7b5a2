import type { RaftCore } from './core.ts';
import type { StepEffects } from './effects.ts';
import { LEADER_PROBE_AFTER_HEARTBEATS } from './limits.ts';
import { roleOf } from './role.ts';
import type { MemberId } from './types.ts';

/**
 * Fast failover by probing the leader. Followers normally detect a dead leader only after an election timeout (paper
 * §5.2). But if the leader's process has exited, the transport can report at once that its subject has no subscriber.
 * So a follower probes the leader after two heartbeat intervals without a message, and campaigns early if the leader is
 * gone. The probe result is only a hint and may be wrong. That is safe, because voters that are still in contact with
 * the leader reject the candidate.
 */

/**
 * The time at which to probe the leader if no message arrives. Null if the leader is known to be gone, or if this
 * member would not campaign.
 */
export function nextLeaderProbeAtMs({ role, leaderContact, timings }: Readonly<RaftCore>): number | null {
  if (roleOf(role) !== 'follower' || role.context.leader === null || leaderContact === null) return null;
  return leaderContact.isGone ? null : leaderContact.probedAtMs + LEADER_PROBE_AFTER_HEARTBEATS * timings.heartbeatMs;
}

export function tickLeaderProbe(ctx: StepEffects): void {
  const { core, leader } = ctx;
  const atMs = nextLeaderProbeAtMs(core);
  if (atMs === null || core.monotonicMs < atMs || core.leaderContact === null || leader === null) return;
  core.leaderContact = { ...core.leaderContact, probedAtMs: core.monotonicMs };
  ctx.emit({ type: 'look-for', peer: leader });
}

/**
 * Shortens the pre-vote retry delay after the leader has exited. Voters that do not know this yet reject the first
 * pre-candidate, which may be the only member whose log is up to date enough to win. It retries quickly until its
 * normal election timeout would have elapsed. After that, a rejection has other causes.
 */
export function schedulePreVoteRetry(core: RaftCore): void {
  const { leaderContact, electionDueAtMs, monotonicMs, random, timings } = core;
  if (leaderContact?.isGone !== true || electionDueAtMs === null || core.draining) return;
  if (monotonicMs - leaderContact.atMs > timings.electionTimeoutMaxMs) return;
  core.electionDueAtMs = Math.min(electionDueAtMs, monotonicMs + (1 + random) * timings.heartbeatMs);
}

/**
 * Handles a probe that found the leader gone. All followers learn this at the same time, so each waits a random delay
 * before it campaigns (see `restartElectionTimer`).
 */
export function onPeerAbsent({ core, leader }: StepEffects, peer: MemberId): void {
  const { leaderContact, electionDueAtMs, monotonicMs, random, timings } = core;
  if (leaderContact === null || leader !== peer || electionDueAtMs === null) return;
  // The leader sent a message after the probe, so it is alive.
  if (monotonicMs - leaderContact.atMs < LEADER_PROBE_AFTER_HEARTBEATS * timings.heartbeatMs) return;
  core.leaderContact = { ...leaderContact, isGone: true };
  if (!core.draining) core.electionDueAtMs = Math.min(electionDueAtMs, monotonicMs + random * timings.heartbeatMs);
}
