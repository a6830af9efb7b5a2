import { addToCount } from '../../../lib/collections/count-map.ts';

/**
 * Overtime keeps hanging requests from holding a target's slots for minutes (decision 0041). After the default timeout, a
 * request with a longer automatic timeout gives its slot of the target back and stays open. It keeps its slot of the
 * node. If the budget has no room for it, it times out.
 */

/** With the default concurrency of 64, a target has at most 320 open requests (D6). */
export const TARGET_OVERTIME_MAX = 256;
/** The share of a node's slots that all requests in overtime may hold. */
const NODE_OVERTIME_SHARE = 1 / 2;
/** This part of that share is for targets with few such requests, so that a few hanging hosts cannot use it all. */
const RESERVED_SHARE = 1 / 8;
/** What counts as few: 32 requests with the default of 4,096 slots, and never less than 4. */
const FEW_REQUESTS_SHARE = 1 / 128;
const FEW_REQUESTS_MIN = 4;
/** The leader keeps the node's slots above this share for runs that are on time (`slot-usage.ts`). */
const BUSY_NODE_SHARE = 3 / 4;

/** Counts the requests that one sender has in overtime. */
export class OvertimeBudget {
  readonly #nodeSlots: number;
  readonly #byOrigin = new Map<string, number>();
  #total = 0;

  constructor(nodeSlots: number) {
    this.#nodeSlots = nodeSlots;
  }

  /** Counts a request if there is room for it. `openElsewhere` is the number of the target's requests on other nodes. */
  tryAcquire(origin: string, openElsewhere: number): boolean {
    const own = this.#byOrigin.get(origin) ?? 0;
    const hasFew = own < Math.max(FEW_REQUESTS_MIN, FEW_REQUESTS_SHARE * this.#nodeSlots);
    const nodeMax = NODE_OVERTIME_SHARE * this.#nodeSlots * (hasFew ? 1 : 1 - RESERVED_SHARE);
    if (own + openElsewhere >= TARGET_OVERTIME_MAX || this.#total + 1 > nodeMax) return false;
    addToCount(this.#byOrigin, origin, 1);
    this.#total += 1;
    return true;
  }

  release(origin: string): void {
    addToCount(this.#byOrigin, origin, -1);
    this.#total -= 1;
  }

  /**
   * Returns how many of its slots a target may fill from the local queue. The leader has admitted those claims on the
   * premise that each replaces a request that has ended. On a busy node, they would take the slots of healthy targets.
   */
  usableSlotsOf(origin: string, slots: number, nodeInFlight: number): number {
    if (nodeInFlight < BUSY_NODE_SHARE * this.#nodeSlots) return slots;
    return Math.max(Math.min(slots, FEW_REQUESTS_MIN), slots - (this.#byOrigin.get(origin) ?? 0));
  }
}
