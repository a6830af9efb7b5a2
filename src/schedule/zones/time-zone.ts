import { CACHED_UNKNOWN_ZONES_MAX, CACHED_ZONE_OFFSETS_MAX, CACHED_ZONES_MAX, ZONE_NAME_CHARS_MAX } from '../limits.ts';
import { createLruMap } from '../lru-map.ts';
import type { UtcOffsetLookup } from './zone-file.ts';

/**
 * Time zone rules that are newer than those of Intl. Nodes may have different versions, so the leader computes each
 * fire once and stores it in the event (invariant I3).
 */
export interface ZoneData {
  /** The tz database version, such as `2027a`. */
  readonly version: string;
  /** Returns the zone's offset function, or null if the data has no such zone. */
  readonly zone: (name: string) => UtcOffsetLookup | null;
}

/** A period during which a zone has one offset from UTC. `local = instant + offset`, all in whole seconds. */
interface OffsetPeriod {
  readonly startSec: number;
  /** The first second after the period. */
  readonly endSec: number;
  readonly offsetSec: number;
}

export interface Zone {
  readonly name: string;
  offsetSecAt(instantSec: number): number;
  /** The periods that cover everything from `fromSec` to `throughSec`, in order. */
  offsetPeriods(fromSec: number, throughSec: number): readonly OffsetPeriod[];
}

/** A clock change: its instant, and the offsets before and after it. */
export interface OffsetChange {
  readonly atSec: number;
  readonly beforeSec: number;
  readonly afterSec: number;
}

export const DAY_SEC = 86_400;
/**
 * Nearly all clock changes since 1970 happened on a quarter of an hour. Searching those first takes 9 offset lookups
 * instead of 17.
 */
const QUARTER_HOUR_SEC = 900;

/** ICU accepts these names from old Java versions. They are ambiguous and not in the IANA database. */
const NOT_IANA = new Set(
  'ACT AET AGT ART AST BET BST CAT CNT CST CTT EAT ECT IET IST JST MIT NET NST PLT PNT PRT PST SST VST'.split(' '),
);
/** Area/Location, or an old single name. Intl would also accept offsets such as +05:30, which are not allowed here. */
const ZONE_NAME = /^[A-Za-z][A-Za-z0-9_+-]*(?:\/[A-Za-z0-9_+-]+)*$/;

let zones = createLruMap<string, Zone>(CACHED_ZONES_MAX);
let unknownNames = createLruMap<string, 1>(CACHED_UNKNOWN_ZONES_MAX);
let data: ZoneData | null = null;

/**
 * Switches to newer zone data, or to Intl's data if null. Callers must recompute anything that they derived from a
 * zone.
 */
export function setZoneData(newer: ZoneData | null): void {
  data = newer;
  zones = createLruMap(CACHED_ZONES_MAX);
  unknownNames = createLruMap(CACHED_UNKNOWN_ZONES_MAX);
}

export const getZoneData = (): ZoneData | null => data;

/** Returns null if the tz data of this process does not know the zone. */
export function findZone(name: string): Zone | null {
  const cached = zones.get(name);
  if (cached !== undefined) return cached;
  if (name.length > ZONE_NAME_CHARS_MAX || unknownNames.get(name) !== undefined) return null;
  const zone = loadZone(name);
  if (zone === null) unknownNames.set(name, 1);
  else zones.set(name, zone);
  return zone;
}

export function listOffsetChanges(zone: Zone, fromSec: number, throughSec: number): readonly OffsetChange[] {
  const periods = zone.offsetPeriods(fromSec, throughSec);
  return periods.slice(1).map(({ startSec: atSec, offsetSec: afterSec }, index) => ({
    atSec,
    beforeSec: periods[index]?.offsetSec ?? afterSec,
    afterSec,
  }));
}

