import { crc32 } from 'node:zlib';
import type { Clock } from '../../../lib/base/clock.ts';
import { setBounded } from '../../../lib/collections/recent-map.ts';
import type { ClaimHolder } from '../../../tasks/evolve/event.ts';
import type { WorkerDirectory } from '../jobs/worker-directory.ts';
import type { SharedLimits } from '../limiters/shared-limits.ts';
import type { SlotUsage } from '../limiters/slot-usage.ts';
import { BREAKERS_MAX, CLAIMS_PER_SLOT, DETOUR_MS } from '../limits.ts';
import type { TargetQueueKey } from '../queues/queue-key.ts';
import type { EligibleSender, SenderPool } from './sender-pool.ts';

interface SenderAssignerOptions {
  readonly self: ClaimHolder;
  readonly senders: SenderPool;
  readonly limits: Pick<SharedLimits, 'hasRate' | 'isFailing'>;
  readonly usage: Pick<SlotUsage, 'lanes'>;
  readonly workers: Pick<WorkerDirectory, 'at' | 'isPolling'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/**
 * Chooses the node that sends a run (decision 0035).
 *
 * - An HTTP target has one sender. It is the leader, which shares whole targets with the sender nodes if there are any.
 * - The leader sends for every rate limit, because only a single clock can enforce a rate.
 * - If that sender cannot connect, the target or rate limit takes a detour through the next node. An error status or a
 *   missing secret is not a failure to connect.
 * - The leader serves the workers that poll. An in-process worker gets its jobs from its own node.
 */
export class SenderAssigner {
  readonly #options: SenderAssignerOptions;
  /** The substitute senders, by origin or by the name of a rate limit, oldest first. */
  readonly #detours = new Map<string, { readonly nodeId: string; readonly untilMs: number }>();
  #workerCursor = 0;

  constructor(options: SenderAssignerOptions) {
    this.#options = options;
  }

  /** Chooses the holder of the next claim of this queue. Undefined if no node is suitable. */
  assign(key: TargetQueueKey): ClaimHolder | undefined {
    const { self, senders, usage, workers } = this.#options;
    const { app, jobType } = key;
    if (app === null) return this.senderOf(key);
    const { nodeId, incarnation, instance } = self;
    const forPoll = { nodeId, incarnation, ...(instance && { instance }), isPolled: true } as const;
    if (this.#rateLimitOf(key) !== null) {
      if (workers.isPolling(app, jobType)) return forPoll;
      const connected = senders.eligible.filter(({ holder }) => workers.at(holder.nodeId, app, jobType) > 0);
      return senders.firstWithRoom(connected, 2 * CLAIMS_PER_SLOT);
    }
    const held = usage.lanes.get(key.target)?.dueByNode;
    const free = senders.eligible.filter(
      ({ holder }) => (held?.get(holder.nodeId) ?? 0) < workers.at(holder.nodeId, app, jobType),
    );
    this.#workerCursor += 1;
    const sender = senders.firstWithRoom([...free.slice(this.#workerCursor % free.length), ...free]);
    return workers.isPolling(app, jobType) && (sender === undefined || sender.nodeId === nodeId) ? forPoll : sender;
  }

  /** A sender node may lack the alert URLs, so the leader sends. A voter stands in during a detour or a drain. */
  assignAlert(key: TargetQueueKey): ClaimHolder {
    const { self, senders } = this.#options;
    const voters = senders.eligible.filter(({ isSenderNode }) => !isSenderNode).map(({ holder }) => holder);
    const detour = this.#detourOf(key.target);
    return voters.find((holder) => holder === detour) ?? voters[0] ?? self;
  }

  /** Returns the node that sends the next HTTP request of this queue. */
  senderOf(key: TargetQueueKey): ClaimHolder | undefined {
    const { senders } = this.#options;
    const limit = this.#rateLimitOf(key);
    // A rate limit pauses when it moves, so it stays on a node that is too busy for other runs.
    if (limit !== null) return this.#detourOf(limit) ?? senders.firstWithRoom(senders.primary, 2 * CLAIMS_PER_SLOT);
    const ranked = rankSenders(senders.primary, key.target);
    // Slow targets can fill one node while others are idle.
    return this.#detourOf(key.target) ?? senders.firstWithRoom(ranked, 1) ?? senders.firstWithRoom(ranked);
  }

  /** Whether the target can move without an election, which would make its sender return the queued claims. */
  mayChangeSender(key: TargetQueueKey): boolean {
    return this.#options.senders.hasSenderNodes || this.senderOf(key)?.nodeId !== this.#options.self.nodeId;
  }

  /** Starts a detour if this node is the sender, and seems to be cut off from the target. */
  onFailure(key: TargetQueueKey, nodeId: string, isUnreachable: boolean): void {
    const { senders, limits, clock } = this.#options;
    const limit = this.#rateLimitOf(key);
    // One dead target among many must not move a rate limit.
    const isCutOff = limit === null ? isUnreachable : limits.isFailing(limit, nodeId);
    if (!isCutOff || this.senderOf(key)?.nodeId !== nodeId) return;
    const { nodeIds } = senders;
    const next = nodeIds[(nodeIds.indexOf(nodeId) + 1) % nodeIds.length] ?? nodeId;
    const detour = { nodeId: next, untilMs: clock.monotonicMs() + DETOUR_MS };
    setBounded(this.#detours, limit ?? key.target, detour, BREAKERS_MAX);
  }

  /** Makes the leader the substitute sender of a target, because its probe has reached it. */
  onProbeSucceeded(origin: string): void {
    const detour = this.#detours.get(origin);
    if (detour !== undefined) this.#detours.set(origin, { ...detour, nodeId: this.#options.self.nodeId });
  }

  #detourOf(name: string): ClaimHolder | undefined {
    const { senders, clock } = this.#options;
    const detour = this.#detours.get(name);
    if (detour === undefined || detour.untilMs <= clock.monotonicMs()) return undefined;
    return senders.firstWithRoom(senders.eligible.filter(({ holder }) => holder.nodeId === detour.nodeId));
  }

  #rateLimitOf({ limit }: TargetQueueKey): string | null {
    return limit !== null && this.#options.limits.hasRate(limit) ? limit : null;
  }
}

/** Rendezvous hashing. All voters have the same weight, so an election moves no target to or from a sender node. */
function rankSenders(senders: readonly EligibleSender[], target: string): readonly EligibleSender[] {
  if (senders.length === 1) return senders;
  // A CRC is linear, so the weights of two nodes would be correlated without the multiplication.
  const weightOf = ({ holder, isSenderNode }: EligibleSender): number =>
    Math.imul(crc32(target, crc32(isSenderNode ? holder.nodeId : '')), 0x9e3779b1);
  return senders.toSorted((a, b) => weightOf(b) - weightOf(a));
}
