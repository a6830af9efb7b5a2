import { createRandom } from '../../src/sim/random.ts';
import { type ChaosCluster, openCluster } from '../harness/chaos-cluster.ts';
import { sleep } from '../harness/wait.ts';
import type { CheckResult } from './checker.ts';
import { startWorkload } from './clients.ts';
import { runFinalCheck } from './evidence.ts';
import { createFailoverTimer } from './failovers.ts';
import {
  describeFault,
  drawFault,
  FAULT_GAP_MS,
  isExclusiveFault,
  OVERLAP_CHANCE,
  type PlannedFault,
} from './fault-plan.ts';
import { createFaultInjector } from './injector.ts';
import { createLedger, type Ledger, type TimeSpan } from './ledger.ts';
import { openSink } from './sink.ts';
import { trackSkips } from './skips.ts';
import { checkStates } from './state-check.ts';

/**
 * The soak test: runs a cluster under load for a given time, with faults drawn from a seed. It then reverts all faults
 * and checks the guarantees to clients.
 */

export interface SoakOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly directory: string;
  readonly log: (line: string) => void;
  /** Faults to inject instead of those drawn from the seed. */
  readonly faults?: readonly PlannedFault[];
}

export interface SoakReport {
  readonly seed: number;
  readonly lastedMs: number;
  readonly brokers: string;
  readonly faults: Readonly<Record<string, number>>;
  readonly failoversMs: readonly number[];
  readonly outcomes: Readonly<Record<string, number>>;
  readonly judgement: CheckResult;
  /** The result of the final state check of each node. */
  readonly states: string;
  /** Failures other than violated client guarantees: nodes that exited unexpectedly or did not recover. */
  readonly broken: readonly string[];
}

const CRON_TASKS = 12;
const TRANSIENT_TASKS = 4;
const SINK_FAULTS = { refused: 0.02, hungUp: 0.01, slow: 0.03 };
/** Each target has one sender. With this many, both the leader and the sender node almost always send. */
const SINK_ORIGINS = 8;
const PROGRESS_INTERVAL_MS = 10_000;
const SETTLE_MS = 3_000;
const POLL_INTERVAL_MS = 100;

