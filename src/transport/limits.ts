/** All limits of the transport (invariant I10). */

/**
 * Larger frames are not sent. A smaller frame that exceeds the server's `max_payload` (1 MiB by default) is fragmented.
 */
export const FRAME_BYTES_MAX = 2_048 * 1_024;
/**
 * A cluster does not bootstrap on a server with a smaller `max_payload`, because a frame would need a hundred fragments
 * or more. An existing cluster keeps running and logs a warning.
 */
export const NATS_MAX_PAYLOAD_BYTES_MIN = 16 * 1_024;
/** Maximum incomplete frames buffered for reassembly. */
export const PARTIAL_FRAMES_MAX = 32;
/**
 * Maximum size of a frame's JSON header. The header holds the RPC messages, which include the tasks that nodes forward
 * to the leader.
 */
export const FRAME_HEADER_BYTES_MAX = 1_984 * 1_024;
/**
 * Backpressure: the NATS client's buffer is unbounded, so frames are dropped while the server has more than this left
 * to read.
 */
export const SEND_BUFFER_BYTES_MAX = 16 * 1_024 * 1_024;
/**
 * The connection flushes to confirm what the server has read only once this much is unconfirmed. Below that, the round
 * trip costs more than it saves.
 */
export const FLUSH_THRESHOLD_BYTES = 256 * 1_024;
/** Maximum senders whose last sequence number is tracked. Old instances are evicted first. */
export const TRACKED_SENDERS_MAX = 256;
/** Maximum peers that are reported as unreachable when a connection breaks. */
export const RECENT_PEERS_MAX = 256;

/** The reconnect delay is short, with jitter so that nodes do not all reconnect at once. */
export const RECONNECT_WAIT_MS = 100;
export const RECONNECT_JITTER_MS = 150;
/**
 * For this long after a reconnect, an absent peer is not considered dead, because every node may have lost its
 * connection.
 */
export const RECONNECT_GRACE_MS = 2 * (RECONNECT_WAIT_MS + RECONNECT_JITTER_MS);
/**
 * A connection is closed after two missed pings without any message. Raft must detect a hung broker quickly. Snapshots,
 * operators and event subscribers can wait longer, and each ping wakes an idle node twice.
 * Writes stall for about three seconds before the nodes fail over from a hung broker.
 */
export const RAFT_PING_INTERVAL_MS = 1_000;
export const PING_INTERVAL_MS = 4_000;
export const MISSED_PINGS_MAX = 2;
/** A connection is closed after this many missed pings even if messages arrive: the server sends, but does not read. */
export const OUTSTANDING_PINGS_MAX = 15;
export const CONNECT_TIMEOUT_MS = 2_000;
/** A slow lookup is kept for long enough that a connection can try its 15 other servers first. */
export const SLOW_LOOKUP_TTL_MS = 30_000;
/** glibc waits five seconds for a silent name server before it asks the next (resolv.conf(5)). */
export const PROBE_LOOKUP_TIMEOUT_MS = 10_000;
/** A node that is short of CPU extends its connect timeout up to this. */
export const CONNECT_TIMEOUT_MS_MAX = 20_000;
/** A node may be short of CPU if its event loop was busy for this long during one attempt to connect. */
export const CONNECT_BUSY_MS_MIN = 500;
/** Later attempts have had a longer timeout, so a busy node then looks for the cause in its settings. */
export const STARVED_ATTEMPTS_MAX = 2;
/** How often a node that uses another machine's server tries its own. */
export const RETURN_INTERVAL_MS = 2_000;
/** Delay before the node retries a subscription that the server denied. */
export const SUBSCRIBE_RETRY_MS = 2_000;
/** How long after the server's last denial a node assumes that publishing is still denied. */
export const PUBLISH_DENIED_TTL_MS = 5_000;
/** How long a starting node waits for a response from a duplicate process that runs as the same member. */
export const DUPLICATE_PROBE_TIMEOUT_MS = 1_000;
/** Minimum interval between the position reports that a node sends to senders of stale messages. */
export const POSITION_REPORT_INTERVAL_MS = 100;
/** How long a node waits at shutdown for its last messages to be flushed. */
export const CLOSE_FLUSH_TIMEOUT_MS = 500;

/**
 * Maximum size of a batch, with entries in UTF-8 and RPC messages as JSON. It must fit in a frame's header. NATS allows
 * 1 MiB (`max_payload`); the remainder is for framing, headers and the signature. A full batch is typically about
 * 350 KiB, but heavily escaped text can reach this limit.
 */
export const BATCH_BYTES_MAX = 956 * 1_024;
/** Maximum size of a batch that holds one message with a large body. */
export const LARGE_BATCH_BYTES_MAX = 1_980 * 1_024;
