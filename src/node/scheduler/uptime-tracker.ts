import { MISFIRE_AFTER_MS } from '../../tasks/limits.ts';
import type { SchedulingPeriod } from '../../transport/transport.ts';
import { RECONNECT_GRACE_MS, RECONNECT_GRACES_IN_A_ROW_MAX } from './limits.ts';

/**
 * Tracks the period in which the cluster has been scheduling without downtime, across leaders (I16). The leader sends
 * it with its heartbeats, and voters send it with their votes, so the next leader knows it without a log write, even if
 * that node has only just started. All times are cluster time.
 */
export class UptimeTracker {
  /** The end of this leader's own last absence: its election, a stall or a pause of all scheduling (decision 0013). */
  presentSinceMs = 0;
  /** The end of the last downtime after which workers get time to reconnect. Constant downtime stops moving it. */
  graceSinceMs = 0;
  /**
   * When the cluster is last known to have been up before its last downtime. After a restart of a single node, that is
   * its last write.
   */
  lastUpAtMs = 0;
  #period: SchedulingPeriod | null = null;
  #isScheduling = false;
  /** How many periods have begun since the last one that lasted `RECONNECT_GRACE_MS`. */
  #shortPeriods = 0;

  /** The newest period that this node knows. */
  get period(): SchedulingPeriod | null {
    return this.#period;
  }

  /** Only due times before this can have been missed. */
  get schedulingSinceMs(): number {
    return this.#period?.sinceMs ?? 0;
  }

  /** Records the period of another leader. A report from that leader itself wins, as its clock may have stepped back. */
  learn(period: SchedulingPeriod, isFromLeader: boolean): void {
    const { term, throughMs } = this.#period ?? { term: -1, throughMs: 0 };
    const isNewer = period.term > term || (period.term === term && (isFromLeader || period.throughMs > throughMs));
    if (isNewer && !this.#isScheduling) this.#period = period;
  }

  /** Continues the last period if it has only just ended. Otherwise the gap was downtime, or the clock was stepped. */
  start(term: number, nowMs: number): void {
    const last = this.#period;
    const isContinued = last !== null && Math.abs(nowMs - last.throughMs) <= MISFIRE_AFTER_MS;
    this.#isScheduling = true;
    this.#begin(term, isContinued ? Math.min(last.sinceMs, nowMs) : nowMs, nowMs);
  }

  /** Begins a new period after a stall or a pause. */
  restart(nowMs: number): void {
    if (this.#isScheduling) this.#begin(this.#period?.term ?? 0, nowMs, nowMs);
  }

  #begin(term: number, sinceMs: number, nowMs: number): void {
    if (sinceMs === nowMs) this.lastUpAtMs = this.#period?.throughMs ?? this.lastUpAtMs;
    this.#shortPeriods += Number(sinceMs === nowMs);
    if (this.#shortPeriods <= RECONNECT_GRACES_IN_A_ROW_MAX) this.graceSinceMs = sinceMs;
    this.presentSinceMs = nowMs;
    this.#period = { term, sinceMs, throughMs: nowMs };
  }

  /** Called in each turn of the leader. A pause is downtime, so no successor may continue a period from before it. */
  extend(nowMs: number, isPaused: boolean): void {
    const { term = 0, sinceMs = nowMs } = this.#period ?? {};
    this.#period = { term, sinceMs: isPaused ? nowMs : sinceMs, throughMs: nowMs };
    if (nowMs - sinceMs >= RECONNECT_GRACE_MS) this.#shortPeriods = 0;
    this.graceSinceMs = Math.min(this.graceSinceMs, nowMs);
  }

  stop(): void {
    this.#isScheduling = false;
  }
}
