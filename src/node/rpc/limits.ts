/** Limits and timings of requests to the leader (invariant I10). */

/** How often members exchange their status, and how long a received status stays valid. */
export const PEER_STATUS_INTERVAL_MS = 1_000;
export const PEER_STATUS_TTL_MS = 3_000;
export const HTTP_URL_CHARS_MAX = 512;
/** A write whose result is not known after this time gets the outcome `unknown`. */
export const SUBMIT_DEADLINE_MS = 10_000;
/** The retry interval of an RPC to the leader. */
export const RPC_RETRY_MS = 500;
/** The maximum number and total size of pending RPCs, both on the calling node and on the leader. */
export const RPCS_PENDING_MAX = 20_000;
export const RPCS_PENDING_BYTES_MAX = 128 * 1_024 * 1_024;
/** Only a few RPCs above this size are on their way at once, or heartbeats and small RPCs would queue behind them. */
export const LARGE_RPC_BYTES = 384 * 1_024;
export const LARGE_RPCS_IN_FLIGHT_MAX = 2;
/** Copies of a large RPC would add to the load that has delayed its response. */
export const LARGE_RPC_RETRY_MS = 2_500;
/** How long the leader caches refused RPCs, and how many. No duplicate of an RPC arrives later than this. */
export const REFUSAL_CACHE_TTL_MS = 60_000;
export const REFUSAL_CACHE_SIZE_MAX = 10_000;
