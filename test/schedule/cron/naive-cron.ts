/**
 * A naive reference interpretation of a cron expression, independent of src/schedule. It is lenient: it also parses
 * expressions that xcron rejects, as their author probably intended them, so that suggestions can be checked against
 * it.
 */

export interface NaiveCron {
  readonly seconds: readonly number[];
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  /** `month` counts from 1. */
  isDay(year: number, month: number, day: number): boolean;
  /** True if the expression fires whenever the local time matches, and false if it names fixed times. */
  readonly isWildcard: boolean;
}

const DAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];
const MONTHS = ['JAN', 'FEB', 'MAR', 'APR', 'MAY', 'JUN', 'JUL', 'AUG', 'SEP', 'OCT', 'NOV', 'DEC'];

const isOpen = (field: string): boolean => /^[*?/]/.test(field);

function valuesOf(field: string, from: number, through: number, names: readonly string[] = []): readonly number[] {
  const values = new Set<number>();
  for (const item of field.split(',').filter(Boolean)) {
    const [base = '', step] = item.split('/');
    const [first = '', last] = base.split('-');
    const numberOf = (text: string): number => {
      const name = names.indexOf(text.slice(0, 3).toUpperCase());
      return name < 0 ? Number(text) : name + from;
    };
    const any = first === '*' || first === '?' || first === '';
    let at = any ? from : numberOf(first);
    let end = last === undefined ? at : numberOf(last);
    if (any || (last === undefined && step !== undefined)) end = through;
    if (end < at) end += through - from + 1;
    for (; at <= end; at += Number(step ?? 1)) values.add(at > through ? at - (through - from + 1) : at);
  }
  return [...values].sort((one, other) => one - other);
}

const lengthOf = (year: number, month: number): number => new Date(Date.UTC(year, month, 0)).getUTCDate();
const weekdayOf = (year: number, month: number, day: number): number =>
  new Date(Date.UTC(year, month - 1, day)).getUTCDay();

function isDate(item: string, year: number, month: number, day: number): boolean {
  const last = lengthOf(year, month);
  const [, fromEnd, back = '0', date, workday] = /^(L)?(?:-(\d+))?(\d+)?(W)?$/i.exec(item) ?? [];
  if (fromEnd === undefined && workday === undefined) return valuesOf(item, 1, 31).includes(day);
  const target = fromEnd === undefined ? Number(date) : last - Number(back);
  if (target < 1 || target > last) return false;
  if (workday === undefined) return day === target;
  // The nearest working day: tries one day earlier, one later, then two.
  const near = [target, target - 1, target + 1, target - 2, target + 2].filter((each) => each >= 1 && each <= last);
  return near.find((each) => ![0, 6].includes(weekdayOf(year, month, each))) === day;
}

