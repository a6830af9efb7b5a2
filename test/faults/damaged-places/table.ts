import type { CorruptionSite } from './corruption-site.ts';

/** The outcome of corrupting one byte. */
export interface CorruptionOutcome {
  readonly allSent: boolean;
  /** Whether the directory is intact afterwards without any operator action. */
  readonly selfRepaired: boolean;
  readonly oneLostAndNamed: boolean;
  /** Whether the node refused to start, and then started after its suggested commands were run. */
  readonly adviceWorked: boolean;
}

const OUTCOME_COLUMNS: readonly (readonly [title: string, fate: keyof CorruptionOutcome])[] = [
  ['all sent', 'allSent'],
  ['self-repaired', 'selfRepaired'],
  ['one task lost and named', 'oneLostAndNamed'],
  ['refused, advice worked', 'adviceWorked'],
];

export type SiteOutcome = Pick<CorruptionSite, 'file' | 'moment' | 'size'> & CorruptionOutcome;

export function formatCorruptionTable(outcomes: readonly SiteOutcome[]): readonly string[] {
  const groups = Map.groupBy(outcomes, ({ file, moment, size }) => [file, `${moment} compaction`, size].join('|'));
  const rows = [...groups].map(([group, members]) => rowOf(group.split('|'), members));
  const head = ['file', 'moment', 'nodes', 'sites', ...OUTCOME_COLUMNS.map(([title]) => title)];
  const table = [head, ...rows, rowOf(['all', '', ''], outcomes)];
  const widths = head.map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0)));
  return table.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

const rowOf = (names: readonly string[], outcomes: readonly CorruptionOutcome[]): readonly string[] => [
  ...names,
  String(outcomes.length),
  ...OUTCOME_COLUMNS.map(([, outcome]) => String(outcomes.filter((one) => one[outcome]).length)),
];
