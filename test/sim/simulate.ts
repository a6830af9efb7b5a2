import { InvariantBroken } from '../../src/lib/base/invariant.ts';
import { createTraceFile } from '../../src/sim/trace-file.ts';
import { World } from '../../src/sim/world.ts';
import { SafetyBroken } from './checks/rule.ts';
import { RaftSafetyChecker } from './checks/safety.ts';
import { ExemptionCounter, type ExemptionCounts } from './exemptions.ts';
import { planFaultsForSeed } from './fault.ts';
import { FaultInjector } from './fault-injector.ts';
import { healFaults } from './healing.ts';
import { checkRecovery } from './liveness.ts';
import { checkStability } from './stability.ts';
import { Workload } from './workload.ts';

/**
 * Runs one Raft simulation: first a phase with faults that checks safety, then a fault-free phase that checks liveness.
 */

export interface SimulationOptions {
  readonly seed: number;
  readonly steps: number;
  /** The indexes of the planned faults to inject. Defaults to all of them. */
  readonly keepFaults?: readonly number[];
  readonly traceLine?: (line: object) => void;
}

export interface SimulationReport {
  readonly seed: number;
  readonly steps: number;
  readonly faults: Readonly<Record<string, number>>;
  /** The indexes of the planned faults that were injected. */
  readonly faultsBegun: readonly number[];
  readonly counts: Readonly<Record<string, number>>;
  readonly exemptions: ExemptionCounts;
  readonly traceHash: string;
  readonly failure: SimulationFailure | null;
}

export interface SimulationFailure {
  readonly rule: string;
  readonly message: string;
  readonly step: number;
  readonly atMs: number;
  readonly stack: string;
}

/** Longer than any run, including its outages. No faults are planned beyond this time. */
const FAULTS_UNTIL_MS = 600_000;

export function simulate(options: SimulationOptions): SimulationReport {
  const { seed, steps: stepsWanted, keepFaults } = options;
  const file = options.traceLine === undefined ? null : createTraceFile(options.traceLine);
  const checker = new RaftSafetyChecker();
  const world = new World({ seed, file, checker });
  const planned = planFaultsForSeed(seed, world.shape.nodes, FAULTS_UNTIL_MS);
  const exemptions = new ExemptionCounter();
  const faults = new FaultInjector(world, exemptions, planned, keepFaults ?? planned.map((_, number) => number));
  const workload = new Workload(world, checker.history, seed);
  world.onApplied = (index, data) => workload.applied(index, data);
  let steps = 0;
  let failure: SimulationFailure | null = null;
  try {
    file?.writeHeader(
      `seed ${seed}`,
      world.hosts.map(({ nodeId }) => nodeId),
      `npm run sim -- --seed ${seed} --steps ${stepsWanted}`,
    );
    world.startAll();
    for (; steps < stepsWanted; steps += 1) world.step();
    faults.stop();
    workload.stop();
    const [lost] = world.hosts.filter((host) => faults.mayLoseData(host));
    if (lost !== undefined) {
      world.keptDown = lost;
      world.stop(lost);
    }
    healFaults(world);
    for (const phase of [checkRecovery, healAll, checkRecovery, checkStability]) {
      for (const _ of phase(world, workload)) {
        world.step();
        steps += 1;
      }
    }
    workload.checkHistories();
  } catch (error) {
    failure = toSimulationFailure(error, steps, world.queue.nowMs);
    file?.note(world.queue.nowMs, null, 'failed', { rule: failure.rule, message: failure.message });
  }
  file?.end();
  return {
    seed,
    steps,
    faults: Object.fromEntries([...faults.injectedByKind].sort()),
    faultsBegun: faults.injected,
    counts: { ...world.counts, ...workload.counts },
    exemptions: exemptions.counts,
    traceHash: world.trace.hash.toString(16).padStart(8, '0'),
    failure,
  };
}

export function toSimulationFailure(error: unknown, step: number, atMs: number): SimulationFailure {
  const { message, stack = '' } = error instanceof Error ? error : new Error(String(error));
  let rule = 'Crash';
  if (error instanceof SafetyBroken) rule = error.rule;
  else if (error instanceof InvariantBroken) rule = error.invariant;
  return { rule, message, step, atMs: Math.round(atMs), stack };
}

/** Also restarts the host that was kept down. Until now, the majority had to recover without it. */
function* healAll(world: World): Generator<void, void> {
  world.keptDown = null;
  healFaults(world);
  yield;
}
