import { MUTANTS } from './mutants.ts';
import { installMutant } from './patched-sources.ts';

/** Entry point that runs one test file, with or without a mutant. The exit code is 0 if all tests passed. */

const [script = '', name] = process.argv.slice(2);
const selected = MUTANTS.find((one) => one.name === name);
if (name !== undefined && selected === undefined) throw new Error(`no mutant is called ${name}`);
if (selected !== undefined) installMutant(selected);
await import(new URL(`../../${script}`, import.meta.url).href);
