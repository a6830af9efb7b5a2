import { inlineCalendars } from '../../schedule/calendars.ts';
import { daysOffEndMs, isSameRun, latestFireMs, movedFireMs, nextFireMs } from '../../schedule/next-fire.ts';
import { parseSchedule } from '../../schedule/parse.ts';
import { normalizeScheduleText } from '../../schedule/plain-text.ts';
import { applyRestrictions } from '../../schedule/restrict.ts';
import { getZoneData } from '../../schedule/time-zone.ts';
import type { Calendars, CronSchedule, Schedule, ScheduleContext } from '../../schedule/types.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';

/**
 * Many tasks have the same schedule, so a crontab line is parsed only once. That does not work for `H`, `~`, intervals
 * and instants, which depend on the task or on the present time. There are three levels of maps because one key of all
 * three parts would be a new string for each task.
 */
const LINES_MAX = 2_000;
const understood = new Map<string, Map<string, Map<string, CronSchedule>>>();
let lines = 0;
const HASH = /[h~]/i;

function remember(format: string, { timezone, dst }: ScheduleContext, schedule: CronSchedule): void {
  if (lines >= LINES_MAX) {
    understood.clear();
    lines = 0;
  }
  lines += 1;
  const ofZone = understood.get(timezone) ?? new Map<string, Map<string, CronSchedule>>();
  understood.set(timezone, ofZone);
  const ofRule = ofZone.get(dst) ?? new Map<string, CronSchedule>();
  ofZone.set(dst, ofRule);
  ofRule.set(format, schedule);
}

/** Gives the pure folder `tasks` access to the folder `schedule`. */
export const schedulePlanner: SchedulePlanner = {
  get tzdata() {
    return getZoneData()?.version ?? process.versions.tz ?? 'unknown';
  },
  parse(format, context) {
    const known = understood.get(context.timezone)?.get(context.dst)?.get(format);
    if (known !== undefined) return applyRestrictions(known, context);
    const parsed = parseSchedule(format, context);
    const isShared =
      parsed.ok &&
      parsed.value.kind === 'cron' &&
      context.within === undefined &&
      !HASH.test(normalizeScheduleText(format));
    if (isShared) remember(format, context, parsed.value);
    return parsed;
  },
  nextFireMs,
  latestFireMs,
  movedFireMs,
  offUntilMs: daysOffEndMs,
  isSameRun,
  resolveCalendars: (schedule) => schedule,
};

const NO_CALENDARS: Calendars = {};

/** The same for a node, which knows the calendars that schedules name. */
export function plannerWith(planner: SchedulePlanner, known: () => Calendars | undefined): SchedulePlanner {
  const calendars = (): Calendars => known() ?? NO_CALENDARS;
  const whole = (schedule: Schedule): Schedule => inlineCalendars(schedule, calendars());
  return {
    get tzdata() {
      return planner.tzdata;
    },
    parse: (format, context) =>
      planner.parse(format, context.within === undefined ? context : { ...context, calendars: calendars() }),
    nextFireMs: (schedule, afterMs) => planner.nextFireMs(whole(schedule), afterMs),
    latestFireMs: (schedule, ...about) => planner.latestFireMs(whole(schedule), ...about),
    movedFireMs: (before, after, fireMs) => planner.movedFireMs(whole(before), whole(after), fireMs),
    offUntilMs: (schedule, atMs) => planner.offUntilMs(whole(schedule), atMs),
    isSameRun: (schedule, ...about) => planner.isSameRun(whole(schedule), ...about),
    resolveCalendars: whole,
  };
}
