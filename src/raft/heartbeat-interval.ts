import type { LeaderState, RaftCore } from './core.ts';
import { IDLE_AFTER_HEARTBEATS, IDLE_HEARTBEAT_FACTOR } from './limits.ts';

/**
 * The interval between heartbeat rounds. In an idle cluster, heartbeats are three quarters of a node's work and nothing
 * waits for them, so the interval is longer. Appends, commits and reads send their own messages. A new entry also
 * brings the next round forward (see `append` in `effects.ts`).
 */
export function heartbeatIntervalMs(core: Readonly<RaftCore>, leading: Readonly<LeaderState>): number {
  const { heartbeatMs } = core.timings;
  const isIdle = core.monotonicMs - leading.appendedAtMs >= IDLE_AFTER_HEARTBEATS * heartbeatMs;
  return isIdle ? IDLE_HEARTBEAT_FACTOR * heartbeatMs : heartbeatMs;
}