export async function runSoakTest(options: SoakOptions): Promise<SoakReport> {
  const { seed, durationMs, directory, log } = options;
  const random = (stream: string) => createRandom(seed, stream);
  const failovers = createFailoverTimer();
  const broken: string[] = [];
  const faults = new Map<string, number>();
  const ledger = createLedger(seed);
  const sink = await openSink({ random: random('sink'), ...SINK_FAULTS }, SINK_ORIGINS);
  const brokers = random('shape').pick(['one', 'routed'] as const);
  const flags = ['--look-ahead', seed % 2 === 0 ? '0s' : '500ms'];
  const beganMs = performance.now();
  const logWithTime = (line: string): void =>
    log(`${((performance.now() - beganMs) / 1_000).toFixed(1).padStart(6)} s  ${line}`);
  logWithTime(`seed ${seed}: three voters and a sender node, ${brokers === 'one' ? 'one broker' : 'a broker each'}`);
  logWithTime(`the nodes run with ${flags.join(' ')}`);
  let cluster: ChaosCluster | null = null;
  try {
    const open = await openCluster({
      directory,
      senderNodes: 1,
      brokers,
      flags,
      shiftableClocks: true,
      frequentCheckpoints: true,
      partitionableLinks: true,
      onLogLine: failovers.onLogLine,
    });
    cluster = open;
    const onViolation = (what: string): void => {
      broken.push(what);
      logWithTime(`FOUND: ${what}`);
    };
    const urls = open.machines.map(({ node }) => node.url);
    const pick = random('clients');
    const clients = await startWorkload({
      ledger,
      sink,
      sinkUrls: sink.urls,
      random: pick,
      randomNodeUrl: () => pick.pick(urls),
      cronTasks: CRON_TASKS,
      transientTasks: TRANSIENT_TASKS,
    });
    const skips = trackSkips(open, ledger, sink);
    const watcher = watchNodes(open, onViolation);
    const injector = createFaultInjector({
      cluster: open,
      log: logWithTime,
      onViolation,
      onLeaderLost: failovers.onLeaderLost,
      onLeaderKept: failovers.onLeaderKept,
      onSchedulingPaused: (silence) => addQuietPeriod(ledger, silence),
    });
    const endMs = performance.now() + durationMs;
    const progress = setInterval(
      () => logWithTime(progressLine(ledger, sink.callbacks.length, faults)),
      PROGRESS_INTERVAL_MS,
    );
    try {
      await injectFaults();
    } catch (error) {
      onViolation(error instanceof Error ? error.message : String(error));
    } finally {
      clearInterval(progress);
    }

    async function injectFaults(): Promise<void> {
      const plan = random('faults');
      const given = options.faults === undefined ? null : [...options.faults];
      const active = new Set<Promise<void>>();
      const isFinished = (): boolean => performance.now() >= endMs || given?.length === 0;
      while (!isFinished()) {
        const fault = given?.shift() ?? drawFault(plan);
        if (isExclusiveFault(fault)) await Promise.all(active);
        const injection = injector
          .inject(fault, (subject) => {
            logWithTime(describeFault(fault, subject));
            if (!subject.startsWith('skipped')) faults.set(fault.kind, (faults.get(fault.kind) ?? 0) + 1);
          })
          .catch((error: unknown) =>
            onViolation(`${fault.kind}: ${error instanceof Error ? error.message : String(error)}`),
          )
          .finally(() => active.delete(injection));
        active.add(injection);
        if (isExclusiveFault(fault) || !plan.chance(OVERLAP_CHANCE)) await injection;
        await sleep(plan.between(FAULT_GAP_MS.min, FAULT_GAP_MS.max));
      }
      await Promise.all(active);
      while (performance.now() < endMs) await sleep(POLL_INTERVAL_MS);
    }

    logWithTime('healed');
    sink.disableFaults();
    await open.waitUntilReady();
    await clients.stop();
    await sleep(SETTLE_MS);
    const untilMs = Date.now() - SETTLE_MS;
    const judgement = await runFinalCheck(open, ledger, sink, skips, untilMs);
    await skips.stop();
    watcher.stop();
    const states = await checkStates(open, onViolation);
    return {
      seed,
      states: `${states}; ${open.countStateMatches()} comparisons at checkpoints`,
      lastedMs: performance.now() - beganMs,
      brokers,
      faults: Object.fromEntries(faults),
      failoversMs: failovers.tookMs,
      outcomes: Object.fromEntries([...ledger.outcomes].sort()),
      judgement,
      broken,
    };
  } finally {
    await Promise.all([cluster?.close(), sink.close()]);
  }
}

/** Reports each node that exits unexpectedly, and restarts it so that the test can continue. */
function watchNodes(cluster: ChaosCluster, onViolation: (what: string) => void): { stop(): void } {
  const timer = setInterval(() => {
    for (const { node } of cluster.machines) {
      const end = node.isCorrupted ? null : node.takeUnexpectedExit();
      if (end === null) continue;
      onViolation(`${node.nodeId} ended by itself with ${end.status}: ${end.logTail}`);
      node.start();
    }
  }, POLL_INTERVAL_MS);
  return { stop: () => clearInterval(timer) };
}

/**
 * No callback may arrive while scheduling is paused. Runs that become due meanwhile are sent after the pause, unless
 * they have waited too long.
 */
function addQuietPeriod(ledger: Ledger, silence: TimeSpan): void {
  for (const entry of ledger.tasks) entry.quietPeriods.push({ why: 'scheduling paused', ...silence });
}

function progressLine(ledger: Ledger, callbacks: number, faults: ReadonlyMap<string, number>): string {
  const count = [...faults.values()].reduce((sum, one) => sum + one, 0);
  const unknown = [...ledger.outcomes]
    .filter(([what]) => what.includes('unknown'))
    .reduce((sum, [, one]) => sum + one, 0);
  return `${count} faults, ${ledger.tasks.length} tasks, ${callbacks} callbacks, ${unknown} calls unanswered`;
}
