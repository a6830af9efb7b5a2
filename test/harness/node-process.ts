import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { trackNodeLog } from './node-logs.ts';

/** A node in its own process, listening on a free port. */
export interface NodeProcess {
  readonly url: string;
  readonly pid: number;
  readonly process: ChildProcess;
  /** Everything that the node has printed, for test failure messages. */
  readonly output: () => string;
  /** Sends the signal. Resolves to the exit code or signal once the process has exited. */
  kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | string>;
}

const main = commandLine(fileURLToPath(new URL('../..', import.meta.url)));
/** The compile cache directory, which the launcher also sets. Without it, a start spends most of its time compiling. */
export const COMPILE_CACHE_DIR = fileURLToPath(new URL('../../node_modules/.cache/compiled', import.meta.url));
export const READY_MS_MAX = 120_000;

export async function startNodeProcess(
  dataDirectory: string,
  options: {
    readonly flags?: readonly string[];
    readonly wrap?: readonly string[];
    readonly environment?: Readonly<Record<string, string>>;
    /** The startup stage to wait for. A node that has to wait for its peers may not become ready for a long time. */
    readonly until?: 'ready' | 'listening';
  } = {},
): Promise<NodeProcess> {
  const { flags = [], wrap = [], environment = {} } = options;
  const isReady = (): boolean => options.until === 'listening' || printed().includes('"msg":"ready"');
  const command = [...wrap, process.execPath, main, 'serve', '--http-port', '0', '--data-dir', dataDirectory, ...flags];
  const child = spawn(command[0] ?? '', command.slice(1), {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env.PATH ?? '', NODE_COMPILE_CACHE: COMPILE_CACHE_DIR, ...environment },
  });
  const { output: printed, ended } = captureChildOutput(child);
  const deadline = Date.now() + READY_MS_MAX;
  const matchOutput = (pattern: RegExp) => pattern.exec(printed())?.[1];
  while (matchOutput(/listens on (http:\S+)/) === undefined || !isReady()) {
    if (child.exitCode !== null || child.signalCode !== null || Date.now() > deadline) {
      child.kill('SIGKILL');
      throw new Error(`the node did not become ready:\n${printed()}`);
    }
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  assert.ok(child.pid !== undefined);
  // A wrapper such as strace does not forward signals, so they are sent to the node process that it started.
  const pid = wrap.length === 0 ? child.pid : childOf(child.pid);
  const url = matchOutput(/listens on (http:\S+)/) ?? '';
  void ended.then(trackNodeLog(url, printed));
  return {
    url,
    pid,
    process: child,
    output: printed,
    kill(signal) {
      if (child.exitCode === null && child.signalCode === null) process.kill(pid, signal);
      return ended;
    },
  };
}

const childOf = (pid: number): number =>
  Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ')[0]);

/** Captures the output and the exit status of a child process. */
export function captureChildOutput(child: ChildProcess): {
  readonly process: ChildProcess;
  readonly output: () => string;
  readonly ended: Promise<number | string>;
} {
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8');
    stream?.on('data', (text: string) => {
      output += text;
    });
  }
  const ended = once(child, 'exit').then(([code, signal]) => (code ?? signal) as number | string);
  return { process: child, output: () => output, ended };
}

const POLL_INTERVAL_MS = 20;

/**
 * Polls until the condition holds. A target in the test process needs the event loop in order to respond, so each pause
 * is at least as long as the last check took. A slow check thus delays the target but never starves it.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  describeFailure: () => string | Promise<string>,
  timeoutMs = 60_000,
): Promise<void> {
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    const startedAtMs = performance.now();
    const result = condition();
    // For an asynchronous check, only the time until its first await counts.
    const tookMs = performance.now() - startedAtMs;
    if (await result) return;
    if (Date.now() > deadline) throw new Error(`timed out after ${timeoutMs} ms: ${await describeFailure()}`);
    await new Promise((resolve) => setTimeout(resolve, Math.max(POLL_INTERVAL_MS, Math.ceil(tookMs))));
  }
}
