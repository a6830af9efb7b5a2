import { createRandom, type Random } from '../../../src/sim/random.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { DEFAULT_RETRY_POLICY } from '../../../src/tasks/limits.ts';
import type { RetryPolicy } from '../../../src/tasks/task.ts';
import type { SimulatedResponse } from '../../support/scheduler-simulator.ts';
import { START_MS } from '../../tasks/scenario.ts';

/**
 * Generates healthy tasks, poison tasks (which always fail), outages and elections from a seed. All times are relative
 * to the start of the scenario.
 *
 * The healthy load fits into a quarter of the slots and rate that it shares. The first attempts of poison tasks fit
 * into a rate limit too; otherwise healthy tasks would lose runs even if the poison tasks succeeded.
 */

export const SECOND_MS = 1_000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

export interface Behavior {
  readonly response: SimulatedResponse;
  readonly tookMs: number;
}

export interface TaskPlan extends Behavior {
  readonly isPoison: boolean;
  readonly url: string;
  /** The origin and the path, with ids normalized. */
  readonly route: string;
  readonly namespace: string;
  readonly limit: LimitName | undefined;
  readonly retry: RetryPolicy;
  readonly isAtMostOnce: boolean;
  readonly timeoutMs: number | undefined;
  /** The due time of a one-shot task, or the start of a recurring task. */
  readonly fromMs: number;
  /** The recurrence. Null for a one-shot task. */
  readonly recurs: { readonly periodMs: number; readonly untilMs: number } | null;
}

export interface OutagePlan extends Behavior {
  /** An origin, or an origin and the first segment of a path. */
  readonly prefix: string;
  readonly fromMs: number;
  readonly toMs: number;
}

interface ElectionPlan {
  /** There is no leader from `fromMs` to `toMs`. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly node: number;
  readonly isRestarted: boolean;
}

export interface FailureScenario {
  readonly seed: number;
  /** No run becomes due after this time, and all outages have ended. */
  readonly activeMs: number;
  readonly tasks: readonly TaskPlan[];
  readonly outages: readonly OutagePlan[];
  readonly elections: readonly ElectionPlan[];
  /** The origins that have a health check. */
  readonly checked: readonly string[];
  readonly jitterMin: number;
}

export const NODES = 3;
export const LIMITS = {
  slots: { concurrency: 16 },
  fast: { rate: { count: 8, perMs: SECOND_MS } },
  scarce: { rate: { count: 20, perMs: MINUTE_MS } },
} as const;
type LimitName = keyof typeof LIMITS;

/** How many healthy recurring tasks, healthy one-shots and poison tasks may share each limit. */
const SHARES = {
  slots: { recurring: 3, oneShots: 10, poison: 400 },
  fast: { recurring: 4, oneShots: 10, poison: 60 },
  scarce: { recurring: 1, oneShots: 2, poison: 4 },
} as const;

const ORIGINS = ['http://a.test', 'http://a.test', 'http://a.test', 'http://b.test'];
/** The empty name stands for tasks without a namespace. */
const NAMESPACES = ['', '', 'alpha', 'beta'];
const SEGMENTS = ['tenants', 'orders', 'mail', 'hook'] as const;

const fast = (response: SimulatedResponse): Behavior => ({ response, tookMs: 20 });
const OUTAGES: readonly Behavior[] = [
  ...([502, 502, 503, 521, 522, 530, 'hangs', 'closed'] as const).map(fast),
  { response: 504, tookMs: 10 * SECOND_MS },
];
const POISONS: readonly Behavior[] = [
  ...OUTAGES,
  ...([500, 520, 'hangs'] as const).map(fast),
  { response: 502, tookMs: 3 * SECOND_MS },
  { response: 524, tookMs: 20 * SECOND_MS },
  { response: { status: 503, retryAfterMs: 20 * SECOND_MS }, tookMs: 20 },
];

