import type { RaftCore } from './core.ts';
import { nextLeaderProbeAtMs } from './leader-probe.ts';

/**
 * The deadline for the next tick if no other input arrives first. Ticks are the most frequent wakeup of an idle node,
 * and a wakeup costs 0.1 ms of CPU time on a shared machine. So a leader ticks only when heartbeats are due. A follower
 * ticks only when it must probe its leader or may have to campaign, and every heartbeat postpones both.
 */
export function nextTickAtMs(core: Readonly<RaftCore>): number {
  const { monotonicMs, electionDueAtMs, leading, transfer, forwardedReads, timings } = core;
  const soonMs = monotonicMs + timings.heartbeatMs / 2;
  if (transfer !== null || forwardedReads.size > 0) return soonMs;
  // A leader with a stalled disk does not send overdue heartbeats, so their due time may be in the past.
  if (leading !== null) return leading.heartbeatDueAtMs > monotonicMs ? leading.heartbeatDueAtMs : soonMs;
  if (core.role.context.leader === null || electionDueAtMs === null) return soonMs;
  return Math.min(electionDueAtMs, nextLeaderProbeAtMs(core) ?? electionDueAtMs);
}
