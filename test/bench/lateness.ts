import { setTimeout as pause } from 'node:timers/promises';
import { ensureSystemTools, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import { BACKUP_FILES_MAX } from '../../src/recovery/limits.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { type BenchTarget, startTarget } from './calls.ts';
import { createBulkTasks, createDueSoon, YEAR_MS } from './falling-due.ts';
import { readMetric } from './measuring.ts';
import { startBenchCluster, startBenchNode } from './own-servers.ts';

/**
 * Measures callback lateness under normal load, during a bulk import, during backups, and when the leader is killed.
 */
const PER_SECOND = 500;
const SECONDS = 60;
/** Long enough for one node to create a million tasks. */
const IMPORT_SECONDS = 110;
const IMPORTED_MAX = 1_000_000;

type Disturbance = (nodes: readonly NodeProcess[], target: BenchTarget, signal: AbortSignal) => Promise<string>;

async function importTasks(nodes: readonly NodeProcess[], target: BenchTarget, signal: AbortSignal): Promise<string> {
  const node = nodes.at(-1);
  let imported = 0;
  while (node !== undefined && !signal.aborted && imported < IMPORTED_MAX) {
    await createBulkTasks(node, 1_000, () => target.origin, Date.now() + YEAR_MS);
    imported += 1_000;
  }
  return `while ${imported.toLocaleString('en')} tasks were imported`;
}

/** Takes backups back to back. The last one may finish after the callbacks. */
async function backUp([node]: readonly NodeProcess[], _target: BenchTarget, signal: AbortSignal): Promise<string> {
  const port = node?.port ?? 0;
  const tasks = await readMetric(port, 'xcron_tasks\\{state="scheduled"\\}');
  for (let count = 0; count < BACKUP_FILES_MAX && !signal.aborted; count += 1) {
    const response = await fetch(`http://127.0.0.1:${port}/v1/cluster/backup`, { method: 'POST' });
    const text = await response.text();
    if (!response.ok) throw new Error(`no backup was made: ${text}`);
  }
  return `while ${tasks.toLocaleString('en')} tasks were backed up`;
}

async function killLeader([leader]: readonly NodeProcess[]): Promise<string> {
  await pause((SECONDS * 1_000) / 2);
  await leader?.kill('SIGKILL');
  return 'while the leader was killed';
}

async function measure(
  nodes: readonly NodeProcess[],
  target: BenchTarget,
  disturb: Disturbance,
  seconds: number = SECONDS,
): Promise<void> {
  const [leader] = nodes;
  if (leader === undefined) return;
  const count = PER_SECOND * seconds;
  const all = target.waitForCalls(count);
  const dueAtMs = await createDueSoon((atMs) =>
    createBulkTasks(leader, count, (atDueMs) => `${target.origin}/${atDueMs}`, atMs, 1_000 / PER_SECOND),
  );
  await pause(Math.max(0, dueAtMs - Date.now()));
  const abort = new AbortController();
  const disturbed = disturb(nodes, target, abort.signal);
  const { medianLateMs, p99LateMs } = await all;
  abort.abort();
  console.log(`| ${nodes.length} | ${await disturbed} | ${medianLateMs.toFixed(1)} ms | ${p99LateMs.toFixed(1)} ms |`);
}

export async function benchLateness(): Promise<void> {
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  console.log(`${PER_SECOND} callbacks a second for ${SECONDS} s, or ${IMPORT_SECONDS} while tasks are imported\n`);
  console.log('| nodes | | late in the median | 99 of 100 at most |\n|---|---|---|---|');
  const undisturbed: Disturbance = async () => 'undisturbed';
  for (const start of [startBenchNode, startBenchCluster]) {
    await using cleanup = new AsyncDisposableStack();
    const target = await startTarget(cleanup);
    const nodes = await start(cleanup);
    await measure(nodes, target, undisturbed);
    await measure(nodes, target, importTasks, IMPORT_SECONDS);
    await measure(nodes, target, nodes.length > 1 ? killLeader : backUp);
  }
}
