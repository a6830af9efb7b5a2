import { DAY_MS } from '../../lib/base/time-units.ts';
import { formatEpochDay } from '../calendar-content.ts';
import { MONTH_WORDS, RANGE_MARK, WEEKDAY } from './date-words.ts';

/**
 * Checks the text around a line's dates. Whatever could be a day must have a shape that is known to belong to a label.
 * Every repetition is bounded, so a search takes linear time.
 */

const DAY = String.raw`(?:3[01]|[12]\d|0?[1-9])(?!\d)`;
const ORDINAL = '(?:st|nd|rd|th|er)';
const MONTH = String.raw`(?<![a-z])(?:${MONTH_WORDS.join('|')})(?![\p{sc=Latin}\p{sc=Cyrillic}])`;
const MONTH_PATTERNS = MONTH_WORDS.map((words) => new RegExp(words, 'iu'));
const WITH_WORD = String.raw`${DAY}${ORDINAL}?(?: of| de)?[-/. ]{0,3}${MONTH}|${MONTH}[-/. ]{0,3}${DAY}${ORDINAL}?|(?:\d\d?[月월] ?)?${DAY}[日일号](?![間间目간차])`;
const CANDIDATE = new RegExp(
  String.raw`(?<![\d第]|\d[-/.:])(?:(?<date>${WITH_WORD}|${DAY}(?:\. ?${DAY}\.|/${DAY}|\.(?:0[1-9]|1[0-2])(?!\d)))|(?<pair>${DAY}[-.] ?${DAY})|${DAY}(?!:\d)(?<ordinal>${ORDINAL}|\.)?)`,
  'giu',
);
const FILLER = String.raw`(?:[ .()]|\(\p{L}[\p{L}.・]{0,9}\)|(?:${WEEKDAY}|the)\.?,?){0,6}`;
const LINK = String.raw`${FILLER}(?:${RANGE_MARK}|[/&+、・→…ー和及と]|->|\.\.|and|und|au|al|et|hasta|tot|t/m|по|до)${FILLER}`;
const IS_LINK = new RegExp(`^${LINK}$`, 'iu');
const LINK_CHARS_MAX = 40;
const UNTIL = /(?:\b(?:till?|until|through|thru|bis(?: zum)?)|至) ?$/i;
/** A range whose end is a name, as in `24.12.2027 bis Silvester`. A time of day ends no range. */
const NAMED_END = /^ ?(?:(?:till|until|through|thru|bis) |至)(?!noon|midday|mittag)\p{L}/iu;
/** The label of a moved holiday can name its original day, and that of a closure the next workday. */
const REMARK =
  /observ|substitut|in lieu|instead|moved|falls on|reopen|updated|ersatz|statt|traslad|перен[ое]с|振替|대체|[补補]|上班/iu;
const NAME =
  /^(?:4th of july|july 4th|3\.1 ?절|24\/7 (?:support|service)|9\/11 (?:memorial|remembrance)|(?:\d\.5 days|\d\d?-\d\d uhr)\b|1\/2 ?(?:day|tag))/iu;
/** A number that a unit, an event or a month of the Persian, Islamic or Hebrew calendar follows is no end of a range. */
const NUMBERED_NAME =
  /^\d+(?:[ -](?:hours?|years?(?![ -]end)|farvardin|khordad|bahman|esfand|muharram|safar|rajab|shawwal|tishrei|shevat|adar|av)|(?:st|nd|rd|th) (?:night|birthday|annual(?! (?:leave|holiday|vacation|break|clos|shut))))(?![\p{L}.])/iu;
/** How many days after its original day a holiday is observed. */
const DELAYS_DAYS = [1, 2, 3, 4, 5, 6];
/** Text further from the dates is a description. */
const CHECKED_CHARS_MAX = 1_000;

export interface LineRemainder {
  readonly before: string;
  readonly after: string;
  /** The dates that were read, as `2027-12-24`. */
  readonly dates: readonly string[];
  /** Next to `2027-12-24`, other forms are labels unless they are linked to it. Elsewhere, they are days too. */
  readonly allowsDatesInLabels: boolean;
}

