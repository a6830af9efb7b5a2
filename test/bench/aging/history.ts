import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import Database from 'better-sqlite3';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { readMetric } from '../measuring.ts';
import { createTempDir } from '../own-servers.ts';
import { createAgedDirectory, RUNS_PER_TASK } from './fixture.ts';
import {
  assertTaskCount,
  getJson,
  type ObservedNode,
  readCpuSeconds,
  readFileBytes,
  readWrittenBytes,
  startObservedNode,
  waitUntil,
} from './observed-node.ts';
import {
  type ByVersion,
  createLineBuilder,
  runConcurrently,
  runInterleaved,
  type Setup,
  type TableLine,
  type Version,
} from './setup.ts';
import { measureSizing } from './throughput.ts';

/** The rows `disk`, `check`, `idle` and `sizing`: what tasks with a full run history cost. */

/** Four retention cycles. */
const IDLE_WINDOW_MS = 20_000;

export async function* measureHistory(setup: Setup): AsyncGenerator<TableLine> {
  const { rows, rounds, agedTasks, programs } = setup;
  await using cleanup = new AsyncDisposableStack();
  const aged = await createDirectories(cleanup, setup, setup.runsPerTask);
  yield* measureUpgrade(setup, aged);
  if (!rows.has('check') && !rows.has('idle') && !rows.has('sizing')) return;

  // The nodes of the last round keep running for the other rows.
  const checkRounds = rows.has('check') ? rounds : 1;
  const checks = await runInterleaved(checkRounds, async (version, round) => {
    const node = await startObservedNode(cleanup, programs[version], aged[version]);
    const before = readCpuSeconds(node);
    await node.waitForStartCheck();
    const cpuSeconds = readCpuSeconds(node) - before;
    await assertHistory(node, setup);
    if (round < checkRounds - 1) await node.kill('SIGTERM');
    return { node, cpuSeconds };
  });
  const line = createLineBuilder('check', checks);
  yield line('processor time of the start check, s', ({ cpuSeconds }) => cpuSeconds, ['ratio', '≤', 0.6]);
  yield line('the same per task, µs', ({ cpuSeconds }) => (cpuSeconds * 1e6) / agedTasks);

  const last = checks.at(-1);
  if (last === undefined) return;
  const nodes = { current: last.current.node, release: last.release.node };
  if (rows.has('idle')) yield* measureIdle(cleanup, setup, nodes);
  if (rows.has('sizing')) yield* measureSizing(setup, nodes);
}

/** Creates a directory of the release, and an identical copy for the working tree. */
async function createDirectories(cleanup: AsyncDisposableStack, setup: Setup, runsPerTask: number) {
  const folder = createTempDir(cleanup, 'aging');
  const directories = { current: join(folder, 'current'), release: join(folder, 'release') };
  await createAgedDirectory(setup.releaseRoot, directories.release, setup.agedTasks, runsPerTask);
  cpSync(directories.release, directories.current, { recursive: true });
  return directories;
}

function waitForConversion(node: ObservedNode): Promise<void> {
  return waitUntil(node, 'the end of the conversion', async () => {
    const pending = await readMetric(node.port, 'xcron_runs_conversion_pending');
    if (Number.isNaN(pending)) throw new Error('the node does not export xcron_runs_conversion_pending');
    return pending === 0;
  });
}

