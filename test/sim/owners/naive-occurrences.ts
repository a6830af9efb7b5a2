import {
  type NaiveOffsetPeriod,
  naiveFires,
  parseNaiveCron,
  sampleOffsetPeriods,
} from '../../schedule/cron/naive-cron.ts';

/** Lists the occurrences of a task definition with plain loops. It shares no code with src/schedule or src/tasks. */

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

/** The fields that owners edit, as in a request. A duration has one unit, as in `50m`. */
export interface Definition {
  readonly schedule: string;
  readonly timezone: string;
  readonly dst: string;
  readonly jitter: string | null;
  readonly except: readonly string[] | null;
  readonly otherwise: 'skip' | 'next_workday' | 'previous_workday';
  readonly workdays: 'sun-thu' | 'mon-sat' | null;
  readonly starts_at: string | null;
  readonly ends_at: string | null;
  readonly max_runs: number | null;
  readonly expect: { readonly within: string } | { readonly succeeded_by: string } | null;
  readonly misfire: 'latest' | 'skip' | 'all';
  readonly overlap: 'allow' | 'skip' | 'queue' | 'replace';
}

/** The dates of each calendar, by its name. An extra workday has the prefix `+`. */
export type Calendars = ReadonlyMap<string, readonly string[]>;

export interface Occurrence {
  readonly nominalMs: number;
  /** The time after the workday shift, and before jitter. */
  readonly plannedMs: number;
  readonly dueMs: number;
}

const YEAR_START_MS = Date.UTC(2026, 9, 1);
const offsetPeriods = new Map<string, readonly NaiveOffsetPeriod[]>();

function listOffsetPeriods(timezone: string): readonly NaiveOffsetPeriod[] {
  const periods = offsetPeriods.get(timezone) ?? sampleOffsetPeriods(timezone, YEAR_START_MS, Date.UTC(2029, 0, 1));
  offsetPeriods.set(timezone, periods);
  return periods;
}

export const toLocalMs = (timezone: string, atMs: number): number =>
  atMs + (listOffsetPeriods(timezone).findLast(({ startMs }) => startMs <= atMs)?.offsetMs ?? 0);
export const toLocalDay = (timezone: string, atMs: number): number => Math.floor(toLocalMs(timezone, atMs) / DAY_MS);
export const formatDay = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);

const UNITS_MS: Readonly<Record<string, number>> = { s: 1_000, m: MINUTE_MS, h: HOUR_MS, d: DAY_MS, w: 7 * DAY_MS };
const parseDurationMs = (duration: string): number =>
  Number.parseInt(duration, 10) * (UNITS_MS[duration.slice(-1)] ?? Number.NaN);

export const isInterval = ({ schedule }: Definition): boolean => schedule.startsWith('@every ');
/** Whether the schedule is an interval that does not keep its local time, because it is not in days or weeks. */
export const isExactInterval = (definition: Definition): boolean =>
  isInterval(definition) && !/[dw]$/.test(definition.schedule);

/** Whether runs are claimed before their due time. An item of `except` is a date or the name of a calendar. */
export const allowsPreclaims = ({ overlap, max_runs, except }: Definition): boolean =>
  overlap === 'allow' && max_runs === null && (except ?? []).every((item) => /^\d/.test(item));

/** Returns the first instant at which the zone's clock shows the local time, or a later one. */
export function toInstantMs(timezone: string, localMs: number): number {
  const period = listOffsetPeriods(timezone).find(({ endMs, offsetMs }) => endMs + offsetMs > localMs);
  return Math.max(period?.startMs ?? 0, localMs - (period?.offsetMs ?? 0));
}

const WORKDAYS = { 'mon-fri': [1, 2, 3, 4, 5], 'sun-thu': [0, 1, 2, 3, 4], 'mon-sat': [1, 2, 3, 4, 5, 6] };

export function createDayOffCheck(
  { except, otherwise, workdays }: Definition,
  calendars: Calendars,
): (day: number) => boolean {
  const dates = (except ?? []).flatMap((item) => calendars.get(item) ?? [item]);
  const toDays = (some: readonly string[]) => new Set(some.map((date) => Date.parse(date.slice(-10)) / DAY_MS));
  const days = toDays(dates.filter((date) => !date.startsWith('+')));
  const extraWorkdays = toDays(dates.filter((date) => date.startsWith('+')));
  const isWorkday = (day: number) => extraWorkdays.has(day) || WORKDAYS[workdays ?? 'mon-fri'].includes((day + 4) % 7);
  return (day) => days.has(day) || (otherwise !== 'skip' && !isWorkday(day));
}

