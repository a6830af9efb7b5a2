import { type NaiveOffsetPeriod, naiveFires, parseNaiveCron, sampleOffsetPeriods } from '../../schedule/naive-cron.ts';

/** Lists the occurrences of a task definition with plain loops. It shares no code with src/schedule or src/tasks. */

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

/** The fields that owners edit, as in a request. Durations are whole minutes, such as `50m`. */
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
const parseMinutesMs = (duration: string | null): number => Number.parseInt(duration ?? '0', 10) * MINUTE_MS;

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

const timesOfDays = new Map<string, readonly Omit<Occurrence, 'dueMs'>[]>();

/** Lists the times of the expression on `day`, each with its nominal time on `source`. */
function listTimes({ schedule, timezone, dst }: Definition, day: number, source: number) {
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
  timesOfDays.set(key, times);
  return times;
}

/** Lists the occurrences that are planned for the local days around a period. `jitterFraction` is fixed per task. */
export function listOccurrences(
  definition: Definition,
  calendars: Calendars,
  jitterFraction: number,
  fromMs: number,
  throughMs: number,
): readonly Occurrence[] {
  const { timezone, otherwise } = definition;
  const cron = parseNaiveCron(definition.schedule.split(' '));
  const isOff = createDayOffCheck(definition, calendars);
  const hasRuns = (day: number): boolean => {
    const date = new Date(day * DAY_MS);
    return cron.isDay(date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate());
  };
  const findSourceDay = (day: number): number | null => {
    if (isOff(day)) return null;
    if (hasRuns(day)) return day;
    const step = otherwise === 'next_workday' ? -1 : 1;
    for (let other = day + step; otherwise !== 'skip' && isOff(other); other += step) if (hasRuns(other)) return other;
    return null;
  };
  const startsMs = definition.starts_at === null ? 0 : Date.parse(definition.starts_at);
  const endsMs = definition.ends_at === null ? Infinity : Date.parse(definition.ends_at);
  const planned: Omit<Occurrence, 'dueMs'>[] = [];
  for (let day = Math.floor(fromMs / DAY_MS); day <= throughMs / DAY_MS; day += 1) {
    const source = findSourceDay(day);
    if (source === null) continue;
    for (const { nominalMs, plannedMs } of listTimes(definition, day, source))
      if (startsMs <= plannedMs && plannedMs <= endsMs) planned.push({ nominalMs, plannedMs });
  }
  planned.sort((one, other) => one.plannedMs - other.plannedMs);
  const jitterMs = parseMinutesMs(definition.jitter);
  return planned.map(({ nominalMs, plannedMs }, index) => {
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
  if ('within' in expect) return dueMs + parseMinutesMs(expect.within);
  const timeMs = Date.parse(`1970-01-01T${expect.succeeded_by}Z`);
  for (let day = toLocalDay(timezone, dueMs); ; day += 1) {
    const atMs = toInstantMs(timezone, day * DAY_MS + timeMs);
    if (atMs > dueMs) return atMs;
  }
}
