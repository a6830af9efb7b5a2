import { allMemberIds } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';
import { FALLBACK_MAX_IN_FLIGHT } from '../delivery/limits.ts';
import type { NodeContext } from '../replication/node-context.ts';
import type { InFlightLimit } from '../rpc/messages.ts';

interface InFlightLimitsOptions extends Pick<NodeContext, 'identity' | 'core'> {
  readonly maxInFlight?: number | undefined;
}

/**
 * Tracks each member's limit of requests in flight, from which the leader derives how many claims the member may get.
 * Followers advertise their limit in the `here` message (see `PeerStatusTracker`). Limits are not stored in the log.
 */
export class InFlightLimitTracker {
  readonly #options: InFlightLimitsOptions;
  readonly #advertised = new Map<MemberId, InFlightLimit>();
  /** The limit that this node advertises. Undefined if it is the one that the leader assumes anyway. */
  readonly own: InFlightLimit | undefined;

  constructor(options: InFlightLimitsOptions) {
    this.#options = options;
    const { identity, maxInFlight: max = FALLBACK_MAX_IN_FLIGHT } = options;
    this.own = max === FALLBACK_MAX_IN_FLIGHT ? undefined : { max, incarnation: identity.incarnation };
  }

  record(from: MemberId, limit: InFlightLimit): void {
    this.#advertised.set(from, limit);
    const members = allMemberIds(this.#options.core.configuration);
    for (const known of this.#advertised.keys()) if (!members.includes(known)) this.#advertised.delete(known);
  }

  /**
   * A limit applies to one incarnation only: the member may have restarted with a lower limit, and too many
   * claims would then break its invariant I10.
   */
  get(member: MemberId, incarnation: number): number {
    const limit = member === this.#options.core.self ? this.own : this.#advertised.get(member);
    return limit?.incarnation === incarnation ? limit.max : FALLBACK_MAX_IN_FLIGHT;
  }
}
