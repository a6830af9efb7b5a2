import type { RaftCore } from '../../raft/core.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { Configuration, LogIndex, MemberId } from '../../raft/types.ts';
import { SEND_LEASE_EXPIRY_WAIT_MS } from '../scheduler/limits.ts';

/**
 * A barrier for task changes. A pause, update or cancellation is acknowledged only when no other node can still send
 * the old callback: each node has either applied the change, or its send lease has expired (I6). Runs only on the
 * leader.
 */
interface PendingWait {
  readonly index: LogIndex;
  readonly holders: Holders;
  /**
   * When the wait started. Reads confirmed after this already include the change, so the leases that they renew are
   * ignored. Otherwise a lagging node that serves constant reads would have to catch up first.
   */
  readonly sinceMs: number;
  readonly settle: (hasStopped: boolean) => void;
}

/** The nodes that hold claims. Null means any member, because a new leader has not counted the claims yet. */
type Holders = readonly string[] | null;

export class ChangeBarrier {
  readonly #core: RaftCore;
  /** When this node became the leader. Leases granted by an earlier leader may have started as late as this. */
  #leadingSinceMs = 0;
  /** The last configuration seen. Removed members may still hold a lease. */
  #configuration: Configuration;
  #membersSinceMs = 0;
  /**
   * Members removed within the last lease period, with the time of removal. They do not learn of cancellations. A node
   * that started later does not know about them.
   */
  readonly #removed = new Map<MemberId, number>();
  #waits: PendingWait[] = [];
  #stopped = false;

  constructor(core: RaftCore) {
    this.#core = core;
    this.#configuration = core.configuration;
  }

  onTermStarted(): void {
    this.#leadingSinceMs = this.#core.monotonicMs;
  }

  /**
   * Waits until the holders can no longer send claims from before `index`. Resolves to true immediately if no other
   * node has claims, and to false if this node loses leadership.
   */
  waitForSenders(index: LogIndex, holders: Holders): Promise<boolean> {
    const sinceMs = this.#core.monotonicMs;
    if (this.#haveStoppedSending(holders, index, sinceMs)) return Promise.resolve(true);
    if (this.#stopped) return Promise.resolve(false);
    return new Promise((settle) => this.#waits.push({ index, holders, sinceMs, settle }));
  }

  /** Aborts all waits, because no more messages are received and `poll` is no longer called. */
  stop(): void {
    this.#stopped = true;
    this.#abortAll();
  }

  #abortAll(): void {
    for (const { settle } of this.#waits.splice(0)) settle(false);
  }

  /** Called after each turn. */
  poll(): void {
    const { configuration, monotonicMs } = this.#core;
    if (configuration !== this.#configuration) {
      const remaining = new Set(configuration.members.map(memberIdOf));
      for (const member of this.#configuration.members.map(memberIdOf)) this.#removed.set(member, monotonicMs);
      for (const member of remaining) this.#removed.delete(member);
      this.#pruneRemoved();
      this.#configuration = configuration;
      this.#membersSinceMs = monotonicMs;
    }
    if (this.#waits.length === 0) return;
    if (this.#core.leading === null) {
      this.#abortAll();
      return;
    }
    this.#waits = this.#waits.filter(({ index, holders, sinceMs, settle }) => {
      if (!this.#haveStoppedSending(holders, index, sinceMs)) return true;
      settle(true);
      return false;
    });
  }

  #haveStoppedSending(holders: Holders, index: LogIndex, sinceMs: number): boolean {
    const { configuration, self } = this.#core;
    this.#pruneRemoved();
    // If the holders are unknown, a recently removed member may be one of them and may still hold a lease.
    if (holders === null && this.#removed.size > 0) return false;
    const all = holders ?? configuration.members.filter((one) => memberIdOf(one) !== self).map(({ nodeId }) => nodeId);
    return all.every((nodeId) => this.#hasNodeStopped(nodeId, index, sinceMs));
  }

  #pruneRemoved(): void {
    for (const [member, atMs] of this.#removed)
      if (this.#core.monotonicMs - atMs > SEND_LEASE_EXPIRY_WAIT_MS) this.#removed.delete(member);
  }

  /**
   * Checks each instance of the node separately. A replaced instance may still be running, and the applied index of its
   * successor says nothing about it.
   */
  #hasNodeStopped(nodeId: string, index: LogIndex, sinceMs: number): boolean {
    const members = this.#core.configuration.members.filter((one) => one.nodeId === nodeId).map(memberIdOf);
    if ([...this.#removed.keys()].some((member) => member.startsWith(`${nodeId}/`))) return false;
    if (members.length === 0) return this.#hasLeaseExpired(this.#membersSinceMs);
    return members.every((member) => this.#hasMemberStopped(member, index, sinceMs));
  }

  #hasMemberStopped(member: MemberId, index: LogIndex, sinceMs: number): boolean {
    const progress = this.#core.leading?.peers.get(member);
    if (progress !== undefined && progress.appliedIndex >= index) return true;
    return this.#hasLeaseExpired(
      progress === undefined ? this.#membersSinceMs : Math.min(progress.readConfirmedAtMs ?? 0, sinceMs),
    );
  }

  /** Whether a lease that was confirmed no later than this time has expired. */
  #hasLeaseExpired(confirmedAtMs: number): boolean {
    return this.#core.monotonicMs - Math.max(this.#leadingSinceMs, confirmedAtMs) > SEND_LEASE_EXPIRY_WAIT_MS;
  }
}
