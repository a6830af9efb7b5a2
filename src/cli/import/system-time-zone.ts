import { readFileSync, realpathSync, statSync } from 'node:fs';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { DAY_SEC, findZone } from '../../schedule/zones/time-zone.ts';
import { parsePosixRule, parseTzif, type UtcOffsetLookup } from '../../schedule/zones/zone-file.ts';

const COMPARED_DAYS = 2 * 366;
/** All versions of the tz database that are in use agree about the two years from here. */
const SETTLED_PAST_SEC = Date.UTC(2010, 0) / 1_000;

export interface SystemTimeZone {
  readonly zone: Result<string, string>;
  /** The guess of Intl, which xcron 0.3.0 used, if it is wrong and `TZ` is unset. */
  readonly misread: string | null;
}

/**
 * Finds the time zone of this machine, which applies to its crontab lines. Intl guesses it from the target of a link or
 * from an abbreviation, so its guess must match the offsets that the C library would read (tzset(3)).
 */
export function findSystemTimeZone(
  { TZ }: { readonly TZ?: string | undefined } = process.env,
  localtime = '/etc/localtime',
  // Despite its type, this is undefined for a value of `TZ` that Intl does not know.
  detected = Intl.DateTimeFormat().resolvedOptions().timeZone,
): SystemTimeZone {
  const guess = detected === undefined ? null : (findZone(detected)?.name ?? 'UTC');
  const isWindowsDefault = TZ === undefined && process.platform === 'win32';
  const name = isWindowsDefault ? guess : identifyZone(TZ?.replace(/^:(?:posix\/)?|^posix\//, '') ?? localtime, guess);
  const misread = TZ === undefined && name !== guess ? guess : null;
  const source = TZ === undefined ? localtime : `TZ=${JSON.stringify(TZ)}`;
  const problem = `the time zone cannot be determined from ${source}: set TZ to its IANA name, such as Europe/Berlin`;
  return { zone: name === null ? refused(problem) : ok(name), misread };
}

/** `setting` is a zone name, a path or a POSIX rule. A correct guess is preferred, because tasks have stored it. */
function identifyZone(setting: string, guess: string | null): string | null {
  // A name is trusted even without tzdata, where the C library uses UTC. Nothing else could select a zone there.
  const name = /^(?:utc)?$/i.test(setting) ? 'UTC' : setting;
  if (findZone(name)?.name === name) return guess !== null && isSameZone(guess, name) ? guess : name;
  const [offsetSecAt, linked = null] = setting.startsWith('/') ? readZoneFile(setting) : [parsePosixRule(setting)];
  if (offsetSecAt === null) return null;
  const nowSec = Math.floor(Date.now() / 1_000);
  // The sign in these names is that of POSIX.
  const hoursWest = -offsetSecAt(nowSec) / 3_600;
  const fixed = hoursWest === 0 ? 'UTC' : `Etc/GMT${hoursWest > 0 ? '+' : ''}${hoursWest}`;
  const matches = (zone: string): boolean =>
    hasSameOffsets(zone, offsetSecAt, nowSec) ||
    // The file is the zone that it is named after, but from another version of the tz database than Intl's.
    (linked !== null && isSameZone(zone, linked) && hasSameOffsets(zone, offsetSecAt, SETTLED_PAST_SEC));
  return [guess, linked, fixed].find((zone) => zone !== null && matches(zone)) ?? null;
}

/** Returns the offsets of a file, and the zone that its real path names. */
function readZoneFile(path: string): readonly [UtcOffsetLookup | null, (string | undefined)?] {
  try {
    // Without a file, the C library uses UTC. Docker mounts a directory if the host lacks the file.
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return [() => 0];
    return [parseTzif(readFileSync(path)), /\/zoneinfo[^/]*\/(?:posix\/|right\/)?(.+)$/.exec(realpathSync(path))?.[1]];
  } catch {
    return [null];
  }
}

/** Compares each day, and both sides of each clock change. The files in `right/` are up to a minute late. */
function hasSameOffsets(name: string, offsetSecAt: UtcOffsetLookup, fromSec: number): boolean {
  const periods = findZone(name)?.offsetPeriods(fromSec, fromSec + COMPARED_DAYS * DAY_SEC) ?? [];
  for (const { startSec, endSec, offsetSec } of periods)
    for (let sec = startSec + 60; sec < endSec + DAY_SEC; sec += DAY_SEC)
      if (offsetSecAt(Math.min(sec, endSec - 1)) !== offsetSec) return false;
  return periods.length > 0;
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
