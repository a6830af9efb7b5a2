import type { RaftCore } from '../../raft/core.ts';
import { isRecentlyActive } from '../../raft/progress.ts';
import { memberIdOf } from '../../raft/quorum.ts';
import type { Configuration, LogIndex, Member, MemberId } from '../../raft/types.ts';
import type { StateMeta } from '../../tasks/entities.ts';
import type { ClaimHolder } from '../../tasks/event.ts';
import type { TaskId } from '../../tasks/task.ts';
import {
  BASE_IN_FLIGHT,
  CLAIM_LAG_MS_MAX,
  CLAIMS_PER_SLOT,
  LAG_SAMPLE_MS,
  NODE_LOST_MS,
  PLAN_B_LOOK_MS,
  SEND_LEASE_OVER_MS,
} from '../limits.ts';

interface SendersOptions {
  readonly core: RaftCore;
  readonly meta: () => StateMeta;
  /** How many claims a node has. */
  readonly openOf: (nodeId: string) => number;
  /** Whether this member is about to end. It would not send what it gets. */
  readonly isRetired: (member: Member) => boolean;
  /** Which start of another member was heard last. Undefined if nobody knows. */
  readonly startOf: (peer: MemberId) => number | undefined;
  /** Returns the limit of requests in flight of one incarnation of a member. Absent: BASE_IN_FLIGHT for all. */
  readonly maxInFlightOf?: (member: MemberId, incarnation: number) => number;
}

/** A member that may get claims, and how a claim names its present start. */
interface Fit {
  readonly id: MemberId;
  readonly holder: ClaimHolder;
  /** The member's limit of requests in flight. */
  readonly slots: number;
}

/**
 * Which nodes may get claims: voters and workers that were heard from lately, and whose present start is known (I6).
 * Only a leader knows that.
 */
export class Senders {
  readonly #options: SendersOptions;
  readonly #lag: AppliedLag;
  #turn = 0;
  #counted: { readonly of: Configuration; readonly count: number } | null = null;
  /** Null until it was found out in this turn. */
  #fit: readonly Fit[] | null = null;
  /** Null until it was computed in this turn. */
  #slots: number | null = null;

  constructor(options: SendersOptions) {
    this.#options = options;
    this.#lag = new AppliedLag(options.core);
  }

  /**
   * Called at the beginning of each turn of a leader, also when nothing is due, because only time shows how far behind
   * other nodes are.
   */
  look(): void {
    this.#lag.look();
    this.#fit = null;
    this.#slots = null;
  }

  /**
   * Chooses a node by round robin, preferring nodes with a free slot. Returns null if all nodes have their maximum of
   * claims, or if no node may send. It does not choose the node with the fewest claims, because that could be one that
   * cannot reach the target and fails at once.
   */
  next(mayHave?: (nodeId: string) => boolean): ClaimHolder | null {
    const holder = this.#next(1, false, mayHave) ?? this.#next(CLAIMS_PER_SLOT, false, mayHave);
    if (holder !== null) this.hadTurn(holder);
    return holder;
  }

