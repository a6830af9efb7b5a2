import type { Clock } from '../../lib/base/clock.ts';
import type { MemberId, Term } from '../../raft/types.ts';
import { LEADER_CONTACT_TIMEOUT_MS, LEADER_PROBE_AFTER_MS } from './limits.ts';

/**
 * Tracks the current leader, the last contact with a leader, and whether this node may make decisions. A node may
 * decide once it is the leader and has applied the first entry of its term (I5). Callers can wait for a change.
 */
export class LeadershipTracker {
  readonly #clock: Clock;
  readonly #self: MemberId;
  #leader: MemberId | null = null;
  #term: Term = 0;
  #leaderlessSinceMs: number | null;
  #lastContactAtMs: number;
  #mayDecide = false;
  readonly #waiters = new Set<() => void>();

  constructor(clock: Clock, self: MemberId) {
    this.#clock = clock;
    this.#self = self;
    this.#leaderlessSinceMs = clock.monotonicMs();
    this.#lastContactAtMs = clock.monotonicMs();
  }

  get leader(): MemberId | null {
    return this.#leader;
  }
  get term(): Term {
    return this.#term;
  }
  get mayDecide(): boolean {
    return this.#mayDecide;
  }
  /** Whether this node is the leader but has not applied the first entry of its term yet. */
  get isStartingTerm(): boolean {
    return this.#leader === this.#self && !this.#mayDecide;
  }
  /** Since when no leader has been known, or null while there is one. */
  get leaderlessSinceMs(): number | null {
    return this.#leaderlessSinceMs;
  }
  /** The leader, if it is another node. Otherwise null. */
  get remoteLeader(): MemberId | null {
    return this.#leader === this.#self ? null : this.#leader;
  }

  /** The time since a leader last confirmed that it receives this node's messages. */
  get sinceContactMs(): number {
    return this.#clock.monotonicMs() - this.#lastContactAtMs;
  }
  get hasRecentContact(): boolean {
    return this.sinceContactMs < LEADER_CONTACT_TIMEOUT_MS;
  }
  /**
   * The reason to report when a request to the leader times out. With recent leader contact, this node is merely
   * behind.
   */
  get timeoutReason(): 'starting' | 'no_leader' {
    return this.remoteLeader !== null && this.hasRecentContact ? 'starting' : 'no_leader';
  }

  /** Records that a leader received a message from this node `agoMs` ago. */
  recordContact(agoMs = 0): void {
    this.#lastContactAtMs = Math.max(this.#lastContactAtMs, this.#clock.monotonicMs() - Math.max(0, agoMs));
  }

  setLeader(leader: MemberId | null, term: Term = this.#term): void {
    this.#leader = leader;
    this.#leaderlessSinceMs = leader === null ? (this.#leaderlessSinceMs ?? this.#clock.monotonicMs()) : null;
    this.#term = term;
    if (leader !== this.#self) this.#mayDecide = false;
    this.#notifyWaiters();
  }

  /** Called when this node fails or shuts down. It makes no more decisions, and requests go to the next leader. */
  stop(): void {
    this.setLeader(null);
  }

  onTermStarted(): void {
    this.#mayDecide = true;
    this.#notifyWaiters();
  }

  /** Resolves at the next leadership change, or after `maxMs`. */
  waitForChange(maxMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#waiters.delete(finish);
        resolve();
      };
      const timer = this.#clock.setTimer(maxMs, finish);
      this.#waiters.add(finish);
    });
  }

  /** The number of callers waiting for a change. */
  get waiterCount(): number {
    return this.#waiters.size;
  }

  #notifyWaiters(): void {
    for (const notify of [...this.#waiters]) notify();
  }
}

interface ReadinessMonitorOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly leadership: LeadershipTracker;
  readonly isReady: () => boolean;
  readonly isSingleNode: () => boolean;
  /** Resolves to true when this node has applied everything that the leader had committed at the time of the call. */
  readonly readBarrier: () => Promise<boolean>;
  readonly onReady: () => void;
  readonly onLeaderLost: () => void;
  /** Called when the node finds that the leader does not receive its messages. */
  readonly onLeaderUnresponsive: () => void;
  readonly failed: (error: Error) => void;
}

/**
 * Determines readiness. A node is ready when a leader responds to it and it has applied everything committed at the
 * time of its probe. A node must pass a probe after it starts, joins, stalls or loses its leader. After that, the
 * leader's periodic status is sufficient and costs no extra messages.
 */
export class ReadinessMonitor {
  readonly #options: ReadinessMonitorOptions;
  #isProbing = false;
  #polledAtMs: number;
  /** Whether this node is the leader and has started claiming due runs. */
  #isScheduling = false;
  #isLeaderUnresponsive = false;

  constructor(options: ReadinessMonitorOptions) {
    this.#options = options;
    this.#polledAtMs = options.clock.monotonicMs();
  }

  /** Whether a leader is known but does not respond to this node. */
  get isLeaderUnresponsive(): boolean {
    const { leadership } = this.#options;
    return this.#isLeaderUnresponsive && leadership.remoteLeader !== null && !leadership.hasRecentContact;
  }

  onSchedulingStarted(): void {
    this.#isScheduling = true;
    this.poll();
  }

  /** Called after each turn, that is, several times a second. */
  poll(): void {
    const { clock, leadership, isReady, isSingleNode, onLeaderLost } = this.#options;
    const nowMs = clock.monotonicMs();
    // After a stall this long, even a response that was just read may be stale.
    const hasStalled = nowMs - this.#polledAtMs >= LEADER_CONTACT_TIMEOUT_MS;
    this.#polledAtMs = nowMs;
    if (leadership.mayDecide) leadership.recordContact();
    else this.#isScheduling = false;
    if (isReady() && !isSingleNode() && (hasStalled || !leadership.hasRecentContact)) onLeaderLost();
    const canProbe = leadership.remoteLeader !== null || this.#isScheduling;
    if (canProbe && !(isReady() && leadership.sinceContactMs < LEADER_PROBE_AFTER_MS)) this.#probe();
  }

  #probe(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    const { clock, leadership, readBarrier, isReady, onReady, onLeaderUnresponsive, failed } = this.#options;
    const startedAtMs = clock.monotonicMs();
    readBarrier().then((isUpToDate) => {
      this.#isProbing = false;
      const tookMs = clock.monotonicMs() - startedAtMs;
      if (isUpToDate) leadership.recordContact(tookMs);
      // After a slow catch-up, many more entries may have been committed, so the node probes again.
      if (isUpToDate && tookMs < LEADER_CONTACT_TIMEOUT_MS) {
        this.#isLeaderUnresponsive = false;
        if (!isReady()) onReady();
      } else if (
        !isUpToDate &&
        !this.#isLeaderUnresponsive &&
        !leadership.hasRecentContact &&
        leadership.remoteLeader !== null
      ) {
        this.#isLeaderUnresponsive = true;
        onLeaderUnresponsive();
      }
    }, failed);
  }
}
