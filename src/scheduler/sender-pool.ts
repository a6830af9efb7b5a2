import { FALLBACK_MAX_IN_FLIGHT } from '../delivery/limits.ts';
import type { RaftCore } from '../raft/core.ts';
import { isRecentlyActive } from '../raft/progress.ts';
import { memberIdOf } from '../raft/quorum.ts';
import type { Configuration, LogIndex, Member, MemberId } from '../raft/types.ts';
import type { StateMeta } from '../tasks/entities.ts';
import type { ClaimHolder } from '../tasks/event.ts';
import type { TaskId } from '../tasks/task.ts';
import {
  CLAIMS_PER_SLOT,
  FAILOVER_GRACE_MS,
  LAG_SAMPLE_INTERVAL_MS,
  NODE_LOST_TIMEOUT_MS,
  SEND_LEASE_EXPIRY_WAIT_MS,
  SENDER_REPLICATION_LAG_MAX_MS,
} from './limits.ts';

interface SenderPoolOptions {
  readonly core: RaftCore;
  readonly meta: () => StateMeta;
  /** Returns the number of open claims of a node. */
  readonly openClaimsOf: (nodeId: string) => number;
  /** Whether the member is shutting down, and so would not send new claims. */
  readonly isDraining: (member: Member) => boolean;
  /** Returns the last incarnation that a peer has reported, or undefined if unknown. */
  readonly reportedIncarnationOf: (peer: MemberId) => number | undefined;
  /** Returns the in-flight request limit of one incarnation of a member. Defaults to `FALLBACK_MAX_IN_FLIGHT`. */
  readonly maxInFlightOf?: (member: MemberId, incarnation: number) => number;
}

/** A member that may get claims, with the identity of its current incarnation. */
interface EligibleSender {
  readonly id: MemberId;
  readonly holder: ClaimHolder;
  /** The member's in-flight request limit. */
  readonly slots: number;
}

/**
 * Load balancing of claims across nodes. Eligible senders are the voters and worker nodes that have responded recently
 * and whose current incarnation is recorded (invariant I6). Only the leader has this information.
 */
export class SenderPool {
  readonly #options: SenderPoolOptions;
  readonly #lag: AppliedLag;
  #cursor = 0;
  #cachedCount: { readonly of: Configuration; readonly count: number } | null = null;
  /** The eligible senders, cached for one turn. */
  #eligible: readonly EligibleSender[] | null = null;
  /** The total slots of the eligible senders, cached for one turn. */
  #slots: number | null = null;

  constructor(options: SenderPoolOptions) {
    this.#options = options;
    this.#lag = new AppliedLag(options.core);
  }

  /**
   * Resets the per-turn caches and samples the replication lag. The leader calls this at the start of every turn, even
   * when nothing is due, because lag is measured over time.
   */
  refresh(): void {
    this.#lag.sample();
    this.#eligible = null;
    this.#slots = null;
  }

  /**
   * Chooses a node by round robin, preferring nodes with a free slot. Returns null if no node is eligible or all are at
   * their claim limit. Least-loaded selection would favor a node that cannot reach the target and fails immediately.
   */
  next(isAllowed?: (nodeId: string) => boolean): ClaimHolder | null {
    const holder = this.#next(1, false, isAllowed) ?? this.#next(CLAIMS_PER_SLOT, false, isAllowed);
    if (holder !== null) this.advancePast(holder);
    return holder;
  }

