import { median } from '../measuring.ts';
import { measureQueueMemory } from './queue-memory.ts';
import { measureBurst, type Observation, observeBacklog, type Workload } from './workload.ts';

/** The rows of the backlog benchmark, with their goals. */

export interface Setup {
  /** The entry points of the two versions. `baseline` is null if it is skipped. */
  readonly current: string;
  readonly baseline: string | null;
  /** Applies `--scale` to a number of tasks or origins. */
  scale(count: number): number;
}

export interface Row {
  readonly work: string;
  readonly current: string;
  readonly baseline: string | null;
  readonly goal: string;
  /** Null if the goal is relative to a baseline that was skipped. */
  readonly isMet: boolean | null;
}

export type Scenario = (setup: Setup) => Promise<Row>;

const ON_TIME_MS = 1_000;
const RECOVERY_MS_MAX = 12_000;
/** A path counts as recovered only if it stays on time for at least this long, until the observation ends. */
const STABLE_MS = 6_000;

const formatCount = (count: number): string => Math.round(count).toLocaleString('en-US');
const formatRate = (rate: number, baseline: number | null = null): string =>
  `${formatCount(rate)} runs/s${baseline === null ? '' : ` (${(rate / baseline).toFixed(2)}x)`}`;
const isLate = ({ latenessMs }: Observation['callbacks'][number]): boolean => (latenessMs ?? Infinity) > ON_TIME_MS;

function formatCallbacks({ callbacks }: Observation): string {
  const delivered = callbacks.flatMap(({ latenessMs }) => latenessMs ?? []);
  const worst = delivered.length === 0 ? '' : `, worst ${formatCount(Math.max(...delivered))} ms`;
  return `${delivered.length}/${callbacks.length}${worst}`;
}

/** The time from the first observed due time to the one from which every callback is on time. */
function recoveryMs({ callbacks, observedMs }: Observation): number {
  const afterMs = callbacks[callbacks.findLastIndex(isLate) + 1]?.dueAfterMs ?? Infinity;
  return afterMs <= observedMs - STABLE_MS ? afterMs : Infinity;
}

async function observeBoth(setup: Setup, description: string, full: Workload, stopsStarvedBaseline: boolean) {
  const workload = { ...full, tasks: setup.scale(full.tasks), origins: setup.scale(full.origins ?? 1) };
  return {
    work: `${formatCount(workload.tasks)} ${description.replace('ORIGINS', formatCount(workload.origins))}`,
    current: await observeBacklog(setup.current, workload, false),
    baseline: setup.baseline === null ? null : await observeBacklog(setup.baseline, workload, stopsStarvedBaseline),
  };
}

const isolationScenario =
  (description: string, workload: Workload): Scenario =>
  async (setup) => {
    const { work, current, baseline } = await observeBoth(setup, description, workload, true);
    const format = (observation: Observation): string =>
      `${formatCallbacks(observation)}${workload.paths.includes('/down') ? `, waiting: ${observation.waiting ?? 'no response'}` : ''}`;
    return {
      work,
      current: format(current),
      baseline: baseline && format(baseline),
      goal: 'all within 1 s',
      isMet: !current.callbacks.some(isLate),
    };
  };

const throughputScenario =
  (description: string, workload: Workload, ratioMin: number): Scenario =>
  async (setup) => {
    const { work, current, baseline } = await observeBoth(setup, description, workload, false);
    const isFastEnough = baseline && current.runsPerSecond >= ratioMin * baseline.runsPerSecond;
    return {
      work,
      current: `${formatCallbacks(current)}, ${formatRate(current.runsPerSecond, baseline?.runsPerSecond)}`,
      baseline: baseline && `${formatCallbacks(baseline)}, ${formatRate(baseline.runsPerSecond)}`,
      goal: `all within 1 s, at least ${ratioMin}x`,
      isMet: !current.callbacks.some(isLate) && isFastEnough,
    };
  };

