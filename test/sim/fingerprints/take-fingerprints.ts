import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

export const PRINT_PROGRAM = 'test/sim/fingerprints/print-process.ts';
/** A broken scheduler can loop without ever advancing the simulated time. */
const RUN_MS_MAX = 900_000;

export interface FingerprintLine {
  readonly name: string;
  /** Null if the simulation has failed. `figures` then has the reason. */
  readonly hash: string | null;
  readonly figures: string;
}

/** Runs the simulations of the source tree in `root`, in a process of their own. */
export async function takeFingerprints(root: string, filter = ''): Promise<readonly FingerprintLine[]> {
  const { stdout } = await promisify(execFile)(process.execPath, [PRINT_PROGRAM, filter], {
    cwd: root,
    timeout: RUN_MS_MAX,
  }).catch((error: Error & { killed: boolean; stdout: string }) => {
    if (!error.killed) throw error;
    throw new Error(
      `a simulation in ${root} hangs. Only these ended in ${RUN_MS_MAX / 60_000} minutes:\n${error.stdout}`,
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
