import type { RaftCore } from '../../raft/core.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { Configuration, LogIndex, MemberId } from '../../raft/types.ts';
import { SEND_LEASE_OVER_MS } from '../limits.ts';

/**
 * A pause, an update or a cancel is acknowledged when no other node can send the old callback any more. Either the node
 * has applied the change, or its lease must have ended (I6). Only the leader does this.
 */
interface Wait {
  readonly index: LogIndex;
  readonly holders: Holders;
  /**
   * Reads that are confirmed later already include the change, so a lease that they renew does not matter. Otherwise a
   * node that is far behind and is read from all the time would have to catch up first.
   */
  readonly sinceMs: number;
  readonly settle: (silent: boolean) => void;
}

/** Null means that any member may have claims, because a new leader has not counted them yet. */
type Holders = readonly string[] | null;

export class Acknowledging {
  readonly #core: RaftCore;
  /** Leases from the time of an earlier leader may have begun as late as this. */
  #leadingSinceMs = 0;
  /** Members that were removed may still have a lease. */
  #configuration: Configuration;
  #membersSinceMs = 0;
  /**
   * Members that were removed during the last lease, and when. They do not hear of a cancel. A node that started later
   * does not know about them.
   */
  readonly #left = new Map<MemberId, number>();
  #waits: Wait[] = [];
  #stopped = false;

  constructor(core: RaftCore) {
    this.#core = core;
    this.#configuration = core.configuration;
  }

  termBegun(): void {
    this.#leadingSinceMs = this.#core.monotonicMs;
  }

  /**
   * Resolves to true at once if no other node has claims. Resolves to false if this node stops leading and cannot tell
   * any more.
   */
  untilSilent(index: LogIndex, holders: Holders): Promise<boolean> {
    const sinceMs = this.#core.monotonicMs;
    if (this.#areSilent(holders, index, sinceMs)) return Promise.resolve(true);
    if (this.#stopped) return Promise.resolve(false);
    return new Promise((settle) => this.#waits.push({ index, holders, sinceMs, settle }));
  }

  /** From now on nothing is heard, and nobody looks. */
  stop(): void {
    this.#stopped = true;
    this.#giveUp();
  }

  #giveUp(): void {
    for (const { settle } of this.#waits.splice(0)) settle(false);
  }

  /** Called after each turn. */
  look(): void {
    const { configuration, monotonicMs } = this.#core;
    if (configuration !== this.#configuration) {
      const stays = new Set(configuration.members.map(memberIdOf));
      for (const member of this.#configuration.members.map(memberIdOf)) this.#left.set(member, monotonicMs);
      for (const member of stays) this.#left.delete(member);
      this.#forgetWhoLeft();
      this.#configuration = configuration;
      this.#membersSinceMs = monotonicMs;
    }
    if (this.#waits.length === 0) return;
    if (this.#core.leading === null) {
      this.#giveUp();
      return;
    }
    this.#waits = this.#waits.filter(({ index, holders, sinceMs, settle }) => {
      if (!this.#areSilent(holders, index, sinceMs)) return true;
      settle(true);
      return false;
    });
  }

  #areSilent(holders: Holders, index: LogIndex, sinceMs: number): boolean {
    const { configuration, self } = this.#core;
    this.#forgetWhoLeft();
    // If the holders are not known, a member that was removed lately may be one of them, and may still have a lease.
    if (holders === null && this.#left.size > 0) return false;
    const all = holders ?? configuration.members.filter((one) => memberIdOf(one) !== self).map(({ nodeId }) => nodeId);
    return all.every((nodeId) => this.#isSilent(nodeId, index, sinceMs));
  }

  #forgetWhoLeft(): void {
    for (const [member, atMs] of this.#left)
      if (this.#core.monotonicMs - atMs > SEND_LEASE_OVER_MS) this.#left.delete(member);
  }

  /**
   * Judges each instance by itself. If one has replaced another, that other one may still live, and what the new one
   * has applied says nothing about it.
   */
  #isSilent(nodeId: string, index: LogIndex, sinceMs: number): boolean {
    const members = this.#core.configuration.members.filter((one) => one.nodeId === nodeId).map(memberIdOf);
    if ([...this.#left.keys()].some((member) => member.startsWith(`${nodeId}/`))) return false;
    if (members.length === 0) return this.#isLeaseOver(this.#membersSinceMs);
    return members.every((member) => this.#isMemberSilent(member, index, sinceMs));
  }

  #isMemberSilent(member: MemberId, index: LogIndex, sinceMs: number): boolean {
    const progress = this.#core.leading?.peers.get(member);
    if (progress !== undefined && progress.appliedIndex >= index) return true;
    return this.#isLeaseOver(
      progress === undefined ? this.#membersSinceMs : Math.min(progress.readConfirmedAtMs ?? 0, sinceMs),
    );
  }

  /** Whether a lease that was confirmed at this time at the latest has ended. */
  #isLeaseOver(saidMs: number): boolean {
    return this.#core.monotonicMs - Math.max(this.#leadingSinceMs, saidMs) > SEND_LEASE_OVER_MS;
  }
}
