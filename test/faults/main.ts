/**
 * `npm run faults`: the chaos test. It injects faults into real nodes, brokers and disks, and checks what clients and
 * targets observed against xcron's guarantees.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { ensureSystemTools, localMachine, NATS_SERVER } from '../../ops/tools/system-tools.ts';
import { BUNDLE, ensureBuilt } from '../../src/cli/launch/build.mjs';
import { FAKETIME } from '../harness/clock-shift.ts';
import { ROOT } from '../support/project-files.ts';
import { type FaultsFlags, parseFaultsFlags, USAGE } from './flags.ts';
import { formatSoakReport, hasFailed } from './report.ts';
import { SCENARIOS } from './scenarios/all.ts';
import type { ScenarioOutcome } from './scenarios/scenario.ts';
import { runSoakTest } from './soak.ts';

const ROUNDS_DEFAULT = 10;
const EXIT_BROKEN = 1;
const EXIT_USAGE = 2;

async function runSoak({ seed, durationMs, json, keep }: FaultsFlags): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-faults-'));
  const report = await runSoakTest({ seed, durationMs, directory, log: (line) => console.log(line) });
  for (const line of formatSoakReport(report)) console.log(line);
  if (json !== null) writeFileSync(json, `${JSON.stringify(report, null, 2)}\n`);
  const failed = hasFailed(report);
  if (failed || keep) console.log(`logs and data of all nodes: ${directory}`);
  else removeOwn(directory);
  console.log(failed ? `FAILED: npm run faults -- --minutes ${durationMs / 60_000} --seed ${seed}` : 'held');
  return failed ? EXIT_BROKEN : 0;
}

/**
 * Runs the scenarios and prints one line for each. Only a violated guarantee fails the run. A missed latency goal does
 * not, because it also depends on the machine's load.
 */
async function runScenarios({ scenarios, tasks, rounds, fromRound, json, keep }: FaultsFlags): Promise<number> {
  const outcomes: Record<string, ScenarioOutcome> = {};
  for (const { name, goal, roundsDefault = ROUNDS_DEFAULT, run } of SCENARIOS.filter((one) =>
    scenarios.includes(one.name),
  )) {
    const directory = mkdtempSync(join(tmpdir(), `xcron-faults-${name}-`));
    const outcome = await run({
      directory,
      tasks,
      rounds: rounds ?? roundsDefault,
      fromRound,
      log: (line) => console.log(`  ${line}`),
    });
    outcomes[name] = outcome;
    console.log(
      `${name}: ${outcome.figure}  (goal: ${goal}; ${outcome.met && outcome.broken.length === 0 ? 'met' : 'NOT MET'})`,
    );
    for (const what of outcome.broken) console.log(`FOUND ${what}`);
    if (outcome.broken.length > 0 || keep) console.log(`logs and data of all nodes: ${directory}`);
    else removeOwn(directory);
  }
  if (json !== null) writeFileSync(json, `${JSON.stringify(outcomes, null, 2)}\n`);
  return Object.values(outcomes).every(({ broken }) => broken.length === 0) ? 0 : EXIT_BROKEN;
}

const flags = parseFaultsFlags(
  process.argv.slice(2),
  SCENARIOS.map(({ name }) => name),
);
if (typeof flags === 'string') {
  process.stderr.write(`xcron: ${flags}\n${USAGE}\n`);
  process.exitCode = EXIT_USAGE;
} else if (!(await ensureSystemTools([NATS_SERVER, FAKETIME], localMachine, 'faults need'))) {
  process.exitCode = EXIT_USAGE;
} else {
  await ensureBuilt(ROOT, localMachine.print, [BUNDLE]);
  process.exitCode = flags.scenarios.length > 0 ? await runScenarios(flags) : await runSoak(flags);
}
