import { tokenize } from './cron-expression.ts';
import { WEEKDAY_ABBREVIATIONS } from './cron-fields.ts';
import { parseZoneName, suggestZone } from './parse-zone.ts';
import type { Zone } from './time-zone.ts';

/** The maximum number of words in a zone name, as in `Turks and Caicos Standard Time`. */
const ZONE_WORDS_MAX = 5;

/** Matches text that looks like a zone name, such as `Europe/Nowhere` and `CLT`. */
const LIKE_ZONE = /^(?:[A-Z][a-z]+\/[A-Z]\w*|(?:africa|america|asia|australia|europe|pacific)\/\S+|[A-Z]{3,5})$/;

const resemblesZoneName = (name: string): boolean =>
  LIKE_ZONE.test(name) && !WEEKDAY_ABBREVIATIONS.includes(name.slice(0, 3));

interface TrailingZone {
  /** The schedule text before the zone. */
  readonly rest: string;
  readonly name: string;
  readonly start: number;
  /** Null if the name is not a valid zone name. */
  readonly zone: Zone | null;
}

/** Finds a time zone after a schedule, as in `0 9 * * 1-5 Europe/Berlin`, also in parentheses or as a comment. */
export function findTrailingZone(text: string): TrailingZone | null {
  const words = tokenize(text);
  for (let count = Math.min(ZONE_WORDS_MAX, words.length - 1); count > 0; count -= 1) {
    const at = words.at(-count)?.start ?? 0;
    const [, before = '', name = ''] =
      /^([#(]*(?:(?:CRON_)?TZ=)?)((?:[a-z]|[+-]\d).*)$/is.exec(text.slice(at).trimEnd()) ?? [];
    const inner = before.includes('(') ? name.replace(/\)$/, '') : name;
    if (inner === '') continue;
    const zone = parseZoneName(inner);
    if (zone === null && suggestZone(inner) === null && !resemblesZoneName(inner)) continue;
    const rest = text.slice(0, at).replace(/[\s#]+$/, '');
    return { rest, name: inner, start: at + before.length, zone };
  }
  return null;
}
