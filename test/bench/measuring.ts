import { execFile, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { captureChildOutput, type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { waitFor } from '../harness/wait.ts';
import type { LoadOptions, LoadResult } from './load.ts';
import { SEQUENCE } from './sequence.ts';
import { hasWrk, runWrk } from './wrk.ts';

/** Starts the processes that the benchmarks measure, and reads their metrics. */

const file = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** The default program of the benchmarks. `npm start` also uses it. */
export const LAUNCHER = file('../../src/cli/xcron.mjs');

/** Starts a node, by default with the environment of this process. A large directory may take any time to open. */
export const startNode = (
  directory: string,
  flags: readonly string[] = [],
  program = LAUNCHER,
  environment = process.env,
): Promise<NodeProcess> => startNodeProcess(directory, { flags, program, environment, timeoutMs: Infinity });

export async function startBaselineServer(http: 'node:http' | 'fastify'): Promise<Pick<NodeProcess, 'port' | 'kill'>> {
  const { process: child, output, ended } = captureChildOutput(spawn(process.execPath, [file('bare-sketch.ts'), http]));
  const [, port] = await waitFor(() => /"port":(\d+)/.exec(output()), output);
  return {
    port: Number(port),
    kill(signal) {
      child.kill(signal);
      return ended;
    },
  };
}

/** Creates one-time tasks that differ in their due time and URL, as an application's do. Caches would hide the cost of equal ones. */
export const CREATE_TASK_REQUEST = {
  path: '/xcron/createTask',
  body: JSON.stringify({
    type: 2,
    format: SEQUENCE,
    callback: { url: `http://127.0.0.1:9/orders/${SEQUENCE}`, body: { report: 'daily', n: 1 } },
  }),
  expect: '"code":0',
};

export async function runHttpLoad(
  port: number,
  connections: number,
  seconds: number,
  request: Pick<LoadOptions, 'path' | 'body' | 'expect' | 'closing'> = CREATE_TASK_REQUEST,
): Promise<LoadResult> {
  const options: LoadOptions = { port, connections, seconds, ...request };
  if (await hasWrk()) return runWrk(options);
  const { stdout } = await promisify(execFile)(process.execPath, [file('load.ts'), JSON.stringify(options)]);
  return JSON.parse(stdout) as LoadResult;
}

export const readRssMb = async (port: number): Promise<number> =>
  (await readMetric(port, 'process_resident_memory_bytes')) / 2 ** 20;

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const below = sorted[(sorted.length - 1) >> 1] ?? 0;
  const above = sorted[sorted.length >> 1] ?? 0;
  return (below + above) / 2;
}

export async function readMetric(port: number, name: string): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(page)?.[1] ?? Number.NaN);
}