function loadZone(name: string): Zone | null {
  // UTC is the default zone and never changes. Creating the first Intl formatter takes 50 ms, and the first new
  // task would have to wait for that.
  if (name.toUpperCase() === 'UTC') return createUtcZone('UTC');
  if (!ZONE_NAME.test(name) || NOT_IANA.has(name.toUpperCase()) || /^(?:SystemV|posix|right)\//i.test(name))
    return null;
  try {
    const clock = new Intl.DateTimeFormat('en-US', {
      timeZone: name,
      calendar: 'gregory',
      numberingSystem: 'latn',
      hourCycle: 'h23',
      year: 'numeric',
      month: 'numeric',
      day: 'numeric',
      hour: 'numeric',
      minute: 'numeric',
      second: 'numeric',
    });
    const resolved = clock.resolvedOptions().timeZone;
    // Intl replaces some names with aliases (Asia/Kolkata becomes Asia/Calcutta). The user's name is kept, and only its
    // case is corrected.
    const asWritten = resolved.toLowerCase() === name.toLowerCase() ? resolved : name;
    if (resolved === 'UTC') return createUtcZone(asWritten);
    // Some systems only have a zone's canonical name.
    const offsetSecAt = data?.zone(asWritten) ?? data?.zone(resolved);
    return createSampledZone(asWritten, offsetSecAt ?? ((instantSec) => readOffsetSec(clock, instantSec)));
  } catch {
    // The zone may be newer than Intl's data.
    const offsetSecAt = data?.zone(name) ?? null;
    return offsetSecAt === null ? null : createSampledZone(name, offsetSecAt);
  }
}

export const UTC_ZONE = createUtcZone('UTC');

function createUtcZone(name: string): Zone {
  return {
    name,
    offsetSecAt: () => 0,
    offsetPeriods: (fromSec, throughSec) => [{ startSec: fromSec, endSec: throughSec + 1, offsetSec: 0 }],
  };
}

/**
 * Reads the offset at the start of each UTC day, and finds a change within a day by binary search. Both are cached. Two
 * changes within one UTC day would be seen as one.
 */
function createSampledZone(name: string, readSec: UtcOffsetLookup): Zone {
  const offsetsSec = createLruMap<number, number>(CACHED_ZONE_OFFSETS_MAX);
  const changesSec = createLruMap<number, number>(CACHED_ZONE_OFFSETS_MAX);

  function offsetSecAtDay(day: number): number {
    const cached = offsetsSec.get(day);
    if (cached !== undefined) return cached;
    const offsetSec = readSec(day * DAY_SEC);
    offsetsSec.set(day, offsetSec);
    return offsetSec;
  }

  /**
   * Returns the first second that has the day's final offset. If the change is exactly at the end of the day, this is
   * the start of the next day.
   */
  function changeSecIn(day: number, offsetAfterSec: number): number {
    const cached = changesSec.get(day);
    if (cached !== undefined) return cached;
    const isAfter = (instantSec: number): boolean => readSec(instantSec) === offsetAfterSec;
    const startSec = day * DAY_SEC;
    let afterSec = bisectChange(startSec, startSec + DAY_SEC, QUARTER_HOUR_SEC, isAfter);
    if (isAfter(afterSec - 1)) afterSec = bisectChange(afterSec - QUARTER_HOUR_SEC, afterSec, 1, isAfter);
    changesSec.set(day, afterSec);
    return afterSec;
  }

  function offsetSecAt(instantSec: number): number {
    const day = Math.floor(instantSec / DAY_SEC);
    const before = offsetSecAtDay(day);
    const after = offsetSecAtDay(day + 1);
    return before === after || instantSec < changeSecIn(day, after) ? before : after;
  }

  function offsetPeriods(fromSec: number, throughSec: number): readonly OffsetPeriod[] {
    const found: OffsetPeriod[] = [];
    let startSec = fromSec;
    let offsetSec = offsetSecAt(fromSec);
    const lastDay = Math.floor(throughSec / DAY_SEC);
    for (let day = Math.floor(fromSec / DAY_SEC); day <= lastDay; day += 1) {
      const after = offsetSecAtDay(day + 1);
      if (after === offsetSec) continue;
      const changeSec = changeSecIn(day, after);
      if (changeSec > throughSec) break;
      found.push({ startSec, endSec: changeSec, offsetSec });
      startSec = changeSec;
      offsetSec = after;
    }
    found.push({ startSec, endSec: throughSec + 1, offsetSec });
    return found;
  }

  return { name, offsetSecAt, offsetPeriods };
}

/** A binary search in steps of `unitSec`. `isAfter` must be false at `beforeSec` and true at `afterSec`. */
function bisectChange(beforeSec: number, afterSec: number, unitSec: number, isAfter: (sec: number) => boolean): number {
  let low = 0;
  let high = (afterSec - beforeSec) / unitSec;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (isAfter(beforeSec + middle * unitSec)) high = middle;
    else low = middle;
  }
  return beforeSec + high * unitSec;
}

function readOffsetSec(clock: Intl.DateTimeFormat, instantSec: number): number {
  const [month = 0, day = 0, year = 0, hour = 0, minute = 0, second = 0] = (
    clock.format(instantSec * 1_000).match(/\d+/g) ?? []
  ).map(Number);
  return Date.UTC(year, month - 1, day, hour, minute, second) / 1_000 - instantSec;
}
