import { parseArgs } from 'node:util';
import { parseOrPrintUsage } from './options.ts';
import { measure as awaitedResults } from './scale/scenarios/awaited-results.ts';
import { measure as busySlots } from './scale/scenarios/busy-slots.ts';
import { measure as failingRestart } from './scale/scenarios/failing-restart.ts';
import { measure as groupLimits } from './scale/scenarios/group-limits.ts';
import { measure as largeResponses } from './scale/scenarios/large-responses.ts';
import { measure as largeResults } from './scale/scenarios/large-results.ts';
import { measure as leaderChange } from './scale/scenarios/leader-change.ts';
import { measure as openPolls } from './scale/scenarios/open-polls.ts';
import { measure as pausedBacklog } from './scale/scenarios/paused-backlog.ts';
import { measure as steadyJobs } from './scale/scenarios/steady-jobs.ts';
import { measure as workerConnections } from './scale/scenarios/worker-connections.ts';
import type { ScaleScenario } from './scale/usage.ts';

/** Measures what many jobs, workers and waiting clients cost a node. `--scale` multiplies their numbers. */
const SCENARIOS = new Map<string, ScaleScenario>([
  ['awaited-results', awaitedResults],
  ['busy-slots', busySlots],
  ['failing-restart', failingRestart],
  ['group-limits', groupLimits],
  ['large-responses', largeResponses],
  ['large-results', largeResults],
  ['leader-change', leaderChange],
  ['open-polls', openPolls],
  ['paused-backlog', pausedBacklog],
  ['steady-jobs', steadyJobs],
  ['worker-connections', workerConnections],
]);
const USAGE = `usage: npm run bench -- scale [SCENARIO...] [--scale FACTOR]
scenarios: ${[...SCENARIOS.keys()].join(', ')}`;

function parseOptions(args: readonly string[]) {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { scale: { type: 'string', default: '1' } },
  });
  const share = Number(values.scale);
  if (!(share > 0 && share <= 1)) throw new Error(`--scale must be above 0 and at most 1, not ${values.scale}`);
  const unknown = positionals.filter((name) => !SCENARIOS.has(name));
  if (unknown.length > 0) throw new Error(`unknown scenario: ${unknown.join(', ')}`);
  return { names: positionals, share };
}

export async function benchScale(args: readonly string[]): Promise<void> {
  const options = parseOrPrintUsage(() => parseOptions(args), USAGE);
  if (options === null) return;
  for (const [name, measure] of SCENARIOS) {
    if (options.names.length > 0 && !options.names.includes(name)) continue;
    await using cleanup = new AsyncDisposableStack();
    for (const line of await measure(cleanup, options.share)) console.log(`${name}: ${line}`);
  }
}
