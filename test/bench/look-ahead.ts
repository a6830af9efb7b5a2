import { setTimeout as pause } from 'node:timers/promises';
import { ensureSystemTools, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { startTarget } from './calls.ts';
import { createBulkTasks } from './falling-due.ts';
import { median, readMetric } from './measuring.ts';
import { startBenchCluster } from './own-servers.ts';

/** Compares the lateness and the CPU time of three nodes with and without look-ahead, in alternating rounds. */
const LOOK_AHEADS = ['0s', '500ms'];
const ROUNDS = 3;
const PER_SECOND = 500;
const WARM_UP_SECONDS = 8;
const SECONDS = 15;
/** The time that is allowed for creating the tasks. */
const LEAD_MS = 4_000;

interface Sample {
  readonly medianLateMs: number;
  readonly p99LateMs: number;
  readonly cpuMsPerRun: number;
}

async function readCpuMs(nodes: readonly NodeProcess[]): Promise<number> {
  const seconds = await Promise.all(nodes.map(({ port }) => readMetric(port, 'process_cpu_seconds_total')));
  return seconds.reduce((sum, one) => sum + one * 1_000, 0);
}

async function measure(lookAhead: string): Promise<Sample> {
  await using cleanup = new AsyncDisposableStack();
  const target = await startTarget(cleanup);
  const nodes = await startBenchCluster(cleanup, undefined, ['--look-ahead', lookAhead]);
  const [leader] = nodes;
  if (leader === undefined) throw new Error('there is no leader');
  const startMs = Date.now() + LEAD_MS;
  // The load continues for two more seconds, so that the last measured runs overlap with preclaims too.
  const count = PER_SECOND * (WARM_UP_SECONDS + SECONDS + 2);
  await createBulkTasks(leader, count, (dueAtMs) => `${target.origin}/${dueAtMs}`, startMs, 1_000 / PER_SECOND);
  await pause(startMs + WARM_UP_SECONDS * 1_000 - Date.now());
  const cpuBeforeMs = await readCpuMs(nodes);
  const lateness = await target.waitForCalls(PER_SECOND * SECONDS);
  return { ...lateness, cpuMsPerRun: ((await readCpuMs(nodes)) - cpuBeforeMs) / (PER_SECOND * SECONDS) };
}

function printRow(round: string, lookAhead: string, samples: readonly Sample[]): void {
  const cells = (['medianLateMs', 'p99LateMs', 'cpuMsPerRun'] as const).map(
    (figure) => `${median(samples.map((sample) => sample[figure])).toFixed(2)} ms`,
  );
  console.log(`| ${[round, lookAhead, ...cells].join(' | ')} |`);
}

export async function benchLookAhead(): Promise<void> {
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  console.log(`three nodes, ${PER_SECOND} callbacks a second for ${SECONDS} s\n`);
  console.log('| round | look-ahead | p50 lateness | p99 | CPU time per run, all nodes |\n|---|---|---|---|---|');
  const results = new Map<string, Sample[]>(LOOK_AHEADS.map((lookAhead) => [lookAhead, []]));
  for (let round = 1; round <= ROUNDS; round += 1)
    for (const [lookAhead, samples] of results) {
      samples.push(await measure(lookAhead));
      printRow(String(round), lookAhead, samples.slice(-1));
    }
  for (const [lookAhead, samples] of results) printRow('median', lookAhead, samples);
}
