// `node ops/tools/run.mjs PATH [ARGS]` runs a TypeScript file of this project. The npm scripts use it.
import { fileURLToPath } from 'node:url';
import { launch } from '../../src/cli/launch/launch.mjs';

const [entry, ...args] = process.argv.slice(2);
if (entry === undefined) {
  process.stderr.write('usage: node ops/tools/run.mjs PATH [ARGS]   (a path from the root of the project)\n');
  process.exitCode = 2;
} else {
  await launch({ root: fileURLToPath(new URL('../..', import.meta.url)), entry, args, dev: true });
}
