import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';
import { startTarget } from '../calls.ts';
import { BODY } from '../falling-due.ts';
import { createTempDir } from '../own-servers.ts';
import { BULK_BATCH_SIZE } from '../queue-process.ts';
import {
  assertTaskCount,
  type ObservedNode,
  readCpuSeconds,
  readFileBytes,
  readWrittenBytes,
  startObservedNode,
  waitUntil,
} from './observed-node.ts';
import { measureSearch } from './search.ts';
import { createLineBuilder, runConcurrently, runInterleaved, type Setup, type TableLine } from './setup.ts';

/** The rows `import` and `wal`: bulk imports of daily tasks. The row `search` uses the tasks of the large import. */

/** The `import` row runs four imports per round, so it does not grow beyond this size with `--new`. */
const REPEATED_IMPORT_TASKS_MAX = 100_000;
const WAL_POLL_INTERVAL_MS = 20;
/** Longer than the interval at which a node decides whether to copy its state. */
const IDLE_WINDOW_MS = 6_000;
const IDLE_CPU_SECONDS_MAX = 1;

/** Starts an empty node, and waits for its start check so that the check does not overlap with the import. */
async function startEmptyNode(cleanup: AsyncDisposableStack, program: string): Promise<ObservedNode> {
  const node = await startObservedNode(cleanup, program, createTempDir(cleanup, 'aging'));
  await node.waitForStartCheck();
  return node;
}

/** Imports tasks that are due in about twelve hours, and resolves to the number imported per second. */
async function importTasks(node: ObservedNode, count: number, hasKeys: boolean): Promise<number> {
  const task = {
    schedule: `0 ${(new Date().getUTCHours() + 12) % 24} * * *`,
    timezone: 'UTC',
    callback: { url: 'http://127.0.0.1:9/reports/daily', body: BODY },
  };
  const startedAtMs = performance.now();
  for (let from = 0; from < count; from += BULK_BATCH_SIZE) {
    const length = Math.min(BULK_BATCH_SIZE, count - from);
    const tasks = Array.from({ length }, () => (hasKeys ? { key: randomUUID(), ...task } : task));
    const { statusCode, body } = await request(`http://127.0.0.1:${node.port}/v1/tasks/bulk`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ tasks }),
    });
    const response = await body.text();
    if (statusCode !== 200 || response.split('"created"').length - 1 !== length)
      throw new Error(`not all tasks were created: ${statusCode} ${response.slice(0, 500)}`);
  }
  const perSecond = (count * 1_000) / (performance.now() - startedAtMs);
  await assertTaskCount(node, count);
  return perSecond;
}

async function measureOneImport(node: ObservedNode, count: number, hasKeys: boolean) {
  const cpuBefore = readCpuSeconds(node);
  const bytesBefore = readWrittenBytes(node);
  const perSecond = await importTasks(node, count, hasKeys);
  const cpuUs = ((readCpuSeconds(node) - cpuBefore) * 1e6) / count;
  const bytes = (readWrittenBytes(node) - bytesBefore) / count;
  await node.kill('SIGKILL');
  return { perSecond, cpuUs, bytes };
}

export async function* measureImport({ programs, newTasks, rounds }: Setup): AsyncGenerator<TableLine> {
  const count = Math.min(newTasks, REPEATED_IMPORT_TASKS_MAX);
  const results = await runInterleaved(rounds, async (version) => {
    await using cleanup = new AsyncDisposableStack();
    const start = () => startEmptyNode(cleanup, programs[version]);
    const [first, second] = await Promise.all([start(), start()]);
    return { plain: await measureOneImport(first, count, false), keyed: await measureOneImport(second, count, true) };
  });
  const line = createLineBuilder('import', results);
  yield line(`${count} tasks without keys, per second`, ({ plain }) => plain.perSecond);
  yield line(`${count} tasks with UUID keys, per second`, ({ keyed }) => keyed.perSecond);
  yield line('with keys ÷ without', ({ keyed, plain }) => keyed.perSecond / plain.perSecond, ['value', '≥', 0.55]);
  yield line('processor time per task without keys, µs', ({ plain }) => plain.cpuUs);
  yield line('processor time per task with keys, µs', ({ keyed }) => keyed.cpuUs);
  yield line('bytes written per task without keys', ({ plain }) => plain.bytes);
  yield line('bytes written per task with keys', ({ keyed }) => keyed.bytes, ['ratio', '≤', 0.5]);
}

/** Imports once per version. Both imports run at the same time, because they take minutes and only sizes are reported. */
export async function* measureLargeImport(setup: Setup): AsyncGenerator<TableLine> {
  const { programs, newTasks, rows, rounds } = setup;
  await using cleanup = new AsyncDisposableStack();
  const imports = await runConcurrently(async (version) => {
    const node = await startEmptyNode(cleanup, programs[version]);
    let peak = { wal: 0, state: 0 };
    const sampler = setInterval(() => {
      const wal = readFileBytes(`${node.paths.state}-wal`);
      if (wal > peak.wal) peak = { wal, state: readFileBytes(node.paths.state) };
    }, WAL_POLL_INTERVAL_MS);
    await importTasks(node, newTasks, true).finally(() => clearInterval(sampler));
    const written = readWrittenBytes(node);
    await waitUntilIdle(node);
    return { node, peak, written, finalState: readFileBytes(node.paths.state) };
  });
  const line = createLineBuilder('wal', [imports]);
  yield line(`peak WAL during an import of ${newTasks} tasks with keys, MB`, ({ peak }) => peak.wal / 1e6);
  yield line('state.db at that moment, MB', ({ peak }) => peak.state / 1e6);
  yield line('state.db at the end, MB', ({ finalState }) => finalState / 1e6);
  yield line('peak WAL ÷ state.db at that moment', ({ peak }) => peak.wal / peak.state, ['value', '≤', 1]);
  yield line('peak WAL ÷ state.db at the end', ({ peak, finalState }) => peak.wal / finalState, ['value', '≤', 1]);
  yield line('bytes written per task', ({ written }) => written / newTasks);
  if (!rows.has('search')) return;

  const target = await startTarget(cleanup);
  const searches = await runInterleaved(rounds, (version) => measureSearch(imports[version].node, target));
  const searchLine = createLineBuilder('search', searches);
  yield searchLine(`undisturbed search in ${newTasks} tasks, ms`, ({ undisturbedMs }) => undisturbedMs);
  yield searchLine('eighth search while typing, ms', ({ eighthMs }) => eighthMs);
  yield searchLine('eighth ÷ undisturbed', (result) => result.eighthMs / result.undisturbedMs, ['value', '≤', 1.2]);
  yield searchLine('worst callback lateness without searches, ms', ({ baselineLateMs }) => baselineLateMs);
  yield searchLine('worst callback lateness while typing, ms', ({ typingLateMs }) => typingLateMs);
}

/** Waits until the node has finished the flushes, the copy and the log compaction that follow an import. */
function waitUntilIdle(node: ObservedNode): Promise<void> {
  return waitUntil(node, 'it became idle', async () => {
    const before = readCpuSeconds(node);
    await sleep(IDLE_WINDOW_MS);
    return readCpuSeconds(node) - before < IDLE_CPU_SECONDS_MAX && !existsSync(`${node.paths.snapshot}.new`);
  });
}
