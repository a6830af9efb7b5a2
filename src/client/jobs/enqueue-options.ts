import type { CallOptions, NewRetry } from '../types.ts';
import { checkGroupConcurrency, checkPriority, describeValue } from './job-definition.ts';
import type { NewJob } from './job-task-client.ts';

/** The options of `enqueue`, `schedule` and the items of `enqueueMany`, and their translation into a job's fields. */

export interface EnqueueOptions extends CallOptions {
  /**
   * A job has at most one pending run per key. A later call replaces the payload and the time of that run. If the run
   * waits for a worker, `enqueue` keeps its position for up to half of `give_up_after`, and `schedule` moves it. If it
   * waits for a retry, a new run replaces it. If the job has finished or was cancelled, the call creates a new run.
   */
  readonly key?: string | undefined;
  /**
   * With `keep`, the call changes nothing while the job of its `key` is unfinished. A dead letter is finished. With
   * `cron`, `keep` only creates a missing schedule. The default is `replace`.
   */
  readonly ifExists?: 'replace' | 'keep' | undefined;
  /**
   * Creates one job per value and job type for 24 hours, with the first payload. An integer equals its decimal string.
   */
  readonly idempotencyKey?: string | number | bigint | undefined;
  /** 1 to 5, most urgent first. It overrides the priority of the definition. */
  readonly priority?: number | undefined;
  /** Replaces the `retry` of the definition for this job. Omitted fields get their defaults. */
  readonly retry?: NewRetry | undefined;
  /** Groups, such as customers, share the slots of the workers fairly. An integer equals its decimal string. */
  readonly group?: string | number | bigint | undefined;
  /** How many jobs of this type and group may run at a time. It overrides the definition's `group_concurrency`. */
  readonly groupConcurrency?: number | undefined;
}

/** Forbids the options of the other timings. */
export type Timing<Own> = Own & { readonly [Option in Exclude<(typeof TIMING_OPTIONS)[number], keyof Own>]?: never };

export type ScheduleOptions = EnqueueOptions &
  (
    | Timing<{
        readonly at: Date | string;
        /** Whether a job whose time is over a minute old runs immediately (the default) or is skipped. */
        readonly ifPast?: 'run' | 'skip' | undefined;
      }>
    | Timing<{
        /** A duration such as `30s` or `3 days`, measured by the clock of the node. */
        readonly delay: string;
      }>
    | Timing<{
        /** Runs the job once there has been no call with this key for a duration such as `30s`. */
        readonly debounce: string;
        /** The job is due at most this long after the first call, even if the calls continue. */
        readonly maxWait?: string | undefined;
        readonly ifExists?: 'replace' | undefined;
        readonly key: string;
      }>
    | Timing<{
        /**
         * A cron expression or an interval. The job recurs until its key is cancelled. `sync` neither updates nor
         * prunes it.
         */
        readonly cron: string;
        readonly timezone?: string | undefined;
        readonly key: string;
      }>
  );

const TIMING_OPTIONS = ['at', 'ifPast', 'delay', 'debounce', 'maxWait', 'cron', 'timezone'] as const;
const JOB_OPTIONS = ['key', 'ifExists', 'idempotencyKey', 'priority', 'retry', 'group', 'groupConcurrency'];
export const CALL_OPTIONS = ['signal', 'timeoutMs'];
const OPTIONS_BY_METHOD = {
  enqueue: [...JOB_OPTIONS, ...CALL_OPTIONS],
  schedule: [...TIMING_OPTIONS, ...JOB_OPTIONS, ...CALL_OPTIONS],
  enqueueMany: ['data', ...TIMING_OPTIONS, ...JOB_OPTIONS],
};
export type EnqueueMethod = keyof typeof OPTIONS_BY_METHOD;

type JobFields = JobTiming & Pick<NewJob, 'if_exists' | 'idempotency_key' | 'group'>;

/** Translates the options of a call or an item into the fields of its job, apart from the key and the settings. */
export function parseJobOptions(method: EnqueueMethod, given: EnqueueOptions): JobFields {
  if (Object.keys(given ?? {}).includes('after'))
    throw new TypeError(
      `${method}() has no option after: set it in the definition of a recurring job, or use schedule() with a delay`,
    );
  rejectUnknownOptions(method, given, OPTIONS_BY_METHOD[method]);
  const options = given as ScheduleOptions | undefined;
  const isTimed = method === 'schedule' || TIMING_OPTIONS.some((option) => options?.[option] !== undefined);
  const { key, ifExists, idempotencyKey, group } = given;
  checkPriority(given.priority, 'priority');
  if (given.groupConcurrency != null) checkGroupConcurrency(given.groupConcurrency, 'groupConcurrency');
  if (ifExists === 'keep' && key === undefined) throw new TypeError("ifExists: 'keep' needs a key");
  if (ifExists === 'keep' && options?.debounce !== undefined)
    throw new TypeError("ifExists: 'keep' cannot be combined with debounce, which replaces the job: use delay");
  return {
    ...(isTimed && toTiming(method, options)),
    if_exists: ifExists,
    idempotency_key: formatId('idempotencyKey', idempotencyKey),
    group: formatId('group', group),
  };
}

/** `String` would give all objects the same id, and an unsafe integer may have been rounded to another id. */
function formatId(option: string, id: unknown): string | undefined {
  if (id === undefined || id === null) return undefined;
  if (typeof id === 'string' || typeof id === 'bigint' || Number.isSafeInteger(id)) return String(id);
  throw new TypeError(`${option} must be a string, a safe integer or a bigint, but is ${describeValue(id)}`);
}

/** Without this check, JavaScript callers would lose a misspelt key or a delay without any error. */
export function rejectUnknownOptions(method: string, options: object | undefined, allowed: readonly string[]): void {
  if (typeof options === 'string') throw new TypeError(`${method}() takes an object with ${allowed.join(', ')}`);
  const unknown = Object.keys(options ?? {}).find((option) => !allowed.includes(option));
  if (unknown !== undefined)
    throw new TypeError(`${method}() has no option ${unknown}; allowed: ${allowed.join(', ')}`);
}

type JobTiming = Pick<NewJob, 'at' | 'if_past' | 'delay' | 'max_wait' | 'cron' | 'timezone'>;

function toTiming(method: EnqueueMethod, options: ScheduleOptions | undefined): JobTiming {
  const { key, at, ifPast, delay, debounce, maxWait, cron, timezone } = options ?? {};
  if ([at, delay, debounce, cron].filter((one) => one !== undefined).length !== 1)
    throw new TypeError(`${method}() needs exactly one of the options at, delay, debounce and cron`);
  if (debounce !== undefined && key === undefined) throw new TypeError('debounce needs a key');
  if (typeof maxWait === 'number') throw new TypeError("maxWait must be a duration with a unit, such as '5m'");
  // The node rejects the other combinations that have no meaning.
  const timing = { max_wait: maxWait, cron, timezone };
  if (cron !== undefined) return timing;
  if (at === undefined) {
    if (typeof (delay ?? debounce) === 'string') return { ...timing, delay: delay ?? debounce };
    throw new TypeError("delay and debounce must be durations with a unit, such as '30s'");
  }
  // The node parses a string, and requires an offset.
  if (at instanceof Date || typeof at === 'string') return { ...timing, at, if_past: ifPast };
  throw new TypeError(`at must be a Date or a timestamp such as 2027-03-01T09:00:00Z, but is ${JSON.stringify(at)}`);
}
