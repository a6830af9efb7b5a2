import { Cron } from 'croner';
import { normalizeCron, tokenize } from '../../src/schedule/cron-line.ts';
import { compileZonedCron, computeNextMs } from '../../src/schedule/next-fire.ts';

const LINES = ['*/5 * * * *', '30 2 * * *', '0 9 * * 1-5', '0 0 1 * *'];
const TIMES = 2_000;
const ROUNDS = 5;
const HOUR_MS = 3_600_000;
const START_MS = Date.parse('2027-01-01T00:00:00Z');

function own(line: string, timezone: string, afterMs: number): number | null {
  const checked = normalizeCron(tokenize(line), line.length, 'seed');
  if (!checked.ok) throw new Error(`"${line}" was refused`);
  const opened = compileZonedCron({ kind: 'cron', format: line, fields: checked.value.fields, timezone, dst: 'once' });
  return opened === null ? null : computeNextMs(opened.line, opened.zone, afterMs);
}

const peer = (line: string, timezone: string, afterMs: number): number | null =>
  new Cron(line, { timezone, paused: true }).nextRun(new Date(afterMs))?.getTime() ?? null;

/** The best round counts, because slower ones were held up by other work on the machine. */
function perSecond(nextMs: typeof own, timezone: string): number {
  let best = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const began = performance.now();
    for (let at = 0; at < TIMES; at += 1) {
      const nextAtMs = nextMs(LINES[at % LINES.length] ?? '', timezone, START_MS + at * HOUR_MS);
      if (nextAtMs === null) throw new Error('no next time');
    }
    best = Math.max(best, (TIMES * 1_000) / (performance.now() - began));
  }
  return best;
}

/**
 * Parses cron expressions without the cache of lines and finds their next time, compared with croner, which explains
 * less of what it refuses.
 */
export function benchSchedule(): void {
  for (const timezone of ['UTC', 'America/New_York']) {
    const [ours, theirs] = [perSecond(own, timezone), perSecond(peer, timezone)];
    console.log(
      `cron expressions parsed, with their next time, in ${timezone}: ${Math.round(ours)} a second, ${(ours / theirs).toFixed(2)} × croner (${Math.round(theirs)})`,
    );
  }
}
