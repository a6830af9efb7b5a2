import type { ResponseOf } from '../../api/http/response-types.ts';
import { formatTable } from '../../lib/text/table.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { KIND_LABELS } from '../client/one-time-work.ts';
import { formatTaskReference, qualifyName, UPSTREAM_REASON_NOTE } from '../client/task-responses.ts';

export const COUNT_COLUMNS = ['due', 'succeeded', 'failed', 'skipped', 'missed', 'pending'] as const;
const COUNT_HEADERS = COUNT_COLUMNS.map((column) => column.toUpperCase());
/** The table shows at most this many exceptions for all tasks together. */
const EXCEPTIONS_SHOWN_MAX = 100;

export type TaskReport = ResponseOf<'readReport'>['items'][number];
export type OccurrenceCounts = TaskReport['total'];

/** The report of a task, or the sum over the jobs of one type or over all one-time HTTP tasks. */
export type ReportRow = TaskReport & {
  readonly sum?: { readonly of: 'job-type' | 'one-time-http'; readonly tasks: number };
};

function formatLabel({ task, sum }: ReportRow, namespace: string | null): string {
  if (sum === undefined) return formatTaskReference(task, namespace);
  if (sum.of === 'one-time-http') return KIND_LABELS.one_time_http;
  return escapeControlCharacters(qualifyName(task.name ?? '', task.namespace, namespace));
}

const formatCounts = (counts: OccurrenceCounts): readonly string[] =>
  COUNT_COLUMNS.map((column) => String(counts[column]));

/** Lists the outcomes that the columns do not name, such as the rule that skipped a run. */
export const formatOutcomes = ({ outcomes }: OccurrenceCounts): string =>
  Object.entries(outcomes)
    .filter(([outcome]) => !COUNT_COLUMNS.some((column) => column === outcome))
    .map(([outcome, count]) => `${escapeControlCharacters(outcome)} ${count}`)
    .join(', ');

export const formatUnknownPeriod = ({ unknown_period: period }: TaskReport): string =>
  period === null ? '' : `unknown from ${period.from} to ${period.to}`;

const joinNotes = (...notes: readonly string[]): string => notes.filter((note) => note !== '').join('; ');
const formatNotes = (counts: OccurrenceCounts): string =>
  joinNotes(formatOutcomes(counts), counts.counts_only ? 'counts only' : '');

export function formatDayTable(report: ReportRow, namespace: string | null, width?: number): readonly string[] {
  const { timezone, days = [] } = report;
  if (days.length === 0) return [];
  const rows = days.map((day) => [day.date, ...formatCounts(day), formatNotes(day)]);
  const title = `${formatLabel(report, namespace)} (${escapeControlCharacters(timezone)})`;
  return [title, ...formatTable(['DATE', ...COUNT_HEADERS, 'NOTES'], rows, width, ['DUE']), ''];
}

/** Formats the totals of each task, the exceptions, and the sum over all tasks. */
export function formatSummary(
  reports: readonly ReportRow[],
  namespace: string | null,
  width?: number,
): readonly string[] {
  const shown = reports.filter(({ total, unknown_period }) => total.due > 0 || unknown_period !== null);
  const rows = shown.map((report) => [
    formatLabel(report, namespace),
    ...formatCounts(report.total),
    joinNotes(formatNotes(report.total), formatUnknownPeriod(report)),
  ]);
  const sums = COUNT_COLUMNS.map((column) => `${reports.reduce((sum, { total }) => sum + total[column], 0)} ${column}`);
  const idle =
    shown.length === reports.length ? '' : ` (${countSubjects(reports) - countSubjects(shown)} with nothing due)`;
  const unknown = reports.filter(({ unknown_period }) => unknown_period !== null);
  return [
    ...(rows.length === 0 ? [] : [...formatTable(['TASK', ...COUNT_HEADERS, 'NOTES'], rows, width, ['DUE']), '']),
    ...formatExceptions(reports, namespace, width),
    `${countRows(reports)}${idle}: ${sums.join(' · ')}`,
    ...(unknown.length === 0 ? [] : [`Part of the period is unknown for ${countRows(unknown)}, and is not counted.`]),
  ];
}

/** Counts tasks and job types together. */
const countSubjects = (reports: readonly ReportRow[]): number =>
  reports.reduce((all, { sum }) => all + (sum?.of === 'one-time-http' ? sum.tasks : 1), 0);

function countRows(reports: readonly ReportRow[]): string {
  const count = (number: number, noun: string): string => `${number} ${noun}${number === 1 ? '' : 's'}`;
  const types = reports.filter(({ sum }) => sum?.of === 'job-type').length;
  const tasks = countSubjects(reports) - types;
  return `${count(tasks, 'task')}${types === 0 ? '' : ` and ${count(types, 'job type')}`}`;
}

function formatExceptions(reports: readonly ReportRow[], namespace: string | null, width?: number): readonly string[] {
  const all = reports.flatMap((report) => report.exceptions.map((exception) => ({ report, ...exception })));
  if (all.length === 0) return [];
  all.sort((one, other) => Date.parse(other.through) - Date.parse(one.through));
  const rows = all
    .slice(0, EXCEPTIONS_SHOWN_MAX)
    .map(({ report, from, through, count, category, outcome, counts_only }) => [
      formatLabel(report, namespace),
      escapeControlCharacters(outcome === category ? outcome : `${category}: ${outcome}`),
      String(count),
      `${from === through ? from : `${from} to ${through}`}${counts_only ? ' (counts only)' : ''}`,
    ]);
  const more = reports.reduce((sum, report) => sum + report.more_exceptions, all.length - rows.length);
  return [
    ...formatTable(['TASK', 'EXCEPTION', 'COUNT', 'NOMINAL TIME'], rows, width),
    ...(more === 0 ? [] : [`… and ${more} more; select fewer tasks or a shorter period`]),
    ...(all.some(({ outcome }) => outcome === 'upstream') ? [UPSTREAM_REASON_NOTE] : []),
    '',
  ];
}
