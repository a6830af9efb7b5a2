import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { nodeFlags } from '../../src/cli/launch/runtime.mjs';
import type { LoadOptions, LoadResult } from './load.ts';
import { hasWrk, runWrk } from './wrk.ts';

/** Starts the processes that the benchmarks measure, and reads their metrics. */

const file = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

export interface RunningServer {
  readonly port: number;
  readonly pid: number;
  /** Time from the start of the process until it reported that it is ready. */
  readonly readyMs: number;
  /** Returns everything that the process has printed. */
  output(): string;
  stop(signal?: 'SIGTERM' | 'SIGKILL'): Promise<void>;
}

async function waitForServer(child: ChildProcess, portOf: (output: string) => number | null): Promise<RunningServer> {
  const startedAtMs = performance.now();
  let output = '';
  const ended = once(child, 'exit');
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  let port = portOf(output);
  while (port === null) {
    const status = child.exitCode ?? child.signalCode;
    if (status !== null) throw new Error(`ended with ${status}:\n${output}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
    port = portOf(output);
  }
  return {
    port,
    pid: child.pid ?? 0,
    readyMs: performance.now() - startedAtMs,
    output: () => output,
    async stop(signal = 'SIGTERM') {
      child.kill(signal);
      await ended;
    },
  };
}

export function startBaselineServer(http: 'node:http' | 'fastify'): Promise<RunningServer> {
  const child = spawn(process.execPath, [file('bare-sketch.ts'), http], { stdio: ['pipe', 'pipe', 'inherit'] });
  return waitForServer(child, (output) =>
    output.includes('\n') ? (JSON.parse(output) as { port: number }).port : null,
  );
}

/** Starts a node. The default `program` is the launcher of this checkout, which `npm start` also uses. */
export function startNode(
  dataDirectory: string,
  more: readonly string[] = [],
  program = file('../../src/cli/xcron.mjs'),
): Promise<RunningServer> {
  const flags = ['serve', '--http-port', '0', '--data-dir', dataDirectory, ...more];
  // With these flags the launcher runs the node in-process instead of in a child, so signals reach the node directly.
  const child = spawn(process.execPath, [...nodeFlags(['serve']), program, ...flags], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  return waitForServer(child, (output) => {
    const port = /listens on http:\/\/127\.0\.0\.1:(\d+)/.exec(output)?.[1];
    return port !== undefined && output.includes('"msg":"ready"') ? Number(port) : null;
  });
}

export const CREATE_TASK_REQUEST = {
  path: '/xcron/createTask',
  body: JSON.stringify({
    type: 1,
    format: '0 0 1 1 *',
    callback: { url: 'http://127.0.0.1:9/run', body: { report: 'daily', n: 1 } },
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
  const [below = 0, above = 0] = [sorted[(sorted.length - 1) >> 1], sorted[sorted.length >> 1]];
  return (below + above) / 2;
}

export async function readMetric(port: number, name: string): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(page)?.[1] ?? Number.NaN);
}