type PlannedTime = Omit<Occurrence, 'dueMs'>;

/** The days and times that a schedule names. */
interface Series {
  hasRuns(day: number): boolean;
  /** Lists the times on `day`, each with its nominal time on `source`. */
  listTimes(day: number, source: number): readonly PlannedTime[];
}

const timesOfDays = new Map<string, readonly PlannedTime[]>();

function listCronTimes({ schedule, timezone, dst }: Definition, day: number, source: number) {
  const [minutes = '', hours = ''] = schedule.split(' ');
  const key = [minutes, hours, timezone, dst, day, source].join();
  const cached = timesOfDays.get(key);
  if (cached !== undefined) return cached;
  const cron = parseNaiveCron([minutes, hours, '*', '*', '*']);
  const isDay = (year: number, month: number, date: number) => Date.UTC(year, month - 1, date) === day * DAY_MS;
  const times = cron.hours.flatMap((hour) =>
    cron.minutes.flatMap((minute) => {
      const oneTime = { ...cron, isDay, hours: [hour], minutes: [minute] };
      const fires = naiveFires(oneTime, listOffsetPeriods(timezone), (day - 1) * DAY_MS, (day + 2) * DAY_MS, dst);
      const sourceMs = toInstantMs(timezone, source * DAY_MS + hour * HOUR_MS + minute * MINUTE_MS);
      const shiftMs = source === day ? 0 : (fires[0] ?? 0) - sourceMs;
      return fires.map((plannedMs) => ({ nominalMs: plannedMs - shiftMs, plannedMs }));
    }),
  );
  // The times that a clock change skips all fire at its end, as one run.
  const distinct = [...new Map(times.toReversed().map((time) => [time.plannedMs, time])).values()].toReversed();
  timesOfDays.set(key, distinct);
  return distinct;
}

/** Whether the day fields of an expression match a day, by the fields and the day. */
const matchingDays = new Map<string, boolean>();

function createCronSeries(definition: Definition): Series {
  const fields = definition.schedule.split(' ');
  const dayFields = fields.slice(2).join(' ');
  const cron = parseNaiveCron(fields);
  return {
    hasRuns(day) {
      const key = `${dayFields} ${day}`;
      const date = new Date(day * DAY_MS);
      const matches =
        matchingDays.get(key) ?? cron.isDay(date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate());
      matchingDays.set(key, matches);
      return matches;
    },
    listTimes: (day, source) => listCronTimes(definition, day, source),
  };
}

/** An interval first fires at `starts_at`, or else one interval after `anchorMs`. */
function createIntervalSeries(definition: Definition, anchorMs: number): Series {
  const { schedule, timezone, starts_at } = definition;
  const everyMs = parseDurationMs(schedule.slice('@every '.length));
  if (isExactInterval(definition)) {
    const firstMs = starts_at === null ? anchorMs + everyMs : Date.parse(starts_at);
    const listTimes = (day: number): readonly PlannedTime[] => {
      const fromMs = toInstantMs(timezone, day * DAY_MS);
      const untilMs = toInstantMs(timezone, (day + 1) * DAY_MS);
      const times: PlannedTime[] = [];
      let atMs = firstMs + Math.max(0, Math.ceil((fromMs - firstMs) / everyMs)) * everyMs;
      for (; atMs < untilMs; atMs += everyMs) times.push({ nominalMs: atMs, plannedMs: atMs });
      return times;
    };
    return { hasRuns: () => true, listTimes };
  }
  const firstLocalMs =
    starts_at === null ? toLocalMs(timezone, anchorMs) + everyMs : toLocalMs(timezone, Date.parse(starts_at));
  const toTimeOn = (day: number): number => day * DAY_MS + (firstLocalMs % DAY_MS);
  return {
    hasRuns: (day) => toTimeOn(day) >= firstLocalMs && (toTimeOn(day) - firstLocalMs) % everyMs === 0,
    listTimes: (day, source) => [
      { nominalMs: toInstantMs(timezone, toTimeOn(source)), plannedMs: toInstantMs(timezone, toTimeOn(day)) },
    ],
  };
}

