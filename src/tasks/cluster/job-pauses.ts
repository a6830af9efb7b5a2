/**
 * The last pause of each job type. A job that inherits its schedule applies its own `misfire` only to the due times in
 * such a pause (`followsUpstreamMisfire`). Since entry version 19.
 */

import { JOB_PAUSE_PERIODS_MAX } from '../limits.ts';

export interface JobPausePeriod {
  readonly receiver: string;
  /** Null is the whole worker name. */
  readonly job: string | null;
  readonly sinceMs: number;
  /** Null while the pause lasts. */
  readonly untilMs: number | null;
}

/** Records that a pause has started or ended. A pause whose start is not recorded covers all earlier times. */
export function recordJobPause(
  periods: readonly JobPausePeriod[],
  { receiver, job }: Pick<JobPausePeriod, 'receiver' | 'job'>,
  change: 'paused' | 'resumed',
  atMs: number,
): readonly JobPausePeriod[] {
  const last = periods.find((one) => one.receiver === receiver && one.job === job);
  const times = change === 'paused' ? { sinceMs: atMs, untilMs: null } : { sinceMs: last?.sinceMs ?? 0, untilMs: atMs };
  return [...periods.filter((one) => one !== last), { receiver, job, ...times }].slice(-JOB_PAUSE_PERIODS_MAX);
}

export const listPausesOfJob = (
  periods: readonly JobPausePeriod[],
  app: string | null,
  name: string | null,
): readonly JobPausePeriod[] =>
  periods.filter(({ receiver, job }) => receiver === app && (job === null || job === name));

export const wasPausedAt = (periods: readonly JobPausePeriod[], atMs: number): boolean =>
  periods.some(({ sinceMs, untilMs }) => sinceMs <= atMs && atMs < (untilMs ?? Infinity));
