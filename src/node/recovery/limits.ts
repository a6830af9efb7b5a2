/** Limits and timings of backups, repair and state transfer (invariant I10). */

/** The chunk size of a state transfer. Chunks share the connection with Raft messages and must not delay them. */
export const STATE_CHUNK_BYTES = 64 * 1_024;
/** The shortest wait for a chunk. The wait doubles with each retry, and follows the time that a chunk takes. */
export const STATE_TRANSFER_RETRY_MS = 500;
export const STATE_TRANSFER_RETRY_MS_MAX = 15_000;
/** A fetch switches to another member after this many unanswered requests: at first, and once it has had a response. */
export const STATE_TRANSFER_FIRST_TRIES = 3;
export const STATE_TRANSFER_LATER_TRIES = 5;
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
/** How often a node with scheduled backups checks whether it is the leader. */
export const BACKUP_POLL_INTERVAL_MS = 5_000;
/** The backoff after a failed scheduled backup doubles up to the maximum, and never exceeds the backup interval. */
export const BACKUP_RETRY_MIN_MS = 5_000;
export const BACKUP_RETRY_MAX_MS = 300_000;
/** A backup that is dated further ahead was named by a wrong clock, and does not postpone the next one. */
export const BACKUP_CLOCK_SKEW_MS_MAX = 60_000;
/** How long an aborted backup may take to remove its partial upload. */
export const BACKUP_CLEANUP_MS_MAX = 500;
/** The maximum number of concurrent downloads from one node. Each occupies as much disk space as the state. */
export const BACKUP_DOWNLOADS_MAX = 2;
/** A download or an S3 request fails if it makes no progress for this long. */
export const BACKUP_IDLE_TIMEOUT_MS = 60_000;
/** A larger backup is uploaded in parts of this size. S3 allows 10,000 parts, which limits a backup to 78 GiB. */
export const S3_PART_BYTES = 8 * 1_024 * 1_024;
export const S3_PARTS_MAX = 10_000;
/** How often an S3 request is sent if it fails with a transient error. */
export const S3_ATTEMPTS_MAX = 5;
/** Limits of an S3 listing. A page has up to 1,000 keys. */
export const S3_XML_BYTES_MAX = 4 * 1_024 * 1_024;
export const S3_LIST_PAGES_MAX = 100;

/** Backups are stale after two intervals plus this time, which allows for a slow upload. */
export const BACKUP_STALE_GRACE_MS = 900_000;
