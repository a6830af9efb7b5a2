/** `npm run sim`: runs clusters in a deterministic simulation, and reports invariant violations. */

import { createWriteStream } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { hashText, mix } from '../../src/sim/hash.ts';
import { firstSeeds, SEED_OFFSET } from '../support/seeds.ts';
import { type ExemptionCounts, formatExemptions } from './exemptions.ts';
import { parseSimFlags, type SimFlags, USAGE } from './flags.ts';
import { simulateHanging } from './hanging/simulate-hanging.ts';
import { replayCase, searchLaws } from './laws/search.ts';
import { MUTANTS } from './mutants.ts';
import { type MutantDetection, testMutants } from './mutation-gate.ts';
import { simulateEdits } from './owners/simulate-edits.ts';
import { simulateFollowUps } from './owners/simulate-follow-ups.ts';
import { OWNER_COUNT, simulateOwners } from './owners/simulate-owners.ts';
import { simulateRequests } from './requests/simulate-requests.ts';
import { runSeeds } from './seed-runner.ts';
import { runSimulation, type Scenario } from './seed-worker.ts';
import { shrink } from './shrink.ts';
import type { SimulationReport } from './simulate.ts';

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
const PROGRESS_INTERVAL_MS = 10_000;
const SEEDS = 20;
/** The lowest random seed. Smaller seeds are reserved for --seeds. */
const RANDOM_SEED_MIN = 1_000_000;
const RANDOM_SEED_COUNT = 2 ** 31;
const SHRUNK_FAILURES_MAX = 3;
/** A mutant counts as not caught if this many seeds do not detect it. */
const MUTANT_SEEDS = 600;
const MUTANT_STEPS = 20_000;

const TITLES: Record<Scenario, string> = {
  raft: 'the consensus core alone',
  nodes: 'production nodes with tasks',
  'mixed-timeouts': 'production nodes with different election timeouts',
  polling: 'production nodes with polling workers',
  backlogs: 'production nodes with backlogs',
  downtime: 'production nodes with outages',
  links: 'production nodes with tasks that run after others',
};

function selectScenario({ nodes, polling, backlogs, downtime, links, mixedTimeouts }: SimFlags): Scenario {
  if (backlogs) return 'backlogs';
  if (downtime) return 'downtime';
  if (links) return 'links';
  if (polling) return 'polling';
  if (mixedTimeouts) return 'mixed-timeouts';
  return nodes ? 'nodes' : 'raft';
}

async function runOne(seed: number, flags: SimFlags): Promise<number> {
  const { steps, faults, trace } = flags;
  const out = trace === null ? null : createWriteStream(trace);
  const report = await runSimulation(selectScenario(flags), {
    seed,
    steps,
    ...(faults === null ? {} : { keepFaults: faults }),
    ...(out === null ? {} : { traceLine: (line: object) => out.write(`${JSON.stringify(line)}\n`) }),
  });
  if (out !== null) await new Promise<void>((closed) => out.end(closed));
  console.log(formatRun(report));
  for (const [kind, count] of Object.entries(report.faults)) console.log(`  fault ${kind} ${count}`);
  for (const [what, count] of Object.entries(report.counts)) console.log(`  ${what} ${count}`);
  console.log(formatExemptions(selectScenario(flags), [report.exemptions]));
  if (report.failure === null) return 0;
  console.log(report.failure.stack);
  if (faults === null) await shrinkAndPrint(report, flags);
  return EXIT_FAILED;
}

async function runMany(flags: SimFlags): Promise<number> {
  const { steps, minutes } = flags;
  const scenario = selectScenario(flags);
  const seeds = flags.seeds ?? SEEDS;
  console.log(TITLES[scenario]);
  const startedAtMs = performance.now();
  const untilMs = minutes === null ? null : startedAtMs + minutes * 60_000;
  const runs: SimulationReport[] = [];
  let issued = 0;
  let printedAtMs = startedAtMs;
  const next = () => {
    issued += 1;
    if (untilMs !== null) return performance.now() < untilMs ? { seed: randomSeed(), steps, scenario } : null;
    return issued <= seeds ? { seed: SEED_OFFSET + issued, steps, scenario } : null;
  };
  await runSeeds(next, (run) => {
    runs.push(run);
    if (run.failure !== null || untilMs === null) console.log(formatRun(run));
    if (untilMs === null || performance.now() - printedAtMs < PROGRESS_INTERVAL_MS) return;
    printedAtMs = performance.now();
    console.log(
      `${Math.round((printedAtMs - startedAtMs) / 1_000)} s: ${runs.length} seeds, ${runs.filter(hasFailed).length} failed`,
    );
  });
  console.log(
    formatExemptions(
      scenario,
      runs.map(({ exemptions }) => exemptions),
    ),
  );
  printSummary(runs, performance.now() - startedAtMs);
  const failures = runs.filter(hasFailed).sort((a, b) => a.seed - b.seed);
  for (const run of failures.slice(0, SHRUNK_FAILURES_MAX)) await shrinkAndPrint(run, flags);
  return failures.length === 0 ? 0 : EXIT_FAILED;
}

