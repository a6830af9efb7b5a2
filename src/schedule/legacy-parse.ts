import { describeSchedule } from './describe.ts';
import { parseSchedule } from './parse.ts';
import type { Schedule } from './types.ts';

/**
 * A schedule that this version would parse differently than the version that created its task. The task keeps its old
 * times until a client updates it.
 */
export interface ReinterpretedSchedule {
  readonly schedule: string;
  /** A description of when the task still fires. */
  readonly firesAs: string;
  /** A description of what the same text means now, or the reason why it is now rejected. */
  readonly isNow: string;
}

/**
 * Detects expressions with a `?`, which come from Quartz and EventBridge. Earlier versions parsed them as crontab
 * expressions with seconds.
 */
export function detectReinterpretedSchedule(
  schedule: Schedule,
  seed: string,
  nowMs: number,
): ReinterpretedSchedule | null {
  if (schedule.kind !== 'cron' || !schedule.format.includes('?')) return null;
  const parsed = parseSchedule(schedule.format, { timezone: schedule.timezone, dst: schedule.dst, nowMs, seed });
  const firesAs = describeSchedule(schedule);
  if (!parsed.ok) {
    // A rejection only because the schedule never fires again does not indicate that it was parsed differently.
    return parsed.error.instead === undefined
      ? null
      : { schedule: schedule.format, firesAs, isNow: parsed.error.message };
  }
  if (parsed.value.kind !== 'cron' || parsed.value.fields === schedule.fields) return null;
  return { schedule: schedule.format, firesAs, isNow: describeSchedule(parsed.value) };
}
