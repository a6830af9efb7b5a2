import { quoteInput } from '../errors.ts';
import { ZONE_NAME_CHARS_MAX } from '../limits.ts';
import { normalizeScheduleText } from '../normalize-text.ts';
import { findZone, type Zone } from './time-zone.ts';
import { findZonesByAlias } from './zone-aliases.ts';

/** Parses a zone name leniently, accepting `europe/berlin`, `America/New York` and surrounding whitespace. */
export function parseZoneName(text: string): Zone | null {
  const zone = findZone(text);
  if (zone !== null || !/[^\w/+-]/.test(text)) return zone;
  const name = normalizeZoneName(text);
  return name === null ? null : findZone(name.replace(/(?<=[a-z]) (?=[a-z])/gi, '_'));
}

/**
 * Removes whitespace and quotation marks at both ends, and spaces around the slash. Returns null if the text is too
 * long for a zone name.
 */
function normalizeZoneName(text: string): string | null {
  const name = normalizeScheduleText(text.trim()).trim();
  return name.length > ZONE_NAME_CHARS_MAX ? null : name.replace(/\s+/g, ' ').replace(/ ?[/\\] ?/g, '/');
}

/** Suggests a replacement for an invalid zone name. Returns null if there is no suggestion. */
export function suggestZone(text: string): string | null {
  const name = normalizeZoneName(text);
  if (name === null) return null;
  const [offset, sign, hours, minutes = '00'] = /^(?:UTC|GMT)? ?([+-])(\d{1,2})(?::?(\d{2}))?$/i.exec(name) ?? [];
  if (offset === undefined) {
    const zones = findZonesByAlias(name);
    return zones.length === 0 ? null : `Write ${zones.join(' or ')}.`;
  }
  if (Number(hours) + Number(minutes) === 0) return 'Write UTC.';
  const locationHint = 'Write an IANA time zone name, such as Europe/Berlin.';
  // The sign of `Etc/GMT` zones is inverted: positive is west of Greenwich.
  const fixed = `Etc/GMT${sign === '+' ? '-' : '+'}${Number(hours)}`;
  if (minutes !== '00' || findZone(fixed) === null) return locationHint;
  return `${locationHint} ${fixed} is UTC${sign}${Number(hours)} all year.`;
}

export function describeUnknownZone(name: string): string {
  const suggestion = suggestZone(name);
  const problem = `Unknown time zone ${quoteInput(name)}`;
  return suggestion === null ? `${problem}: write a name such as Europe/Berlin or UTC.` : `${problem}. ${suggestion}`;
}