async function runMutants({ seeds }: SimFlags): Promise<number> {
  const options = { seeds: seeds ?? MUTANT_SEEDS, steps: MUTANT_STEPS };
  const verdicts = await testMutants(MUTANTS, options, ({ mutant, found }) => {
    console.log(`${mutant.name} (${mutant.from}): ${formatDetection(found)}`);
  });
  const caught = verdicts.filter(({ found }) => found.by === 'seed' || found.by === 'script').length;
  console.log(`caught ${caught} of ${verdicts.length}`);
  return caught === verdicts.length ? 0 : EXIT_FAILED;
}

function formatDetection(found: MutantDetection): string {
  switch (found.by) {
    case 'seed':
      return `${found.rule}, seed ${found.seed}`;
    case 'script':
      return found.script;
    case 'nothing':
      return 'NOT CAUGHT';
    case 'false alarm':
      return `NOTHING PROVED, ${found.what}`;
  }
}

/** Yields the seeds that the flags select: one, the first few, or random ones for some minutes. */
function* selectSeeds({ seed, seeds, minutes }: SimFlags): Generator<number> {
  if (seed !== null) yield seed;
  else if (minutes === null) yield* firstSeeds(seeds ?? SEEDS);
  else for (const untilMs = performance.now() + minutes * 60_000; performance.now() < untilMs;) yield randomSeed();
}

async function runEdits(flags: SimFlags): Promise<number> {
  const totals = new Map<string, number>();
  let seeds = 0;
  let totalDays = 0;
  const exempted: ExemptionCounts[] = [];
  let failed = 0;
  for (const seed of selectSeeds(flags)) {
    const { days, exemptions, ...edits } = await simulateEdits(seed);
    const followUps = await simulateFollowUps(seed);
    const violations = [...edits.violations, ...followUps.violations];
    const counts = { ...edits.counts, ...followUps.counts };
    exempted.push(exemptions);
    seeds += 1;
    totalDays += days;
    for (const [name, count] of Object.entries(counts)) totals.set(name, (totals.get(name) ?? 0) + count);
    if (violations.length === 0) continue;
    failed += 1;
    console.log(`npm run sim -- --edits --seed ${seed}\n  ${violations.join('\n  ')}`);
  }
  const years = (totalDays / 365).toFixed(1);
  const counted = [...totals].map(([name, count]) => `${count} ${name}`).join(', ');
  console.log(formatExemptions('edits', exempted));
  console.log(`${seeds} seeds, ${years} simulated years, ${counted}; ${failed} seeds failed`);
  return failed === 0 ? 0 : EXIT_FAILED;
}

async function runOwners(flags: SimFlags): Promise<number> {
  const startedAtMs = performance.now();
  let scenarios = 0;
  let calls = 0;
  let wrong = 0;
  for (const drawn of selectSeeds(flags)) {
    const report = await simulateOwners(drawn);
    scenarios += OWNER_COUNT;
    calls += report.calls;
    if (report.violations.length === 0) continue;
    wrong += 1;
    console.log(`npm run sim -- --owners --seed ${drawn}\n  ${report.violations.join('\n  ')}`);
  }
  const tookMs = performance.now() - startedAtMs;
  console.log(
    `${scenarios} lives with ${calls} callbacks in ${Math.round(tookMs / 1_000)} s; ${wrong} seeds are wrong`,
  );
  return wrong === 0 ? 0 : EXIT_FAILED;
}

async function runRequests(flags: SimFlags): Promise<number> {
  const totals = { seeds: 0, failed: 0, calls: 0, retries: 0, lateCopies: 0 };
  for (const seed of selectSeeds(flags)) {
    const { violations, counts } = await simulateRequests(seed);
    totals.seeds += 1;
    for (const name of ['calls', 'retries', 'lateCopies'] as const) totals[name] += counts[name];
    if (violations.length === 0) continue;
    totals.failed += 1;
    console.log(`npm run sim -- --requests --seed ${seed}\n  ${violations.join('\n  ')}`);
  }
  const { seeds, calls, retries, lateCopies, failed } = totals;
  console.log(`${seeds} seeds, ${calls} calls, ${retries} retries, ${lateCopies} late copies; ${failed} seeds failed`);
  return failed === 0 ? 0 : EXIT_FAILED;
}

