import type { Clock } from '../../lib/base/clock.ts';
import type { RaftCore } from '../../raft/core.ts';
import { allVoters, isSoleVoter } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import {
  CLOCK_SAMPLE_TTL_MS,
  CLOCK_SAMPLE_WINDOW_MS,
  MESSAGE_DELAY_MS_MAX,
  PLAUSIBLE_CLOCK_MAX_MS,
  PLAUSIBLE_CLOCK_MIN_MS,
} from './limits.ts';

/**
 * The cluster clock. Cluster time is the median of the voters' clocks, so one wrong clock out of three has no effect.
 * The leader computes it from its peers' samples, and followers adopt the leader's time. Between samples, it advances
 * with the monotonic clock. A single node uses its own clock unless that shows an implausible time (decision 0028). At
 * startup, time resumes from the end of the log.
 */
export interface ClusterClock extends Clock {
  /**
   * Records a time sample from a peer. `clusterMs` is the cluster time if that peer is the leader. Returns false, and
   * ignores the sample, if it is not a valid time.
   */
  addSample(from: MemberId, clockMs: number, clusterMs: number | null): boolean;
  /** Reads the time for a turn. This is the only point at which a single node sets cluster time from its own clock. */
  read(): number;
  /** Returns this node's wall clock time, to be sent to its peers. */
  ownMs(): number;
  /** The wall clock time of a single node if it is implausible, otherwise null. */
  readonly implausibleMs: number | null;
}

/** Whether the value is a valid time. A peer may send something that is not even a number. */
const isValidTime = (wallMs: number): boolean =>
  Number.isFinite(wallMs) && wallMs >= 0 && wallMs <= PLAUSIBLE_CLOCK_MAX_MS;

/**
 * Whether a wall clock time is plausible. Machines that have lost the time start in 1970, or at their firmware's build
 * date.
 */
const isPlausible = (wallMs: number): boolean => wallMs >= PLAUSIBLE_CLOCK_MIN_MS && wallMs <= PLAUSIBLE_CLOCK_MAX_MS;

/** `logTimeMs` is the time of the last entry in the log, or 0 if there is none. */
export function createClusterClock(clock: Clock, core: () => RaftCore, logTimeMs = 0): ClusterClock {
  const clocks = new Map<MemberId, RemoteClock>();
  const clusterTime = new RemoteClock(clock);
  /**
   * Until a peer's sample arrives, the time is only a local estimate, which must not override the first leader's time.
   */
  let hasPeerSample = false;
  clusterTime.set(logTimeMs === 0 ? clock.nowMs() : logTimeMs);

  function clockOf(voter: MemberId): RemoteClock {
    return clocks.getOrInsertComputed(voter, () => new RemoteClock(clock));
  }

  /**
   * Returns the median of the known clocks. With two middle values, any time between them is a median, and the one
   * closest to the current cluster time is used. A clock that jumps therefore has no effect, even while one node of
   * three is down. If half of the clocks or more are unknown, cluster time just keeps running.
   */
  function median(raft: RaftCore): number {
    const runningMs = clusterTime.nowMs;
    const voters = allVoters(raft.voters);
    const known: number[] = [];
    for (const voter of voters) {
      const remote = clocks.get(voter);
      if (voter === raft.self) known.push(clock.nowMs());
      else if (remote !== undefined && remote.sampleAgeMs < CLOCK_SAMPLE_TTL_MS) known.push(remote.nowMs);
    }
    if (known.length * 2 <= voters.length) return runningMs;
    known.sort((a, b) => a - b);
    const lower = known[Math.ceil(known.length / 2) - 1] ?? 0;
    const upper = known[Math.floor(known.length / 2)] ?? lower;
    return Math.min(Math.max(runningMs, lower), upper);
  }

  /** Returns the local wall clock time if cluster time currently follows it, otherwise null. */
  function ownTimeMs(): number | null {
    const { voters, self } = core();
    if (!isSoleVoter(voters, self)) return null;
    const ownMs = clock.nowMs();
    return isPlausible(ownMs) || !isPlausible(clusterTime.nowMs) ? ownMs : null;
  }

  return {
    ...clock,
    ownMs: () => clock.nowMs(),
    get implausibleMs() {
      const ownMs = clock.nowMs();
      const { voters, self } = core();
      return isSoleVoter(voters, self) && !isPlausible(ownMs) ? ownMs : null;
    },
    read() {
      const ownMs = ownTimeMs();
      if (ownMs !== null) clusterTime.set(ownMs);
      // Instants are stored as integers.
      return Math.floor(ownMs ?? clusterTime.nowMs);
    },
    nowMs: () => Math.floor(ownTimeMs() ?? clusterTime.nowMs),
    addSample(from, clockMs, clusterMs) {
      if (!isValidTime(clockMs) || (clusterMs !== null && !isValidTime(clusterMs))) return false;
      const raft = core();
      const voters = allVoters(raft.voters);
      if (voters.includes(from)) clockOf(from).addSample(clockMs);
      if (clocks.size >= voters.length) for (const one of clocks.keys()) if (!voters.includes(one)) clocks.delete(one);
      if (raft.leading !== null) {
        clusterTime.set(median(raft));
        hasPeerSample ||= clocks.size * 2 >= voters.length;
      } else if (clusterMs !== null && raft.role.context.leader === from) {
        if (hasPeerSample) clusterTime.addSample(clusterMs);
        else clusterTime.set(clusterMs);
        hasPeerSample = true;
      }
      return true;
    },
  };
}

/**
 * Estimates a peer's clock from its messages. A message may have been delayed by 250 ms during a burst of callbacks, so
 * a sample is a lower bound. The highest recent sample is the best, just as NTP trusts the sample with the least delay
 * (RFC 5905 §10). A much lower sample means that the clock was stepped back, and takes effect immediately. After
 * CLOCK_SAMPLE_TTL_MS without a sample, older ones are discarded, because this node's own clock may run fast.
 */
class RemoteClock {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /**
   * The peer clock's offset from this node's monotonic clock: the maximum of the current window, and that of the
   * previous one.
   */
  #offsetMs = Number.NEGATIVE_INFINITY;
  #previousOffsetMs = Number.NEGATIVE_INFINITY;
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  get nowMs(): number {
    return this.#clock.monotonicMs() + Math.max(this.#offsetMs, this.#previousOffsetMs);
  }

  get sampleAgeMs(): number {
    return this.#clock.monotonicMs() - this.#sampledAtMs;
  }

  addSample(wallMs: number): void {
    const monotonicMs = this.#clock.monotonicMs();
    const offsetMs = wallMs - monotonicMs;
    if (this.sampleAgeMs >= CLOCK_SAMPLE_TTL_MS || this.nowMs - wallMs > MESSAGE_DELAY_MS_MAX) {
      this.set(wallMs);
      return;
    }
    this.#sampledAtMs = monotonicMs;
    if (monotonicMs - this.#windowStartMs < CLOCK_SAMPLE_WINDOW_MS) {
      this.#offsetMs = Math.max(this.#offsetMs, offsetMs);
      return;
    }
    this.#previousOffsetMs = this.#offsetMs;
    this.#offsetMs = offsetMs;
    this.#windowStartMs = monotonicMs;
  }

  /** Sets the time and discards all earlier samples. */
  set(wallMs: number): void {
    this.#previousOffsetMs = Number.NEGATIVE_INFINITY;
    this.#offsetMs = wallMs - this.#clock.monotonicMs();
    this.#windowStartMs = this.#clock.monotonicMs();
    this.#sampledAtMs = this.#clock.monotonicMs();
  }
}