/** Retry policies that use up their attempts well within an hour. */
const SHORT_POLICIES: readonly RetryPolicy[] = [
  { ...DEFAULT_RETRY_POLICY, attempts: 1 },
  { ...DEFAULT_RETRY_POLICY, attempts: 3 },
  { attempts: 4, backoffMs: 30 * SECOND_MS, backoffMaxMs: 2 * MINUTE_MS },
  { attempts: 20, backoffMs: 2 * SECOND_MS, backoffMaxMs: 10 * SECOND_MS },
];
/** The last two have the default number of attempts, but are still explicit. */
const POLICIES: readonly RetryPolicy[] = [
  ...SHORT_POLICIES,
  { ...DEFAULT_RETRY_POLICY, backoffMs: 10 * MINUTE_MS, backoffMaxMs: HOUR_MS },
  { ...DEFAULT_RETRY_POLICY, backoffMaxMs: MINUTE_MS },
];

/** Limits on the size of a scenario, which bound the CPU time per seed. */
const HEALTHY_RUNS_MAX = 600;
const POISON_RUNS_MAX = 300;
const POISON_RECURS_MS_MAX = 150 * MINUTE_MS;

export function drawScenario(seed: number): FailureScenario {
  const random = createRandom(seed, 'partial-failures');
  const activeMs = random.pick([8, 8, 8, 20, 20, 100, 100, 240, 23 * 60]) * MINUTE_MS;
  const limit = random.chance(0.35) ? random.pick(Object.keys(LIMITS) as LimitName[]) : undefined;
  const healthy = drawHealthy(random, activeMs, limit);
  const poison: TaskPlan[] = [];
  for (let group = 1 + random.below(3); group > 0; group -= 1) {
    const isFirst = poison.length === 0;
    poison.push(...drawPoison(random, activeMs, random.pick(healthy), isFirst ? limit : undefined, poison.length));
  }
  return {
    seed,
    activeMs,
    tasks: [...healthy, ...poison],
    outages: repeat(random.pick([0, 0, 1, 1, 2]), () => drawOutage(random, activeMs, random.pick(healthy))),
    elections: drawElections(random, activeMs),
    checked: random.chance(0.25) ? [random.pick(ORIGINS)] : [],
    jitterMin: random.pick([0, 0.5]),
  };
}

const repeat = <T>(count: number, create: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => create(index));
const wholeSeconds = (ms: number): number => Math.ceil(ms / SECOND_MS) * SECOND_MS;
export const originOf = ({ url }: { readonly url: string }): string => url.split('/', 3).join('/');
const segmentOf = ({ url }: TaskPlan): string => url.split('/')[3] as string;

/**
 * Builds a URL and its route. Depending on the segment, tasks share a route with ids, share one URL, or have a route
 * each.
 */
function locate(origin: string, segment: string, id: number): Pick<TaskPlan, 'url' | 'route'> {
  const word = [...String(id)].map((digit) => 'abcdefghij'[Number(digit)]).join('');
  const rest = { tenants: `/${id}/sync`, mail: `/${word}`, hook: '' }[segment] ?? `/${id}`;
  return { url: `${origin}/${segment}${rest}`, route: `${origin}/${segment}${rest.replace(/\d+/, '*')}` };
}

function drawHealthy(random: Random, activeMs: number, limit: LimitName | undefined): TaskPlan[] {
  const share = limit === undefined ? { recurring: 0, oneShots: 0 } : SHARES[limit];
  const draw = (id: number, isLimited: boolean) => ({
    isPoison: false,
    response: 200,
    tookMs: random.pick([20, 100, 100, 800]),
    ...locate(random.pick(ORIGINS), random.pick(SEGMENTS), id),
    namespace: random.pick(NAMESPACES),
    limit: isLimited ? limit : undefined,
    retry: random.chance(0.8) ? DEFAULT_RETRY_POLICY : random.pick(SHORT_POLICIES),
    isAtMostOnce: random.chance(0.2),
    timeoutMs: undefined,
  });
  const count = 2 + random.below(11);
  const recurring = repeat(count, (index): TaskPlan => {
    const task = draw(index, index < share.recurring);
    const wantedMs = task.limit === 'scarce' ? MINUTE_MS : random.pick([5, 20, 60]) * SECOND_MS;
    const periodMs = wholeSeconds(Math.max(wantedMs, (count * activeMs) / HEALTHY_RUNS_MAX));
    return { ...task, fromMs: 0, recurs: { periodMs, untilMs: activeMs } };
  });
  const oneShots = repeat(5 + random.below(25), (index): TaskPlan => {
    const fromMs = Math.round(random.between(SECOND_MS, activeMs));
    return { ...draw(100 + index, index < share.oneShots), fromMs, recurs: null };
  });
  return [...recurring, ...oneShots];
}

