import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { nodeFlags } from '../../src/cli/launch/runtime.mjs';
import { SHORT_STOP_TIMEOUT_MS } from '../../src/node/limits.ts';
import { getSetting, SETTING_NAMES, toCliFlag } from '../../src/server/config/settings.ts';
import { ROOT } from '../support/project-files.ts';
import { trackNodeLog } from './node-logs.ts';
import { sleep } from './wait.ts';

/** A node in its own process, listening on a free port. */
export interface NodeProcess {
  readonly url: string;
  readonly port: number;
  readonly pid: number;
  /** The time from the start of the process until the awaited startup stage. */
  readonly readyMs: number;
  readonly process: ChildProcess;
  /** Everything that the node has printed, for test failure messages. */
  readonly output: () => string;
  /** Sends the signal. Resolves to the exit code or signal once the process has exited. */
  kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | string>;
}

export interface SpawnOptions {
  /** The CLI path of another version. The default is this checkout. */
  readonly program?: string | undefined;
  /** A command that runs the node, such as strace. */
  readonly wrap?: readonly string[];
  readonly environment?: NodeJS.ProcessEnv;
}

/** The compile cache directory, which the launcher also sets. Without it, a start spends most of its time compiling. */
export const COMPILE_CACHE_DIR = join(ROOT, 'node_modules/.cache/compiled');
export const READY_MS_MAX = 120_000;
/** Preloaded into the node, so that it exits when this process is gone, even if this process was killed. */
const FOLLOW_PARENT = join(ROOT, 'src/cli/launch/follow-launcher.cjs');

const SINGLE_VALUE_FLAGS = SETTING_NAMES.filter((name) => getSetting(name).item === undefined).map(toCliFlag);

/** Lets the flags of a test replace those of a harness, because `xcron serve` refuses two values for one flag. */
function omitOverridden(flags: readonly string[]): readonly string[] {
  const isOverridden = (at: number): boolean =>
    SINGLE_VALUE_FLAGS.some((flag) => flag === flags[at] && flags.includes(flag, at + 1));
  return flags.filter((word, at) => !isOverridden(word.startsWith('--') ? at : at - 1));
}

/** Runs `xcron serve` with the V8 flags of production. Tests, fault injection and benchmarks all start nodes here. */
export function spawnNode(flags: readonly string[], options: SpawnOptions): ChildProcess {
  const { program = commandLine(ROOT), wrap = [], environment } = options;
  const node = [process.execPath, ...nodeFlags(['serve']), '--require', FOLLOW_PARENT];
  const [command = '', ...args] = [...wrap, ...node, program, 'serve', ...omitOverridden(flags)];
  return spawn(command, args, {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: {
      PATH: process.env.PATH,
      NODE_COMPILE_CACHE: COMPILE_CACHE_DIR,
      XCRON_FOLLOW_LAUNCHER: '1',
      // Otherwise a test that leaves a request hanging would wait ten minutes for its node to stop.
      XCRON_STOP_TIMEOUT: `${SHORT_STOP_TIMEOUT_MS}ms`,
      ...environment,
    },
  });
}

export async function startNodeProcess(
  dataDirectory: string,
  options: SpawnOptions & {
    readonly flags?: readonly string[];
    /** The startup stage to wait for. A node that has to wait for its peers may not become ready for a long time. */
    readonly until?: 'ready' | 'listening' | undefined;
    readonly timeoutMs?: number;
  } = {},
): Promise<NodeProcess> {
  const { flags = [], wrap = [], timeoutMs = READY_MS_MAX } = options;
  const child = spawnNode(['--http-port', '0', '--data-dir', dataDirectory, ...flags], options);
  const startedAtMs = performance.now();
  const { output, ended } = captureChildOutput(child);
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
  let url: string | undefined;
  while (url === undefined || (options.until !== 'listening' && !output().includes('"msg":"ready"'))) {
    if (!isRunning() || performance.now() > startedAtMs + timeoutMs) {
      child.kill('SIGKILL');
      throw new Error(`the node did not become ready:\n${output()}`);
    }
    await sleep(5);
    url = /listens on (http:\S+)/.exec(output())?.[1];
  }
  assert.ok(child.pid !== undefined);
  // A wrapper such as strace does not forward signals, so they are sent to the node process that it started.
  const pid = wrap.length === 0 ? child.pid : childOf(child.pid);
  void ended.then(trackNodeLog(url, output));
  return {
    url,
    port: Number(new URL(url).port),
    pid,
    readyMs: performance.now() - startedAtMs,
    process: child,
    output,
    kill(signal) {
      if (isRunning()) process.kill(pid, signal);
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
