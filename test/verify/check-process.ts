import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { type Check, isFileArgument } from './checks.ts';

export interface CheckResult {
  readonly hasPassed: boolean;
  readonly output: string;
  /** The user and system time of the check, and of the processes that it waited for. */
  readonly cpuMs: number;
}

/** Node does not report the CPU time of a child process, so a shell runs the command, and writes it to descriptor 3. */
const TIMED_SCRIPT = `"$@" 3>&- &
trap 'kill $!' TERM
wait $!
status=$?
times >&3
exit $status`;
/** The format of `times` (POSIX, "Special Built-In Utilities"). */
const TIME = /(\d+)m(\d+(?:[.,]\d+)?)s/g;

/** Runs the command of a check and captures its output. The signal terminates it. */
export function runCheckProcess(
  { command, env: ownEnv }: Check,
  seed: number,
  signal: AbortSignal,
): Promise<CheckResult> {
  const failure = (message: string): CheckResult => ({ hasPassed: false, output: `${message}\n`, cpuMs: 0 });
  // Node's test runner ignores a missing file if another one exists.
  const missing = command.find((argument) => isFileArgument(argument) && !existsSync(argument));
  if (missing !== undefined) return Promise.resolve(failure(`${missing} does not exist`));
  return new Promise((resolve) => {
    const env = { ...process.env, ...ownEnv, TEST_SEED: String(seed) };
    const args = ['-c', TIMED_SCRIPT, 'sh', ...command];
    const child = spawn('sh', args, { stdio: ['ignore', 'pipe', 'pipe', 'pipe'], env, signal });
    const chunks: Buffer[] = [];
    let times = '';
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.stdio[3]?.on('data', (chunk: Buffer) => {
      times += chunk;
    });
    child.once('error', (error) => resolve(failure(error.message)));
    child.once('close', (code) =>
      resolve({ hasPassed: code === 0, output: Buffer.concat(chunks).toString('utf8'), cpuMs: sumTimesMs(times) }),
    );
  });
}

export const sumTimesMs = (text: string): number =>
  [...text.matchAll(TIME)].reduce(
    (sum, [, minutes, seconds = '']) => sum + Number(minutes) * 60_000 + Number(seconds.replace(',', '.')) * 1000,
    0,
  );