/** Draws a group of tasks that fail in the same way, on the origin of a healthy neighbor. */
function drawPoison(
  random: Random,
  activeMs: number,
  neighbor: TaskPlan,
  limit: LimitName | undefined,
  drawn: number,
): TaskPlan[] {
  const segment = random.chance(0.5) ? segmentOf(neighbor) : random.pick([...SEGMENTS, 'reports', 'exports']);
  const fromMs = Math.round(random.between(SECOND_MS, 0.2 * activeMs));
  const untilMs = Math.min(activeMs, fromMs + POISON_RECURS_MS_MAX);
  const isRecurring = random.chance(0.4);
  const count = Math.min(
    random.pick(drawn < 100 ? [1, 3, 12, 30, 100, 300] : [1, 3, 12]),
    limit === undefined ? Number.POSITIVE_INFINITY : SHARES[limit].poison,
    // A recurring task has a run at least every ten minutes.
    isRecurring ? Math.floor((POISON_RUNS_MAX * 10 * MINUTE_MS) / (untilMs - fromMs)) : Number.POSITIVE_INFINITY,
  );
  const periodMs = wholeSeconds(Math.max(MINUTE_MS, (count * (untilMs - fromMs)) / POISON_RUNS_MAX));
  const spreadMs = random.pick([0, 10 * SECOND_MS, 2 * MINUTE_MS]);
  const common = {
    isPoison: true,
    ...random.pick(POISONS),
    namespace: random.chance(0.6) ? neighbor.namespace : random.pick([...NAMESPACES, 'gamma']),
    limit,
    retry: random.chance(0.65) ? { ...DEFAULT_RETRY_POLICY } : random.pick(isRecurring ? SHORT_POLICIES : POLICIES),
    isAtMostOnce: random.chance(0.12),
    timeoutMs: random.chance(0.15) ? random.pick([500, 8 * SECOND_MS]) : undefined,
    recurs: isRecurring ? { periodMs, untilMs } : null,
  };
  return repeat(count, (index) => ({
    ...common,
    ...locate(originOf(neighbor), segment, 1_000 + drawn + index),
    fromMs: fromMs + Math.round((index * spreadMs) / count),
  }));
}

function drawOutage(random: Random, activeMs: number, victim: TaskPlan): OutagePlan {
  const fromMs = random.between(0, 0.6 * activeMs);
  const lastsMs = random.pick([random.between(1, 60) * SECOND_MS, random.between(0, 0.4 * activeMs), activeMs]);
  const times = { fromMs, toMs: Math.min(fromMs + lastsMs, 0.9 * activeMs) };
  if (random.chance(0.3)) return { ...fast('refused'), ...times, prefix: originOf(victim) };
  const prefix = random.chance(0.5) ? originOf(victim) : `${originOf(victim)}/${segmentOf(victim)}`;
  return { ...random.pick(OUTAGES), ...times, prefix };
}

/** Gives each election its own time slice, so that none overlap. */
function drawElections(random: Random, activeMs: number): ElectionPlan[] {
  const count = random.pick([0, 0, 1, 2]);
  return repeat(count, (index) => {
    const fromMs = ((index + random.between(0.1, 0.9)) * activeMs) / count;
    const toMs = fromMs + random.pick([0, 500, 15 * SECOND_MS]);
    return { fromMs, toMs, node: random.below(NODES), isRestarted: random.chance(0.3) };
  });
}

export function toDraft(task: TaskPlan): Partial<TaskDraft> {
  const { url, namespace, limit, retry, timeoutMs, fromMs, recurs } = task;
  return {
    ...(recurs === null
      ? { schedule: new Date(START_MS + fromMs).toISOString() }
      : {
          schedule: `@every ${recurs.periodMs / SECOND_MS}s`,
          startsAtMs: START_MS + fromMs,
          endsAtMs: START_MS + recurs.untilMs,
        }),
    callback: { url, method: 'POST', headers: {}, body: null },
    retry,
    delivery: task.isAtMostOnce ? 'at_most_once' : 'at_least_once',
    ...(namespace === '' ? {} : { namespace }),
    ...(limit === undefined ? {} : { limit }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
  };
}
