import { ok, type Result, refused } from '../../../lib/base/result.ts';
import { formatEpochDay } from '../../../schedule/calendars/calendar-content.ts';
import { startOfDayMs, toLocalEpochDay } from '../../../schedule/calendars/days-off.ts';
import { describeUnknownZone, parseZoneName } from '../../../schedule/zones/parse-zone.ts';
import { findZone, UTC_ZONE, type Zone } from '../../../schedule/zones/time-zone.ts';
import { LEDGER_RETENTION_MS } from '../../../tasks/ledger/ledger.ts';
import type { ReportPeriod } from '../../../tasks/ledger/report.ts';
import { optionalText } from '../../admin/schema-builders.ts';
import { type ApiError, fieldError, refuseField } from '../responses/api-error.ts';
import { INVALID_TIME_BOUND_MESSAGE, parseTimeBound, TIME_BOUND_CHARS_MAX, type TimeBound } from './time-bound.ts';

const DEFAULT_SINCE = '30d';

export const REPORT_PERIOD_PARAMETERS = {
  since: optionalText(
    TIME_BOUND_CHARS_MAX,
    `The start of the period, in the past: a duration before now such as \`2h\`, a date, or a timestamp. The default is \`${DEFAULT_SINCE}\`.`,
  ),
  until: optionalText(
    TIME_BOUND_CHARS_MAX,
    'The end of the period, in the same forms. A date is included, and an instant is not. The default, and the latest end, is now.',
  ),
  timezone: optionalText(
    100,
    'The IANA name of the time zone of days and dates. By default it is that of each task, or the default time zone if a task has none.',
  ),
};

/** The period of a report in one time zone. Day `dates[i]` lasts from `boundariesMs[i]` to `boundariesMs[i + 1]`. */
export interface ZonedPeriod extends ReportPeriod {
  readonly timezone: string;
  readonly dates: readonly string[];
}

/** Parses the period of a report, and returns a function that resolves it for a task's time zone. */
export function parseReportPeriod(
  query: Readonly<Record<string, string>>,
  nowMs: number,
): Result<(taskTimezone: string) => ZonedPeriod, ApiError> {
  const since = parseTimeBound(query.since ?? DEFAULT_SINCE, nowMs);
  if (since === null) return refuseField('/since', INVALID_TIME_BOUND_MESSAGE);
  const until = query.until === undefined ? undefined : parseTimeBound(query.until, nowMs);
  if (until === null) return refuseField('/until', INVALID_TIME_BOUND_MESSAGE);
  const zone = query.timezone === undefined ? undefined : parseZoneName(query.timezone);
  if (zone === null)
    return refused(fieldError('timezone_refused', '/timezone', describeUnknownZone(query.timezone ?? '')));
  if (until !== undefined && endOf(until, zone ?? UTC_ZONE) <= startOf(since, zone ?? UTC_ZONE))
    return refuseField('/until', `must be later than since (default: ${DEFAULT_SINCE})`);
  // Today's date may already have begun in a task's time zone, although it has not in UTC.
  const slackMs = since.kind === 'date' && zone === undefined ? UTC_OFFSET_MAX_MS : 0;
  if (startOf(since, zone ?? UTC_ZONE) > nowMs + slackMs) return refuseField('/since', 'must not be in the future');
  const periods = new Map<string, ZonedPeriod>();
  return ok((taskTimezone) => {
    const chosen = zone ?? findZone(taskTimezone) ?? UTC_ZONE;
    return periods.getOrInsertComputed(chosen.name, () => splitIntoDays(since, until, chosen, nowMs));
  });
}

const UTC_OFFSET_MAX_MS = 14 * 3_600_000;

/** The start of a range. A date begins at midnight in `zone`. */
export const startOf = (bound: TimeBound, zone: Zone): number =>
  bound.kind === 'instant' ? bound.atMs : startOfDayMs(zone, bound.day);
/** The exclusive end of a range. A date is included in full. */
export const endOf = (bound: TimeBound, zone: Zone): number =>
  bound.kind === 'instant' ? bound.atMs : startOfDayMs(zone, bound.day + 1);

function splitIntoDays(since: TimeBound, until: TimeBound | undefined, zone: Zone, nowMs: number): ZonedPeriod {
  const toMs = Math.min(nowMs + 1, until === undefined ? Number.POSITIVE_INFINITY : endOf(until, zone));
  const fromMs = Math.min(toMs, startOf(since, zone));
  const retainedFromMs = Math.min(toMs, Math.max(fromMs, nowMs - LEDGER_RETENTION_MS));
  const dates: string[] = [];
  const boundariesMs = [retainedFromMs];
  for (let day = toLocalEpochDay(zone, retainedFromMs), atMs = retainedFromMs; atMs < toMs; day += 1) {
    atMs = Math.min(toMs, Math.max(atMs, startOfDayMs(zone, day + 1)));
    dates.push(formatEpochDay(day));
    boundariesMs.push(atMs);
  }
  return { timezone: zone.name, fromMs, toMs, dates, boundariesMs };
}
