import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { encodeIdempotencyRecord } from '../../src/store/state/rows/rows.ts';
import { openSink } from '../faults/sink.ts';
import { START_MS } from '../tasks/scenario.ts';
import { median, startNode } from './measuring.ts';
import { DAY_MS, simulateTask, type TaskProfile } from './report/simulate-task.ts';
import { storeTasks } from './report/store-tasks.ts';

/**
 * Measures the report of a year for 1,000 tasks, and the size of a ledger. For speed, the year is simulated with
 * `decide` and `evolve` for a few tasks of each kind, and the others are copies. The report is read over HTTP from a
 * real node.
 */
const YEAR_DAYS = 365;
const ROUNDS = 3;
const WHOLE_YEAR = 'since=366d';
const NODE_ID = 'n1';

const MIX: readonly (readonly [tasks: number, simulated: number, profile: TaskProfile])[] = [
  [300, 1, { schedule: '0 3 * * *' }],
  [200, 20, { schedule: '30 6 * * *', jitterMs: 600_000, failureRate: 0.02, isInterrupted: true }],
  [200, 20, { schedule: '0 9 * * 1-5', failureRate: 0.01, isInterrupted: true }],
  [200, 5, { schedule: '0 * * * *', failureRate: 0.005, isInterrupted: true }],
  [100, 2, { schedule: '*/5 * * * *', failureRate: 0.01, isInterrupted: true }],
];

const LEDGER_CASES: readonly (readonly [label: string, days: number, profile: TaskProfile])[] = [
  ['every 5 minutes, healthy', YEAR_DAYS, { schedule: '*/5 * * * *' }],
  ['daily, healthy', YEAR_DAYS, { schedule: '0 9 * * *' }],
  ['daily, 2% failures', YEAR_DAYS, { schedule: '0 9 * * *', failureRate: 0.02 }],
  ['weekdays', YEAR_DAYS, { schedule: '0 9 * * 1-5' }],
  ['twice a day', YEAR_DAYS, { schedule: '0 9,17 * * *' }],
  ['every 5 minutes, 1% failures', YEAR_DAYS, { schedule: '*/5 * * * *', failureRate: 0.01 }],
  ['every 5 minutes, 5% failures', YEAR_DAYS, { schedule: '*/5 * * * *', failureRate: 0.05 }],
  ['every minute, 1% failures', 60, { schedule: '* * * * *', failureRate: 0.01 }],
  ['every second, healthy', 1, { schedule: '* * * * * *' }],
  ['every second, 1% failures', 6, { schedule: '* * * * * *', failureRate: 0.01 }],
  ['every second, 50% failures', 6, { schedule: '* * * * * *', failureRate: 0.5 }],
];

export async function benchReport(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-report-'));
  const sink = await openSink(null);
  try {
    const flags = ['--node-id', NODE_ID];
    await (await startNode(directory, flags)).kill('SIGTERM');
    const untilMs = Date.now();
    const year = { fromMs: untilMs - YEAR_DAYS * DAY_MS, untilMs, url: sink.url };
    const tasks = MIX.flatMap(([count, simulated, profile]) =>
      Array.from({ length: simulated }, (_, seed) => simulateTask(profile, { ...year, seed })).flatMap((scenario) =>
        Array.from({ length: count / simulated }, () => scenario),
      ),
    );
    const runs = tasks.reduce((sum, { task }) => sum + task.runCount, 0);
    console.log(`${tasks.length} tasks with ${runs} runs in ${YEAR_DAYS} days`);
    await storeTasks(directory, NODE_ID, tasks);
    const node = await startNode(directory, flags);
    try {
      await measureReports(node.port, runs);
    } finally {
      await node.kill('SIGTERM');
    }
  } finally {
    await sink.close();
    removeOwn(directory);
  }
}

interface ReportPage {
  readonly items: readonly { readonly total: Readonly<Record<'succeeded' | 'failed', number>> }[];
  readonly next_cursor: string | null;
}

/** Reads all pages of a report, and times it, including the parsing of the responses. */
async function readReport(port: number, query: string) {
  const startedAtMs = performance.now();
  const read = { pages: 0, bytes: 0, runs: 0 };
  for (let cursor: string | null = ''; cursor !== null; read.pages += 1) {
    const response = await fetch(`http://127.0.0.1:${port}/v1/report?${query}${cursor && `&cursor=${cursor}`}`);
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    const page = JSON.parse(text) as ReportPage;
    read.bytes += text.length;
    for (const { total } of page.items) read.runs += total.succeeded + total.failed;
    cursor = page.next_cursor;
  }
  return { ...read, ms: performance.now() - startedAtMs };
}

async function measureReports(port: number, runs: number): Promise<void> {
  console.log('| query | runs | pages | MB | first time | median time |\n|---|---|---|---|---|---|');
  for (const query of [`${WHOLE_YEAR}&days=false`, WHOLE_YEAR, 'since=30d&days=false']) {
    const first = await readReport(port, query);
    // The node keeps running the tasks, so the report may count a few more runs than were simulated.
    if (query.startsWith(WHOLE_YEAR) && (first.runs < runs || first.runs > runs * 1.001))
      throw new Error(`the report counts ${first.runs} of ${runs} runs`);
    const times = [first.ms];
    while (times.length < ROUNDS) times.push((await readReport(port, query)).ms);
    const figures = [
      first.runs,
      first.pages,
      (first.bytes / 1e6).toFixed(1),
      toSeconds(first.ms),
      toSeconds(median(times)),
    ];
    console.log(`| ${query} | ${figures.join(' | ')} |`);
  }
}

const toSeconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;

export function benchLedger(): void {
  console.log('| task | simulated days | bytes in the task row | bytes of pages per year |\n|---|---|---|---|');
  for (const [label, days, profile] of LEDGER_CASES) {
    // The spans of a day move to a page on the next day, so the simulation includes its first hour.
    const period = { fromMs: START_MS, untilMs: START_MS + days * DAY_MS + DAY_MS / 24 };
    const { task, state } = simulateTask(profile, { ...period, url: 'https://jobs.example/', seed: 1 });
    // A task without a key or `expect` has no other rows in this table.
    const pageBytes = [...state.keys.values()].reduce(
      (sum, page) => sum + page.key.length + encodeIdempotencyRecord(page).length,
      0,
    );
    const rowBytes = JSON.stringify(task.ledger).length;
    console.log(`| ${label} | ${days} | ${rowBytes} | ${Math.round((pageBytes * YEAR_DAYS) / days)} |`);
  }
}