  /**
   * Chooses the node that sends for a limit with a rate. That is the one that did so `before`, as long as it is fit and
   * its requests are not `failing`, because another one has to wait first (see `limit-rates.ts`). So it may also have
   * more claims than others. Different limits have different nodes. The leader is the last choice, because its claims
   * are lost with it.
   */
  steady(
    limit: string,
    before: string | undefined,
    isFailing: boolean,
    reaches = (_nodeId: string): boolean => true,
  ): ClaimHolder | null {
    this.#fit ??= this.#whoIsFit();
    const { core, openOf } = this.#options;
    const able = this.#fit.filter(
      ({ holder: { nodeId }, slots }) => openOf(nodeId) < 2 * CLAIMS_PER_SLOT * slots && reaches(nodeId),
    );
    const same = able.find(({ holder }) => holder.nodeId === before);
    const others = able.filter((one) => one !== same && one.id !== core.self);
    if (same !== undefined && (!isFailing || able.length === 1)) return same.holder;
    const turn = [...limit].reduce((sum, character) => sum + (character.codePointAt(0) ?? 0), 0);
    return (others[turn % (others.length || 1)] ?? able.find((one) => one !== same))?.holder ?? null;
  }

  /**
   * Chooses a node for a claim ahead of its time. That is another node than this one if possible, because the claims of
   * a leader are lost with it. The node keeps its turn until `hadTurn` is called. Otherwise one node could get all
   * tasks that come one at a time. A node gets one such claim per slot, which leaves half of its claims for due runs.
   */
  nextAhead(): ClaimHolder | null {
    return this.#next(1, true) ?? this.#next(1, false);
  }

  hadTurn({ nodeId }: ClaimHolder): void {
    this.#fit ??= this.#whoIsFit();
    this.#turn = this.#fit.findIndex(({ holder }) => holder.nodeId === nodeId);
  }

  #next(claimsPerSlot: number, isOther: boolean, mayHave = (_nodeId: string): boolean => true): ClaimHolder | null {
    const { core, openOf } = this.#options;
    this.#fit ??= this.#whoIsFit();
    const fit = this.#fit;
    for (let looked = 1; looked <= fit.length; looked += 1) {
      const one = fit[(this.#turn + looked) % fit.length];
      if (one === undefined || openOf(one.holder.nodeId) >= claimsPerSlot * one.slots || !mayHave(one.holder.nodeId))
        continue;
      if (!isOther || one.id !== core.self) return one.holder;
    }
    return null;
  }

  /** The nodes that get claims now. */
  get nodeIds(): readonly string[] {
    this.#fit ??= this.#whoIsFit();
    return this.#fit.map(({ holder }) => holder.nodeId);
  }
  get there(): number {
    this.#fit ??= this.#whoIsFit();
    return this.#fit.length;
  }

  /** The sum of the limits of requests in flight of the nodes that get claims now. */
  get slots(): number {
    this.#fit ??= this.#whoIsFit();
    this.#slots ??= this.#fit.reduce((sum, { slots }) => sum + slots, 0);
    return this.#slots;
  }

  /**
   * The number of voters and workers, also of those that are away or drained. They share what one target gets at a
   * time. This is asked several times for each request.
   */
  get count(): number {
    const { configuration } = this.#options.core;
    if (this.#counted?.of !== configuration) {
      const count = configuration.members.filter(({ kind }) => kind !== 'learner').length;
      this.#counted = { of: configuration, count: Math.max(1, count) };
    }
    return this.#counted.count;
  }

  /** This is done once in a turn and not for each claim. */
  #whoIsFit(): readonly Fit[] {
    const { core, meta, isRetired, maxInFlightOf } = this.#options;
    const { schedulingPaused, drained = [] } = meta();
    // An operator has paused all scheduling. What is due waits; the misfire policy decides about it afterwards.
    if (schedulingPaused === true) return [];
    return core.configuration.members.flatMap((member): readonly Fit[] => {
      const { nodeId, instance, kind } = member;
      if (kind === 'learner' || drained.includes(nodeId) || isRetired(member)) return [];
      const incarnation = this.#incarnationOf(member);
      if (incarnation === null || !this.#isThere(member) || !this.#isCurrent(member)) return [];
      const id = memberIdOf(member);
      return [
        { id, holder: { nodeId, incarnation, instance }, slots: maxInFlightOf?.(id, incarnation) ?? BASE_IN_FLIGHT },
      ];
    });
  }

  /**
   * Whether this start of a node will never report on its claims. After this node itself has stood still, it listens
   * for a while before it counts others as silent.
   */
  isLost(holder: ClaimHolder): boolean {
    const { monotonicMs, responsiveSinceMs } = this.#options.core;
    const member = this.#memberOf(holder);
    return member === null || (this.#isSilent(member) && monotonicMs - responsiveSinceMs >= PLAN_B_LOOK_MS);
  }

  /** Whether this is not the present start of any member. It does not matter who was heard from. */
  isOver(holder: ClaimHolder): boolean {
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
   * A claim stays with its node until that counts as lost. So a node gets none before it has answered this leader.
   * After a restart it answers before its new start is known, and it would never send the claims of the old one.
   */
  #isThere(member: Member): boolean {
    const { core, startOf } = this.#options;
    if (memberIdOf(member) === core.self) return true;
    const heard = startOf(memberIdOf(member));
    if (heard !== undefined && heard !== this.#incarnationOf(member)) return false;
    return core.leading?.peers.get(memberIdOf(member))?.hasResponded === true && !this.#isSilent(member);
  }

  #isSilent(member: Member): boolean {
    const { core } = this.#options;
    if (memberIdOf(member) === core.self) return false;
    const progress = core.leading?.peers.get(memberIdOf(member));
    return progress === undefined || !isRecentlyActive(progress, core.monotonicMs, NODE_LOST_MS);
  }

  /** A node learns of its claims when it applies them, so it must not be far behind. */
  #isCurrent(member: Member): boolean {
    const { core } = this.#options;
    const id = memberIdOf(member);
    if (id === core.self) return true;
    const progress = core.leading?.peers.get(id);
    return (
      progress !== undefined &&
      progress.state !== 'snapshot' &&
      this.#lag.ofMs(progress.appliedIndex) <= CLAIM_LAG_MS_MAX
    );
  }
}

