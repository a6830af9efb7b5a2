import { setTimeout as pause } from 'node:timers/promises';
import { ensureSystemTools, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import { BACKUP_FILES_MAX } from '../../src/node/recovery/limits.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { type BenchTarget, startTarget, trustCertificate } from './calls.ts';
import { createBulkTasks, createDueSoon, YEAR_MS } from './falling-due.ts';
import { readMetric } from './measuring.ts';
import { startBenchCluster, startBenchNode } from './own-servers.ts';

/** Measures callback lateness after a warm-up: undisturbed, or during an import, backups and the leader's death. */
const PER_SECOND = 500;
/** Three nodes on two cores wait for a core at higher rates, which would be measured instead. */
const CLUSTER_PER_SECOND = 100;
const WARM_UP_SECONDS = 20;
const SECONDS = 20;
/** Long enough for one node to create a million tasks. */
const IMPORT_SECONDS = 110;
const IMPORTED_MAX = 1_000_000;
/** Herds of 500. The connections of one herd have closed before the next, as with tasks that run every minute. */
const HTTPS_HERDS: Load = { perSecond: 100, seconds: 50, precisionMs: 5_000 };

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

interface Load {
  readonly perSecond: number;
  readonly seconds: number;
  /** `createTask` and cron lines are due on whole seconds. */
  readonly precisionMs: 1 | 1_000 | 5_000;
}

const LABELS: Readonly<Record<Load['precisionMs'], string>> = {
  1: 'spread out',
  1000: 'on whole seconds',
  5000: '500 at once, over HTTPS',
};

async function measure(nodes: readonly NodeProcess[], target: BenchTarget, load: Load, disturb?: Disturbance) {
  const [leader] = nodes as [NodeProcess];
  const { perSecond, seconds, precisionMs } = load;
  const count = perSecond * seconds;
  const all = target.waitForCalls(count);
  const dueAtMs = await createDueSoon((atMs) =>
    createBulkTasks(leader, count, (atDueMs) => `${target.origin}/${atDueMs}`, atMs, 1_000 / perSecond, precisionMs),
  );
  await pause(Math.max(0, dueAtMs - Date.now()));
  const abort = new AbortController();
  const disturbed = disturb?.(nodes, target, abort.signal);
  const { medianLateMs, p99LateMs } = await all;
  abort.abort();
  const label = (await disturbed) ?? LABELS[precisionMs];
  return `| ${nodes.length} | ${perSecond} | ${label} | ${medianLateMs.toFixed(1)} ms | ${p99LateMs.toFixed(1)} ms |`;
}

export async function benchLateness(isDisturbed: boolean): Promise<void> {
  if (!(await ensureSystemTools([NATS_SERVER], localMachine, 'the bench needs'))) throw new Error('no nats-server');
  console.log('| nodes | callbacks a second | | median lateness | p99 |\n|---|---|---|---|---|');
  for (const start of [startBenchNode, startBenchCluster]) {
    await using cleanup = new AsyncDisposableStack();
    const target = await startTarget(cleanup);
    const httpsTarget = await startTarget(cleanup, trustCertificate(cleanup, 'localhost'));
    const nodes = await start(cleanup);
    const perSecond = nodes.length > 1 ? CLUSTER_PER_SECOND : PER_SECOND;
    const load: Load = { perSecond, seconds: SECONDS, precisionMs: 1 };
    await measure(nodes, target, { ...load, perSecond: PER_SECOND, seconds: WARM_UP_SECONDS });
    if (isDisturbed) {
      console.log(await measure(nodes, target, { ...load, seconds: IMPORT_SECONDS }, importTasks));
      console.log(await measure(nodes, target, load, nodes.length > 1 ? killLeader : backUp));
    } else {
      console.log(await measure(nodes, target, load));
      console.log(await measure(nodes, target, { ...load, precisionMs: 1_000 }));
      console.log(await measure(nodes, httpsTarget, HTTPS_HERDS));
    }
  }
}
