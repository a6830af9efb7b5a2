import { DAY_MS } from '../../lib/base/time-units.ts';
import { serializeDuration } from '../../lib/text/duration.ts';
import {
  DEAD_LETTER_RETENTION_MS,
  EXECUTIONS_PRUNE_MARGIN,
  FINISHED_TASK_RETENTION_MS,
  JOB_RETENTION_MIN_MS,
  RETAINED_EXECUTIONS_PER_TASK,
} from '../limits.ts';
import { SIZE_LIMIT_BYTES_MAX, SIZE_LIMIT_BYTES_MIN, type SizeLimit, serializeSizeLimit } from './size-limit.ts';

/** The configurable retention limits: the cluster's defaults, and a task's `history` field. */

export const RETAINED_RUNS_MAX = 1_000;
const RETENTION_AGE_MIN_MS = 60_000;
export const RETENTION_AGE_MAX_MS = 366 * DAY_MS;

/**
 * Limits for the finished runs of a task, except dead letters. An absent limit is inherited. The age limit also deletes
 * a task's only run. Raising a limit does not restore deleted runs.
 */
export interface RunRetention {
  readonly runs?: number;
  readonly ageMs?: number;
}

/** The cluster's retention defaults. An absent setting has its built-in value. */
export interface RetentionSettings extends RunRetention {
  readonly deadLettersMs?: number;
  readonly finishedTasksMs?: number;
  /** For jobs without a `retention` of their own (job-retention.ts). Since entry version 12. */
  readonly finishedJobsMs?: number;
  /** For one-time HTTP tasks without a key. Since entry version 16, as is `size`. */
  readonly finishedHttpTasksMs?: number;
  readonly size?: SizeLimit;
}

/** An absent setting stays unchanged, and null restores its built-in value. */
export type RetentionChanges = {
  readonly [Name in keyof RetentionSettings]?: Required<RetentionSettings>[Name] | null;
};

/** The settings in storage order. */
const SETTING_NAMES = [
  'runs',
  'ageMs',
  'deadLettersMs',
  'finishedTasksMs',
  'finishedJobsMs',
  'finishedHttpTasksMs',
  'size',
] as const;

/** Returns the changed settings in storage order, or undefined if none is left. */
export function mergeRetention(
  settings: RetentionSettings | undefined,
  changes: RetentionChanges,
): RetentionSettings | undefined {
  const entries = SETTING_NAMES.flatMap((name) => {
    const value = changes[name] === undefined ? settings?.[name] : changes[name];
    return value == null ? [] : [[name, value] as const];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** Fills in the built-in values. By default, runs have no age limit. */
export const resolveRetention = (settings: RetentionSettings = {}) => ({
  runs: settings.runs ?? RETAINED_EXECUTIONS_PER_TASK,
  ageMs: settings.ageMs ?? null,
  deadLettersMs: settings.deadLettersMs ?? DEAD_LETTER_RETENTION_MS,
  finishedTasksMs: settings.finishedTasksMs ?? FINISHED_TASK_RETENTION_MS,
});

/** The number of surplus runs that are deleted together: a fifth of the retained ones, within limits. */
export const computePruneMargin = (retainedRuns: number): number =>
  Math.max(1, Math.min(EXECUTIONS_PRUNE_MARGIN, Math.floor(retainedRuns / 5)));

export const serializeRetentionAge = (ms: number): string =>
  ms % DAY_MS === 0 ? `${ms / DAY_MS}d` : serializeDuration(ms);

export const describeAgeRange = (minMs = RETENTION_AGE_MIN_MS): string =>
  `${serializeRetentionAge(minMs)} to ${serializeRetentionAge(RETENTION_AGE_MAX_MS)}`;

export const isRetentionAgeInRange = (ms: number, minMs = RETENTION_AGE_MIN_MS): boolean =>
  ms >= minMs && ms <= RETENTION_AGE_MAX_MS;

/** Returns the reason why a setting is out of range, or null if all are valid. */
export function validateRetention(changes: RetentionChanges): string | null {
  const { ageMs, deadLettersMs, finishedTasksMs, finishedJobsMs, finishedHttpTasksMs, size } = changes;
  if (size?.kind === 'fixed' && (size.bytes < SIZE_LIMIT_BYTES_MIN || size.bytes > SIZE_LIMIT_BYTES_MAX))
    return 'size must be from 1MB to 1000TB, auto or off';
  for (const [name, ms] of Object.entries({ finished_jobs: finishedJobsMs, finished_http_tasks: finishedHttpTasksMs }))
    if (ms != null && (ms < JOB_RETENTION_MIN_MS || ms > FINISHED_TASK_RETENTION_MS))
      return `${name} must be from 1m to 7d`;
  if (ageMs != null && !isRetentionAgeInRange(ageMs)) return `age must be from ${describeAgeRange()}`;
  if (deadLettersMs != null && !isRetentionAgeInRange(deadLettersMs))
    return `dead_letters must be from ${describeAgeRange()}`;
  if (finishedTasksMs == null || isRetentionAgeInRange(finishedTasksMs, FINISHED_TASK_RETENTION_MS)) return null;
  const range = `finished_tasks must be from ${describeAgeRange(FINISHED_TASK_RETENTION_MS)}`;
  return finishedTasksMs < FINISHED_TASK_RETENTION_MS
    ? `${range}: if a finished task were deleted earlier, a repeated PUT or "xcron apply" could start it again. For jobs, set finished_jobs (--finished-jobs), and for one-time tasks without a key, finished_http_tasks (--finished-http-tasks)`
    : range;
}

export function toRetentionJson(settings: RetentionSettings | undefined) {
  const { runs, ageMs, deadLettersMs, finishedTasksMs } = resolveRetention(settings);
  return {
    runs,
    age: ageMs === null ? null : serializeRetentionAge(ageMs),
    dead_letters: serializeRetentionAge(deadLettersMs),
    finished_tasks: serializeRetentionAge(finishedTasksMs),
    ...(settings?.finishedJobsMs !== undefined && { finished_jobs: serializeRetentionAge(settings.finishedJobsMs) }),
  };
}

/** The settings that `GET /v1/installation` returns in `extended_retention`. */
export const toExtendedRetentionJson = ({ finishedHttpTasksMs, size }: RetentionSettings = {}) => ({
  ...(finishedHttpTasksMs !== undefined && { finished_http_tasks: serializeRetentionAge(finishedHttpTasksMs) }),
  ...(size !== undefined && { size: serializeSizeLimit(size) }),
});
