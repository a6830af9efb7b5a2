import { request } from 'undici';
import {
  type ObservedNode,
  readCpuSeconds,
  readFileBytes,
  readPeakMemoryBytes,
  startObservedNode,
  withCallbackTimeout,
} from './aging/observed-node.ts';
import { type BenchTarget, createUrlSequence, type LatenessStats, startTarget } from './calls.ts';
import { createBulkTasks, YEAR_MS } from './falling-due.ts';
import { LAUNCHER, median, readMetric } from './measuring.ts';
import { createTempDir } from './own-servers.ts';
import { formatValue, measureCreations } from './peers.ts';
import { flushState } from './workers/cpu-time.ts';

/** Measures one node with 300,000 pending one-time tasks, and again with ten times as many. */
const SIZES = [300_000, 3_000_000];
const CONNECTIONS = 64;
const CREATION_SECONDS = 10;
const CALLBACKS_PER_SECOND = 100;
/** A creation that takes longer than this counts as lateness. */
const CALLBACK_LEAD_MS = 100;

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

/** Takes a snapshot, and measures the callbacks that are due meanwhile, one second of them at a time. */
async function measureSnapshot(node: ObservedNode, target: BenchTarget) {
  const startedAtMs = performance.now();
  let durationMs: number | undefined;
  const snapshot = takeSnapshot(node).finally(() => {
    durationMs = performance.now() - startedAtMs;
  });
  const seconds: LatenessStats[] = [];
  const sendCallbacks = async (): Promise<void> => {
    while (durationMs === undefined) {
      const delivered = target.waitForCalls(CALLBACKS_PER_SECOND);
      const urlOf = createUrlSequence(target);
      await createBulkTasks(
        node,
        CALLBACKS_PER_SECOND,
        urlOf,
        Date.now() + CALLBACK_LEAD_MS,
        1_000 / CALLBACKS_PER_SECOND,
      );
      seconds.push(await withCallbackTimeout(delivered));
    }
  };
  await Promise.all([snapshot, sendCallbacks()]);
  return {
    'snapshot, s': (durationMs ?? Number.NaN) / 1_000,
    'median lateness during it, ms': median(seconds.map(({ medianLateMs }) => medianLateMs)),
    'greatest lateness during it, ms': Math.max(...seconds.map(({ maxLateMs }) => maxLateMs)),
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
      ...(await measureSnapshot(node, target)),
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
