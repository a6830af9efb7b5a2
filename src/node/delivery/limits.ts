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
/** How many due preclaims are sent per turn of the event loop, so that the first requests do not wait for the rest. */
export const PRECLAIM_RELEASE_BATCH_SIZE = 64;
/** This many HTTPS preclaims with the same due time are a herd, whose connections are opened early. */
export const HERD_SIZE_MIN = 32;
/** How long before a herd's due time its connections are opened. Its preclaims have arrived by then. */
export const HERD_CONNECT_AHEAD_MS = 350;
/** The origins of a herd share this many early connections. Only responses can show that they need more. */
export const HERD_CONNECTIONS = 100;
/** An attempt's result is reported again at this interval until the state shows that the attempt has ended. */
export const REPORT_RETRY_MS = 500;
/** The page size for reading the open claims when the dispatcher searches for its own. */
export const OWN_CLAIMS_PAGE_SIZE = 256;

/** How long a worker counts as connected after its last poll, if it had no job and if it had one. */
export const IDLE_WORKER_PRESENCE_MS = 3_000;
export const BUSY_WORKER_PRESENCE_MS = 15_000;
/** A gap between two turns is a stall if it is this long. */
export const STALL_MS_MIN = 1_000;
/** A stall that is shorter than this share of a lease cannot make a healthy worker miss it. */
export const STALL_LEASE_SHARE_MIN = 1 / 4;
/** A claim that no poll takes within this time is returned to the scheduler. */
export const JOB_QUEUE_WAIT_MS = 1_000;
/** How long a poll that has a `stop` to deliver still waits for the jobs that were claimed for it. */
export const STOP_WAIT_MS = 50;
/** How long a former leader can still take back a job whose response was not delivered. */
export const HANDOUT_RECALL_MS = 2_000;
/** Workers whose jobs take at most this long get this much work prefetched, up to `PREFETCH_JOBS_MAX` claims. */
export const PREFETCH_WINDOW_MS = 100;
export const PREFETCH_JOBS_MAX = 256;
/** A prefetched claim is returned after this long, because a more urgent job may have arrived. */
export const PREFETCH_WAIT_MS = 500;
/** How many job types of a worker name are remembered as quick. */
export const QUICK_TYPES_MAX = 1_000;
/** The jobs of one response, so that it fits into a message between nodes, even with 1,000 leases to stop. */
export const POLL_REPLY_CHARS_MAX = 192 * 1_024;
/** The limits of the leader: worker names, listed processes per name, and jobs in their first lease. */
export const POLLED_NAMES_MAX = 1_000;
export const POLLERS_PER_NAME_MAX = 1_000;
export const LEASED_JOBS_MAX = 20_000;
/** More than the connections of seven nodes, which shorten the waits of polls instead of rejecting them. */
export const WAITING_POLLS_MAX = 30_000;
/** The total length of the different lists of job types that the workers of one name or namespace declare. */
export const DECLARED_JOBS_PER_NAME_MAX = 10_000;
export const DECLARED_JOBS_PER_NAMESPACE_MAX = 100_000;
/** How many poll ids the leader remembers at least, to ignore duplicated and abandoned polls. */
export const SEEN_POLL_IDS_MAX = 20_000;

/** The number of leases whose signature check the leader remembers. */
export const VERIFIED_LEASES_MAX = 20_000;
/** The logs of running jobs that the leader holds. That is at least 8,192 full ones. */
export const TRACKED_LOG_CHARS_MAX = 32 * 1_024 * 1_024;
