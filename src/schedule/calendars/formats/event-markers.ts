import type { DaySpan } from '../../types.ts';
import { type EventTexts, type Marker, normalizeLabel } from './calendar-entry.ts';

/**
 * Recognizes how holiday feeds mark observances and working days. A wrong match would run tasks on a holiday, so the
 * patterns match whole labels, never a word inside a sentence. A label is a category, or the start of a description.
 */

export const whole = (...patterns: readonly string[]): RegExp => new RegExp(`^(?:${patterns.join('|')})$`, 'u');

const OBSERVANCE = whole(
  '(?:(?:state|local|regional|national|worldwide|international|united nations|religious|cultural) )?observances?',
  'season|clock change(?:/daylight saving time)?|not an? (?:public |official |legal |bank )?holiday',
  'gedenktage?|kein (?:gesetzlicher |ges\\. )?feiertag',
  "journée d'observance|celebración|observancia|data comemorativa|ricorrenza",
  'niet-officiële feestdag|riiklik tähtpäev|ngày lễ kỷ niệm|祭日|기념일|(?:二十四)?节气',
);

/** A holiday label overrides an observance label of the same event. */
const HOLIDAY = whole(
  '(?:public|national|federal|bank|legal|statutory|official|state|regional|local) holidays?(?: in\\b.*)?',
  'day off|(?:gesetzlicher )?feiertag(?: in\\b.*)?|jour férié|día festivo|feriado|puhkepäev|riigipüha',
  '祝日|공휴일|法定节假日',
);

const WORKDAY = whole(
  '(?:(?:extra|additional|make-?up|make up|alternate|adjusted|compensatory|transferred) )?(?:workday|working day)s?',
  '(?:extra|additional|make-?up|make up) work day',
  '(?:(?:additional )?working(?: day)?|workday) (?:on )?(?:weekend|saturday|sunday)',
  'рабочий день|рабочая суббота|рабочее воскресенье|[á\uFFFD]thelyezett munkanap',
  '班|补班日?|補班日?|上班日?|工作日|補上班|補行上班日?|調整上班日?|调休上班',
  '(?:振替|特別)?出勤日?|休日出勤|営業日|稼働日',
);

/** Chinese names contain the marker without a separator. The lookbehind excludes negations such as 不补班. */
const CHINESE_WORKDAY = /(?<![不无無免需用消])(?:[补補]班|補行上班|调休上班)(?![假休])/u;

const SHORTENED_WORKDAY = whole(
  '(?:shortened|short|reduced) (?:workday|work day|working day)',
  'сокращ[её]нный (?:рабочий )?день|предпраздничный (?:рабочий )?день|lühendatud tööpäev',
);

/** An exchange trades on such a day, unless the event is also marked as a full closure. */
const EARLY_CLOSE = whole('early[ -]clos(?:e|ing|ure)');
const FULL_DAY = whole('full[ -]day(?: clos(?:e|ing|ure))?');

/** Listed like a holiday in the Philippines, although work continues. It does not turn a weekend day into a workday. */
const ORDINARY_WORKDAY = whole('special working (?:day|holiday)');

const CALENDAR_WORD =
  /calend|kalen|agenda|takvim|naptár|lịch|календар|ημερολ|カレンダー|日[历曆]|캘린더|ปฏิทิน|تقويم|יומן/iu;
/** Shorter than any plural ending of the word for "observance". */
const STEM_CHARS = 4;
const LABEL_CHARS_MAX = 200;

export const isWorkdayLabel = (text: string): boolean => WORKDAY.test(normalizeLabel(text));

/**
 * Removes the second line of Google's observances, which explains how to hide them ("To hide observances, go to Google
 * Calendar Settings > …"). In every language, it repeats the word of the first line.
 */
export function stripGoogleHint(description: string): string {
  const [first = '', hint = '', ...rest] = description.split('\n');
  const stem = normalizeLabel(first).slice(0, STEM_CHARS);
  const [instruction = '', calendarName] = normalizeLabel(hint).split(/[>›→]/);
  const isHint =
    stem !== '' &&
    calendarName !== undefined &&
    instruction.includes(stem) &&
    /google/i.test(hint) &&
    CALENDAR_WORD.test(hint);
  return isHint ? [first, ...rest].join('\n') : description;
}

const splitLabels = (text: string, separator: RegExp): readonly string[] =>
  text
    .slice(0, LABEL_CHARS_MAX)
    .split(separator)
    .map((label) => label.replace(/^[\s*]+|[\s.]+$/g, ''))
    .filter((label) => label !== '');

/**
 * Returns the marker of an event, or null if the event is a day off. `specialDay` is Apple's X-APPLE-SPECIAL-DAY.
 * Observances and most shortened workdays are omitted. A make-up workday becomes an extra workday. Feeds mark it with
 * `ALTERNATE-WORKDAY`, `补班`, `（班）` or a label such as "Working day".
 */
export function findMarker(
  { name, description, categories }: EventTexts,
  days: readonly DaySpan[],
  specialDay = '',
): Marker | null {
  if (specialDay === 'ALTERNATE-WORKDAY') return { kind: 'workday' };
  if (specialDay === 'WORK-HOLIDAY') return null;
  const [heading = ''] = description.split(/\n| [-–—] /, 1);
  const labels = [...splitLabels(heading, /[,;]/), ...categories];
  const nameParts = splitLabels(name.normalize('NFKC'), /[()[\]【】:]| [-–—] /);
  const find = (pattern: RegExp, among: readonly string[]) => among.find((text) => pattern.test(normalizeLabel(text)));
  if (find(/^休$/, nameParts) !== undefined) return null;
  if (CHINESE_WORKDAY.test(name) || find(WORKDAY, nameParts) !== undefined) return { kind: 'workday' };
  const texts = [...nameParts, ...labels];
  const earlyClose = find(FULL_DAY, texts) === undefined ? find(EARLY_CLOSE, texts) : undefined;
  const shortened = find(SHORTENED_WORKDAY, texts) ?? earlyClose;
  // Russian production calendars list a shortened day on a weekend only if people work on it.
  if (shortened !== undefined && /день/i.test(shortened) && days.length === 1 && days.every(isWeekendDay))
    return { kind: 'workday' };
  if (shortened !== undefined) return { kind: 'omitted', reason: `marked "${shortened}"` };
  if (find(HOLIDAY, labels) !== undefined) return null;
  if (find(WORKDAY, labels) !== undefined) return { kind: 'workday' };
  const label =
    find(OBSERVANCE, labels) ??
    find(/^observance$/, nameParts.slice(1)) ??
    find(ORDINARY_WORKDAY, texts) ??
    (stripGoogleHint(description) === description ? undefined : labels[0]);
  return label === undefined ? null : { kind: 'omitted', reason: `marked "${label}"` };
}

/** Day 0 was a Thursday. */
export const isWeekendDay = ({ fromDay, throughDay }: DaySpan): boolean =>
  fromDay === throughDay && (fromDay % 7 === 2 || fromDay % 7 === 3);
