import { formatRanges } from '../../schedule/format-values.ts';
import { escapeControlCharacters, formatTable, truncateText } from '../terminal.ts';
import type { SettingReport } from './setting-table.ts';

const ROWS_MAX = 1_000;
const NAME_CHARS_MAX = 60;
const LINES_CHARS_MAX = 40;

interface SettingGroup extends Omit<SettingReport, 'line'> {
  readonly lines: readonly number[];
}

/** Merges the reports that differ only in their line. */
export function groupSettings(reports: readonly SettingReport[]): readonly SettingGroup[] {
  const groups = Map.groupBy(reports, ({ name, effect }) => `${name}\n${effect}`);
  return [...groups.values()].flatMap(([first, ...rest]) =>
    first === undefined ? [] : [{ ...first, lines: sortLines([first, ...rest].map(({ line }) => line)) }],
  );
}

const sortLines = (lines: readonly number[]): readonly number[] =>
  [...new Set(lines)].sort((one, other) => one - other);
const formatLines = (lines: readonly number[]): string => truncateText(formatRanges(lines), LINES_CHARS_MAX);
const formatLocation = (lines: readonly number[]): string => `line${lines.length > 1 ? 's' : ''} ${formatLines(lines)}`;
const formatName = (name: string): string => escapeControlCharacters(truncateText(name, NAME_CHARS_MAX));
const formatEffect = (effect: string): string => escapeControlCharacters(effect.replaceAll('`', ''));

const limitRows = (rows: readonly string[]): readonly string[] =>
  rows.length > ROWS_MAX ? [...rows.slice(0, ROWS_MAX), `… and ${rows.length - ROWS_MAX} more`] : rows;

/** Formats one warning for each reason, which names all settings that are dropped for it. */
export function formatDroppedSettings(reports: readonly SettingReport[]): readonly string[] {
  const dropped = reports.filter(({ handling }) => handling === 'dropped');
  const warnings = [...Map.groupBy(dropped, ({ effect }) => effect)].map(([effect, same]) => {
    const names = limitRows([...new Set(same.map(({ name }) => formatName(name)))]);
    const location = formatLocation(sortLines(same.map(({ line }) => line)));
    return `${location}: ${names.join(', ')} ${names.length > 1 ? 'are' : 'is'} ignored: ${formatEffect(effect)}`;
  });
  return limitRows(warnings);
}

/** Formats the settings that are not dropped: all of them as a table for a dry run, otherwise the approximated ones. */
export function formatSettings(reports: readonly SettingReport[], isDryRun: boolean): readonly string[] {
  const groups = groupSettings(
    reports.filter(({ handling }) => (isDryRun ? handling !== 'dropped' : handling === 'approximated')),
  );
  const label = ({ name, isDefault }: SettingGroup): string => `${formatName(name)}${isDefault ? ' (default)' : ''}`;
  if (!isDryRun)
    return limitRows(
      groups.map((one) => `${formatLocation(one.lines)}: ${label(one)} is approximated: ${formatEffect(one.effect)}`),
    );
  const rows = groups.map((one) => [formatLines(one.lines), label(one), one.handling, formatEffect(one.effect)]);
  return rows.length === 0 ? [] : ['', ...limitRows(formatTable(['LINES', 'SETTING', 'HANDLING', 'TASK'], rows))];
}
