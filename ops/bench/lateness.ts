import { setTimeout as pause } from 'node:timers/promises';
import { BACKUP_FILES_MAX } from '../../src/node/limits.ts';
import { ensureSystemTools, NATS_SERVER, thisMachine } from '../scripts/system-tools.ts';
import { type Target, targetUntil } from './calls.ts';
import { createMany, dueSoon, YEAR_MS } from './falling-due.ts';
import { metric, type Running } from './measuring.ts';
import { clusterUntil, nodeUntil } from './own-servers.ts';

/** How late callbacks are on an ordinary day, while many tasks are imported or backed up, and while a leader is killed. */
const PER_SECOND = 500;
const SECONDS = 60;
/** One node creates a million tasks in that time. */
const IMPORT_SECONDS = 110;
const IMPORTED_MAX = 1_000_000;

type Disturb = (nodes: readonly Running[], target: Target, over: AbortSignal) => Promise<string>;

async function importTasks(nodes: readonly Running[], target: Target, over: AbortSignal): Promise<string> {
  const node = nodes.at(-1);
  let imported = 0;
  while (node !== undefined && !over.aborted && imported < IMPORTED_MAX) {
    await createMany(node, 1_000, () => target.origin, Date.now() + YEAR_MS);
    imported += 1_000;
  }
  return `while ${imported.toLocaleString('en')} tasks were imported`;
}

/** Makes one backup after the other. The last one may end after the callbacks. */
async function backUp([node]: readonly Running[], _target: Target, over: AbortSignal): Promise<string> {
  const port = node?.port ?? 0;
  const tasks = await metric(port, 'xcron_tasks\\{state="scheduled"\\}');
  for (let made = 0; made < BACKUP_FILES_MAX && !over.aborted; made += 1) {
    const answer = await fetch(`http://127.0.0.1:${port}/v1/cluster/backup`, { method: 'POST' });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`no backup was made: ${text}`);
  }
  return `while ${tasks.toLocaleString('en')} tasks were backed up`;
}

async function killLeader([leader]: readonly Running[]): Promise<string> {
  await pause((SECONDS * 1_000) / 2);
  await leader?.stop('SIGKILL');
  return 'while the leader was killed';
}

async function measure(
  nodes: readonly Running[],
  target: Target,
  disturb: Disturb,
  seconds: number = SECONDS,
): Promise<void> {
  const [leader] = nodes;
  if (leader === undefined) return;
  const count = PER_SECOND * seconds;
  const all = target.next(count);
  const dueAtMs = await dueSoon((atMs) =>
    createMany(leader, count, (atDueMs) => `${target.origin}/${atDueMs}`, atMs, 1_000 / PER_SECOND),
  );
  await pause(Math.max(0, dueAtMs - Date.now()));
  const over = new AbortController();
  const disturbed = disturb(nodes, target, over.signal);
  const { medianLateMs, p99LateMs } = await all;
  over.abort();
  console.log(`| ${nodes.length} | ${await disturbed} | ${medianLateMs.toFixed(1)} ms | ${p99LateMs.toFixed(1)} ms |`);
}

export async function benchLateness(): Promise<void> {
  if (!(await ensureSystemTools([NATS_SERVER], thisMachine, 'the bench needs'))) throw new Error('no nats-server');
  console.log(`${PER_SECOND} callbacks a second for ${SECONDS} s, or ${IMPORT_SECONDS} while tasks are imported\n`);
  console.log('| nodes | | late in the median | 99 of 100 at most |\n|---|---|---|---|');
  const undisturbed: Disturb = async () => 'undisturbed';
  for (const start of [nodeUntil, clusterUntil]) {
    await using end = new AsyncDisposableStack();
    const target = await targetUntil(end);
    const nodes = await start(end);
    await measure(nodes, target, undisturbed);
    await measure(nodes, target, importTasks, IMPORT_SECONDS);
    await measure(nodes, target, nodes.length > 1 ? killLeader : backUp);
  }
}
