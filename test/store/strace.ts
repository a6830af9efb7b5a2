// @needs strace

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const WRITER = fileURLToPath(new URL('./log-writer-process.ts', import.meta.url));

export interface TracedRun {
  readonly lines: readonly string[];
  /** The system calls in order, one per line, with their file paths: `fsync(21</tmp/…/log.db-wal>) = 0`. */
  readonly calls: readonly string[];
}

interface TraceOptions {
  /** A fault in strace's injection syntax, such as `fsync:error=EIO:when=9+`. */
  readonly inject?: string;
  /** Restricts tracing, counting and fault injection to calls on these files. */
  readonly onlyPaths?: readonly string[];
}

/** The system calls that can change a file or send output. */
const TRACED_SYSCALLS = 'fsync,fdatasync,write,pwrite64,rename,unlink,ftruncate';

/** Runs a TypeScript file as a process under strace. */
export function traceProcess(
  script: string,
  args: readonly string[],
  tracePath: string,
  options: TraceOptions = {},
): TracedRun {
  const { inject, onlyPaths = [] } = options;
  const run = spawnSync(
    'strace',
    [
      // The process then only stops at calls that are traced, which halves the time.
      '--seccomp-bpf',
      ...['-f', '-y', '-e', `trace=${TRACED_SYSCALLS}`, '-s', '40', '-o', tracePath],
      ...(inject === undefined ? [] : ['-e', `inject=${inject}`]),
      ...onlyPaths.flatMap((path) => ['-P', path]),
      ...[process.execPath, script, ...args],
    ],
    { encoding: 'utf8' },
  );
  return {
    lines: run.stdout.split('\n').filter((line) => line !== ''),
    calls: parseSyscalls(readFileSync(tracePath, 'utf8')),
  };
}

/**
 * Parses a trace into system calls, in order of completion. strace splits a call into two lines if another thread makes
 * a call in between: `7 fsync(21</log> <unfinished ...>` and later `7 <... fsync resumed>) = 0`. Such lines are joined.
 */
export function parseSyscalls(trace: string): readonly string[] {
  const unfinishedCalls = new Map<string, string>();
  const calls: string[] = [];
  for (const line of trace.split('\n')) {
    const [, thread = '', text = ''] = /^(\d+)\s+(.*)$/.exec(line) ?? [];
    const unfinished = /^(.*?)\s*<unfinished \.\.\.>$/.exec(text);
    const resumed = /^<\.\.\. \w+ resumed>(.*)$/.exec(text);
    if (unfinished) unfinishedCalls.set(thread, unfinished[1] ?? '');
    else calls.push(resumed ? `${unfinishedCalls.get(thread) ?? ''}${resumed[1]}` : text);
  }
  return calls;
}

export const traceWriter = (
  directory: string,
  persists: number,
  tracePath: string,
  inject?: string,
  onlyPath?: string,
): TracedRun =>
  traceProcess(WRITER, [directory, String(persists)], tracePath, {
    ...(inject === undefined ? {} : { inject }),
    ...(onlyPath === undefined ? {} : { onlyPaths: [onlyPath] }),
  });
