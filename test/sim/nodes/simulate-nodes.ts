import { createRandom } from '../../../src/sim/random.ts';
import { createTraceFile } from '../../../src/sim/trace-file.ts';
import type { ExemptionCounts } from '../exemptions.ts';
import { type Fault, NODE_FAULT_KINDS, planFaultsForSeed } from '../fault.ts';
import { FaultInjector } from '../fault-injector.ts';
import {
  type SimulationFailure,
  type SimulationOptions,
  type SimulationReport,
  toSimulationFailure,
} from '../simulate.ts';
import { checkAudit } from './audit-checker.ts';
import { BulkCreateWorkload } from './bulk-create-workload.ts';
import { ClientWorkload } from './client-workload.ts';
import {
  hasSlowLeaders,
  scheduleClusterClockJumps,
  scheduleNodeClockJumps,
  scheduleSlowLeaders,
} from './clock-jumps.ts';
import { ConcurrencyWorkload } from './concurrency-workload.ts';
import { DowntimeChecker } from './downtime/downtime-checker.ts';
import { KeyedTaskWorkload } from './keyed-task-workload.ts';
import { ManualRunWorkload } from './manual-run-workload.ts';
import { checkNodesRecover, checkQuiescence, healNodes } from './node-liveness.ts';
import { NodeWorld } from './node-world.ts';
import { planOperations } from './operations.ts';
import { SimulatedOperator } from './operator.ts';
import { scheduleClaimHolderPauses } from './paused-claim-holders.ts';
import { RateLimitWorkload } from './rate-limit-workload.ts';
import { scheduleOutboundPartitions, watchReadiness } from './readiness-checker.ts';
import { TokenWorkload } from './token-workload.ts';

/**
 * Runs one simulation of production nodes: first with faults, then without faults, and finally until the cluster is
 * idle.
 */

const FAULTS_UNTIL_MS = 1_200_000;
/**
 * Production timers are this much slower than those of the simulated Raft core, so faults are stretched by the same
 * factor.
 */
const TIME_SCALE = 4;
/** Scales down clock drift, because leases assume a bounded drift (SEND_LEASE_EXPIRY_WAIT_MS). */
const DRIFT_SCALE = 0.1;

/** The share of runs in which all clocks jump together. In the others, they jump one at a time. */
const CLUSTER_CLOCK_JUMP_SHARE = 0.25;

/** Only these seeds stop single runs, so that the older pinned seeds keep their histories. */
const stopsRuns = (seed: number): boolean => [5, 6, 8, 9].includes(seed % 10);
/** Likewise, only these seeds mix the previous release with the current version. */
const mixesReleases = (seed: number): boolean => [5, 6, 9].includes(seed % 10);
/** Only these seeds write checkpoints, for the same reason. */
const writesCheckpoints = (seed: number): boolean => [5, 6, 9, 10, 15, 16, 17, 18, 19].includes(seed % 20);

