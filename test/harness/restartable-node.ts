import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, mkdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { commandLine } from '../../src/cli/launch/build.mjs';
import { ROOT } from '../support/project-files.ts';
import { killOnExit, untrackChild } from './child-cleanup.ts';
import { trackNodeLog } from './node-logs.ts';
import { spawnNode } from './node-process.ts';

/** One node of the cluster. Each start spawns a new process. */
export interface RestartableNode {
  readonly nodeId: string;
  readonly url: string;
  readonly dataDirectory: string;
  readonly isRunning: boolean;
  readonly pid: number;
  /** Whether the node's disk was just corrupted, so that it may refuse to start. */
  isCorrupted: boolean;
  /** Whether the node kept running after its log was corrupted. */
  hasCorruptLog: boolean;
  /** The CLI path that the next start runs. Defaults to this checkout. */
  program: string;
  start(flags?: readonly string[]): void;
  /**
   * Sends the signal, and resolves to the exit status when the process has exited. Resolves at once if it is not
   * running.
   */
  stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<ProcessExit>;
  /** Returns and clears the exit status of the last process if it exited unexpectedly; otherwise returns null. */
  takeUnexpectedExit(): ProcessExit | null;
  freeze(): void;
  thaw(): void;
}

export interface ProcessExit {
  readonly status: number | string;
  /** The last lines of the process's log. */
  readonly logTail: string;
}

export interface RestartableNodeOptions {
  readonly nodeId: string;
  readonly port: number;
  readonly dataDirectory: string;
  readonly logFile: string;
  readonly flags: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Called with each line of the node's log. */
  readonly onLogLine?: ((nodeId: string, line: string) => void) | undefined;
}

const LOG_TAIL_LINES = 20;

export function createRestartableNode(options: RestartableNodeOptions): RestartableNode {
  const { nodeId, port, dataDirectory, flags } = options;
  mkdirSync(dataDirectory, { recursive: true });
  const log = createWriteStream(options.logFile, { flags: 'a' });
  let child: ChildProcess | null = null;
  let exited: Promise<ProcessExit> = Promise.resolve({ status: 0, logTail: '' });
  let isStopRequested = false;
  let unexpectedExit: ProcessExit | null = null;
  let isFrozen = false;

  const isRunning = (): boolean => child !== null && child.exitCode === null && child.signalCode === null;
  const signal = (name: NodeJS.Signals): void => {
    if (isRunning()) child?.kill(name);
  };

  const node: RestartableNode = {
    nodeId,
    isCorrupted: false,
    hasCorruptLog: false,
    program: commandLine(ROOT),
    url: `http://127.0.0.1:${port}`,
    dataDirectory,
    get isRunning() {
      return isRunning();
    },
    get pid() {
      return child?.pid ?? 0;
    },
    start(more = []) {
      if (isRunning()) throw new Error(`${nodeId} runs already`);
      isStopRequested = false;
      isFrozen = false;
      const own = ['--node-id', nodeId, '--http-port', String(port), '--data-dir', dataDirectory];
      const started = spawnNode([...own, ...flags, ...more], {
        program: node.program,
        environment: options.environment,
      });
      child = started;
      const pid = started.pid ?? 0;
      killOnExit(pid);
      const logTail: string[] = [];
      log.write(`started as process ${pid} at ${new Date().toISOString()}\n`);
      const untrackLog = trackNodeLog(node.url, () => logTail.join('\n'));
      started.stdout?.resume();
      createInterface({ input: started.stderr as NodeJS.ReadableStream }).on('line', (line) => {
        log.write(`${line}\n`);
        logTail.push(line);
        if (logTail.length > LOG_TAIL_LINES) logTail.shift();
        options.onLogLine?.(nodeId, line);
      });
      exited = once(started, 'close').then(([code, name]) => {
        untrackChild(pid);
        untrackLog();
        const end: ProcessExit = { status: (code ?? name) as number | string, logTail: logTail.join('\n') };
        log.write(`ended: ${end.status} at ${new Date().toISOString()}\n`);
        if (!isStopRequested) unexpectedExit = end;
        return end;
      });
    },
    stop(name) {
      isStopRequested = true;
      // A frozen process does not react to SIGTERM.
      if (isFrozen) signal('SIGCONT');
      signal(name);
      return exited;
    },
    takeUnexpectedExit() {
      const end = unexpectedExit;
      unexpectedExit = null;
      return end;
    },
    freeze() {
      isFrozen = true;
      signal('SIGSTOP');
    },
    thaw() {
      isFrozen = false;
      signal('SIGCONT');
    },
  };
  return node;
}
