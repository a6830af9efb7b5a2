import { Cron } from 'croner';
import { normalizeCron, tokenize } from '../../src/schedule/cron/cron-expression.ts';
import { compileZonedCron, computeNextFireMs } from '../../src/schedule/next-fire.ts';

const EXPRESSIONS = ['*/5 * * * *', '30 2 * * *', '0 9 * * 1-5', '0 0 1 * *'];
const ITERATIONS = 2_000;
const ROUNDS = 5;
const HOUR_MS = 3_600_000;
const START_MS = Date.parse('2027-01-01T00:00:00Z');

function nextWithXcron(line: string, timezone: string, afterMs: number): number | null {
  const checked = normalizeCron(tokenize(line), line.length, 'seed');
  if (!checked.ok) throw new Error(`"${line}" was refused`);
  const opened = compileZonedCron({ kind: 'cron', format: line, fields: checked.value.fields, timezone, dst: 'once' });
  return opened === null ? null : computeNextFireMs(opened.line, opened.zone, afterMs);
}

const nextWithCroner = (line: string, timezone: string, afterMs: number): number | null =>
  new Cron(line, { timezone, paused: true }).nextRun(new Date(afterMs))?.getTime() ?? null;

/** Returns the rate of the best round, because slower rounds were delayed by other load on the machine. */
function measureRate(nextMs: typeof nextWithXcron, timezone: string): number {
  let best = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const startedAtMs = performance.now();
    for (let at = 0; at < ITERATIONS; at += 1) {
      const nextAtMs = nextMs(EXPRESSIONS[at % EXPRESSIONS.length] ?? '', timezone, START_MS + at * HOUR_MS);
      if (nextAtMs === null) throw new Error('no next time');
    }
    best = Math.max(best, (ITERATIONS * 1_000) / (performance.now() - startedAtMs));
  }
  return best;
}

/**
 * Measures parsing a cron expression (uncached) and computing its next time, compared with croner, whose error messages
 * are less detailed.
 */
export function benchSchedule(): void {
  for (const timezone of ['UTC', 'America/New_York']) {
    const ours = measureRate(nextWithXcron, timezone);
    const theirs = measureRate(nextWithCroner, timezone);
    console.log(
      `cron expressions parsed, with their next time, in ${timezone}: ${Math.round(ours)} a second, ${(ours / theirs).toFixed(2)} × croner (${Math.round(theirs)})`,
    );
  }
}
