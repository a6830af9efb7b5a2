import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import type { Check } from './checks.ts';

export interface CheckResult {
  readonly hasPassed: boolean;
  readonly output: string;
}

/** Runs the command of a check and captures its output. The signal terminates it. */
export function runCheckProcess(check: Check, seed: number, signal: AbortSignal): Promise<CheckResult> {
  const [program, ...args] = check.command;
  // Node's test runner ignores a missing file if another one exists.
  const missing = args.find((argument) => argument.endsWith('.ts') && !existsSync(argument));
  if (missing !== undefined) return Promise.resolve({ hasPassed: false, output: `${missing} does not exist\n` });
  return new Promise((resolve) => {
    const env = { ...process.env, TEST_SEED: String(seed) };
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env, signal });
    if (check.lane === 'computes' && child.pid !== undefined) lowerPriority(child.pid);
    const chunks: Buffer[] = [];
    child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.stderr.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.once('error', (error) => resolve({ hasPassed: false, output: `${error.message}\n` }));
    child.once('close', (code) => resolve({ hasPassed: code === 0, output: Buffer.concat(chunks).toString('utf8') }));
  });
}

/** Lets a process, and those that it starts, use mainly the CPU time that others leave. */
function lowerPriority(pid: number): void {
  // Only root may raise a priority that is already lower.
  setPriority(pid, Math.max(getPriority(pid), constants.priority.PRIORITY_BELOW_NORMAL));
}
