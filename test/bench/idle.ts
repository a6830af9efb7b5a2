import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTask, sendJson } from '../harness/client.ts';
import type { NodeProcess } from '../harness/node-process.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { readCpuSeconds } from './aging/observed-node.ts';
import { LAUNCHER, median } from './measuring.ts';
import { startBenchNode } from './own-servers.ts';

const PROCESSES = 3;
const SCHEDULES = 250;
const RUNS = 20_000;
const RUNS_TIMEOUT_MS = 600_000;
/** V8 returns unused memory only after a pause. */
const REST_SECONDS = 30;
const MEASURED_SECONDS = 60;

/** Measures idle nodes that have been in use. Each argument is the `xcron.mjs` of a package or clone. Needs Linux. */
export async function benchIdle(args: readonly string[]): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  await Promise.all((args.length > 0 ? args : [LAUNCHER]).map((program) => measureProgram(cleanup, program)));
}

async function measureProgram(cleanup: AsyncDisposableStack, program: string): Promise<void> {
  const nodes = await Promise.all(Array.from({ length: PROCESSES }, () => startUsedNode(cleanup, program)));
  await sleep(REST_SECONDS * 1_000);
  const cpuPercents = await Promise.all(nodes.map(measureCpuPercent));
  console.log(`${program}, idle after ${RUNS} runs:`);
  console.log(`  resident MiB: ${summarize(nodes.map((node) => readMemoryMib(node, 'VmRSS')))}`);
  console.log(`  anonymous MiB: ${summarize(nodes.map((node) => readMemoryMib(node, 'RssAnon')))}`);
  console.log(`  % of a core: ${summarize(cpuPercents)}`);
}

async function startUsedNode(cleanup: AsyncDisposableStack, program: string): Promise<NodeProcess> {
  const sink = await openSink();
  cleanup.defer(sink.close);
  // The image has no compile cache either.
  const [node] = await startBenchNode(cleanup, program, { NODE_COMPILE_CACHE: undefined });
  const task = { schedule: '* * * * * *', overlap: 'allow', callback: { url: sink.url } };
  const tasks = await Promise.all(Array.from({ length: SCHEDULES }, () => createTask(node.url, task)));
  await until(
    () => sink.received.length >= RUNS,
    () => `${sink.received.length} of ${RUNS} callbacks have arrived`,
    RUNS_TIMEOUT_MS,
  );
  await Promise.all(tasks.map(({ taskId }) => sendJson('POST', `${node.url}/v1/tasks/${taskId}/pause`, {})));
  return node;
}

async function measureCpuPercent(node: NodeProcess): Promise<number> {
  const startSeconds = readCpuSeconds(node);
  await sleep(MEASURED_SECONDS * 1_000);
  return (100 * (readCpuSeconds(node) - startSeconds)) / MEASURED_SECONDS;
}

const readMemoryMib = ({ pid }: NodeProcess, field: string): number =>
  Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024;

const summarize = (values: readonly number[]): string =>
  `${median(values).toFixed(1)} (median of ${values.map((value) => value.toFixed(1)).join(', ')})`;
