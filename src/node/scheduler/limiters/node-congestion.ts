import { addToCount } from '../../../lib/collections/count-map.ts';
import { setNewest } from '../../../lib/collections/recent-map.ts';
import { RESERVED_SLOTS_PER_TARGET } from '../limits.ts';
import type { TargetQueueKey } from '../queues/queue-key.ts';
import type { Slot, SlotUsage } from './slot-usage.ts';

/** The nodes are congested while long requests hold this share of their slots. */
const CONGESTED_SHARE = 1 / 2;
const RESPONDING_TARGETS_MAX = 2_000;

/**
 * Long requests are never cut off, so hanging hosts can hold all slots that backlogs may use, for minutes. Other targets
 * then get slots from a reserve: a few at first, and an equal share once they have responded (decision 0041).
 */
export class NodeCongestion {
  /** The requests of each target that have outlasted the default timeout. Null unless the nodes are congested. */
  #longRequests: ReadonlyMap<string, number> | null = null;
  readonly #responding = new Map<string, true>();

  /** Returns whether the nodes are congested, in which case the priorities of queues may have changed. */
  update(claims: readonly { readonly slot: Slot | null }[], { monotonicMs, capacity }: SlotUsage): boolean {
    const counts = new Map<string, number>();
    let total = 0;
    for (const { slot } of claims) {
      if (slot === null || slot.overtimeAtMs > monotonicMs) continue;
      addToCount(counts, slot.key.target, 1);
      total += 1;
    }
    this.#longRequests = total >= CONGESTED_SHARE * capacity.slots ? counts : null;
    if (this.#longRequests === null) this.#responding.clear();
    return this.#longRequests !== null;
  }

  recordResponse(target: string): void {
    if (this.#longRequests !== null) setNewest(this.#responding, target, true, RESPONDING_TARGETS_MAX);
  }

  mayBypass({ target, app }: TargetQueueKey, share: 'few' | 'below_share'): boolean {
    if (this.#longRequests === null || (this.#longRequests.get(target) ?? 0) >= RESERVED_SLOTS_PER_TARGET) return false;
    return share === 'few' || app !== null || this.#responding.has(target);
  }
}
