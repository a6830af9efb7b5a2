/**
 * Prints one line for each simulation whose name contains the argument: its hash, its name and its figures, separated by
 * tabs. `main.ts` also runs this file in other commits, so its path and its output must stay as they are.
 */
import { SIMULATIONS } from './simulations.ts';

const [filter = ''] = process.argv.slice(2);

for (const [name, simulate] of Object.entries(SIMULATIONS)) {
  if (!name.includes(filter)) continue;
  try {
    const { traceHash, ...figures } = await simulate();
    const described = Object.entries(figures).map(([figure, value]) => `${figure} ${value}`);
    console.log([traceHash.padStart(8, '0'), name, described.join(', ')].join('\t'));
  } catch (error) {
    console.log(['failed', name, (error as Error).message.split('\n')[0]].join('\t'));
  }
}
