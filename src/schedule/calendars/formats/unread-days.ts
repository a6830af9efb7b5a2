import { ok } from '../../../lib/base/result.ts';
import { DAY_MS } from '../../../lib/base/time-units.ts';
import { formatEpochDay } from '../calendar-content.ts';
import { type CalendarResult, refuseCalendar, truncateForMessage } from './calendar-error.ts';
import { MONTH_WORDS, RANGE_MARK, WEEKDAY } from './date-words.ts';

/**
 * Checks the text around a line's dates. A line that might name a further day is refused.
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
const ENDS_WITH_LINK = new RegExp(`(?:${RANGE_MARK}|&| [au]nd )${FILLER}$`, 'iu');
/** Links that are also ordinary words, or follow an unknown month, as in `24 de dezembro a 2027-12-31`. */
const MAY_BE_LINK =
  /^\.? (?:(?:de )?[\p{L}()-]{3,15} )?(?:[aàey]|a[lo]|at[eé]|do|tot|t\/m|hasta|jusqu['’]au)(?: o| el)?(?: d[ií]a)? $/iu;
const LINK_CHARS_MAX = 40;
const UNTIL = /(?:\b(?:till?|until|through|thru|bis(?: zum)?)|至) ?$/i;
/** A range whose end is a name, as in `24.12.2027 bis Silvester`. A time of day ends no range. */
const NAMED_END = /^ ?(?:(?:till|until|through|thru|bis) |至(?![聖圣]))(?!noon|midday|mittag|lunch)\p{L}/iu;
/** The label of a moved holiday can name its original day, and that of a closure the next workday. */
const REMARK =
  /observ|substitut|in lieu|instead|moved|falls on|reopen|updated|ersatz|statt|traslad|перен[ое]с|振替|대체|[补補]|上班/iu;
const NAME =
  /^(?:4th of july|july 4th|3\.1 ?절|24\/7 (?:support|service)|9\/11 (?:memorial|remembrance)|(?:\d\.5 days|\d\d?-\d\d uhr)\b|1\/2 ?(?:day|tag))/iu;
/** A number that a unit, an event or a month of the Persian, Islamic or Hebrew calendar follows is no end of a range. */
const NUMBERED_NAME =
  /^\d+(?:[ -](?:days|weeks|tết|hours?|years?(?![ -]end)|farvardin|khordad|bahman|esfand|muharram|safar|rajab|shawwal|tishrei|shevat|adar|av)|·\d\d?(?= ?\p{sc=Hangul}{1,5}절)\p{L}{0,6}|(?:st|nd|rd|th) (?:night|birthday|annual(?! (?:leave|holiday|vacation|break|clos|shut))))(?![\p{L}.])/iu;
const CLOSURE =
  /clos|shut|leave|holiday|vacation|break|\boff\b|in[ck]l|geschlossen|ferien|urlaub|ruhe\b|schlie[ßs]|frei\b|pause|[休假]/i;
const DURATION =
  /(?<![\p{sc=Latin}\d/.第])(?<!\b0,)(?:(?:[2-9]|[1-9]\d|\d\.5(?<!0\.5)|two|three|four|five|six|seven|eight|nine|ten|eleven|twelve|[a-z]{3,5}teen|twenty|thirty|zwei|drei|vier|fünf)[ -]?(?:(?:working |business )?days?\b|tage|jours|d[ií]as|дн[яе]|天|日[間间]|連休|일간|일 ?동안)|(?:\d\d?|a|one|two|three|four|five|six|all|whole|eine|zwei)[ -]?(?:weeks?\b|months?\b|woche|semaine|semana|недел|週間|周(?!年))|fortnight\b|[两三四五六七八九]天)/iu;
const OPEN_END =
  /^[ (]{0,2}(?:(?:to|and|und|et|au|hasta|по|до|[&+~〜→]|->|\.\.) [\p{L}\d]+|[~〜]|起|から|부터|ff\b)|\b(?:onwards?|(?:till|until|through|thru|bis) (?!noon|midday|mittag|lunch)(?:\p{L}+|\d\d?(?:st|nd|rd|th))|(?:and|plus) (?:the )?(?:next|following|days? after))/iu;
const NUMBERS_BEFORE = new RegExp(String.raw`(?<![\d/.])(?:${DAY}(?:${ORDINAL}|\.)? ?[,;] ?){1,30}$`, 'i');
const NUMBERS_AFTER = new RegExp(String.raw`^(?:[,;] ?${DAY}${ORDINAL}?(?![/:.]\d|\p{L}|\. )){1,30}`, 'iu');
/** How many days after its original day a holiday is observed. */
const DELAYS_DAYS = [1, 2, 3, 4, 5, 6];
/** A list that falls by this much continues in the next month, as in `30, 31, 1 June`. */
const NEXT_MONTH_STEP_DAYS = -24;
/** The next day of a list can follow a weekend. */
const NEAR_STEP_DAYS = 3;
/** Text further from the dates is a description. */
const CHECKED_CHARS_MAX = 1_000;

export interface LineRemainder {
  readonly before: string;
  readonly after: string;
  /** The dates that were read, as `2027-12-24`. */
  readonly dates: readonly string[];
  /** Next to `2027-12-24`, other forms are labels unless they are linked to it. Elsewhere, a neighboring one is a day. */
  readonly allowsDatesInLabels: boolean;
  readonly durationColumn?: string | undefined;
}

type Side = 'before' | 'after';
type Meaning = 'label' | 'unclear' | 'day';

function repeatsDate(text: string, date: string): boolean {
  const [, month = 0, day] = date.split('-').map(Number);
  const [one, other] = (text.match(/\d+/g) ?? []).map(Number);
  if (/[月월]/.test(text)) return one === month && other === day;
  if (other !== undefined && text.endsWith('.')) return one === day && other === month;
  if (other !== undefined) return (one === day && other === month) || (one === month && other === day);
  return one === day && [-1, month - 1].includes(MONTH_PATTERNS.findIndex((pattern) => pattern.test(text)));
}

const isDaysBefore = (text: string, date: string, distances: readonly number[]): boolean =>
  distances.some((days) => repeatsDate(text, formatEpochDay(Date.parse(date) / DAY_MS - days)));

function isTimeOfDay(text: string, following: string): boolean {
  const hour = Number.parseInt(text.split('-').at(-1) ?? '', 10);
  return (
    !/\p{L}/u.test(text) && (/^ ?[ap]m\b/i.test(following) ? hour <= 12 : /^ ?uhr\b/i.test(following) && hour <= 24)
  );
}

function classifyCandidate(match: RegExpExecArray, side: Side, line: LineRemainder): Meaning {
  const { 0: text, index, input, groups: { date, pair, ordinal } = {} } = match;
  const preceding = input.slice(Math.max(0, index - LINK_CHARS_MAX), index);
  const following = input.slice(index + text.length, index + text.length + LINK_CHARS_MAX);
  const gap = side === 'after' ? preceding : following;
  const isRepeated = line.dates.some((read) => repeatsDate(text, read));
  const isName = NAME.test(text + following);
  const isLinked = (gap.length < LINK_CHARS_MAX && IS_LINK.test(gap)) || (gap === '. ' && pair !== undefined);
  const last = line.dates.at(-1) ?? '';
  const lastDay = Number(last.slice(-2));
  const isOriginalDay = (): boolean => side === 'after' && isDaysBefore(text, last, DELAYS_DAYS);
  // A holiday on a Saturday is observed a day early.
  const isObservedEarly = (): boolean =>
    /^[ (]{1,2}(?:observ|holiday|day\b|in lieu)/i.test(following) && isDaysBefore(text, last, [-1]);
  // Before a noun, `am` can be the German preposition.
  if (isTimeOfDay(text, following)) return isLinked && /^ am \p{Lu}\p{Ll}/u.test(following) ? 'unclear' : 'label';
  if (!isLinked) {
    // As in `2027-12-24 Christmas (24-26 Dec)`.
    if (pair !== undefined && line.dates.length === 1 && text.startsWith(`${lastDay}-`)) return 'unclear';
    if (date === undefined && line.dates.length === 1 && MAY_BE_LINK.test(gap)) return 'unclear';
    if (date === undefined || isRepeated) return 'label';
    // In `Dec 24, 2027-12-31`, two dates share the year.
    if (side === 'before' && /^,? $/.test(gap) && /[a-z]/i.test(text) && !isName) return 'day';
    // In `7/13-2027年7月14日`, the year was taken from the second date.
    if (UNTIL.test(preceding) || /^[年년] ?$/.test(preceding)) return 'day';
    // The date that was read is itself part of a remark in parentheses.
    if (/[(（][^)）]*$/.test(line.before.slice(-LINK_CHARS_MAX))) return 'unclear';
    if (isName || REMARK.test(input) || /\bfor $/i.test(preceding)) return 'label';
    // As in `24 Dec 2027 Christmas, 27 Dec Boxing Day`.
    const isNextEntry = side === 'after' && /^ [^,;|\t]+, $/.test(gap) && /\p{L}/u.test(text);
    const isListed = isNextEntry || /^[\s"',;|\d]*$/.test(gap) || ENDS_WITH_LINK.test(preceding);
    // A half day, unless its position also makes it 2 January or 1 February.
    if (text === '1/2') return isListed ? 'unclear' : 'label';
    return line.allowsDatesInLabels || !isListed || isOriginalDay() || isObservedEarly() ? 'unclear' : 'day';
  }
  // Only a spaced dash or slash also separates a date from its name, or from a row number.
  const isSeparator = / (?:--?|\/) $/.test(gap);
  if (date !== undefined || pair !== undefined) {
    // Next to 2 January, 2/1 can be the same day or 1 February.
    if (!/\p{L}/u.test(text))
      return isSeparator && ((isRepeated && lastDay > 12) || (isName && /^ ?\p{L}/u.test(following))) ? 'label' : 'day';
    const isMoved = isOriginalDay() || (isName && (REMARK.test(following) || last.endsWith('-07-03')));
    if (isRepeated || (isSeparator && isMoved)) return 'label';
    return isSeparator && isObservedEarly() ? 'unclear' : 'day';
  }
  if (isRepeated) return 'label';
  if (side === 'before') return isSeparator && ordinal === undefined ? 'label' : 'day';
  if (isSeparator && NUMBERED_NAME.test(text + following)) return 'label';
  if (!/^[ -]?\p{L}/u.test(following) || !(isSeparator || gap === '-') || /^ closed/i.test(following)) return 'day';
  // `2. Weihnachtstag` and `3 Kings` are names, but `24 Dec 2027 - 31 Office closed` is a range.
  const isCount = /^[1-4]\D/.test(text) || /^(?:\p{L}| of | anniversary| day of )/iu.test(following);
  if (isCount) return ordinal === undefined && following.startsWith(' ') ? 'unclear' : 'label';
  if (Number.parseInt(text, 10) < lastDay) return 'unclear';
  // A word in lower case is more likely to be a month in another language than a name.
  return isSeparator && !CLOSURE.test(following) && !/^ \p{Ll}/u.test(following) ? 'unclear' : 'day';
}

/** Numbers next to a date can be days, as in `Closed: 3, 4, 5 May 2027`, or cells such as a row number. */
function classifyNumbers({ 0: text, index, input }: RegExpExecArray, side: Side, line: LineRemainder): Meaning {
  const numbers = (text.match(/\d+/g) ?? []).map(Number);
  const own = Number(line.dates.at(side === 'before' ? 0 : -1)?.slice(-2));
  const days = side === 'before' ? [...numbers, own] : [own, ...numbers];
  const steps = days.slice(1).map((day, at) => day - (days[at] ?? 0));
  const label = input.slice(0, index);
  if (!line.allowsDatesInLabels && /(?:\D:|\b(?:closed|off|on|am|geschlossen)) ?$/i.test(label)) {
    // As in `ID: 7, 24 Dec 2027`.
    const isDistant =
      numbers.length === 1 && steps.some((step) => step > NEXT_MONTH_STEP_DAYS && (step < 1 || step > NEAR_STEP_DAYS));
    return isDistant && /: ?$/.test(label) && !CLOSURE.test(label) ? 'unclear' : 'day';
  }
  if (steps.some((step) => step <= 0 && step > NEXT_MONTH_STEP_DAYS)) return 'label';
  const isSentence = text.includes(', ') || /\p{L} $/u.test(label);
  const isConsecutive = numbers.length > 1 && steps.every((step) => step === 1);
  // The cells of a table have one separator, and usually no space after it.
  const isUnlikeCells = text.includes(',') ? /[ ;|\t(]$/.test(label) : numbers.length > 1 && text.includes('; ');
  if (!isSentence) return isConsecutive || isUnlikeCells ? 'unclear' : 'label';
  if (side === 'after') return isConsecutive ? 'day' : 'unclear';
  return numbers.length > 1 && label !== '' && !line.allowsDatesInLabels ? 'day' : 'unclear';
}

/** Refuses a line that names a day besides its dates. If it only might name one, the value is its `ambiguity`. */
export function checkRemainder(line: LineRemainder, location: string): CalendarResult<string | undefined> {
  const texts = { before: line.before.slice(-CHECKED_CHARS_MAX), after: line.after.slice(0, CHECKED_CHARS_MAX) };
  const isOneDay = line.dates.length === 1;
  let unclear = isOneDay ? (line.durationColumn ?? OPEN_END.exec(texts.after.normalize('NFKC'))?.[0]) : undefined;
  for (const side of ['before', 'after'] as const) {
    const text = texts[side].normalize('NFKC').replace(/ +/g, ' ');
    if (isOneDay) unclear = DURATION.exec(text)?.[0] ?? unclear;
    const numbers = (side === 'before' ? NUMBERS_BEFORE : NUMBERS_AFTER).exec(text);
    for (const match of [...text.matchAll(CANDIDATE), ...(numbers === null ? [] : [numbers])]) {
      const meaning = (match === numbers ? classifyNumbers : classifyCandidate)(match, side, line);
      if (meaning === 'unclear') unclear ??= match[0];
      if (meaning !== 'day') continue;
      const problem =
        side === 'before' ? `the first day in ${location} has no year` : `the range in ${location} ends without a year`;
      return refuseCalendar(`${problem} (${quote(match[0])}): ${ADVICE}`);
    }
  }
  if (isOneDay && NAMED_END.test(texts.after))
    return refuseCalendar(`the range in ${location} does not end with a date: write it as 2027-12-24/2027-12-31`);
  if (unclear === undefined) return ok(undefined);
  return ok(
    `${quote(unclear)} in ${location} could mean days besides ${line.dates.join('/')}: remove it, or ${ADVICE}`,
  );
}

const ADVICE = 'write a range as 2027-12-24/2027-12-31, and begin a comment with #';
const quote = (text: string): string => `"${truncateForMessage(text.replace(/^[ ,;(]+|[,;] ?$/g, ''))}"`;

/** Outlook ends an all-day event at midnight of the next day, while a database appends midnight to the last day. */
export const describeMidnightEnd = (location: string): string =>
  `the range in ${location} ends at midnight, so its last day is ambiguous: write the last day off without a time`;
