import type { NodeDiagnostics } from '../node-diagnostics.ts';
import type { ClockCase } from './cases.ts';
import type { ClockCheckResult } from './checker.ts';

/** The result of one wrong-clock round, which becomes one row of the table. */
export interface ClockRound {
  readonly clockCase: ClockCase;
  readonly tasks: readonly { readonly kind: string; readonly result: ClockCheckResult }[];
  readonly diagnostics: Pick<NodeDiagnostics, 'readyz' | 'log' | 'doctor'>;
}

const HEAD = ['clock', 'on time after', 'sent while wrong', 'sent after', 'skipped, listed', 'twice', 'said'];
const SECOND_MS = 1_000;

export function formatClockTable(rounds: readonly ClockRound[]): readonly string[] {
  const rows = [HEAD, ...rounds.map(rowOf)];
  const widths = HEAD.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const lines = rows.map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`);
  return [lines[0] ?? '', `|${widths.map((width) => '-'.repeat(width + 2)).join('|')}|`, ...lines.slice(1)];
}

function rowOf({ clockCase, tasks, diagnostics }: ClockRound): readonly string[] {
  const formatCounts = (count: (result: ClockCheckResult) => number): string =>
    tasks
      .filter(({ result }) => count(result) > 0)
      .map(({ kind, result }) => `${kind}: ${count(result)}`)
      .join('; ') || 'nothing';
  const recoveryMs = Math.max(
    ...tasks.filter(({ kind }) => kind.startsWith('second')).map(({ result }) => result.recoveryMs ?? Number.NaN),
  );
  return [
    clockCase.name,
    `${(recoveryMs / SECOND_MS).toFixed(1)} s`,
    formatCounts(({ sentWhileWrong }) => sentWhileWrong),
    formatCounts(({ sentAfter }) => sentAfter),
    formatCounts(({ listed }) => listed),
    String(tasks.reduce((sum, { result }) => sum + result.twice, 0)),
    (['readyz', 'log', 'doctor'] as const).map((where) => `${where}: ${summarize(diagnostics[where])}`).join('; '),
  ];
}

/** Summarizes the messages about the clock by their leading words. */
function summarize(messages: readonly string[]): string {
  const prefixes = messages
    .filter((message) => message.includes('clock'))
    .map((message) =>
      message
        .replace(/ (from )?\d.*/, '')
        .replace(/ *[:;,{].*/, '')
        .replace(/^(warning|failed) .* {2,}/, ''),
    );
  return [...new Set(prefixes)].join(' + ') || 'nothing';
}