function repeatsDate(text: string, date: string): boolean {
  const [, month = 0, day] = date.split('-').map(Number);
  const [one, other] = (text.match(/\d+/g) ?? []).map(Number);
  if (/[月월]/.test(text)) return one === month && other === day;
  if (other !== undefined && text.endsWith('.')) return one === day && other === month;
  if (other !== undefined) return (one === day && other === month) || (one === month && other === day);
  return one === day && [-1, month - 1].includes(MONTH_PATTERNS.findIndex((pattern) => pattern.test(text)));
}

const isShortlyBefore = (text: string, date: string): boolean =>
  DELAYS_DAYS.some((days) => repeatsDate(text, formatEpochDay(Date.parse(date) / DAY_MS - days)));

function isLabel(match: RegExpExecArray, side: 'before' | 'after', line: LineRemainder): boolean {
  const { 0: text, index, input, groups: { date, pair, ordinal } = {} } = match;
  const preceding = input.slice(Math.max(0, index - LINK_CHARS_MAX), index);
  const following = input.slice(index + text.length, index + text.length + LINK_CHARS_MAX);
  const gap = side === 'after' ? preceding : following;
  const isRepeated = line.dates.some((read) => repeatsDate(text, read));
  const isName = NAME.test(text + following);
  const isLinked = (gap.length < LINK_CHARS_MAX && IS_LINK.test(gap)) || (gap === '. ' && pair !== undefined);
  if (!isLinked) {
    if (date === undefined || isRepeated) return true;
    // In `Dec 24, 2027-12-31`, two dates share the year.
    if (side === 'before' && /^,? $/.test(gap) && /[a-z]/i.test(text) && !isName) return false;
    const isRemark = REMARK.test(input) || /\bfor $/i.test(preceding);
    return !UNTIL.test(preceding) && (line.allowsDatesInLabels || isRemark || isName);
  }
  // Only a spaced dash or slash also separates a date from its name, or from a row number.
  const isSeparator = / (?:--?|\/) $/.test(gap);
  const last = line.dates.at(-1) ?? '';
  const lastDay = Number(last.slice(-2));
  if (date !== undefined || pair !== undefined) {
    // Next to 2 January, 2/1 can be the same day or 1 February.
    if (!/\p{L}/u.test(text))
      return isSeparator && ((isRepeated && lastDay > 12) || (isName && /^ ?\p{L}/u.test(following)));
    const isMoved = (side === 'after' && isShortlyBefore(text, last)) || (isName && REMARK.test(following));
    // The 4th of July is observed a day early if it is a Saturday.
    const isEarly = isName && line.allowsDatesInLabels && last.endsWith('-07-03');
    return isRepeated || (isSeparator && (isMoved || isEarly));
  }
  if (isRepeated) return true;
  if (side === 'before') return isSeparator && ordinal === undefined;
  if (isSeparator && NUMBERED_NAME.test(text + following)) return true;
  // `2. Weihnachtstag` and `3 Kings` are names, but `24 Dec 2027 - 31 Closed` is a range.
  const isCount = /^[1-4]\D/.test(text) || /^(?:\p{L}| of | anniversary| day of )/iu.test(following);
  const isEarlier = Number.parseInt(text, 10) < lastDay;
  return /^[ -]?\p{L}/u.test(following) && (isSeparator || gap === '-') && (isEarlier || isCount);
}

/** Returns the reason to refuse a line that names a day besides its dates, or null. */
export function describeUnreadDay(line: LineRemainder, location: string): string | null {
  const texts = { before: line.before.slice(-CHECKED_CHARS_MAX), after: line.after.slice(0, CHECKED_CHARS_MAX) };
  for (const side of ['before', 'after'] as const)
    for (const match of texts[side].normalize('NFKC').replace(/ +/g, ' ').matchAll(CANDIDATE)) {
      if (isLabel(match, side, line)) continue;
      const problem =
        side === 'before' ? `the first day in ${location} has no year` : `the range in ${location} ends without a year`;
      return `${problem} ("${match[0]}"): write a range as 2027-12-24/2027-12-31, and begin a comment with #`;
    }
  if (line.dates.length > 1 || !NAMED_END.test(texts.after)) return null;
  return `the range in ${location} does not end with a date: write it as 2027-12-24/2027-12-31`;
}

/** Outlook ends an all-day event at midnight of the next day, while a database appends midnight to the last day. */
export const describeMidnightEnd = (location: string): string =>
  `the range in ${location} ends at midnight, so its last day is ambiguous: write the last day off without a time`;
