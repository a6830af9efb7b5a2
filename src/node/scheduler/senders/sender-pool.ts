import type { RaftCore } from '../../../raft/core.ts';
import { memberIdOf } from '../../../raft/quorum.ts';
import { type LogIndex, type Member, type MemberId, SENDER_NODE } from '../../../raft/types.ts';
import type { StateMeta } from '../../../tasks/entities.ts';
import type { ClaimHolder } from '../../../tasks/evolve/event.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { FALLBACK_MAX_IN_FLIGHT } from '../../delivery/limits.ts';
import {
  CLAIM_LEASE_MS,
  CLAIMS_PER_SLOT,
  FAILOVER_GRACE_MS,
  LAG_SAMPLE_INTERVAL_MS,
  NODE_LOST_TIMEOUT_MS,
  SEND_LEASE_EXPIRY_WAIT_MS,
  SENDER_REPLICATION_LAG_MAX_MS,
} from '../limits.ts';

interface SenderPoolOptions {
  readonly core: RaftCore;
  readonly meta: () => StateMeta;
  /** Returns the number of open claims of a node. */
  readonly openClaimsOf: (nodeId: string) => number;
  /** Whether the member is shutting down, and so would not send new claims. */
  readonly isDraining: (member: Member) => boolean;
  /** Returns the last incarnation that a peer has reported, or undefined if unknown. */
  readonly reportedIncarnationOf: (peer: MemberId) => number | undefined;
  /** Starts a probe for the process of a peer, and returns whether a recent one has found none. */
  readonly checkAbsent: (peer: MemberId) => boolean;
  /** Returns the in-flight request limit of one incarnation of a member. Defaults to `FALLBACK_MAX_IN_FLIGHT`. */
  readonly maxInFlightOf?: (member: MemberId, incarnation: number) => number;
}

/** A member that may get claims, with the identity of its current incarnation. */
export interface EligibleSender {
  readonly id: MemberId;
  readonly holder: ClaimHolder;
  /** The member's in-flight request limit. */
  readonly slots: number;
  readonly isSenderNode: boolean;
}

/**
 * What the leader knows about the holder of a claim:
 * - `suspected`: it is silent, but may only have stalled and may still get the responses to its requests.
 * - `absent`: it is silent and not connected to NATS. Absence alone could be a short reconnection.
 * - `lost`: it has restarted or left the cluster, or its claim lease has expired.
 */
export type HolderStatus = 'alive' | 'suspected' | 'absent' | 'lost';

/**
 * The nodes that may get claims: the voters and sender nodes that have responded recently and whose current incarnation
 * is recorded (invariant I6). Only the leader has this information.
 */
export class SenderPool {
  readonly #options: SenderPoolOptions;
  readonly #lag: AppliedLag;
  /** These are cached for one turn. */
  #nodeIds: readonly string[] | null = null;
  #eligible: readonly EligibleSender[] | null = null;
  #primary: readonly EligibleSender[] | null = null;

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
    this.#primary = null;
    this.#nodeIds = null;
  }

  /** The eligible nodes, the leader first. */
  get eligible(): readonly EligibleSender[] {
    const isLeader = ({ id }: EligibleSender): number => Number(id === this.#options.core.self);
    this.#eligible ??= this.#findEligible().toSorted((a, b) => isLeader(b) - isLeader(a));
    return this.#eligible;
  }

  /** The nodes that share the HTTP targets: the sender nodes, and the leader or a stand-in while it is drained. */
  get primary(): readonly EligibleSender[] {
    this.#primary ??= this.eligible.filter(({ isSenderNode }, index) => isSenderNode || index === 0);
    return this.#primary;
  }

  /** Returns the first of these nodes that can take another claim. */
  firstWithRoom(senders = this.primary, claimsPerSlot = CLAIMS_PER_SLOT): ClaimHolder | undefined {
    const { openClaimsOf } = this.#options;
    return senders.find(({ holder, slots }) => openClaimsOf(holder.nodeId) < claimsPerSlot * slots)?.holder;
  }

  /** The ids of the nodes that are eligible for claims. */
  get nodeIds(): readonly string[] {
    this.#nodeIds ??= this.eligible.map(({ holder }) => holder.nodeId);
    return this.#nodeIds;
  }
  get hasSenderNodes(): boolean {
    return this.#options.core.configuration.members.some(({ kind }) => kind === SENDER_NODE);
  }

  /** The sum of the in-flight request limits of the primary senders. */
  get slots(): number {
    return this.primary.reduce((sum, { slots }) => sum + slots, 0);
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
          isSenderNode: kind === SENDER_NODE,
        },
      ];
    });
  }

  /**
   * Classifies a holder (invariant D5). A claim lease starts no earlier than the term, because another leader may have
   * heard from the node until then. After a stall of its own, the leader first reads its pending messages.
   */
  statusOf(holder: ClaimHolder, termAgeMs: number): HolderStatus {
    const { core, checkAbsent } = this.#options;
    const member = this.#memberOf(holder);
    if (member === null) return 'lost';
    const silentMs = this.#silentMsOf(member);
    if (silentMs < NODE_LOST_TIMEOUT_MS || core.monotonicMs - core.responsiveSinceMs < FAILOVER_GRACE_MS)
      return 'alive';
    if (Math.min(silentMs, termAgeMs) >= CLAIM_LEASE_MS) return 'lost';
    return checkAbsent(memberIdOf(member)) ? 'absent' : 'suspected';
  }

  isSilent(holder: ClaimHolder): boolean {
    const member = this.#memberOf(holder);
    return member === null || this.#silentMsOf(member) >= NODE_LOST_TIMEOUT_MS;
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
    const hasResponded = core.leading?.peers.get(memberIdOf(member))?.hasResponded === true;
    return hasResponded && this.#silentMsOf(member) < NODE_LOST_TIMEOUT_MS;
  }

  #silentMsOf(member: Member): number {
    const { self, leading, monotonicMs } = this.#options.core;
    const id = memberIdOf(member);
    return id === self ? 0 : monotonicMs - (leading?.peers.get(id)?.lastContactAtMs ?? Number.NEGATIVE_INFINITY);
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
