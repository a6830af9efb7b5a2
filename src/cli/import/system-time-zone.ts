import { readFileSync, realpathSync, statSync } from 'node:fs';
import { ok, type Result, refused } from '../../base/result.ts';
import { DAY_SEC, findZone } from '../../schedule/time-zone.ts';
import { parsePosixRule, parseTzif, type UtcOffsetLookup } from '../../schedule/zone-file.ts';

export interface SystemTimeZone {
  /** The IANA name, or a message that asks for `TZ`. */
  readonly zone: Result<string, string>;
  /** The zone that xcron 0.3.0 used, if `TZ` is unset and that zone is not the machine's. */
  readonly misread: string | null;
}

const LOCALTIME = '/etc/localtime';
const WEEK_SEC = 7 * DAY_SEC;
const COMPARED_WEEKS = 105;
/** All versions of the tz database that are in use agree about the two years from here. */
const SETTLED_PAST_SEC = Date.UTC(2010, 0) / 1_000;
/** The files in `right/` count leap seconds, so their clock changes are up to a minute later. */
const LEAP_MARGIN_SEC = 60;

export const getSystemTimeZone = (): string => findZone(detectZone() ?? '')?.name ?? 'UTC';

/**
 * Finds the time zone of this machine, which applies to its crontab lines. Intl guesses it from the target of a link or
 * from an abbreviation, so its guess must match the offsets that the C library would read (tzset(3)).
 */
export function findSystemTimeZone(
  { TZ }: { readonly TZ?: string | undefined } = process.env,
  localtime = LOCALTIME,
  detected = detectZone(),
): SystemTimeZone {
  const guess = detected === null ? null : (findZone(detected)?.name ?? 'UTC');
  const isWindowsDefault = TZ === undefined && process.platform === 'win32';
  const name = isWindowsDefault ? guess : identifyZone(TZ?.replace(/^:(?:posix\/)?|^posix\//, '') ?? localtime, guess);
  const misread = TZ === undefined && name !== guess ? guess : null;
  if (name !== null) return { zone: ok(name), misread };
  const source = TZ === undefined ? localtime : `TZ=${JSON.stringify(TZ)}`;
  const advice = 'set TZ to the IANA name of the zone, such as TZ=Europe/Berlin';
  return { zone: refused(`the time zone of this machine cannot be determined from ${source}: ${advice}`), misread };
}

/** Despite its type, Intl returns undefined for a value of `TZ` that it does not know. */
const detectZone = (): string | null => Intl.DateTimeFormat().resolvedOptions().timeZone ?? null;

/** `setting` is a zone name, a path or a POSIX rule. A correct guess is preferred, because tasks have stored it. */
function identifyZone(setting: string, guess: string | null): string | null {
  // A name is trusted even without tzdata, where the C library uses UTC. Nothing else could select a zone there.
  const name = /^(?:utc)?$/i.test(setting) ? 'UTC' : setting;
  if (findZone(name)?.name === name) return guess !== null && isSameZone(guess, name) ? guess : name;
  const offsetSecAt = setting.startsWith('/') ? readZoneFile(setting) : parsePosixRule(setting);
  if (offsetSecAt === null) return null;
  const nowSec = Math.floor(Date.now() / 1_000);
  const linked = findLinkedZone(setting);
  // The sign in these names is that of POSIX.
  const hoursWest = -offsetSecAt(nowSec) / 3_600;
  const fixed = hoursWest === 0 ? 'UTC' : `Etc/GMT${hoursWest > 0 ? '+' : ''}${hoursWest}`;
  const matches = (zone: string): boolean =>
    hasSameOffsets(zone, offsetSecAt, nowSec) ||
    // The file is the zone that it is named after, but from another version of the tz database than Intl's.
    (linked !== null && isSameZone(zone, linked) && hasSameOffsets(zone, offsetSecAt, SETTLED_PAST_SEC));
  return [guess, linked, fixed].find((zone) => zone !== null && matches(zone)) ?? null;
}

/** Without a file, the C library uses UTC. Docker mounts a directory if the host lacks the file. */
function readZoneFile(path: string): UtcOffsetLookup | null {
  try {
    return statSync(path, { throwIfNoEntry: false })?.isFile() === true ? parseTzif(readFileSync(path)) : () => 0;
  } catch {
    return null;
  }
}

/** Compares once a week, and on both sides of each clock change. */
function hasSameOffsets(name: string, offsetSecAt: UtcOffsetLookup, fromSec: number): boolean {
  const zone = findZone(name);
  if (zone === null) return false;
  const weeks = Array.from({ length: COMPARED_WEEKS }, (_, week) => fromSec + week * WEEK_SEC);
  const changes = zone.offsetPeriods(fromSec, fromSec + COMPARED_WEEKS * WEEK_SEC).slice(1);
  const edges = changes.flatMap(({ startSec }) => [startSec - 1, startSec + LEAP_MARGIN_SEC]);
  return [...weeks, ...edges].every((sec) => zone.offsetSecAt(sec) === offsetSecAt(sec));
}

function findLinkedZone(path: string): string | null {
  try {
    return /\/zoneinfo[^/]*\/(?:posix\/|right\/)?(.+)$/.exec(realpathSync(path))?.[1] ?? null;
  } catch {
    return null;
  }
}

/**
 * Returns the zone of /etc/localtime if it differs from `zone`, otherwise null. The TZ variable overrides
 * /etc/localtime, but it may be set only in this shell, and cron, which the system starts, does not see it.
 */
export function findConflictingSystemZone(zone: string, localtime = LOCALTIME): string | null {
  const name = findLinkedZone(localtime) === null ? null : identifyZone(localtime, zone);
  return name === zone ? null : name;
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
