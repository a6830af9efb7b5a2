import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkOutRelease } from '../checks/released/checkout.ts';
import { ROOT } from '../support/project-files.ts';
import { RELEASE, RUNS_PER_TASK } from './aging/fixture.ts';
import { measureHistory } from './aging/history.ts';
import { measureImport, measureLargeImport } from './aging/imports.ts';
import { ROW_NAMES, type RowName, type Setup, type Workload } from './aging/setup.ts';
import { formatLine, TABLE_HEADER } from './aging/table.ts';
import { measureCreate, measureDue } from './aging/throughput.ts';
import { parseOrPrintUsage } from './options.ts';
import { createTempDir } from './own-servers.ts';

/** Measures the cost of run history and task keys, in the working tree and in the last release. Needs Linux's /proc. */
const USAGE = `usage: npm run bench -- aging [ROW...] [--aged TASKS] [--runs COUNT] [--new TASKS] [--rounds COUNT]
rows: ${ROW_NAMES.join(', ')}`;
/** Both versions run from their sources, because the release has no bundle. */
const ENTRY_POINT = 'src/cli/main.ts';

/** The rows of one workload share its fixture. */
const WORKLOADS: readonly (readonly [rows: readonly RowName[], measure: Workload])[] = [
  [['disk', 'check', 'idle', 'sizing'], measureHistory],
  [['import'], measureImport],
  [['wal', 'search'], measureLargeImport],
  [['create'], measureCreate],
  [['due'], measureDue],
];

function parseOptions(args: readonly string[]) {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      aged: { type: 'string', default: '20000' },
      runs: { type: 'string', default: String(RUNS_PER_TASK) },
      new: { type: 'string', default: '100000' },
      rounds: { type: 'string', default: '3' },
    },
  });
  const parseCount = (name: keyof typeof values): number => {
    if (/^[1-9]\d{0,7}$/.test(values[name])) return Number(values[name]);
    throw new Error(`--${name} must be an integer from 1 to 99999999, not ${values[name]}`);
  };
  const unknown = positionals.filter((name) => !ROW_NAMES.some((row) => row === name));
  if (unknown.length > 0) throw new Error(`unknown row: ${unknown.join(', ')}`);
  // Retention would delete the surplus during the measurement.
  if (parseCount('runs') > RUNS_PER_TASK) throw new Error(`--runs must be at most ${RUNS_PER_TASK}`);
  return {
    runsPerTask: parseCount('runs'),
    rows: new Set(ROW_NAMES.filter((row) => positionals.length === 0 || positionals.includes(row))),
    agedTasks: parseCount('aged'),
    newTasks: parseCount('new'),
    rounds: parseCount('rounds'),
  };
}

export async function benchAging(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  if (process.platform !== 'linux') {
    console.log('skipped: this benchmark reads /proc, which only Linux has');
    return;
  }
  await using cleanup = new AsyncDisposableStack();
  const releaseRoot = join(createTempDir(cleanup, 'release'), RELEASE);
  checkOutRelease(RELEASE, releaseRoot);
  const programs = { current: join(ROOT, ENTRY_POINT), release: join(releaseRoot, ENTRY_POINT) };
  const setup: Setup = { ...options, releaseRoot, programs };

  const describeLoad = (): string => `${cpus().length} cores, load ${loadavg()[0]?.toFixed(1)}`;
  const { agedTasks, newTasks, rounds } = options;
  console.log(`${agedTasks} aged tasks, ${newTasks} new tasks, median (range) of ${rounds} rounds; ${describeLoad()}`);
  console.log(`\n${TABLE_HEADER}`);
  for (const [rows, measure] of WORKLOADS) {
    const selected = rows.filter((row) => setup.rows.has(row));
    if (selected.length === 0) continue;
    try {
      for await (const line of measure(setup)) if (setup.rows.has(line.row)) console.log(formatLine(line));
    } catch (error) {
      // One failure must not discard the remaining workloads of a long run.
      console.log(`| ${selected.join(', ')} | FAILED | - | - | - | - | - |`);
      console.error(error);
      process.exitCode = 1;
    }
  }
  console.log(`\nafter ${Math.round(process.uptime())} s: ${describeLoad()}`);
}