/** Steps back from a removed `starts_at` to the last time on its interval that has passed, and that the clock has shown. */
export function findAnchorBeforeMs(definition: Definition, startsAtMs: number, nowMs: number): number {
  const timezone = isExactInterval(definition) ? 'UTC' : definition.timezone;
  for (let localMs = toLocalMs(timezone, startsAtMs); ;) {
    localMs -= parseDurationMs(definition.schedule.slice('@every '.length));
    const atMs = toInstantMs(timezone, localMs);
    if (atMs <= nowMs && toLocalMs(timezone, atMs) === localMs) return atMs;
  }
}

/** What determines a task's times besides its definition. */
export interface Phase {
  /** The fraction of the jitter, which is fixed per task. */
  readonly jitterFraction: number;
  /** When the task was created or its interval last changed, or a time before its removed `starts_at`. */
  readonly anchorMs: number;
}

/** Lists the occurrences that are planned for a period. */
export function listOccurrences(
  definition: Definition,
  calendars: Calendars,
  { jitterFraction, anchorMs }: Phase,
  fromMs: number,
  throughMs: number,
): readonly Occurrence[] {
  const { timezone, otherwise } = definition;
  const { hasRuns, listTimes } = isInterval(definition)
    ? createIntervalSeries(definition, anchorMs)
    : createCronSeries(definition);
  const isOff = createDayOffCheck(definition, calendars);
  const findSourceDay = (day: number): number | null => {
    if (isOff(day)) return null;
    if (hasRuns(day)) return day;
    const step = otherwise === 'next_workday' ? -1 : 1;
    for (let other = day + step; otherwise !== 'skip' && isOff(other); other += step) if (hasRuns(other)) return other;
    return null;
  };
  const startsMs = definition.starts_at === null ? 0 : Date.parse(definition.starts_at);
  const endsMs = definition.ends_at === null ? Infinity : Date.parse(definition.ends_at);
  const jitterMs = parseDurationMs(definition.jitter ?? '0s');
  // A run after the period can still limit the jitter of the last one in it.
  const lastMs = Math.min(endsMs, throughMs + jitterMs);
  const planned: PlannedTime[] = [];
  for (let day = toLocalDay(timezone, fromMs); day <= toLocalDay(timezone, lastMs); day += 1) {
    const source = findSourceDay(day);
    if (source === null) continue;
    for (const { nominalMs, plannedMs } of listTimes(day, source))
      if (Math.max(startsMs, fromMs) <= plannedMs && plannedMs <= lastMs) planned.push({ nominalMs, plannedMs });
  }
  planned.sort((one, other) => one.plannedMs - other.plannedMs);
  return planned
    .filter(({ plannedMs }) => plannedMs <= throughMs)
    .map(({ nominalMs, plannedMs }, index) => {
      // Jitter ends before the next run, the end of the schedule and the next day off.
      const tomorrow = toLocalDay(timezone, plannedMs) + 1;
      const dayOffMs = isOff(tomorrow) ? toInstantMs(timezone, tomorrow * DAY_MS) : Infinity;
      const limitMs = Math.min(planned[index + 1]?.plannedMs ?? Infinity, endsMs + 1, dayOffMs);
      const seconds = Math.floor(Math.min(jitterMs, limitMs - plannedMs - 1) / 1_000);
      return { nominalMs, plannedMs, dueMs: plannedMs + Math.floor(jitterFraction * (seconds + 1)) * 1_000 };
    });
}

/** Returns the time by which a run that is due at `dueMs` must have succeeded. */
export function computeDeadlineMs({ expect, timezone }: Definition, dueMs: number): number | null {
  if (expect === null) return null;
  if ('within' in expect) return dueMs + parseDurationMs(expect.within);
  const timeMs = Date.parse(`1970-01-01T${expect.succeeded_by}Z`);
  for (let day = toLocalDay(timezone, dueMs); ; day += 1) {
    const atMs = toInstantMs(timezone, day * DAY_MS + timeMs);
    if (atMs > dueMs) return atMs;
  }
}