function isWeekday(item: string, sundayIs: 0 | 1, year: number, month: number, day: number): boolean {
  const weekday = weekdayOf(year, month, day);
  const [, name = '', mark, which] = /^([^#]*?)(?:(#)(\d)|#?L)$/i.exec(item) ?? [];
  if (name !== '') {
    const named = DAYS.indexOf(name.slice(0, 3).toUpperCase());
    if ((named < 0 ? (Number(name) - sundayIs) % 7 : named) !== weekday) return false;
    return mark === undefined ? day + 7 > lengthOf(year, month) : Math.ceil(day / 7) === Number(which);
  }
  if (/^L$/i.test(item)) return weekday === 6;
  // Replaces names first, because only numbers depend on whether Sunday is 0 or 1.
  const numbered = item.replace(/[a-z]{3,}/gi, (text) => `${DAYS.indexOf(text.slice(0, 3).toUpperCase()) + sundayIs}`);
  const [base = '', step] = numbered.split('/');
  if (/^[*?]?$/.test(base))
    return valuesOf(`${sundayIs}-${6 + sundayIs}/${step ?? 1}`, sundayIs, 6 + sundayIs).includes(weekday + sundayIs);
  const through = 7;
  const [first = '', last] = base.split('-');
  if (last === undefined && step === undefined) return (Number(first) - sundayIs) % 7 === weekday;
  let end = last === undefined ? 6 + sundayIs : Number(last);
  if (end < Number(first)) end += through;
  for (let at = Number(first); at <= end; at += Number(step ?? 1)) if ((at - sundayIs) % 7 === weekday) return true;
  return false;
}

/**
 * `fields` has five fields, or six if the first is the seconds field. `sundayIs` is 0 in cron, and 1 in Quartz and
 * EventBridge.
 */
export function parseNaiveCron(fields: readonly string[], sundayIs: 0 | 1 = 0): NaiveCron {
  const [second = '', minute = '', hour = '', dates = '', months = '', weekdays = ''] =
    fields.length === 5 ? ['0', ...fields] : fields;
  const monthNumbers = valuesOf(months, 1, 12, MONTHS);
  const dateItems = dates.split(',');
  const weekdayItems = weekdays.replace(/^\+/, '').split(',');
  const needsBoth = isOpen(dates) || isOpen(weekdays) || weekdays.startsWith('+');
  return {
    seconds: valuesOf(second, 0, 59),
    minutes: valuesOf(minute, 0, 59),
    hours: valuesOf(hour, 0, 23),
    isWildcard: [second, minute, hour].some((field) => isOpen(field) || /^\d+\//.test(field)),
    isDay(year, month, day) {
      if (!monthNumbers.includes(month)) return false;
      const byDate = dateItems.some((item) => isDate(item, year, month, day));
      const byWeekday = weekdayItems.some((item) => isWeekday(item, sundayIs, year, month, day));
      return needsBoth ? byDate && byWeekday : byDate || byWeekday;
    },
  };
}

/** A period in which the zone is `offsetMs` ahead of UTC. */
export interface NaiveOffsetPeriod {
  readonly startMs: number;
  readonly endMs: number;
  readonly offsetMs: number;
}

const QUARTER_MS = 900_000;
const DAY_MS = 86_400_000;

/** Samples the zone's offset once a day, and every quarter of an hour on days on which it changes. */
export function sampleOffsetPeriods(timezone: string, fromMs: number, throughMs: number): readonly NaiveOffsetPeriod[] {
  const clock = new Intl.DateTimeFormat('sv-SE', { timeZone: timezone, dateStyle: 'short', timeStyle: 'medium' });
  const offsetAt = (atMs: number): number => Date.parse(`${clock.format(atMs).replace(' ', 'T')}Z`) - atMs;
  const found: NaiveOffsetPeriod[] = [];
  let startMs = fromMs;
  let offsetMs = offsetAt(fromMs);
  for (let dayMs = fromMs; dayMs <= throughMs; dayMs += DAY_MS) {
    if (offsetAt(dayMs + DAY_MS) === offsetMs) continue;
    let setMs = dayMs;
    while (offsetAt(setMs) === offsetMs) setMs += QUARTER_MS;
    found.push({ startMs, endMs: setMs, offsetMs });
    [startMs, offsetMs] = [setMs, offsetAt(setMs)];
  }
  return [...found, { startMs, endMs: Number.POSITIVE_INFINITY, offsetMs }];
}

/**
 * Returns all fires after `fromMs` and up to `throughMs`. The periods must start two days earlier. A wildcard
 * expression fires whenever the clock shows a matching time. A fixed time fires once: when the clock first shows it or,
 * if DST skips it, right after the gap. With `skip` it does not fire in that case, and with `both` it fires each time
 * it is shown.
 */
export function naiveFires(
  cron: NaiveCron,
  periods: readonly NaiveOffsetPeriod[],
  fromMs: number,
  throughMs: number,
  dst = 'once',
): readonly number[] {
  const fires = new Set<number>();
  // A local day begins at most one day away from the same day in UTC.
  const firstDay = Math.floor(fromMs / DAY_MS) - 1;
  for (let dayMs = firstDay * DAY_MS; dayMs <= throughMs + DAY_MS; dayMs += DAY_MS) {
    const date = new Date(dayMs);
    if (!cron.isDay(date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate())) continue;
    const near = periods.filter(({ startMs, endMs }) => startMs < dayMs + 3 * DAY_MS && endMs > dayMs - 2 * DAY_MS);
    for (const hour of cron.hours)
      for (const minute of cron.minutes)
        for (const second of cron.seconds) {
          const localMs = dayMs + hour * 3_600_000 + minute * 60_000 + second * 1_000;
          if (cron.isWildcard || dst === 'both') {
            for (const { startMs, endMs, offsetMs } of near) {
              const atMs = localMs - offsetMs;
              if (atMs >= startMs && atMs < endMs) fires.add(atMs);
            }
          }
          if (cron.isWildcard) continue;
          const reached = near.find(({ endMs, offsetMs }) => endMs + offsetMs > localMs);
          if (reached === undefined) continue;
          const atMs = localMs - reached.offsetMs;
          if (atMs >= reached.startMs || dst !== 'skip') fires.add(Math.max(reached.startMs, atMs));
        }
  }
  return [...fires].filter((atMs) => atMs > fromMs && atMs <= throughMs).sort((one, other) => one - other);
}
