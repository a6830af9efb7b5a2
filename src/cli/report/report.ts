import type { TaskReport } from '../../client/responses.ts';
import { INVALID_TIME_BOUND_MESSAGE, parseTimeBound } from '../../http/requests/time-bound.ts';
import { type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import { sendWithRetries } from '../client/api-client.ts';
import { type OutputOptions, openClient, printFailure, printUsageError } from '../client/server-options.ts';
import { toQueryString } from '../client/task-requests.ts';
import { readPage } from '../client/task-responses.ts';
import { CSV_HEADER, formatCsvRows } from './report-csv.ts';
import { formatDayTable, formatSummary } from './report-table.ts';

export interface ReportOptions extends OutputOptions {
  readonly since: string;
  readonly until?: string;
  readonly timezone?: string;
  readonly key?: string;
  readonly tag?: string;
  readonly days?: true;
  readonly csv?: true;
}

const COVERAGE_NOTE = 'Tasks that were removed are not covered.';

/** `xcron report`. Days are printed page by page, so that only the totals of each task stay in memory. */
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
  const reports: TaskReport[] = [];
  let cursor: string | undefined;
  do {
    const path = `/v1/report${toQueryString({ since, until, timezone, key, tag, days, cursor })}`;
    const { response } = await sendWithRetries(client, { method: 'GET', path, expectedField: 'items' });
    if (!response.ok) {
      const exit = printFailure(terminal, response);
      return response.code === 'validation_failed' || response.code === 'timezone_refused' ? EXIT_CODES.usage : exit;
    }
    if (options.json === true) terminal.out(response.text.trimEnd());
    if (options.csv === true && cursor === undefined) terminal.out(CSV_HEADER);
    const page = readPage(response.json);
    for (const report of page.items as readonly TaskReport[]) {
      const lines =
        options.csv === true ? formatCsvRows(report) : isTable ? formatDayTable(report, client.namespace) : [];
      if (lines.length > 0) terminal.out(lines.join('\n'));
      reports.push({ ...report, days: [] });
    }
    cursor = page.nextCursor ?? undefined;
  } while (cursor !== undefined);
  // A mistyped filter must not make a check pass.
  if (reports.length === 0 && (key ?? tag) !== undefined) {
    terminal.err(`xcron: no task matches the filter. ${COVERAGE_NOTE}`);
    return EXIT_CODES.refused;
  }
  if (isTable) for (const line of [...formatSummary(reports, client.namespace), COVERAGE_NOTE]) terminal.out(line);
  else terminal.err(COVERAGE_NOTE);
  return reports.some(({ total }) => total.failed + total.missed > 0) ? EXIT_CODES.runsMissing : EXIT_CODES.done;
}
