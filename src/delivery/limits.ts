/** Limits and timings of dispatching claims and reporting their results (invariant I10). */

/**
 * How long a node may send callbacks after it has confirmed the leader, measured from when it requested the
 * confirmation, and how soon it renews that lease.
 */
export const SEND_LEASE_MS = 3_000;
export const SEND_LEASE_RENEW_MS = 1_000;
/**
 * The limit of requests in flight of a node that has not advertised one. Versions without the setting `max_in_flight`
 * have this limit, and their leaders assume it for every node.
 */
export const FALLBACK_MAX_IN_FLIGHT = 512;
/**
 * How long attempt results are batched. A result is reported immediately if no other was reported within this window.
 */
export const RESULT_BATCH_WINDOW_MS = 20;
/** How long a node that is shutting down waits for a leader to accept its released claims. */
export const CLAIM_RELEASE_TIMEOUT_MS = 1_000;
/**
 * The maximum number of preclaims on a node: twice what any leader assigns to it, so exceeding it is a bug (I10). A
 * leader that does not know the node's limit assumes the base limit.
 */
export const computeMaxPreclaims = (maxInFlight = FALLBACK_MAX_IN_FLIGHT): number =>
  2 * Math.max(FALLBACK_MAX_IN_FLIGHT, maxInFlight);
/** The maximum interval between checks for due runs. A clock step is detected within this time. */
export const DUE_POLL_INTERVAL_MS = 500;

/**
 * How often a node checks its preclaims. If a check is late by another full interval, the node has stalled, and its
 * claims may have been reassigned (NODE_LOST_TIMEOUT_MS).
 */
export const PRECLAIM_POLL_INTERVAL_MS = 200;
/** An attempt's result is reported again at this interval until the state shows that the attempt has ended. */
export const REPORT_RETRY_MS = 500;
/** The page size for reading the open claims when the dispatcher searches for its own. */
export const OWN_CLAIMS_PAGE_SIZE = 256;
