// @needs strace

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, cpSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { removeDirectory, temporaryDirectory } from './log-directory.ts';

/** The system calls that change what a crash would leave on disk. */
const MUTATING_SYSCALLS = 'pwrite64,fsync,fdatasync,rename,unlink,ftruncate,write';

export interface CrashTest {
  /** A script that takes a directory as its argument, and prints `begin` before its work and `end` after it. */
  readonly script: string;
  /** Additional arguments, which follow the directory. */
  readonly args?: readonly string[];
  /** The initial directory. The process works on a copy of it. */
  readonly before: string;
  /** Only system calls on these paths are crash points. The paths are relative to the directory. */
  readonly paths: readonly string[];
  /**
   * Called for each crash point with the files that a crash would leave, whether the process had already printed `end`,
   * and all of its output so far.
   */
  check(directory: string, ended: boolean, output: readonly string[]): void | Promise<void>;
}

/** The state of the files after one system call. */
interface CrashPoint {
  readonly directory: string;
  /** The system call with its file. `callBefore` is the previous one. */
  readonly call: string;
  readonly callBefore: string;
  readonly output: readonly string[];
}

const hasEnded = (crashPoint: CrashPoint | undefined): boolean => crashPoint?.output.includes('end') === true;

/**
 * Crash injection: runs `check` on the files as a SIGKILL after each system call would leave them. Instead of killing
 * many processes, it stops one process after each call, copies its files and resumes it, which takes a tenth of the
 * time. In a series of writes to one file, only the first and the last are crash points. Returns the number of crash
 * points.
 */
export async function checkEachCrashPoint({ script, args = [], before, paths, check }: CrashTest): Promise<number> {
  const parent = temporaryDirectory();
  const directory = join(parent, 'd');
  const outputPath = join(parent, 'said');
  cpSync(before, directory, { recursive: true });
  const stdout = openSync(outputPath, 'w');
  // Writes to stdout are crash points too: `begin` precedes the first call, and `end` follows the last.
  const pathFilters = [outputPath, ...paths.map((relativePath) => join(directory, relativePath))].flatMap((path) => [
    '-P',
    path,
  ]);
  const stops = ['-e', `trace=${MUTATING_SYSCALLS}`, '-e', `inject=${MUTATING_SYSCALLS}:signal=STOP`];
  const strace = spawn('strace', ['-f', '-y', ...stops, ...pathFilters, process.execPath, script, directory, ...args], {
    stdio: ['ignore', stdout, 'pipe'],
  });
  closeSync(stdout);
  const exited = once(strace, 'exit');
  const children = `/proc/${strace.pid}/task/${strace.pid}/children`;
  const tracedPid = (): number => Number(readFileSync(children, 'utf8').split(' ')[0]);

  let crashPoints = 0;
  let last: CrashPoint | undefined;
  const checkLastPoint = async (callAfter: string): Promise<void> => {
    if (last === undefined) return;
    if (last.callBefore !== last.call || last.call !== callAfter) {
      crashPoints += 1;
      await check(last.directory, hasEnded(last), last.output);
    }
    removeDirectory(join(last.directory, '..'));
  };
  try {
    let call = '';
    let threadsStopped = 0;
    for await (const line of createInterface({ input: strace.stderr })) {
      // A line looks like `pwrite64(21</tmp/…/log.db-wal>, …) = 4096`. If another thread interrupts a call, strace
      // prints it in two lines of another form.
      const match = /(\w+)\(\d*[<"]([^>"]+)[>"]/.exec(line);
      if (match !== null) call = `${match[1]} ${match[2]}`;
      else if (line.includes(' resumed>')) call = line;
      // A thread that is exiting is still listed, but never stops. Its exit can be the last line before the resume.
      if (line.includes('--- stopped by SIGSTOP ---')) threadsStopped += 1;
      else if (threadsStopped === 0 || !line.includes('+++ exited with')) continue;
      const pid = tracedPid();
      if (threadsStopped < readdirSync(`/proc/${pid}/task`).length) continue;
      threadsStopped = 0;
      const lines = readFileSync(outputPath, 'utf8').split('\n');
      if (lines.includes('begin')) {
        const image = join(temporaryDirectory(), 'd');
        cpSync(directory, image, { recursive: true });
        await checkLastPoint(call);
        last = { directory: image, call, callBefore: last?.call ?? '', output: lines };
      }
      process.kill(pid, hasEnded(last) ? 'SIGKILL' : 'SIGCONT');
    }
    await exited;
    assert.ok(hasEnded(last), `the process ended before its work: ${readFileSync(outputPath, 'utf8')}`);
    await checkLastPoint('');
  } finally {
    if (strace.exitCode === null && strace.signalCode === null) {
      // The pid is 0 if the process has already exited, and a signal to 0 would go to this process group.
      const pid = tracedPid();
      if (pid !== 0) process.kill(pid, 'SIGKILL');
      await exited;
    }
    removeDirectory(parent);
  }
  return crashPoints;
}
