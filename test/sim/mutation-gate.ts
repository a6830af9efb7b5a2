import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Mutant } from './mutant.ts';
import { simulate } from './simulate.ts';

/** The result of mutation testing for one mutant. */
export interface MutantResult {
  readonly mutant: Mutant;
  readonly found: MutantDetection;
}

export type MutantDetection =
  | ({ readonly by: 'seed' } & CaughtBySeed)
  | { readonly by: 'script'; readonly script: string }
  | { readonly by: 'nothing' }
  /** The seed or test file also fails without the bug, so it proves nothing and something else is broken. */
  | { readonly by: 'false alarm'; readonly what: string };

/** The rule that the bug violated, and the first seed that caught it. */
interface CaughtBySeed {
  readonly rule: string;
  readonly seed: number;
  readonly message: string;
}

export interface MutationGateOptions {
  /** How many seeds to try, starting at 1. */
  readonly seeds: number;
  readonly steps: number;
}

const CONCURRENCY = 2;
const SEEDS_PROGRAM = fileURLToPath(new URL('./mutant-process.ts', import.meta.url));
const SCRIPT_PROGRAM = fileURLToPath(new URL('./script-process.ts', import.meta.url));
const run = promisify(execFile);

/** Runs mutation testing. Each mutant gets its own process, because a process loads each module only once. */
export async function testMutants(
  mutants: readonly Mutant[],
  options: MutationGateOptions,
  report: (verdict: MutantResult) => void,
): Promise<readonly MutantResult[]> {
  const verdicts: MutantResult[] = [];
  const queue = [...mutants];
  // Cache the results of unmutated runs, because the same few early seeds catch most bugs.
  const failures = new Map<number, string | null>();
  const failureOf = (seed: number): string | null => {
    const cached = failures.get(seed);
    if (cached !== undefined) return cached;
    const failure = simulate({ seed, steps: options.steps }).failure?.message ?? null;
    failures.set(seed, failure);
    return failure;
  };
  const work = async (): Promise<void> => {
    for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
      const { name, script } = mutant;
      const found =
        script === undefined ? await detectBySeeds(name, options, failureOf) : await detectByTestFile(name, script);
      const verdict: MutantResult = { mutant, found };
      verdicts.push(verdict);
      report(verdict);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  return verdicts;
}

async function detectBySeeds(
  name: string,
  { seeds, steps }: MutationGateOptions,
  failureOf: (seed: number) => string | null,
): Promise<MutantDetection> {
  const { stdout } = await run(process.execPath, [SEEDS_PROGRAM, name, String(seeds), String(steps)]);
  const caught = JSON.parse(stdout) as CaughtBySeed | null;
  if (caught === null) return { by: 'nothing' };
  const failure = failureOf(caught.seed);
  if (failure === null) return { by: 'seed', ...caught };
  return { by: 'false alarm', what: `seed ${caught.seed} fails without any bug: ${failure}` };
}

async function detectByTestFile(name: string, script: string): Promise<MutantDetection> {
  const passes = (...args: readonly string[]): Promise<boolean> =>
    run(process.execPath, [SCRIPT_PROGRAM, script, ...args]).then(
      () => true,
      () => false,
    );
  if (!(await passes())) return { by: 'false alarm', what: `${script} fails without any bug` };
  return (await passes(name)) ? { by: 'nothing' } : { by: 'script', script };
}