export async function simulateNodes(
  options: SimulationOptions,
  { mixedTimeouts = false } = {},
): Promise<SimulationReport> {
  const { seed, steps: stepsWanted, keepFaults } = options;
  const file = options.traceLine === undefined ? null : createTraceFile(options.traceLine);
  const world = new NodeWorld({
    seed,
    file,
    mixedTimeouts,
    writesCheckpoints: writesCheckpoints(seed),
    mixedReleases: mixesReleases(seed),
  });
  const untilMs = FAULTS_UNTIL_MS / TIME_SCALE;
  const planned = planNodeFaults(seed, world.shape.nodes);
  const faults = new FaultInjector(world, world.exemptions, planned, keepFaults ?? planned.map((_, number) => number));
  const clients = new ClientWorkload(world, seed);
  const applications = new KeyedTaskWorkload(world, seed);
  const manualRuns = new ManualRunWorkload(world, seed, stopsRuns(seed));
  const tokenUsers = new TokenWorkload(world, seed);
  const bulkCreates = new BulkCreateWorkload(world, seed);
  const rateLimited = ['mail', 'orders'].map((name) => new RateLimitWorkload(world, seed, name));
  const narrowTarget = new ConcurrencyWorkload(world, seed);
  const operations = planOperations(createRandom(seed, 'operations'), world.shape.nodes, untilMs);
  const operator = new SimulatedOperator(world, seed, operations, planned.length, keepFaults ?? null);
  let isStopped = false;
  const together = createRandom(seed, 'clocks together');
  if (hasSlowLeaders(seed)) scheduleSlowLeaders(world, createRandom(seed, 'slow leaders'), () => isStopped);
  else if (together.chance(CLUSTER_CLOCK_JUMP_SHARE)) scheduleClusterClockJumps(world, together, () => isStopped);
  else scheduleNodeClockJumps(world, createRandom(seed, 'clocks'), () => isStopped);
  watchReadiness(world);
  const downtime = new DowntimeChecker(world);
  scheduleOutboundPartitions(world, createRandom(seed, 'silent nodes'), () => isStopped);
  scheduleClaimHolderPauses(world, clients, createRandom(seed, 'sleeping holders'), () => isStopped);
  let steps = 0;
  let failure: SimulationFailure | null = null;
  let histories = 0;
  const step = async (): Promise<void> => {
    world.step();
    steps += 1;
    await flushPromises();
    downtime.afterStep();
    if (world.violation !== null) throw world.violation;
  };
  try {
    file?.writeHeader(
      `seed ${seed}`,
      world.hosts.map(({ nodeId }) => nodeId),
      `npm run sim -- --${mixedTimeouts ? 'mixed-timeouts' : 'nodes'} --seed ${seed} --steps ${stepsWanted}`,
    );
    world.startAll();
    while (steps < stepsWanted) await step();
    isStopped = true;
    faults.stop();
    clients.stop();
    applications.stop();
    manualRuns.stop();
    tokenUsers.stop();
    bulkCreates.stop();
    for (const tasks of rateLimited) tasks.stop();
    narrowTarget.stop();
    operator.stop();
    const lost = world.hosts.find((host) => faults.mayLoseData(host));
    if (lost !== undefined && createRandom(seed, 'kept down').chance(0.3)) {
      world.keptDown = lost;
      world.stop(lost);
    }
    healNodes(world);
    for (const _ of checkNodesRecover(world, clients, operator)) await step();
    world.isStable = false;
    world.keptDown = null;
    healNodes(world);
    for (const phase of [checkNodesRecover, checkQuiescence])
      for (const _ of phase(world, clients, operator)) await step();
    downtime.checkComplete();
    histories = clients.histories.check();
    checkAudit(operator.responses, world.leader?.process?.node.view('operations') ?? []);
  } catch (error) {
    failure = toSimulationFailure(error, steps, world.queue.nowMs);
    file?.note(world.queue.nowMs, null, 'failed', { rule: failure.rule, message: failure.message });
  }
  file?.end();
  return {
    seed,
    steps,
    faults: Object.fromEntries([...faults.injectedByKind, ...operator.executedByKind].sort()),
    faultsBegun: [...faults.injected, ...operator.executed],
    counts: {
      ...world.counts,
      ...downtime.counts,
      ...clients.counts,
      ...clients.jobs?.counts,
      ...applications.counts,
      ...manualRuns.counts,
      ...tokenUsers.counts,
      ...bulkCreates.counts,
      ...narrowTarget.counts,
      claimLeasesExpired: world.claimLeases.expiredCount,
      ratedSent: rateLimited.reduce((sum, { counts }) => sum + counts.sent, 0),
      histories,
      sent: world.deliveries.count,
      entries: world.committed.index,
    },
    exemptions: countExemptions(world, faults),
    traceHash: world.trace.hash.toString(16).padStart(8, '0'),
    failure,
  };
}

/** Lets the nodes' pending promises run as far as they can before the next event. */
export const flushPromises = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export function countExemptions({ exemptions }: NodeWorld, { injectedByKind }: FaultInjector): ExemptionCounts {
  exemptions.record('boundedClockDrift', injectedByKind.get('clock-rate') ?? 0);
  return exemptions.counts;
}

export const planNodeFaults = (seed: number, nodes: number): readonly Fault[] =>
  planFaultsForSeed(seed, nodes, FAULTS_UNTIL_MS / TIME_SCALE, NODE_FAULT_KINDS).map(scaleFault);

function scaleFault(fault: Fault): Fault {
  const atMs = fault.atMs * TIME_SCALE;
  if (fault.kind === 'clock-rate') {
    return { ...fault, atMs, forMs: fault.forMs * TIME_SCALE, rate: 1 + (fault.rate - 1) * DRIFT_SCALE };
  }
  // A stall may outlast the fault phase. If it were stretched, it would last too long for the liveness checks.
  if (fault.kind === 'disk-stall') return { ...fault, atMs };
  if (fault.kind === 'outage') return { ...fault, atMs, othersRest: false };
  if ('sinceMs' in fault)
    return { ...fault, atMs, forMs: fault.forMs * TIME_SCALE, sinceMs: fault.sinceMs * TIME_SCALE };
  return 'forMs' in fault ? { ...fault, atMs, forMs: fault.forMs * TIME_SCALE } : { ...fault, atMs };
}