  /**
   * Chooses the node that sends for a rate limit. The previous owner keeps the limit while it is eligible and not
   * failing, because a new owner has to wait first (see `rate-limiter.ts`). It may therefore hold more claims than other
   * nodes. Limits are spread over the nodes by name. The leader is the last choice, because its claims are lost with
   * it.
   */
  chooseForRateLimit(
    limit: string,
    previousOwner: string | undefined,
    isFailing: boolean,
    canReach = (_nodeId: string): boolean => true,
  ): ClaimHolder | null {
    this.#eligible ??= this.#findEligible();
    const { core, openClaimsOf } = this.#options;
    const candidates = this.#eligible.filter(
      ({ holder: { nodeId }, slots }) => openClaimsOf(nodeId) < 2 * CLAIMS_PER_SLOT * slots && canReach(nodeId),
    );
    const current = candidates.find(({ holder }) => holder.nodeId === previousOwner);
    const others = candidates.filter((one) => one !== current && one.id !== core.self);
    if (current !== undefined && (!isFailing || candidates.length === 1)) return current.holder;
    const hash = [...limit].reduce((sum, character) => sum + (character.codePointAt(0) ?? 0), 0);
    return (others[hash % (others.length || 1)] ?? candidates.find((one) => one !== current))?.holder ?? null;
  }

  /**
   * Chooses a node for a preclaim, preferably a follower, because the leader's claims are lost with it. The round robin
   * only advances with `advancePast`; otherwise one node could get all tasks that arrive one at a time. A node gets one
   * preclaim per slot, which leaves half of its claims for due runs.
   */
  nextForPreclaim(): ClaimHolder | null {
    return this.#next(1, true) ?? this.#next(1, false);
  }

  advancePast({ nodeId }: ClaimHolder): void {
    this.#eligible ??= this.#findEligible();
    this.#cursor = this.#eligible.findIndex(({ holder }) => holder.nodeId === nodeId);
  }

  #next(
    claimsPerSlot: number,
    excludeSelf: boolean,
    isAllowed = (_nodeId: string): boolean => true,
  ): ClaimHolder | null {
    const { core, openClaimsOf } = this.#options;
    this.#eligible ??= this.#findEligible();
    const eligible = this.#eligible;
    for (let offset = 1; offset <= eligible.length; offset += 1) {
      const one = eligible[(this.#cursor + offset) % eligible.length];
      if (
        one === undefined ||
        openClaimsOf(one.holder.nodeId) >= claimsPerSlot * one.slots ||
        !isAllowed(one.holder.nodeId)
      )
        continue;
      if (!excludeSelf || one.id !== core.self) return one.holder;
    }
    return null;
  }

  /** The ids of the nodes that are eligible for claims. */
  get nodeIds(): readonly string[] {
    this.#eligible ??= this.#findEligible();
    return this.#eligible.map(({ holder }) => holder.nodeId);
  }
  get eligibleCount(): number {
    this.#eligible ??= this.#findEligible();
    return this.#eligible.length;
  }

  /** The sum of the in-flight request limits of the eligible nodes. */
  get slots(): number {
    this.#eligible ??= this.#findEligible();
    this.#slots ??= this.#eligible.reduce((sum, { slots }) => sum + slots, 0);
    return this.#slots;
  }

  /**
   * The number of voters and worker nodes, including unreachable and drained ones. They share the concurrency of each
   * target. The value is cached, because it is read several times per request.
   */
  get memberCount(): number {
    const { configuration } = this.#options.core;
    if (this.#cachedCount?.of !== configuration) {
      const count = configuration.members.filter(({ kind }) => kind !== 'learner').length;
      this.#cachedCount = { of: configuration, count: Math.max(1, count) };
    }
    return this.#cachedCount.count;
  }

  /** Computes the eligible senders. This runs once per turn, not once per claim. */
  #findEligible(): readonly EligibleSender[] {
    const { core, meta, isDraining, maxInFlightOf } = this.#options;
    const { schedulingPaused, drained = [] } = meta();
    // An operator has paused all scheduling. Due runs wait, and the misfire policy applies to them afterwards.
    if (schedulingPaused === true) return [];
    return core.configuration.members.flatMap((member): readonly EligibleSender[] => {
      const { nodeId, instance, kind } = member;
      if (kind === 'learner' || drained.includes(nodeId) || isDraining(member)) return [];
      const incarnation = this.#incarnationOf(member);
      if (incarnation === null || !this.#isReachable(member) || !this.#isCaughtUp(member)) return [];
      const id = memberIdOf(member);
      return [
        {
          id,
          holder: { nodeId, incarnation, instance },
          slots: maxInFlightOf?.(id, incarnation) ?? FALLBACK_MAX_IN_FLIGHT,
        },
      ];
    });
  }

  /**
   * Whether this incarnation will never report the results of its claims. After a stall of its own, the leader waits a
   * while before it declares peers unresponsive.
   */
  isLost(holder: ClaimHolder): boolean {
    const { monotonicMs, responsiveSinceMs } = this.#options.core;
    const member = this.#memberOf(holder);
    return member === null || (this.#isUnresponsive(member) && monotonicMs - responsiveSinceMs >= FAILOVER_GRACE_MS);
  }

  /** Whether the holder is not the current incarnation of any member. Reachability does not matter here. */
  isDeadIncarnation(holder: ClaimHolder): boolean {
    return this.#memberOf(holder) === null;
  }

  #memberOf({ nodeId, incarnation, instance }: ClaimHolder): Member | null {
    const known = this.#options.meta().nodes[nodeId];
    if (known?.incarnation !== incarnation || (instance ?? known.instance) !== known.instance) return null;
    const member = this.#options.core.configuration.members.find((one) => one.nodeId === nodeId);
    return member !== undefined && this.#incarnationOf(member) === incarnation ? member : null;
  }

  #incarnationOf(member: Member): number | null {
    const known = this.#options.meta().nodes[member.nodeId];
    return known?.instance === member.instance ? known.incarnation : null;
  }

  /**
   * Whether the member has responded to this leader with its recorded incarnation. This is required because a claim
   * stays with its node until the node is declared lost. A restarted node responds before its new incarnation is
   * recorded, and would never send the claims of the old one.
   */
  #isReachable(member: Member): boolean {
    const { core, reportedIncarnationOf } = this.#options;
    if (memberIdOf(member) === core.self) return true;
    const reported = reportedIncarnationOf(memberIdOf(member));
    if (reported !== undefined && reported !== this.#incarnationOf(member)) return false;
    return core.leading?.peers.get(memberIdOf(member))?.hasResponded === true && !this.#isUnresponsive(member);
  }

  #isUnresponsive(member: Member): boolean {
    const { core } = this.#options;
    if (memberIdOf(member) === core.self) return false;
    const progress = core.leading?.peers.get(memberIdOf(member));
    return progress === undefined || !isRecentlyActive(progress, core.monotonicMs, NODE_LOST_TIMEOUT_MS);
  }

  /** Whether the member's replication lag is small enough. A node only learns of its claims when it applies them. */
  #isCaughtUp(member: Member): boolean {
    const { core } = this.#options;
    const id = memberIdOf(member);
    if (id === core.self) return true;
    const progress = core.leading?.peers.get(id);
    return (
      progress !== undefined &&
      progress.state !== 'snapshot' &&
      this.#lag.lagMsOf(progress.appliedIndex) <= SENDER_REPLICATION_LAG_MAX_MS
    );
  }
}

