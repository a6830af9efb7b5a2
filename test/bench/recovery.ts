import { measureCell, RECOVERY_ROWS, RUN_COUNTS } from '../node/scheduler/recovery-measurement.ts';

const SEEDS = Number(process.env.SEEDS ?? 100);

const formatDuration = (ms: number): string =>
  ms < 120_000 ? `${Number((ms / 1_000).toFixed(1))} s` : `${Number((ms / 60_000).toFixed(1))} min`;

/**
 * Prints the time from a target's recovery to the last delivery. The time is virtual, so it is the same on any machine.
 */
export function benchRecovery(): void {
  console.log(`Time from the target's return to the last delivery, median of ${SEEDS} seeds\n`);
  console.log(`| outage | ${RUN_COUNTS.map((runs) => (runs === 1 ? '1 run' : `${runs} runs`)).join(' | ')} |`);
  console.log(`|---|${'---|'.repeat(RUN_COUNTS.length)}`);
  for (const row of RECOVERY_ROWS) {
    const cells = RUN_COUNTS.map((_, column) => {
      const { medianMs, goalMs, lost } = measureCell(row, column, SEEDS);
      const verdict = `${medianMs > goalMs ? ', MISSED' : ''}${lost > 0 ? `, ${lost} LOST` : ''}`;
      return `${formatDuration(medianMs)} (goal ${formatDuration(goalMs)}${verdict})`;
    });
    console.log(`| ${row.name} | ${cells.join(' | ')} |`);
  }
}
