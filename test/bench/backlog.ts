import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkOutRelease } from '../checks/released/checkout.ts';
import { ROOT } from '../support/project-files.ts';
import { SCENARIOS, type Setup } from './backlog/scenarios.ts';
import { parseOrPrintUsage } from './options.ts';
import { createTempDir } from './own-servers.ts';

/**
 * Measures whether a backlog delays other callbacks, in the working tree and in the last release without per-target
 * queues. `--scale` multiplies the numbers of tasks and origins; the observation times stay the same.
 */
const USAGE = `usage: npm run bench -- backlog [SCENARIO...] [--no-baseline] [--scale FACTOR]
scenarios: ${Object.keys(SCENARIOS).join(', ')}`;
const BASELINE = '428038b2';
/** Both versions run from their sources, because the baseline has no bundle. */
const ENTRY_POINT = 'src/cli/main.ts';

function parseOptions(args: readonly string[]) {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { 'no-baseline': { type: 'boolean' }, scale: { type: 'string', default: '1' } },
  });
  const factor = Number(values.scale);
  if (!(factor > 0 && factor <= 1)) throw new Error(`--scale must be above 0 and at most 1, not ${values.scale}`);
  const unknown = positionals.filter((name) => !Object.hasOwn(SCENARIOS, name));
  if (unknown.length > 0) throw new Error(`unknown scenario: ${unknown.join(', ')}`);
  return { names: positionals, factor, hasBaseline: values['no-baseline'] !== true };
}

export async function benchBacklog(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  const { names, factor, hasBaseline } = options;
  await using cleanup = new AsyncDisposableStack();
  const baselineRoot = hasBaseline ? join(createTempDir(cleanup, 'baseline'), BASELINE) : null;
  if (baselineRoot !== null) checkOutRelease(BASELINE, baselineRoot);
  const setup: Setup = {
    current: join(ROOT, ENTRY_POINT),
    baseline: baselineRoot === null ? null : join(baselineRoot, ENTRY_POINT),
    scale: (count) => Math.max(1, Math.round(count * factor)),
  };

  console.log('Other callbacks are shown as delivered/expected, with the worst lateness of those delivered.\n');
  console.log(`| scenario | backlog | working tree | ${BASELINE} | goal | met |\n|---|---|---|---|---|---|`);
  for (const [name, measure] of Object.entries(SCENARIOS)) {
    if (names.length > 0 && !names.includes(name)) continue;
    try {
      const { work, current, baseline, goal, isMet } = await measure(setup);
      const verdict = isMet === null ? '-' : isMet ? 'yes' : 'NO';
      console.log(`| ${[name, work, current, baseline ?? '-', goal, verdict].join(' | ')} |`);
    } catch (error) {
      // One failure must not discard the remaining scenarios of a long run.
      console.log(`| ${name} | failed | - | - | - | - |`);
      console.error(error);
      process.exitCode = 1;
    }
  }
}
