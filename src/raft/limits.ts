/** All size, count and time limits of the Raft core (invariant I10). */

/** Maximum entry data per append message. With framing, a message stays well below the NATS `max_payload` of 1 MiB. */
export const APPEND_BYTES_MAX = 256 * 1_024;
export const APPEND_ENTRIES_MAX = 1_024;
/** Flow control: maximum unacknowledged appends per peer. */
export const IN_FLIGHT_MESSAGES_MAX = 64;
/** The link to a follower that catches up must carry this within the NATS servers' `write_deadline` and ping limits. */
export const IN_FLIGHT_BYTES_MAX = 4 * 1_024 * 1_024;
/** Maximum appends to one peer per turn, so that catching up a peer does not block the event loop. */
export const APPENDS_PER_TURN_MAX = 8;

/** Size of the in-memory cache of recent entries, which serves peers that are nearly up to date. */
export const RECENT_BYTES_MAX = 4 * 1_024 * 1_024;
export const RECENT_ENTRIES_MAX = 8_192;

export const SNAPSHOT_CHUNK_BYTES = 256 * 1_024;
export const SNAPSHOT_CHUNK_BYTES_MIN = 16 * 1_024;
export const SNAPSHOT_CHUNKS_IN_FLIGHT = 2;

/** Maximum reads waiting for ReadIndex confirmation. Further reads are rejected. */
export const READS_WAITING_MAX = 20_000;
/** Maximum outgoing messages held back until a disk write completes. */
export const HELD_MESSAGES_MAX = 10_000;

/**
 * A message is dropped if its term is more than this far ahead of the local term. Even an election every 400 ms for
 * fifty years adds fewer terms. Without the limit, one faulty but well-formed and signed message could exhaust all 2^53
 * terms. An attacker who can sign still can, but needs two million messages. An absolute limit would not help: a term
 * just below it would end all elections.
 */
export const TERM_JUMP_MAX = 2 ** 32;

export const VOTERS_MAX = 7;
export const MEMBERS_MAX = 64;

/** A learner counts as caught up when it is fewer entries than this behind the leader. */
export const CAUGHT_UP_LAG_ENTRIES = 64;
/** Multiplier for the election timeout of a member that is about to shut down. */
export const DRAINING_TIMEOUT_FACTOR = 4;
/**
 * For this many election timeouts, the leader keeps replicating to a removed member so that it learns of its removal.
 */
export const REMOVED_PEER_GRACE_TIMEOUTS = 4;
/**
 * If a peer does not respond for this many heartbeat intervals, its in-flight messages are presumed lost and resent.
 */
export const RESEND_AFTER_HEARTBEATS = 4;
/** On a slow link, an append of this size may still be in transit when its resend is due. */
export const LARGE_APPEND_BYTES_MIN = 64 * 1_024;
/**
 * A peer is promoted, or receives the leadership, only if it has responded within this many heartbeat intervals. A long
 * election timeout must not make a dead peer eligible.
 */
export const RECENTLY_ACTIVE_HEARTBEATS = 5;
/**
 * A leadership transfer or a forwarded read fails after this many heartbeat intervals. Neither scales with the election
 * timeout: a transfer blocks all writes, and a lost read blocks the renewal of the send lease.
 */
export const REQUEST_TIMEOUT_HEARTBEATS = 10;
/** A leader is idle once its log has not grown for this many heartbeat intervals. */
export const IDLE_AFTER_HEARTBEATS = 25;
/**
 * Multiplier for the heartbeat interval of an idle leader. Three such intervals still fit in the minimum election
 * timeout.
 */
export const IDLE_HEARTBEAT_FACTOR = 1.5;
/**
 * A follower probes its leader through the transport after this many heartbeat intervals without a message. Even an
 * idle leader sends heartbeats more often than that.
 */
export const LEADER_PROBE_AFTER_HEARTBEATS = 2;
/**
 * If a step runs this many heartbeat intervals after its tick was due, the node has stalled, and messages from that
 * period may still be unread.
 */
export const STALL_THRESHOLD_HEARTBEATS = 1.5;
/** Maximum entries compared per rejected append. A longer conflict takes another round trip. */
export const CONFLICT_STEPS_MAX = 256;
/** Delay before the leader retries a failed snapshot creation. */
export const SNAPSHOT_RETRY_MS = 5_000;
/** Log compaction retains up to this many entries for a lagging peer, so that the peer does not need a snapshot. */
export const LAGGING_PEER_RETAINED_ENTRIES = 20_000;
/**
 * Log compaction retains no entries for a peer that has been unresponsive for longer than this. The peer gets a
 * snapshot when it returns.
 */
export const LAGGING_PEER_RETENTION_MS = 60_000;