/** Upgrades the working tree's directory as an operator would: start, wait for the conversion, stop, defragment. */
async function* measureUpgrade(setup: Setup, directories: ByVersion<string>) {
  const { programs, agedTasks } = setup;
  await using cleanup = new AsyncDisposableStack();
  const once = (label: string, current: number): TableLine => ({ row: 'disk', label, values: [{ current }] });
  const releaseBytes = readFileBytes(groupPaths(directories.release).state);
  const perTask = (label: string, bytes: number): TableLine => ({
    row: 'disk',
    label,
    values: [{ current: bytes / agedTasks, release: releaseBytes / agedTasks }],
    ...(setup.runsPerTask === RUNS_PER_TASK ? { goal: ['ratio', '≤', 0.3] as const } : {}),
  });

  const node = await startObservedNode(cleanup, programs.current, directories.current);
  yield once('first start after the upgrade: time until ready, ms', node.readyMs);
  let startedAtMs = performance.now();
  await waitForConversion(node);
  yield once('conversion: time, s', (performance.now() - startedAtMs) / 1_000);
  // The index of runs is backfilled meanwhile. It counts towards the size, and a restart would begin it again.
  const listUrl = `http://127.0.0.1:${node.port}/v1/executions?limit=1`;
  await waitUntil(node, 'the end of the backfill', async () => (await fetch(listUrl, { method: 'HEAD' })).ok);
  yield once('conversion and indexing: time, s', (performance.now() - startedAtMs) / 1_000);
  yield once('conversion: bytes written per task, including copies of the state', readWrittenBytes(node) / agedTasks);
  await assertHistory(node, setup);
  await node.kill('SIGTERM');
  yield perTask('bytes per task after the conversion, pages in use', readUsedBytes(node.paths.state, setup));

  startedAtMs = performance.now();
  await promisify(execFile)(process.execPath, [programs.current, 'store', 'defrag', '--data-dir', directories.current]);
  yield once('defragmentation: time, s', (performance.now() - startedAtMs) / 1_000);
  yield perTask('bytes per task after defragmentation, file size', readFileBytes(node.paths.state));
}

/** Returns the size of a stopped node's state without its free pages. Throws if the state has lost runs. */
function readUsedBytes(stateFile: string, { agedTasks, runsPerTask }: Setup): number {
  const database = new Database(stateFile, { fileMustExist: true });
  try {
    const read = (sql: string): number => Number(database.prepare(sql).pluck().get());
    const runs = read("SELECT value ->> 'executions' FROM meta WHERE name = 'counts'");
    if (runs !== agedTasks * runsPerTask) throw new Error(`the state has ${runs} runs for ${agedTasks} tasks`);
    return (read('PRAGMA page_count') - read('PRAGMA freelist_count')) * read('PRAGMA page_size');
  } finally {
    database.close();
  }
}

/** Checks the number of tasks, and that the API returns the full history of one of them. */
async function assertHistory(node: ObservedNode, { agedTasks, runsPerTask }: Setup): Promise<void> {
  await assertTaskCount(node, agedTasks);
  type Page = { readonly items: readonly { readonly id: string; readonly state: string }[] };
  const [task] = (await getJson<Page>(node, '/v1/tasks?limit=1')).items;
  const { items } = await getJson<Page>(node, `/v1/tasks/${task?.id}/executions?limit=100`);
  const succeeded = items.filter(({ state }) => state === 'succeeded').length;
  if (succeeded !== runsPerTask) throw new Error(`task ${task?.id} has ${succeeded} succeeded runs`);
}

/** Measures all four nodes in the same windows. They use so little processor time that they do not compete. */
async function* measureIdle(cleanup: AsyncDisposableStack, setup: Setup, aged: ByVersion<ObservedNode>) {
  const directories = await createDirectories(cleanup, setup, 0);
  const fresh = await runConcurrently(async (version) => {
    const node = await startObservedNode(cleanup, setup.programs[version], directories[version]);
    if (version === 'current') await waitForConversion(node);
    await node.waitForStartCheck();
    await assertTaskCount(node, setup.agedTasks);
    return node;
  });
  const measure = async (version: Version) => {
    const agedBefore = readCpuSeconds(aged[version]);
    const freshBefore = readCpuSeconds(fresh[version]);
    await sleep(IDLE_WINDOW_MS);
    const percent = (node: ObservedNode, before: number) =>
      ((readCpuSeconds(node) - before) * 100_000) / IDLE_WINDOW_MS;
    return { aged: percent(aged[version], agedBefore), fresh: percent(fresh[version], freshBefore) };
  };
  // V8 collects the garbage of the start in the first idle seconds.
  await sleep(IDLE_WINDOW_MS / 2);
  const results = [];
  while (results.length < setup.rounds) results.push(await runConcurrently(measure));
  const line = createLineBuilder('idle', results);
  yield line('aged tasks, % of a core', (result) => result.aged);
  yield line('as many new tasks, % of a core', (result) => result.fresh);
  yield line('aged ÷ new', (result) => result.aged / result.fresh, ['value', '≤', 1.2]);
}
