import { median } from '../measuring.ts';
import { formatValue } from '../peers.ts';
import { RELEASE } from './fixture.ts';
import type { TableLine } from './setup.ts';

export const TABLE_HEADER = `| row | measurement | working tree | ${RELEASE} | ratio | goal | met |\n${'|---'.repeat(7)}|`;

function formatRounds(values: readonly number[]): string {
  if (values.length === 0) return '-';
  const range = ` (${formatValue(Math.min(...values))} to ${formatValue(Math.max(...values))})`;
  return `${formatValue(median(values))}${values.length > 1 ? range : ''}`;
}

export function formatLine({ row, label, values, goal }: TableLine): string {
  const current = values.map((value) => value.current);
  const release = values.flatMap((value) => value.release ?? []);
  const ratios = values.flatMap((value) => (value.release === undefined ? [] : value.current / value.release));
  if (![...current, ...release, ...ratios].every(Number.isFinite))
    throw new Error(`"${label}" has no valid result: ${JSON.stringify(values)}`);
  let verdict = ['-', '-'];
  if (goal !== undefined) {
    const [subject, comparison, limit] = goal;
    const actual = median(subject === 'ratio' ? ratios : current);
    verdict = [goal.join(' '), (comparison === '≤' ? actual <= limit : actual >= limit) ? 'yes' : 'NO'];
  }
  return `| ${[row, label, ...[current, release, ratios].map(formatRounds), ...verdict].join(' | ')} |`;
}
