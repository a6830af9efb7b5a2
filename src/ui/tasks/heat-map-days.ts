import { DAY_MS } from '../../lib/base/time-units.ts';
import type { OccurrenceCounts, TaskReport } from '../api/responses.ts';

/** The days of a task's calendar heat map, computed from its report. */

/** `no-data` is a day that the ledger does not cover, and `idle` a covered day without due times. */
export type DayKind = 'no-data' | 'idle' | 'succeeded' | 'pending' | 'skipped' | 'missed' | 'some-failed' | 'failed';

export interface HeatMapDay {
  /** Such as `2027-03-14`. */
  readonly date: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** The column, from 0. */
  readonly week: number;
  /** The row, from 0 for Monday. */
  readonly weekday: number;
  readonly kind: DayKind;
  readonly summary: string;
}

const HEAT_MAP_DAYS = 365;
const CATEGORIES = ['failed', 'missed', 'succeeded', 'skipped', 'pending'] as const;

interface HeatMapInput {
  readonly report: Pick<TaskReport, 'days' | 'unknown_period'>;
  readonly createdAtMs: number;
  readonly today: string;
  /** Returns the start of a date in the time zone of the report. */
  readonly startOfDayMs: (date: string) => number;
}

const addDays = (date: string, days: number): string =>
  new Date(Date.parse(date) + days * DAY_MS).toISOString().slice(0, 10);

/** Returns the year that ends with `today`, oldest day first. */
export function buildHeatMapDays({ report, createdAtMs, today, startOfDayMs }: HeatMapInput): readonly HeatMapDay[] {
  const countsByDate = new Map(report.days?.map((counts) => [counts.date, counts]));
  const unknown = report.unknown_period;
  const first = addDays(today, 1 - HEAT_MAP_DAYS);
  const firstWeekday = (new Date(first).getUTCDay() + 6) % 7;
  return Array.from({ length: HEAT_MAP_DAYS }, (_, index): HeatMapDay => {
    const date = addDays(first, index);
    const fromMs = startOfDayMs(date);
    const toMs = startOfDayMs(addDays(date, 1));
    const cell = firstWeekday + index;
    const day = { date, fromMs, toMs, week: Math.floor(cell / 7), weekday: cell % 7 };
    const counts = countsByDate.get(date);
    const isUnknown = unknown !== null && fromMs < Date.parse(unknown.to) && toMs > Date.parse(unknown.from);
    if (counts !== undefined) {
      const summary = `${describeCounts(counts)}${isUnknown ? '; no data for a part of the day' : ''}`;
      return { ...day, kind: classify(counts), summary };
    }
    if (toMs <= createdAtMs) return { ...day, kind: 'no-data', summary: 'No data: the task did not exist yet' };
    if (isUnknown) return { ...day, kind: 'no-data', summary: 'No data: outcomes were not recorded' };
    return { ...day, kind: 'idle', summary: date === today ? 'Nothing was due so far' : 'Nothing was due' };
  });
}

/** Whether the outcomes go back two weeks. For less, the list of runs says more than a nearly empty year. */
export const hasWeeksToShow = (days: readonly HeatMapDay[]): boolean =>
  days.slice(0, -14).some(({ kind }) => kind !== 'no-data' && kind !== 'idle');

/** The report counts overlaps as skipped, but the task's history and the list of runs show them as missed. */
function countCategory(counts: OccurrenceCounts, category: (typeof CATEGORIES)[number]): number {
  const { overlap = 0 } = counts.outcomes;
  return { ...counts, missed: counts.missed + overlap, skipped: counts.skipped - overlap }[category];
}

/** A day shows its worst outcome, so that one failure among many successes stays visible. */
function classify(counts: OccurrenceCounts): DayKind {
  const worst = CATEGORIES.find((category) => countCategory(counts, category) > 0) ?? 'idle';
  return worst === 'failed' && counts.succeeded > 0 ? 'some-failed' : worst;
}

export function describeCounts(counts: OccurrenceCounts): string {
  const parts = CATEGORIES.filter((category) => countCategory(counts, category) > 0).map(
    (category) => `${countCategory(counts, category).toLocaleString('en')} ${category}`,
  );
  return `${parts.join(', ')}${counts.counts_only ? ' (approximate)' : ''}`;
}
