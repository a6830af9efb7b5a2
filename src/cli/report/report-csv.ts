import type { TaskReport } from '../../client/responses.ts';
import { escapeControlCharacters } from '../terminal.ts';
import { COUNT_COLUMNS, formatOutcomes, formatUnknownPeriod } from './report-table.ts';

/** The byte order mark makes Excel read the file as UTF-8. */
export const CSV_HEADER = `\uFEFFtask_id,namespace,key,name,timezone,date,${COUNT_COLUMNS.join()},outcomes,note`;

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
