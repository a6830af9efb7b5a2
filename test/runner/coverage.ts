/** `npm run coverage`. Node's own table omits which branches no test takes, and most guards are a branch within a line. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { TestEvent } from 'node:test/reporters';

type Summary = Extract<TestEvent, { type: 'test:coverage' }>['data']['summary'];

export const COVERAGE_FLAGS = ['--experimental-test-coverage', '--test-coverage-include={src,machines}/**'];
const REPORT_PATH = join('dist', 'coverage.txt');

/** Writes the gaps of each loaded file to the report, and returns a line with the totals. */
export function writeCoverageReport({ files, totals }: Summary): string {
  const rows = files.map(
    ({ path, lines, branches }) =>
      `${relative('.', path)}  lines not run: ${formatGaps(lines)}  branches not taken: ${formatGaps(branches)}\n`,
  );
  mkdirSync(dirname(REPORT_PATH), { recursive: true });
  writeFileSync(REPORT_PATH, rows.sort().join(''));
  const shares = `${totals.coveredLinePercent.toFixed(1)}% of lines and ${totals.coveredBranchPercent.toFixed(1)}% of branches`;
  return `ℹ covered ${shares} in the loaded files; ${REPORT_PATH} lists the gaps\n`;
}

function formatGaps(counts: readonly { readonly line: number; readonly count: number }[]): string {
  const missed = counts.filter(({ count }) => count === 0).map(({ line }) => line);
  const ranges: { first: number; last: number }[] = [];
  for (const line of missed.sort((a, b) => a - b)) {
    const range = ranges.at(-1);
    if (range !== undefined && line <= range.last + 1) range.last = line;
    else ranges.push({ first: line, last: line });
  }
  return ranges.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(' ') || 'none';
}
