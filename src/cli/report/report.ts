import { PAGE_ITEMS_MAX } from '../../api/http/limits.ts';
import { INVALID_TIME_BOUND_MESSAGE, parseTimeBound } from '../../api/http/requests/time-bound.ts';
import { toQueryString } from '../../lib/text/query-string.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { type CommandContext, EXIT_CODES, type ExitCode, printError } from '../action.ts';
import { type ApiClient, type ApiFailure, sendWithRetries } from '../client/api-client.ts';
import { ONE_TIME_TASKS_SHOWN_MAX } from '../client/one-time-work.ts';
import type { ReceivedFrom } from '../client/received.ts';
import { type OutputOptions, openClient, printFailure, printUsageError } from '../client/server-options.ts';
import { OneTimeReports } from './job-type-reports.ts';
import {
  COUNT_COLUMNS,
  formatDayTable,
  formatOutcomes,
  formatSummary,
  formatUnknownPeriod,
  type ReportRow,
  type TaskReport,
} from './report-table.ts';

interface ReportOptions extends OutputOptions {
  readonly since: string;
  readonly until?: string;
  readonly timezone?: string;
  readonly key?: string;
  readonly tag?: string;
  readonly recurring?: true;
  readonly days?: true;
  readonly csv?: true;
}

const COVERAGE_NOTE = 'Only retained tasks and jobs are covered.';

/**
 * `xcron report`. Days are printed page by page, so that only the totals of each task stay in memory. The part of the
 * period that is over 366 days old, or before a task's ledger, is shown as unknown and does not affect the exit code.
 */
export async function printReport(options: ReportOptions, context: CommandContext): Promise<ExitCode> {
  const { terminal } = context;
  const { since, until, timezone, key, tag } = options;
  for (const [name, text] of Object.entries({ since, until }))
    if (text !== undefined && parseTimeBound(text, Date.now()) === null)
      return printUsageError(terminal, `--${name} ${INVALID_TIME_BOUND_MESSAGE}`);
  const client = openClient(options, context);
  if (client === null) return EXIT_CODES.usage;
  const isTable = (options.json ?? options.csv) === undefined;
  const days = String(!isTable || options.days === true);
  const reports: ReportRow[] = [];
  const addRow = (row: ReportRow): void => {
    const lines =
      options.csv === true ? formatCsvRows(row) : isTable ? formatDayTable(row, client.namespace, terminal.width) : [];
    if (lines.length > 0) terminal.out(lines.join('\n'));
    reports.push({ ...row, days: [] });
  };
  const oneTime = isTable && key === undefined ? new OneTimeReports() : null;
  const query = { since, until, timezone, key, tag, recurring: options.recurring?.toString(), days };
  // JSON has an item for each task, and CSV a row for each day with an occurrence.
  const sum = oneTime !== null ? 'uneventful' : options.csv === true ? 'idle' : undefined;
  let failure = await readPages(client, { ...query, sum }, ({ json, text }, isFirst) => {
    if (options.json === true) terminal.out(text.trimEnd());
    if (options.csv === true && isFirst) terminal.out(CSV_HEADER);
    for (const report of json.items as readonly TaskReport[]) if (oneTime?.add(report) !== true) addRow(report);
  });
  for (const row of oneTime?.listRows() ?? []) {
    if (row.sum?.of === 'job-type' || (row.sum?.tasks ?? 0) > ONE_TIME_TASKS_SHOWN_MAX) addRow(row);
    else
      failure ??= await readPages(client, { ...query, recurring: 'false', one_time_jobs: 'false' }, ({ json }) => {
        for (const report of json.items as readonly TaskReport[]) addRow(report);
      });
  }
  if (failure !== null) {
    const exit = printFailure(terminal, failure);
    return failure.code === 'validation_failed' || failure.code === 'timezone_refused' ? EXIT_CODES.usage : exit;
  }
  // A mistyped filter must not make a check pass.
  if (reports.length === 0 && (key ?? tag) !== undefined)
    return printError(terminal, EXIT_CODES.refused, `no task matches the filter. ${COVERAGE_NOTE}`);
  if (isTable)
    for (const line of [...formatSummary(reports, client.namespace, terminal.width), COVERAGE_NOTE]) terminal.out(line);
  else terminal.err(COVERAGE_NOTE);
  return reports.some(({ total }) => total.failed + total.missed > 0) ? EXIT_CODES.checkFailed : EXIT_CODES.done;
}

async function readPages(
  client: ApiClient,
  query: Readonly<Record<string, string | undefined>>,
  onPage: (page: { readonly json: ReceivedFrom<'readReport'>; readonly text: string }, isFirst: boolean) => void,
): Promise<ApiFailure | null> {
  let cursor: string | undefined;
  do {
    const path = `/v1/report${toQueryString({ ...query, limit: String(PAGE_ITEMS_MAX), cursor })}`;
    const { response } = await sendWithRetries(client, {
      route: 'readReport',
      method: 'GET',
      path,
      expectedField: 'items',
    });
    if (!response.ok) return response;
    onPage(response, cursor === undefined);
    cursor = response.json.next_cursor ?? undefined;
  } while (cursor !== undefined);
  return null;
}

/** The byte order mark makes Excel read the file as UTF-8. */
const CSV_HEADER = `\uFEFFtask_id,namespace,key,name,timezone,date,${COUNT_COLUMNS.join()},outcomes,note`;

/** Formats one row for each day with occurrences, after a row without a date for the period that is unknown. */
export function formatCsvRows(report: TaskReport): readonly string[] {
  const { task, timezone, days = [] } = report;
  const prefix = [task.id, task.namespace, task.key, task.name, timezone].map(toTextCell).join();
  const rows = days.map((day) => [
    day.date,
    ...COUNT_COLUMNS.map((column) => day[column]),
    toTextCell(formatOutcomes(day)),
    toTextCell(day.counts_only ? 'counts only' : null),
  ]);
  const unknown = formatUnknownPeriod(report);
  if (unknown !== '') rows.unshift(['', ...COUNT_COLUMNS.map(() => ''), '', toTextCell(unknown)]);
  return rows.map((row) => `${prefix},${row.join()}`);
}

/**
 * Matches text that a spreadsheet may evaluate or convert: anything that does not start with a letter (formulas,
 * numbers, 18-digit ids), booleans, and dates such as `mar-1`.
 */
const CONVERTIBLE_TEXT =
  /^(?:\P{L}|(?:true|false)\s*$|(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\p{L}*\W*\d)/iu;
/** Control characters other than tabs and line breaks, which a terminal could interpret. */
const UNSAFE_CONTROL_CHARACTERS = /[^\P{Cc}\t\r\n]/gu;

/** Quotes a text as in RFC 4180. A leading apostrophe keeps it text in a spreadsheet. */
function toTextCell(text: string | null): string {
  if (text === null || text === '') return '';
  const safe = text.replace(UNSAFE_CONTROL_CHARACTERS, escapeControlCharacters);
  return `"${CONVERTIBLE_TEXT.test(safe) ? "'" : ''}${safe.replaceAll('"', '""')}"`;
}
