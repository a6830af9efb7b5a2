import { MUTANTS } from './mutants.ts';
import { installMutant } from './patched-sources.ts';

/** Entry point that tests one mutant: it loads the patched sources and runs seeds until an invariant is violated. */

const [name, seeds, steps] = process.argv.slice(2);
const selected = MUTANTS.find((one) => one.name === name);
if (selected === undefined) throw new Error(`no mutant is called ${name}`);

installMutant(selected);
const { simulate } = await import('./simulate.ts');
let caught: { readonly rule: string; readonly seed: number; readonly message: string } | null = null;
for (let seed = 1; seed <= Number(seeds) && caught === null; seed += 1) {
  const { failure } = simulate({ seed, steps: Number(steps) });
  if (failure !== null) caught = { rule: failure.rule, seed, message: failure.message };
}
process.stdout.write(JSON.stringify(caught));
