/**
 * Reads TZif files (RFC 9636) from /usr/share/zoneinfo. Each file lists a zone's transition times, followed by a rule
 * for all later years, such as `CET-1CEST,M3.5.0,M10.5.0/3`.
 */

/** Returns a zone's offset from UTC at an instant, in seconds. */
export type UtcOffsetLookup = (instantSec: number) => number;

const HEADER_BYTES = 44;
const DAY_SEC = 86_400;

/**
 * Parses a TZif file. Returns null if the file is invalid, or has the format of 2005 or earlier, whose times end in
 * 2037.
 */
export function parseTzif(bytes: Uint8Array): UtcOffsetLookup | null {
  try {
    return offsetsOf(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength));
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

function offsetsOf(view: DataView): UtcOffsetLookup | null {
  const first = headerAt(view, 0);
  if (first === null || first.version < 2) return null;
  // The first data block holds the same data with 32-bit times, for programs from before 2005.
  const start = HEADER_BYTES + lengthOf(first, 4);
  const header = headerAt(view, start);
  if (header === null) return null;
  const times = start + HEADER_BYTES;
  const types = times + header.times * 8;
  const offsets = types + header.times;
  const offsetOfType = (type: number): number => view.getInt32(offsets + type * 6);
  const changesSec = Array.from({ length: header.times }, (_, index) => Number(view.getBigInt64(times + index * 8)));
  const offsetsSec = changesSec.map((_, index) => offsetOfType(view.getUint8(types + index)));
  const beforeSec = offsetOfType(0);
  const lastChangeSec = changesSec.at(-1) ?? Number.NEGATIVE_INFINITY;
  const rule = parsePosixRule(readFooter(view, times + lengthOf(header, 8)));
  return (instantSec) => {
    if (instantSec >= lastChangeSec && rule !== null) return rule(instantSec);
    let low = 0;
    let high = changesSec.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((changesSec[middle] ?? 0) <= instantSec) low = middle + 1;
      else high = middle;
    }
    return offsetsSec[low - 1] ?? beforeSec;
  };
}

interface Header {
  readonly version: number;
  readonly times: number;
  /** The size of the lists that contain no times. */
  readonly otherBytes: number;
  readonly leapSeconds: number;
}

function headerAt(view: DataView, at: number): Header | null {
  if (view.getUint32(at) !== 0x545a6966) return null;
  const [utc = 0, standard = 0, leapSeconds = 0, times = 0, types = 0, letters = 0] = [0, 1, 2, 3, 4, 5].map((index) =>
    view.getUint32(at + 20 + index * 4),
  );
  const version = Number(String.fromCharCode(view.getUint8(at + 4)));
  return { version, times, leapSeconds, otherBytes: types * 6 + letters + standard + utc };
}

const lengthOf = ({ times, leapSeconds, otherBytes }: Header, timeBytes: number): number =>
  times * (timeBytes + 1) + leapSeconds * (timeBytes + 4) + otherBytes;

/** The last line of the file. */
function readFooter(view: DataView, at: number): string {
  const bytes = new Uint8Array(view.buffer, view.byteOffset + at, view.byteLength - at);
  return new TextDecoder().decode(bytes).trim();
}

const NAME = '(?:[A-Za-z]{3,}|<[A-Za-z0-9+-]+>)';
const TIME = '([+-]?\\d+(?::\\d+){0,2})';
const RULE = new RegExp(`^${NAME}${TIME}(?:${NAME}${TIME}?,([^,/]+)(?:/${TIME})?,([^,/]+)(?:/${TIME})?)?$`);

/** Parses a POSIX TZ string, which specifies the local times of each year's clock changes. */
export function parsePosixRule(text: string): UtcOffsetLookup | null {
  const [whole, standard = '', daylight, begins, beginsAt = '2', ends, endsAt = '2'] = RULE.exec(text) ?? [];
  if (whole === undefined) return null;
  // POSIX offsets are positive west of Greenwich.
  const standardSec = 0 - secondsOf(standard);
  if (begins === undefined || ends === undefined) return () => standardSec;
  const daylightSec = daylight === undefined ? standardSec + 3_600 : 0 - secondsOf(daylight);
  const beginDay = dayOfYear(begins);
  const endDay = dayOfYear(ends);
  if (beginDay === null || endDay === null) return null;
  const changesOf = (year: number): readonly [number, number] => [
    beginDay(year) * DAY_SEC + secondsOf(beginsAt) - standardSec,
    endDay(year) * DAY_SEC + secondsOf(endsAt) - daylightSec,
  ];
  return (instantSec) => {
    const [beginSec, endSec] = changesOf(new Date((instantSec + standardSec) * 1_000).getUTCFullYear());
    const isDaylight =
      beginSec < endSec ? instantSec >= beginSec && instantSec < endSec : instantSec >= beginSec || instantSec < endSec;
    return isDaylight ? daylightSec : standardSec;
  };
}

function secondsOf(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.replace(/^[+-]/, '').split(':').map(Number);
  return (text.startsWith('-') ? -1 : 1) * (hours * 3_600 + minutes * 60 + seconds);
}

/**
 * Parses a day given as `M3.5.0` (the last Sunday of March), `J60` (1 March in any year) or `59`. The result maps a
 * year to that day, counted from 1970.
 */
function dayOfYear(text: string): ((year: number) => number) | null {
  const dayOf = (year: number, month: number, day: number): number =>
    Date.UTC(year, month - 1, day) / (DAY_SEC * 1_000);
  const [, month, week, weekday] = /^M(\d+)\.([1-5])\.([0-6])$/.exec(text)?.map(Number) ?? [];
  if (month !== undefined && week !== undefined && weekday !== undefined) {
    return (year) => {
      const first = dayOf(year, month, 1);
      const day = first + ((weekday - ((first + 4) % 7) + 7) % 7) + (week - 1) * 7;
      return day < dayOf(year, month + 1, 1) ? day : day - 7;
    };
  }
  const [, julian, count] = /^(J?)(\d+)$/.exec(text) ?? [];
  if (count === undefined) return null;
  const isAfterFebruary = julian === 'J' && Number(count) >= 60;
  // J does not count 29 February.
  return (year) =>
    isAfterFebruary
      ? dayOf(year, 3, 1) + Number(count) - 60
      : dayOf(year, 1, 1) + Number(count) - (julian === 'J' ? 1 : 0);
}