async function runHanging(flags: SimFlags): Promise<number> {
  let failed = 0;
  for (const seed of selectSeeds(flags)) {
    const { summary, violations } = await simulateHanging(seed);
    console.log([`seed ${seed}: ${summary}`, ...violations].join('\n  FAILED: '));
    failed += Number(violations.length > 0);
  }
  console.log(`${failed} seeds failed`);
  return failed === 0 ? 0 : EXIT_FAILED;
}

async function runLaws(flags: SimFlags): Promise<number> {
  const haveHeld = await (flags.lawCase === null
    ? searchLaws(selectSeeds(flags), flags.law)
    : replayCase(flags.lawCase));
  return haveHeld ? 0 : EXIT_FAILED;
}

const hasFailed = ({ failure }: SimulationReport): boolean => failure !== null;

const randomSeed = (): number => RANDOM_SEED_MIN + Math.floor(Math.random() * RANDOM_SEED_COUNT);

function formatRun({ seed, steps, counts, traceHash, failure }: SimulationReport): string {
  const run = `seed ${seed}  steps ${steps}  elections ${counts.elections}  trace ${traceHash}`;
  return failure === null ? run : `${run}  FAILED at step ${failure.step}, ${failure.atMs} ms: ${failure.message}`;
}

function printSummary(runs: readonly SimulationReport[], tookMs: number): void {
  const sum = (part: 'faults' | 'counts'): string => {
    const total = new Map<string, number>();
    for (const run of runs) {
      for (const [kind, count] of Object.entries(run[part])) total.set(kind, (total.get(kind) ?? 0) + count);
    }
    return [...total].map(([kind, count]) => `${kind} ${count}`).join(', ');
  };
  const steps = runs.reduce((total, run) => total + run.steps, 0);
  const hash = [...runs]
    .sort((a, b) => a.seed - b.seed)
    .reduce((all, run) => mix(mix(all, run.seed), hashText(run.traceHash)), 0);
  console.log(`seeds ${runs.length}, each twice; steps ${steps}; failed ${runs.filter(hasFailed).length}`);
  console.log(`faults: ${sum('faults')}`);
  console.log(`checked: ${sum('counts')}`);
  console.log(
    `${Math.round((2 * steps * 1_000) / tookMs)} steps a second; traces ${hash.toString(16).padStart(8, '0')}; ${(tookMs / 1_000).toFixed(1)} s`,
  );
}

async function shrinkAndPrint(run: SimulationReport, flags: SimFlags): Promise<void> {
  const { steps } = flags;
  const scenario = selectScenario(flags);
  const { seed, failure } = run;
  if (failure === null) return;
  const shrunk = await shrink(run, run.faultsBegun, (keepFaults) =>
    runSimulation(scenario, { seed, steps, keepFaults }),
  );
  const command = `npm run sim -- ${scenario === 'raft' ? '' : `--${scenario} `}--seed ${seed} --steps ${steps}`;
  const faultList = shrunk.faults.length === 0 ? 'none' : shrunk.faults.join(',');
  console.log(`\nseed ${seed} breaks "${failure.rule}" at step ${failure.step}: ${failure.message}`);
  console.log(`replay:  ${command}`);
  console.log(
    `with ${shrunk.faults.length} of ${run.faultsBegun.length} faults, at step ${shrunk.report.failure?.step}:  ${command} --faults ${faultList}`,
  );
}

const flags = parseSimFlags(process.argv.slice(2));
if (typeof flags === 'string') {
  process.stderr.write(`xcron: ${flags}\n${USAGE}\n`);
  process.exitCode = EXIT_USAGE;
} else if (flags.mutants) {
  process.exitCode = await runMutants(flags);
} else if (flags.edits) {
  process.exitCode = await runEdits(flags);
} else if (flags.requests) {
  process.exitCode = await runRequests(flags);
} else if (flags.hanging) {
  process.exitCode = await runHanging(flags);
} else if (flags.laws) {
  process.exitCode = await runLaws(flags);
} else if (flags.owners) {
  process.exitCode = await runOwners(flags);
} else if (flags.seed !== null) {
  process.exitCode = await runOne(flags.seed, flags);
} else {
  process.exitCode = await runMany(flags);
}
