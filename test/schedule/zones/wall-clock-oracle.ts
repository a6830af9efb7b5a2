/**
 * A simple reference implementation of cron schedules, used as a test oracle. It steps through real time minute by
 * minute and gets the local time from Intl. It shares no code with src/schedule.
 */

const MINUTE_MS = 60_000;
const QUARTER_MS = 15 * MINUTE_MS;
const clocks = new Map<string, Intl.DateTimeFormat>();
const lastShown = new Map<string, { readonly atMs: number; readonly shownMs: number }>();

/**
 * Returns the local time in milliseconds, as if it were UTC. Clocks only change on a quarter of an hour, so one Intl
 * lookup per quarter is enough.
 */
function wallClockMs(timezone: string, atMs: number): number {
  const sinceQuarterMs = atMs % QUARTER_MS;
  return shownMs(timezone, atMs - sinceQuarterMs) + sinceQuarterMs;
}

function shownMs(timezone: string, atMs: number): number {
  const last = lastShown.get(timezone);
  if (last?.atMs === atMs) return last.shownMs;
  let clock = clocks.get(timezone);
  if (clock === undefined) {
    clock = new Intl.DateTimeFormat('sv-SE', { timeZone: timezone, dateStyle: 'short', timeStyle: 'medium' });
    clocks.set(timezone, clock);
  }
  const shown = { atMs, shownMs: Date.parse(`${clock.format(atMs).replace(' ', 'T')}Z`) };
  lastShown.set(timezone, shown);
  return shown.shownMs;
}

/** One field of a five-field expression: the values that it allows, and whether it starts with a star. */
export interface OracleField {
  readonly text: string;
  readonly values: readonly number[];
  readonly star: boolean;
}

export interface OracleCron {
  readonly minute: OracleField;
  readonly hour: OracleField;
  readonly dayOfMonth: OracleField;
  readonly month: OracleField;
  readonly dayOfWeek: OracleField;
}

export function formatOracleCron(cron: OracleCron): string {
  return [cron.minute, cron.hour, cron.dayOfMonth, cron.month, cron.dayOfWeek].map((field) => field.text).join(' ');
}

function matches(cron: OracleCron, localMs: number): boolean {
  const local = new Date(localMs);
  const byDate = cron.dayOfMonth.values.includes(local.getUTCDate());
  const byWeekday = cron.dayOfWeek.values.includes(local.getUTCDay());
  const day = cron.dayOfMonth.star || cron.dayOfWeek.star ? byDate && byWeekday : byDate || byWeekday;
  return (
    day &&
    cron.minute.values.includes(local.getUTCMinutes()) &&
    cron.hour.values.includes(local.getUTCHours()) &&
    cron.month.values.includes(local.getUTCMonth() + 1)
  );
}

/** All fires after `fromMs` and up to `throughMs`. Both must be whole minutes. */
export function walkFires(cron: OracleCron, timezone: string, fromMs: number, throughMs: number): readonly number[] {
  const realTime = cron.minute.star || cron.hour.star;
  const fires: number[] = [];
  // Starts two days earlier, to know which times the clock has already shown. Clocks have shifted back by up to a day.
  let reachedMs = Number.NEGATIVE_INFINITY;
  for (let atMs = fromMs - 2 * 86_400_000; atMs <= throughMs; atMs += MINUTE_MS) {
    const localMs = wallClockMs(timezone, atMs);
    const firstMs = reachedMs === Number.NEGATIVE_INFINITY ? localMs : reachedMs + MINUTE_MS;
    reachedMs = Math.max(reachedMs, localMs);
    if (atMs <= fromMs) continue;
    if (realTime ? matches(cron, localMs) : matchesAny(cron, firstMs, localMs)) fires.push(atMs);
  }
  return fires;
}

function matchesAny(cron: OracleCron, firstMs: number, throughMs: number): boolean {
  for (let localMs = firstMs; localMs <= throughMs; localMs += MINUTE_MS) if (matches(cron, localMs)) return true;
  return false;
}

/**
 * Returns the days (UTC midnights) on which the zone's offset changes, found by comparing each day with the previous
 * one.
 */
export function clockChangeDays(timezone: string, fromYear: number, throughYear: number): readonly number[] {
  const days: number[] = [];
  let before: number | null = null;
  for (let dayMs = Date.UTC(fromYear, 0, 1); dayMs < Date.UTC(throughYear + 1, 0, 1); dayMs += 86_400_000) {
    const offsetMs = wallClockMs(timezone, dayMs) - dayMs;
    if (before !== null && offsetMs !== before) days.push(dayMs - 86_400_000);
    before = offsetMs;
  }
  return days;
}
