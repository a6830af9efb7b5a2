/** All resource limits of the projection (invariant I10). */

/**
 * A flush starts when the overlay holds this many entities or bytes. New tasks with a key count only by their bytes:
 * each key dirties a random page, so a larger flush writes fewer pages per task.
 */
export const OVERLAY_FLUSH_THRESHOLD_ENTITIES = 5_000;
export const OVERLAY_FLUSH_THRESHOLD_BYTES = 16 * 2 ** 20;
/**
 * A flush also starts when the oldest change is this old. Most runs go from claim to completion in less time, so their
 * rows are written only once. Meanwhile the changes are durable in the log.
 */
export const FLUSH_AFTER_MS = 5_000;
/**
 * Backpressure: `waitForCapacity()` blocks if the overlay reaches this multiple of the flush thresholds during a flush.
 */
export const OVERLAY_BACKPRESSURE_FACTOR = 2;

/**
 * The size of the cache of unchanged entities, half of which are tasks. That is more than the number of tasks that can
 * wait for one busy target. With a cache of 5,000 tasks, each of 10,000 simultaneously due tasks was loaded 2.6 times,
 * and sending them took 1.5 times as long.
 */
export const CACHED_ENTITIES_MAX = 32_000;
export const CACHED_BYTES_MAX = 48 * 2 ** 20;

/**
 * The time budget of a flush per event loop iteration. It is far below the 50 ms that an iteration may take (invariant
 * I10), because the same iteration also does other work.
 */
export const FLUSH_TIME_BUDGET_MS = 3;
/** A flush reads the clock once per this many entities. */
export const ENTITIES_PER_CLOCK_CHECK = 16;
/**
 * The maximum rows and text in one message to the worker, which bounds how long a read waits behind that message. With
 * a million tasks, 250 random rows take about 15 ms. New tasks from the same entry stay together, up to a thousand.
 * Their ids are consecutive, so they take only 11 ms.
 */
export const FLUSH_SLICE_ROWS_MAX = 250;
export const FLUSH_SLICE_CHARS_MAX = 256 * 2 ** 10;
/** The maximum number of slices that are sent but not yet written. Two are enough to keep the worker busy. */
export const FLUSH_SLICES_IN_FLIGHT_MAX = 2;

/**
 * The number of rows that one search step scans. The worker needs 2 ms if they are cached, and up to 30 ms if they come
 * from disk.
 */
export const SEARCH_ROWS_MAX = 25_000;
/**
 * The scan limit for a search through full definitions. Each definition takes a microsecond, or more with a large body.
 */
export const SEARCH_DEFINITIONS_MAX = 2_500;
/** The runs, task definitions and text that one step of the list of all executions may read, in 10 to 20 ms. */
export const EXECUTION_SCAN_ROWS_MAX = 2_500;
export const EXECUTION_SCAN_TASKS_MAX = 1_000;
export const EXECUTION_SCAN_CHARS_MAX = 2 * 2 ** 20;
/**
 * The number of unflushed tasks that one step of a list query may materialize. That takes about 5 ms, including the
 * other tasks of the same entries.
 */
export const UNFLUSHED_TASKS_SCAN_MAX = 1_000;
/**
 * The maximum text size of one read response. Such a response takes the worker about 5 ms, and the event loop 2 ms to
 * parse.
 */
export const READ_RESPONSE_CHARS_MAX = 256 * 2 ** 10;
/** After this much text, a prefetch skips every task with a summary. It is a third of a generation of cached tasks. */
export const PREFETCH_CHARS_MAX = 4 * 2 ** 20;
/** The maximum number of entities in one fetch request. */
export const FETCH_ENTITIES_MAX = 1_000;
/** The number of keys that one step of the key filter's scan reads, in about 1 ms on each thread. */
export const KEY_SCAN_ROWS_MAX = 1_000;
/** A new key filter has room for this multiple of the keys in the file, and for at least the minimum. */
export const KEY_FILTER_GROWTH_FACTOR = 3;
export const KEY_FILTER_KEYS_MIN = 2 ** 19;
/** Enough for 16 million keys. With more, a growing share of new keys needs a lookup. */
export const KEY_FILTER_BYTES_MAX = 32 * 2 ** 20;
/**
 * The number of tasks that one retention query examines. With a cluster-wide `age`, every task is a candidate, so in a
 * large cluster a run can stay for minutes after it has expired.
 */
export const PRUNE_SCAN_TASKS_MAX = 2_500;
/** The maximum number of runs per task in one response to a retention query. */
export const RUNS_PER_RESPONSE_MAX = 1_000;

/**
 * The size of SQLite's page cache in the worker. The node's memory grows by this amount and no further as the cache
 * fills, which takes minutes under a constant callback load. mmap is disabled, because its pages would count as process
 * memory. Spare memory on the host lets the operating system cache the state, which speeds up searches.
 */
export const SQLITE_CACHE_KIB = 24 * 1_024;
/**
 * The page cache of a check, which mostly reads in order. Each check has a new thread, and glibc keeps the freed memory
 * in the arena of that thread, so a large cache would stay resident several times (mallopt(3), M_ARENA_MAX).
 */
export const READ_ONLY_CACHE_KIB = 4 * 1_024;
/** The size of the young generation of the worker's heap. Rows are short-lived. */
export const WORKER_YOUNG_GENERATION_MIB = 4;

/**
 * A snapshot is written and fsynced in chunks of this size. After each chunk, the copy pauses for as long as the chunk
 * took, to leave disk bandwidth for the log.
 */
export const SNAPSHOT_COPY_CHUNK_BYTES = 2 ** 20;
export const SNAPSHOT_CHUNK_DELAY_MS_MIN = 2;
/** The number of bytes that a copy advances, at least, for each byte that flushes add to the WAL meanwhile. */
export const SNAPSHOT_BYTES_PER_WAL_BYTE = 2;
/** A WAL that has grown beyond this size is truncated after the next checkpoint. */
export const WAL_RETAINED_BYTES_MAX = 64 * 2 ** 20;

/** The number of stored runs that the worker converts to the compact form between two reads, in about 10 ms. */
export const RUN_CONVERSION_STEP_ROWS = 500;
/** The backfill of an index table. A step takes up to 30 ms. A small file is complete before it is open. */
export const INDEX_BACKFILL_STEP_ROWS = 2_500;
export const INDEX_BACKFILL_STEP_CHARS = 2 * 2 ** 20;
export const INDEX_BACKFILL_STEPS_AT_OPEN = 12;
export const INDEX_BACKFILL_CACHE_KIB = 16 * 1_024;