const recoveryScenario =
  (description: string, workload: Workload): Scenario =>
  async (setup) => {
    const { work, current, baseline } = await observeBoth(setup, description, workload, false);
    const format = (observation: Observation): string => {
      const afterMs = recoveryMs(observation);
      const summary = Number.isFinite(afterMs)
        ? `on time after ${Math.ceil(afterMs / 1_000)} s`
        : `not on time after ${(observation.observedMs - STABLE_MS) / 1_000} s`;
      return `${summary}, ${formatCallbacks(observation)}`;
    };
    return {
      work,
      current: format(current),
      baseline: baseline && format(baseline),
      goal: `on time after at most ${RECOVERY_MS_MAX / 1_000} s`,
      isMet: recoveryMs(current) <= RECOVERY_MS_MAX,
    };
  };

const burstScenario =
  (count: number, rounds: number, ratioMin: number): Scenario =>
  async (setup) => {
    const tasks = setup.scale(count);
    const currentRates: number[] = [];
    const baselineRates: number[] = [];
    // The versions alternate, so that a change in the machine's load affects both.
    for (let round = 0; round < rounds; round += 1) {
      currentRates.push(await measureBurst(setup.current, tasks));
      if (setup.baseline !== null) baselineRates.push(await measureBurst(setup.baseline, tasks));
    }
    const current = median(currentRates);
    const baseline = setup.baseline === null ? null : median(baselineRates);
    return {
      work: `${formatCount(tasks)} for an instant target${rounds > 1 ? `, median of ${rounds}` : ''}`,
      current: formatRate(current, baseline),
      baseline: baseline === null ? null : formatRate(baseline),
      goal: `at least ${ratioMin.toFixed(1)}x`,
      isMet: baseline === null ? null : current >= ratioMin * baseline,
    };
  };

const queueMemory: Scenario = async ({ scale }) => {
  const runs = scale(1_000_000);
  const megabytes = [1, runs].map((origins) => measureQueueMemory(runs, origins));
  return {
    work: `${formatCount(runs)} for one origin, and for an origin each`,
    current: `${megabytes.map((value) => value.toFixed(0)).join(' and ')} MB per million`,
    baseline: null,
    goal: 'at most 50 MB',
    isMet: megabytes.every((value) => value <= 50),
  };
};

const MIDNIGHT: Workload = { tasks: 100_000, paths: ['/one-second'], isDaily: true };
const MILLION: Workload = { ...MIDNIGHT, tasks: 1_000_000 };
const HANGING: Workload = { tasks: 600, origins: 600, paths: ['/hanging'], hasNamespaces: true };
const DOWN: Workload = { tasks: 11_000, paths: ['/down'], sharesOrigin: true };
const SLOW: Workload = { tasks: 30_000, paths: ['/six-seconds'], sharesOrigin: true, observeMs: 30_000 };

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'one-target': isolationScenario('for one 1 s target', MIDNIGHT),
  'rate-limit': isolationScenario('under a limit of 10/s', { ...MIDNIGHT, rateLimit: '10/s' }),
  'many-targets': throughputScenario('over ORIGINS 1 s targets', { ...MIDNIGHT, origins: 1_000 }, 5),
  namespaces: isolationScenario('for hanging origins in another namespace', HANGING),
  'down-path': isolationScenario('for a down path, healthy path in use', DOWN),
  // Two failing paths open the circuit breaker of the whole origin, so only a probe can discover the healthy path.
  'down-origin': isolationScenario('for two down paths, healthy path new', {
    ...DOWN,
    paths: ['/down', '/also-down'],
    othersAfterMs: 10_000,
  }),
  million: isolationScenario('for one 1 s target', MILLION),
  'million-restart': isolationScenario('after a kill and restart', { ...MILLION, fault: 'restart' }),
  'million-failover': isolationScenario('on three nodes, after a failover', { ...MILLION, fault: 'failover' }),
  memory: queueMemory,
  'burst-small': burstScenario(5_000, 3, 0.9),
  'burst-large': burstScenario(50_000, 1, 1),
  'quick-path': recoveryScenario('for a 6 s path, quick path in use', SLOW),
  // The quick task is created before the first slow response, so the node does not know yet which path is slow.
  'quick-path-new': recoveryScenario('for a 6 s path, quick path new', { ...SLOW, othersAfterMs: 2_000 }),
};
