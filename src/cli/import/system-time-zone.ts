import { realpathSync } from 'node:fs';
import { findZone } from '../../schedule/time-zone.ts';

/**
 * Returns the time zone of this machine, which applies to its crontab lines. Falls back to `UTC` if Node does not know
 * the zone.
 */
export const getSystemTimeZone = (): string =>
  findZone(Intl.DateTimeFormat().resolvedOptions().timeZone)?.name ?? 'UTC';

/**
 * Returns the zone of /etc/localtime if it differs from `zone`, otherwise null. The TZ variable overrides
 * /etc/localtime, but it may be set only in this shell, and cron, which the system starts, does not see it.
 */
export function findConflictingSystemZone(zone: string, localtime = '/etc/localtime'): string | null {
  try {
    const name = /\/zoneinfo\/(?:posix\/|right\/)?(.+)$/.exec(realpathSync(localtime))?.[1] ?? zone;
    return isSameZone(name, zone) ? null : name;
  } catch {
    return null;
  }
}

/** Whether two names refer to the same time zone, such as Asia/Calcutta and Asia/Kolkata. */
export const isSameZone = (one: string, other: string): boolean => canonicalZoneName(one) === canonicalZoneName(other);

function canonicalZoneName(zone: string): string {
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone: zone }).resolvedOptions().timeZone;
  } catch {
    return zone;
  }
}
