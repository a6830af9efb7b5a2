import { realpathSync } from 'node:fs';
import { findZone } from '../../schedule/time-zone.ts';

/** The time zone of crontab lines on this machine. `UTC` if Node does not know the zone. */
export const zoneOfMachine = (): string => findZone(Intl.DateTimeFormat().resolvedOptions().timeZone)?.name ?? 'UTC';

/**
 * The variable TZ wins over /etc/localtime. But somebody may have set it for this shell alone, and cron, which the system
 * starts, does not know of it. Returns the zone of the system if it is another one.
 */
export function otherZoneOfSystem(zone: string, localtime = '/etc/localtime'): string | null {
  try {
    const name = /\/zoneinfo\/(?:posix\/|right\/)?(.+)$/.exec(realpathSync(localtime))?.[1] ?? zone;
    return isSameZone(name, zone) ? null : name;
  } catch {
    return null;
  }
}

/** Zones may have several names, such as Asia/Calcutta and Asia/Kolkata. */
export const isSameZone = (one: string, other: string): boolean => canonical(one) === canonical(other);

function canonical(zone: string): string {
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone: zone }).resolvedOptions().timeZone;
  } catch {
    return zone;
  }
}