/**
 * How far behind other nodes are, in time, because one entry may contain one decision or a thousand. An index that a
 * node reports is as old as the moment when this leader went past it.
 */
class AppliedLag {
  readonly #core: RaftCore;
  /** The entries that this node had applied, with their times, oldest first. */
  readonly #samples: { readonly index: LogIndex; readonly atMs: number }[] = [];

  constructor(core: RaftCore) {
    this.#core = core;
  }

  /** Called again and again while this node leads. */
  look(): void {
    const { appliedIndex: index, monotonicMs: atMs } = this.#core;
    const last = this.#samples.at(-1);
    if (last !== undefined && (last.index === index || atMs - last.atMs < LAG_SAMPLE_MS)) return;
    this.#samples.push({ index, atMs });
    // The oldest one must be old enough to tell that a node is far behind.
    while (this.#samples[1] !== undefined && atMs - this.#samples[1].atMs > CLAIM_LAG_MS_MAX) this.#samples.shift();
  }

  /** The result is never more than CLAIM_LAG_MS_MAX and one sample. */
  ofMs(appliedIndex: LogIndex): number {
    const beyond = this.#samples.find(({ index }) => index > appliedIndex);
    return beyond === undefined ? 0 : this.#core.monotonicMs - beyond.atMs;
  }
}

/**
 * Which nodes had claims of a task and may not know yet that these have ended: those whose task was changed by the last
 * entry, and those that count as lost.
 */
export class FormerHolders {
  /** Tasks that the last entry has changed. */
  readonly #ofEntry = new Map<TaskId, readonly string[]>();
  /** Oldest first. There are no more than were claimed during one lease. */
  readonly #lost = new Map<TaskId, { readonly nodeIds: ReadonlySet<string>; readonly atMs: number }>();

  of(taskId: TaskId, nowMs: number): ReadonlySet<string> {
    this.#forgetBefore(nowMs - SEND_LEASE_OVER_MS);
    return new Set([...(this.#ofEntry.get(taskId) ?? []), ...(this.#lost.get(taskId)?.nodeIds ?? [])]);
  }

  changed(taskId: TaskId, nodeIds: readonly string[]): void {
    this.#ofEntry.set(taskId, nodeIds);
  }

  nextEntry(): void {
    this.#ofEntry.clear();
  }

  lost(taskId: TaskId, nodeIds: readonly string[], atMs: number): void {
    this.#forgetBefore(atMs - SEND_LEASE_OVER_MS);
    const before = this.#lost.get(taskId)?.nodeIds ?? [];
    this.#lost.delete(taskId);
    this.#lost.set(taskId, { nodeIds: new Set([...before, ...nodeIds]), atMs });
  }

  #forgetBefore(atMs: number): void {
    for (const [taskId, lost] of this.#lost) {
      if (lost.atMs >= atMs) return;
      this.#lost.delete(taskId);
    }
  }

  clear(): void {
    this.#ofEntry.clear();
    this.#lost.clear();
  }
}
