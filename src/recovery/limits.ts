/** Limits and timings of backups, repair and state transfer (invariant I10). */

/** The chunk size of a state transfer. Chunks share the connection with Raft messages and must not delay them. */
export const STATE_CHUNK_BYTES = 64 * 1_024;
/**
 * Without a response, a member that fetches a state retries after STATE_TRANSFER_RETRY_MS, and switches to another
 * member after STATE_TRANSFER_TIMEOUT_MS.
 */
export const STATE_TRANSFER_RETRY_MS = 500;
export const STATE_TRANSFER_TIMEOUT_MS = 3_000;
/** How often a state repair checks whether it can continue. */
export const STATE_REPAIR_POLL_INTERVAL_MS = 20;
/**
 * How long a member backs off after failing to copy its state. Meanwhile it leaves state transfer requests to other
 * members.
 */
export const STATE_COPY_RETRY_MS = 10_000;
/** The maximum number of online backups in the data directory. At this limit, the node refuses further backups. */
export const BACKUP_FILES_MAX = 8;
/** The range of `--backup-interval`, and the maximum of `--backup-keep`. */
export const BACKUP_INTERVAL_MIN_MS = 1_000;
export const BACKUP_INTERVAL_MAX_MS = 30 * 86_400_000;
export const BACKUP_KEEP_MAX = 10_000;
