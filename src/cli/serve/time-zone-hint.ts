import { parseZoneName } from '../../schedule/zones/parse-zone.ts';
import type { Configuration, Environment } from '../../server/config/configuration.ts';

const UTC_NAME = /^:?(?:Etc\/)?(?:UTC|UCT|GMT|Universal|Zulu)$/i;

/** `TZ` sets the time zone of most containers, so users expect schedules to follow it. */
export function formatTimeZoneHint({ sources }: Configuration, { TZ }: Environment): string | null {
  if (!TZ || UTC_NAME.test(TZ) || sources.defaultTimezone !== 'default') return null;
  const timeZone = parseZoneName(TZ.replace(/^:/, ''))?.name;
  if (timeZone === undefined) return null;
  return (
    'schedules without a time zone are in UTC, and only crontab lines follow TZ: ' +
    `set XCRON_DEFAULT_TIMEZONE=${timeZone} for new tasks`
  );
}
