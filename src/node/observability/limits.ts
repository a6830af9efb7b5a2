/** Limits and timings of the event feed and traces (invariant I10). */

/** The maximum number and total size of buffered trace records, and how many dropped records are trimmed at a time. */
export const TRACE_RECORDS_MAX = 10_000;
export const TRACE_BYTES_MAX = 32 * 1_024 * 1_024;
export const TRACE_TRIM_BATCH_SIZE = 4_096;
/** Limits of the Raft history that is recorded while tracing is off. One record costs about 20 µs of CPU time. */
export const TRACE_HISTORY_BYTES_MAX = 9 * 1_024 * 1_024;
export const ELECTION_HISTORY_BYTES_MAX = 4 * 1_024 * 1_024;
/** The limit for election messages that changed no role, such as the repeated pre-votes of a partitioned node. */
export const STRAY_ELECTION_BYTES_MAX = 1_024 * 1_024;
/** Messages within this time before or after a role change belong to its election. */
export const ELECTION_WINDOW_MS = 5_000;
/** A longer pause between two Raft steps means that the process stalled. The history tracks the newest stalls. */
export const TRACE_STALL_MS = 1_000;
export const TRACE_STALLS_MAX = 256;
export const ELECTION_HISTORY_RETENTION_MS = 7 * 24 * 3_600_000;
/** The limit for transitions of the machines that can repeat them, such as a state transfer that keeps failing. */
export const LIFECYCLE_HISTORY_BYTES_MAX = 128 * 1_024;
export const TRACE_HISTORY_RECORDS_PER_SECOND = 100;
export const TRACE_HISTORY_DATA_CHARS_MAX = 1_024;
/** The limit for the data of all entries in one election record, so that a whole election fits in one page. */
export const ELECTION_RECORD_DATA_CHARS_MAX = 4 * 1_024;
/**
 * The maximum size of one page of a trace. A page fits in a message of any NATS server, even after a second JSON
 * escaping.
 */
export const TRACE_PAGE_RECORDS_MAX = 1_000;
export const TRACE_PAGE_BYTES_MAX = 256 * 1_024;
/** The maximum size of a trace RPC response, and its timeout. After the timeout, the member is shown as unreachable. */
export const TRACE_RPC_BYTES_MAX = 96 * 1_024;
export const TRACE_RPC_TIMEOUT_MS = 400;
/** A past time range is requested only once, so a busy member gets more time to respond. */
export const TRACE_HISTORY_RPC_TIMEOUT_MS = 1_500;
/** Tracing stops this long after the last request for the trace. */
export const TRACE_WATCH_MS_MAX = 10_000;
/** The maximum number of event subscribers on a node for each namespace, and for the callers without one. */
export const SUBSCRIBERS_MAX = 128;
/** The total for all namespaces. Callers without a namespace do not count, so an operator can always subscribe. */
export const ALL_NAMESPACES_SUBSCRIBERS_MAX = 1_024;
/** How often events are published to subscribers, and how much event loop time each round may take. */
export const FEED_PUBLISH_INTERVAL_MS = 10;
export const FEED_TIME_SLICE_MS = 3;
/** The maximum number of events in one batch for a subscriber, and how many are scanned to fill the batch. */
export const FEED_BATCH_EVENTS_MAX = 128;
export const FEED_SCAN_MAX = 512;
/** Limits of the in-memory event cache. Older events are read from the log. */
export const FEED_CACHE_EVENTS_MAX = 4_096;
export const FEED_CACHE_ENTRIES_MAX = 1_024;
/** The maximum total text size of the cached entries, including task bodies. */
export const FEED_CACHE_CHARS_MAX = 4 * 1_024 * 1_024;
export const FEED_LOG_READ_BYTES = 128 * 1_024;

/** The number of transitions that are retained per lifecycle actor, and the maximum length of a value in its context. */
export const ACTOR_TRANSITIONS_MAX = 30;
export const ACTOR_CONTEXT_CHARS_MAX = 500;
/** A member that does not report its actors within this time is shown as unreachable. */
export const ACTOR_RPC_TIMEOUT_MS = 600;
/** A node that shuts down reports its steps to the members that have read its actors within this time. */
export const ACTOR_READER_TTL_MS = 5_000;
/** How often the states of targets are compared while tracing is enabled, and how many healthy ones are traced. */
export const TARGET_TRACE_INTERVAL_MS = 100;
export const TRACED_HEALTHY_TARGETS_MAX = 50;
