import { type ExecException, execFile } from 'node:child_process';
import { promisify } from 'node:util';

export const PRINT_PROGRAM = 'test/sim/fingerprints/print-process.ts';
/**
 * A broken scheduler can loop without ever advancing the simulated time. The limit is on CPU time, because a process on
 * a busy machine can wait for the CPU much longer than it runs.
 */
const CPU_SECONDS_MAX = 900;
/** Runs a command until it has used `$0` seconds of CPU time. It then receives SIGXCPU (setrlimit(2), RLIMIT_CPU). */
const LIMITED_SCRIPT = 'ulimit -c 0 && ulimit -S -t "$0" && exec "$@"';

export interface FingerprintLine {
  readonly name: string;
  /** Null if the simulation has failed. `figures` then has the reason. */
  readonly hash: string | null;
  readonly figures: string;
}

/** Runs the simulations of the source tree in `root`, in a process of their own. */
export async function takeFingerprints(
  root: string,
  filter = '',
  cpuSecondsMax = CPU_SECONDS_MAX,
): Promise<readonly FingerprintLine[]> {
  const args = ['-c', LIMITED_SCRIPT, String(cpuSecondsMax), process.execPath, PRINT_PROGRAM, filter];
  const { stdout } = await promisify(execFile)('sh', args, { cwd: root }).catch((error: ExecException) => {
    if (error.signal !== 'SIGXCPU') throw error;
    throw new Error(
      `a simulation in ${root} hangs. Only these ended within ${cpuSecondsMax} s of CPU time:\n${error.stdout}`,
    );
  });
  const lines = stdout.split('\n').filter((line) => line !== '');
  return lines.map((line) => {
    const [hash = '', name = '', figures = ''] = line.split('\t');
    return { name, hash: hash === 'failed' ? null : hash, figures };
  });
}

/** Returns the names of the simulations that have failed, have different hashes, or exist on only one side. */
export function listDifferences(
  before: readonly FingerprintLine[],
  after: readonly FingerprintLine[],
): readonly string[] {
  const names = new Set([...after, ...before].map(({ name }) => name));
  const hashIn = (lines: readonly FingerprintLine[], name: string): string | null =>
    lines.find((line) => line.name === name)?.hash ?? null;
  return [...names].filter((name) => hashIn(after, name) === null || hashIn(after, name) !== hashIn(before, name));
}
