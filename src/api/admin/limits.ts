/**
 * The maximum number of NATS admin requests that a node handles concurrently. Further requests are rejected as
 * `overloaded`.
 */
export const NATS_OPERATIONS_IN_FLIGHT_MAX = 64;
/**
 * The retry delay after the node failed to register its admin service or to publish events, because the NATS servers
 * are unreachable or deny permission.
 */
export const NATS_RETRY_MS = 1_000;
/** The retry delay that is suggested to a caller whose request was rejected as `overloaded`. */
export const OVERLOADED_RETRY_MS = 500;
/** How many request outcomes a node caches for idempotency. A repeated request gets the cached outcome. */
export const NODE_REQUEST_CACHE_SIZE = 256;
/** How often a node checks that it is still a member of a cluster. */
export const MEMBERSHIP_POLL_INTERVAL_MS = 1_000;
/**
 * How often a node checks its membership while it is not a member. The interval is short, so that the node serves
 * requests as soon as it has joined.
 */
export const NON_MEMBER_POLL_INTERVAL_MS = 50;
/**
 * Backpressure limit: the maximum size of published events that the NATS server may not have read yet. Further events
 * wait in the log.
 */
export const UNFLUSHED_EVENT_BYTES_MAX = 1_048_576;
/** A change over NATS that may have waited longer than this to be read is refused: its caller has probably given up. */
export const NATS_CHANGE_AGE_MS_MAX = 10_000;
