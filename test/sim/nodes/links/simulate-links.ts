import { createRandom, type Random } from '../../../../src/sim/random.ts';
import { createTraceFile } from '../../../../src/sim/trace-file.ts';
import { SafetyBroken } from '../../checks/rule.ts';
import { waitFor, waitUntil } from '../../healing.ts';
import { type SimulationOptions, type SimulationReport, toSimulationFailure } from '../../simulate.ts';
import { whyNotServing } from '../node-liveness.ts';
import { NodeWorld } from '../node-world.ts';
import { flushPromises } from '../simulate-nodes.ts';
import { AlertChecker } from './alert-checker.ts';
import { Disruptions } from './disruptions.ts';
import { LinkChecker } from './link-checker.ts';
import { LinkWorkload } from './link-workload.ts';
import { ReleaseChecker } from './release-checker.ts';
import { ScheduleChecker } from './schedule-checker.ts';

/**
 * Runs production nodes with tasks that have `after`. Each round has edits and faults, then a stable leader that must
 * meet its obligations, and then perhaps an outage of the whole cluster.
 */

interface Tempo {
  readonly schedules: readonly string[];
  readonly rounds: number;
  readonly roundMs: number;
  readonly actionsMax: number;
  /** Returns how long the cluster is down before a round. */
  drawOutageMs(random: Random, nowMs: number): number;
}

/** Due times are seconds apart, so they race with edits, retries and elections. An outage makes them misfire. */
const DENSE: Tempo = {
  schedules: ['*/2 * * * * *', '*/3 * * * * *', '1/4 * * * * *', '*/6 * * * * *', '@every 3s', '@every 5s'],
  rounds: 3,
  roundMs: 10_000,
  actionsMax: 40,
  drawOutageMs: (random) => (random.chance(0.3) ? random.between(11_000, 20_000) : 0),
};

const SPARSE_STEP_MS = 15 * 60_000;
const WAKE_UP_MS = 2_500;

/** Hours pass, so blocked tasks must alert. The cluster is up only around its due times, and misses some of them. */
const SPARSE: Tempo = {
  schedules: ['*/15 * * * *', '*/15 * * * *', '*/30 * * * *', '15,45 * * * *', '15 */2 * * *'],
  rounds: 9,
  roundMs: 4_000,
  actionsMax: 2,
  drawOutageMs: (random, nowMs) => random.pick([1, 1, 1, 2]) * SPARSE_STEP_MS - (nowMs % SPARSE_STEP_MS) - WAKE_UP_MS,
};

const isSparse = (seed: number): boolean => seed % 3 === 0;

const RECOVERY_MS_MAX = 60_000;
/** A stable leader needs milliseconds, but an alert may have to wait for the claim of a lost node to expire. */
const OBLIGATION_MS_MAX = 20_000;
/** In a dense run, the next due time would hide an obligation that has been forgotten. */
const LEADER_OBLIGATION_MS_MAX = 1_000;
const POLL_MS = 100;
const CREATION_MS = 50;

export async function simulateLinks({
  seed,
  traceLine,
}: Pick<SimulationOptions, 'seed' | 'traceLine'>): Promise<SimulationReport> {
  const file = traceLine === undefined ? null : createTraceFile(traceLine);
  const world = new NodeWorld({ seed, file, allowsFirstRelease: false });
  const tempo = isSparse(seed) ? SPARSE : DENSE;
  const checker = new LinkChecker(world, [ReleaseChecker, ScheduleChecker, AlertChecker]);
  const workload = new LinkWorkload(world, checker.model, createRandom(seed, 'links'), tempo.schedules);
  const disruptions = new Disruptions(world, createRandom(seed, 'disruptions'));
  const random = createRandom(seed, 'rounds');

  function* runRounds(): Generator<void, void> {
    disruptions.end();
    yield* waitUntilServing(world);
    while (workload.createNext()) yield* waitFor(world, CREATION_MS);
    if (isSparse(seed)) workload.breakChain();
    else workload.varyTargets();
    yield* waitFor(world, CREATION_MS);
    for (let round = 0; round < tempo.rounds; round += 1) {
      const outageMs = tempo.drawOutageMs(random, world.nowMs);
      if (outageMs > 0) yield* disruptions.takeDown(outageMs);
      disruptions.begin(tempo.roundMs);
      for (let left = random.below(tempo.actionsMax + 1); left > 0; left -= 1)
        world.queue.after(drawActionDelayMs(random, world.nowMs, tempo.roundMs), () => workload.act());
      yield* waitFor(world, tempo.roundMs);
      disruptions.end();
      yield* waitUntilServing(world);
      yield* checkObligations(world, checker);
    }
  }

  let steps = 0;
  let failure: SimulationReport['failure'] = null;
  try {
    const nodeIds = world.hosts.map(({ nodeId }) => nodeId);
    file?.writeHeader(`seed ${seed}`, nodeIds, `npm run sim -- --links --seed ${seed}`);
    for (const _ of runRounds()) {
      world.step();
      steps += 1;
      await flushPromises();
      if (world.violation !== null) throw world.violation;
    }
  } catch (error) {
    failure = toSimulationFailure(error, steps, world.queue.nowMs);
  }
  file?.end();
  return {
    seed,
    steps,
    faults: disruptions.counts,
    faultsBegun: [],
    counts: { ...world.counts, ...workload.counts, ...checker.counts },
    exemptions: world.exemptions.counts,
    traceHash: world.trace.hash.toString(16).padStart(8, '0'),
    failure,
  };
}

/** Half of the actions come within milliseconds of a whole second, where they race with the due times. */
function drawActionDelayMs(random: Random, nowMs: number, roundMs: number): number {
  const delayMs = random.between(1_100, roundMs - 100);
  return random.chance(0.5) ? delayMs : delayMs - ((nowMs + delayMs) % 1_000) + random.between(-10, 60);
}

function* waitUntilServing(world: NodeWorld): Generator<void, void> {
  // A leader that has lost contact with its peers may look healthy for this long.
  yield* waitFor(world, world.electionTimeoutMaxMs);
  yield* waitUntil(world, RECOVERY_MS_MAX, () => whyNotServing(world), 'does not serve');
}

/** Waits until each obligation that exists now has been met, or has lost its reason. */
function* checkObligations(world: NodeWorld, checker: LinkChecker): Generator<void, void> {
  const startMs = world.nowMs;
  for (let unmet = checker.listObligations(); unmet.length > 0; ) {
    yield* waitFor(world, POLL_MS);
    const texts = new Set(checker.listObligations().map(({ text }) => text));
    unmet = unmet.filter(({ text }) => texts.has(text));
    const waitedMs = Math.round(world.nowMs - startMs);
    const overdue = unmet.find(
      ({ needsTarget }) => waitedMs > (needsTarget ? OBLIGATION_MS_MAX : LEADER_OBLIGATION_MS_MAX),
    );
    if (overdue !== undefined) throw new SafetyBroken(overdue.rule, `after ${waitedMs} stable ms, ${overdue.text}`);
  }
}
