import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';
import {
  type ObservedNode,
  readCpuSeconds,
  readFileBytes,
  readPeakMemoryBytes,
  startObservedNode,
} from './aging/observed-node.ts';
import { type BenchTarget, createUrlSequence, startTarget } from './calls.ts';
import { createBulkTasks, createDueSoon, YEAR_MS } from './falling-due.ts';
import { LAUNCHER, readMetric } from './measuring.ts';
import { createTempDir } from './own-servers.ts';
import { formatValue, measureCreations } from './peers.ts';
import { flushState } from './workers/cpu-time.ts';

/** Measures one node with 300,000 pending one-time tasks, and again with ten times as many. */
const SIZES = [300_000, 3_000_000];
const CONNECTIONS = 64;
const CREATION_SECONDS = 10;
const CALLBACKS_PER_SECOND = 100;
/** The callbacks last about as long as the snapshot. */
const CALLBACK_SECONDS_PER_MILLION = 20;

const countPending = ({ port }: ObservedNode): Promise<number> =>
  readMetric(port, 'xcron_tasks\\{state="scheduled"\\}');

async function fillTo(node: ObservedNode, target: BenchTarget, size: number): Promise<void> {
  const missing = size - (await countPending(node));
  await createBulkTasks(node, missing, createUrlSequence(target), Date.now() + YEAR_MS, 1_000);
  await flushState(node.url);
}

async function takeSnapshot(node: ObservedNode): Promise<void> {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}', headersTimeout: 0 };
  const { statusCode, body } = await request(`${node.url}/v1/cluster/snapshot`, options);
  const text = await body.text();
  if (statusCode !== 200) throw new Error(`no snapshot was taken: ${text}`);
}

/** Takes a snapshot while callbacks are due at a steady rate. */
async function measureSnapshot(node: ObservedNode, target: BenchTarget, size: number) {
  const count = CALLBACKS_PER_SECOND * CALLBACK_SECONDS_PER_MILLION * (size / 1e6);
  const delivered = target.waitForCalls(count);
  const dueAtMs = await createDueSoon((atMs) =>
    createBulkTasks(node, count, createUrlSequence(target), atMs, 1_000 / CALLBACKS_PER_SECOND),
  );
  await sleep(dueAtMs - Date.now());
  await takeSnapshot(node);
  const seconds = (Date.now() - dueAtMs) / 1_000;
  const { medianLateMs, p99LateMs, maxLateMs } = await delivered;
  return {
    'snapshot, s': seconds,
    'median lateness during it, ms': medianLateMs,
    'p99 of that lateness, ms': p99LateMs,
    'greatest lateness, ms': maxLateMs,
  };
}

async function measureCreation(node: ObservedNode) {
  const cpuSeconds = readCpuSeconds(node);
  const { perSecond, responses } = await measureCreations([node], CONNECTIONS, CREATION_SECONDS);
  return {
    '`createTask` a second': perSecond,
    'CPU time per creation, µs': ((readCpuSeconds(node) - cpuSeconds) * 1e6) / responses,
  };
}

export async function benchMillion(): Promise<void> {
  if (process.platform !== 'linux') return console.log('skipped: this benchmark reads /proc, which only Linux has');
  await using cleanup = new AsyncDisposableStack();
  const directory = createTempDir(cleanup, 'million');
  const target = await startTarget(cleanup);
  let node = await startObservedNode(cleanup, LAUNCHER, directory);
  const restart = async (signal: 'SIGTERM' | 'SIGKILL'): Promise<number> => {
    await node.kill(signal);
    node = await startObservedNode(cleanup, LAUNCHER, directory);
    return node.readyMs;
  };
  for (const size of SIZES) {
    await fillTo(node, target, size);
    // Otherwise a snapshot that the import has started might still be running.
    await takeSnapshot(node);
    const figures = {
      'state, MB': readFileBytes(node.paths.state) / 1e6,
      'log, MB': readFileBytes(node.paths.log) / 1e6,
      ...(await measureSnapshot(node, target, size)),
      ...(await measureCreation(node)),
      'peak memory, MB': readPeakMemoryBytes(node) / 1e6,
      // The node has just been busy, so it has entries to replay.
      'ready after a kill, ms': await restart('SIGKILL'),
      'ready after a stop, ms': await restart('SIGTERM'),
    };
    console.log(`\n${size.toLocaleString('en')} pending tasks:`);
    for (const [name, value] of Object.entries(figures)) console.log(`  ${name}: ${formatValue(value)}`);
  }
}
