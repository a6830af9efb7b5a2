/** All limits of the tasks room (I10). */

/** Due times that are later than this are handled by the misfire policy. Less late ones are all sent, in order. */
export const MISFIRE_AFTER_MS = 10_000;
/** The same for due times that waited for room at their target while there was a leader. */
export const WAITED_MAX_MS = 60_000;
/** If a clock goes back and later forward by the same time, apart from this tolerance, it was wrong in between. */
export const CLOCK_SET_RIGHT_WITHIN_MS = 10_000;
/** How much longer the way forward may be because the machine was restarted before either of the two. */
export const RESTARTED_WITHIN_MS = 120_000;
/** How many missed due times the misfire policy `all` sends by default. */
export const MISFIRE_MAX_DEFAULT = 100;
export const MISFIRE_MAX_MAX = 1_000;
export const MAX_RUNS_MAX = 1_000_000_000;
/** How many days, or ranges of days, a task may leave out. A request cannot have more members in one array. */
export const EXCEPT_ITEMS_MAX = 64;
/** A single instant that is up to this long in the past is fired immediately. An older one is refused. */
export const INSTANT_PAST_MAX_MS = 60_000;
/** An execution that starts later than this after its due time is marked as late. */
export const LATE_AFTER_MS = 1_000;
/** After a pause, nodes have given back what they held within this time. */
export const GIVEN_BACK_MS = 5_000;
/**
 * The most open executions of one task. At the limit, the next fire waits until one of them ends. Cancelling the task
 * ends all of them in a single turn, so their number must be limited.
 */
export const OPEN_RUNS_MAX = 200;
/** How many runs of a task may be open for its backfill to begin another one. */
export const BACKFILL_RUNS_AT_ONCE = 10;
/**
 * How many backfills of a task may wait for each other, and how many separate ranges each of them may have. A request
 * covers up to 1,000 due times, so this is enough for a month of runs of every minute.
 */
export const BACKFILLS_MAX = 50;
export const BACKFILL_SPANS_MAX = 50;
/** How many separate ranges a task remembers that were backfilled. */
export const BACKFILLED_MAX = 100;
/** How many coming runs of a task may be skipped by hand. Each is remembered until its time. */
export const SKIPPED_MAX = 100;
export const EXECUTIONS_KEPT = 50;
/**
 * Executions are only deleted when there are this many more than EXECUTIONS_KEPT, so that one log entry deletes several
 * of them.
 */
export const EXECUTIONS_PRUNE_SLACK = 10;
export const DEAD_LETTERS_KEPT_MS = 30 * 86_400_000;
export const FINISHED_TASKS_KEPT_MS = 7 * 86_400_000;
export const IDEMPOTENCY_KEYS_KEPT_MS = 86_400_000;
/** How long the result of a command is kept for repeated requests. A node stops repeating a request much earlier. */
export const COMMAND_RESULTS_KEPT_MS = 600_000;
/** The most clock jumps that are remembered, to leave them out when ages are computed. */
export const CLOCK_JUMPS_KEPT = 32;
/** The size of the audit in the state. The log also has older operations, as long as it is not compacted. */
export const OPERATIONS_KEPT = 100;
/** How many elections and starts of nodes are kept. A leader that changes all the time must not fill the state. */
export const CLUSTER_RECORDS_KEPT = 100;
/** In the audit, a longer reason for a refusal is cut. */
export const OPERATION_REASON_CHARS_MAX = 300;
export const ATTEMPTS_KEPT = 20;
export const TASK_RECORDS_KEPT = 50;
/** The names of limits that tasks share. */
export const LIMIT_NAME_PATTERN = '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$';
export const RETRY_ATTEMPTS_MAX = 100;
export const RETRY_BACKOFF_MAX_MS = 86_400_000;
/** A longer Retry-After of a target is shortened to this. */
export const RETRY_AFTER_MAX_MS = 86_400_000;

/**
 * The retry policy of new tasks. The attempts are spread over about an hour (57 minutes on average, with full jitter).
 * So a deployment or a restart of several minutes costs no run, and 98 of 100 runs survive half an hour without their
 * target. Webhook services often retry for a day and more, but their long pauses do not suit a schedule.
 */
export const DEFAULT_RETRY = { attempts: 16, backoffMs: 1_000, backoffMaxMs: 1_200_000 } as const;
/** The default of the first version, which stored tasks still have. */
export const FIRST_DEFAULT_RETRY = { attempts: 5, backoffMs: 1_000, backoffMaxMs: 300_000 } as const;
export const BACKOFF_FACTOR = 2;
/** How many more requests a run with the default policy gets while a gateway reports its target as unavailable. */
export const SPARE_ATTEMPTS = 32;
/** How many retries follow the normal backoff before the rest is paced. */
export const QUICK_RETRIES = 3;
/** Paced delays grow with the age of the failure plus this offset, so that the first ones are not tiny. */
export const PACING_OFFSET_MS = 10_000;
/** How long before `give_up_after` the last paced attempt is made. */
export const LAST_CHANCE_MS = 5_000;
/**
 * The time limit for one attempt, from connecting to the end of the answer. This value must not change, because stored
 * tasks without a timeout rely on it.
 */
export const DEFAULT_TIMEOUT_MS = 30_000;
export const TIMEOUT_MIN_MS = 100;
export const TIMEOUT_MAX_MS = 3_600_000;
/**
 * How long a target may work on a run without a report. This value must not change, because stored tasks without a
 * deadline rely on it.
 */
export const DEFAULT_DEADLINE_MS = 3_600_000;
export const DEADLINE_MIN_MS = 1_000;
export const DEADLINE_MAX_MS = 30 * 86_400_000;
/** How long after its due time a run can be expected to have succeeded. */
export const EXPECTED_WITHIN_MIN_MS = 1_000;
export const EXPECTED_WITHIN_MAX_MS = 30 * 86_400_000;
export const GIVE_UP_AFTER_MIN_MS = 1_000;
export const GIVE_UP_AFTER_MAX_MS = 30 * 86_400_000;
/** How much text a report may have. */
export const JOB_MESSAGE_CHARS_MAX = 1_000;
/**
 * A job may report its progress as often as it likes, but the log gets only the latest report after each pause. The
 * pause is this long, and at most a quarter of the deadline.
 */
export const PROGRESS_PAUSE_MAX_MS = 10_000;
/** After a time without a leader, jobs have this long to report before they count as silent. */
export const JOB_HEARD_AGAIN_MS = 60_000;
/**
 * The pause after an attempt that its sender had no room for. Claiming it again immediately would only fill the log.
 */
export const WITHHELD_PAUSE_MS = 1_000;

/** How long a one-time run waits for a target that is away, before it has failed. */
export const AWAY_WAIT_MAX_MS = 86_400_000;
/** The same for a task with its own number of attempts. After that, these go on. */
export const AWAY_WAIT_OWN_RETRY_MS = 600_000;
/** If a task had no run for this long because its target was away, one of those that were missed fails for it. */
export const AWAY_FAILS_AFTER_MS = 3_600_000;
/** How many removed tasks have left their number of runs under their key. */
export const RUNS_REMEMBERED_MAX = 1_000_000;
/** How many outages the state has at a time. Others are only known to the leader. */
export const OUTAGES_KEPT = 1_000;