/**
 * Measures the apply lag of followers in time rather than entries, because one entry may contain one decision or a
 * thousand. The lag of an index is the time since the leader applied a later one.
 */
class AppliedLag {
  readonly #core: RaftCore;
  /** Samples of this node's applied index, oldest first. */
  readonly #samples: { readonly index: LogIndex; readonly atMs: number }[] = [];

  constructor(core: RaftCore) {
    this.#core = core;
  }

  /** Records the applied index. The leader calls this in every turn. */
  sample(): void {
    const { appliedIndex: index, monotonicMs: atMs } = this.#core;
    const last = this.#samples.at(-1);
    if (last !== undefined && (last.index === index || atMs - last.atMs < LAG_SAMPLE_INTERVAL_MS)) return;
    this.#samples.push({ index, atMs });
    // Keep one sample that is old enough to show that a node exceeds the maximum lag.
    while (this.#samples[1] !== undefined && atMs - this.#samples[1].atMs > SENDER_REPLICATION_LAG_MAX_MS)
      this.#samples.shift();
  }

  /** Returns the lag of an applied index. The result never exceeds `SENDER_REPLICATION_LAG_MAX_MS` plus one sample. */
  lagMsOf(appliedIndex: LogIndex): number {
    const beyond = this.#samples.find(({ index }) => index > appliedIndex);
    return beyond === undefined ? 0 : this.#core.monotonicMs - beyond.atMs;
  }
}

/**
 * Tracks the nodes that had claims of a task and may not know yet that those claims have ended: holders of a task that
 * the last entry changed, and nodes that were declared lost.
 */
export class FormerClaimHolderTracker {
  /** The holders of the tasks that the last entry changed. */
  readonly #changedInEntry = new Map<TaskId, readonly string[]>();
  /** The lost holders per task, oldest first. The size is bounded by the claims of one lease period. */
  readonly #lost = new Map<TaskId, { readonly nodeIds: ReadonlySet<string>; readonly atMs: number }>();

  holdersOf(taskId: TaskId, nowMs: number): ReadonlySet<string> {
    this.#pruneBefore(nowMs - SEND_LEASE_EXPIRY_WAIT_MS);
    return new Set([...(this.#changedInEntry.get(taskId) ?? []), ...(this.#lost.get(taskId)?.nodeIds ?? [])]);
  }

  recordChanged(taskId: TaskId, nodeIds: readonly string[]): void {
    this.#changedInEntry.set(taskId, nodeIds);
  }

  startEntry(): void {
    this.#changedInEntry.clear();
  }

  recordLost(taskId: TaskId, nodeIds: readonly string[], atMs: number): void {
    this.#pruneBefore(atMs - SEND_LEASE_EXPIRY_WAIT_MS);
    const before = this.#lost.get(taskId)?.nodeIds ?? [];
    this.#lost.delete(taskId);
    this.#lost.set(taskId, { nodeIds: new Set([...before, ...nodeIds]), atMs });
  }

  #pruneBefore(atMs: number): void {
    for (const [taskId, lost] of this.#lost) {
      if (lost.atMs >= atMs) return;
      this.#lost.delete(taskId);
    }
  }

  clear(): void {
    this.#changedInEntry.clear();
    this.#lost.clear();
  }
}
