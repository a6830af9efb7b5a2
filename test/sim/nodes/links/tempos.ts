import type { Random } from '../../../../src/sim/random.ts';

/** How far apart the due times of a run are, and the durations that go with that. */
export interface Tempo {
  readonly schedules: readonly string[];
  /** The share of the dependent tasks that are created without a schedule of their own. */
  readonly inheritingShare: number;
  readonly rounds: number;
  readonly roundMs: number;
  readonly actionsMax: number;
  /** The most trials, repairs and retries of repaired runs in a round. */
  readonly chainActionsMax: number;
  /** About how much time passes in all rounds. */
  readonly lengthMs: number;
  readonly jittersMs: readonly number[];
  /** The values of `give_up_after` and `start_within`. */
  readonly deadlinesMs: readonly number[];
  /** Returns how long the cluster is down before a round. */
  drawOutageMs(random: Random, nowMs: number): number;
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const WAKE_UP_MS = 2_500;

/** Returns an outage that ends just before one of the next multiples of `stepMs`. */
const outageUntilStepMs = (steps: number, stepMs: number, nowMs: number): number =>
  steps * stepMs - (nowMs % stepMs) - WAKE_UP_MS;

/** Due times are seconds apart, so they race with edits, retries and elections. An outage makes them misfire. */
export const DENSE: Tempo = {
  schedules: ['*/2 * * * * *', '*/3 * * * * *', '1/4 * * * * *', '*/6 * * * * *', '@every 3s', '@every 5s'],
  inheritingShare: 0.65,
  rounds: 3,
  roundMs: 10_000,
  actionsMax: 40,
  chainActionsMax: 16,
  lengthMs: 50_000,
  jittersMs: [1_000, 4_000],
  deadlinesMs: [2_000, 6_000, 15_000],
  drawOutageMs: (random) => (random.chance(0.3) ? random.between(11_000, 20_000) : 0),
};

/** An outage misses so many due times that the ledger may keep only counts of their outcomes. */
export const CATCH_UP: Tempo = {
  ...DENSE,
  schedules: ['*/2 * * * * *', '*/2 * * * * *', '*/3 * * * * *'],
  rounds: 2,
  actionsMax: 6,
  lengthMs: 6 * MINUTE_MS,
  deadlinesMs: [6_000, MINUTE_MS, 10 * MINUTE_MS],
  drawOutageMs: (random) => (random.chance(0.7) ? random.between(MINUTE_MS, 2 * MINUTE_MS) : 0),
};

/** Hours pass, so blocked tasks must alert. The cluster is up only around its due times, and misses some of them. */
const SPARSE: Tempo = {
  schedules: ['*/15 * * * *', '*/15 * * * *', '*/30 * * * *', '15,45 * * * *', '15 */2 * * *'],
  inheritingShare: 0.65,
  rounds: 9,
  roundMs: 4_000,
  actionsMax: 2,
  chainActionsMax: 3,
  lengthMs: 3 * HOUR_MS,
  jittersMs: [1_000, 20 * MINUTE_MS],
  deadlinesMs: [5 * MINUTE_MS, 20 * MINUTE_MS, 80 * MINUTE_MS],
  drawOutageMs: (random, nowMs) => outageUntilStepMs(random.pick([1, 1, 1, 2]), 15 * MINUTE_MS, nowMs),
};

/** Likewise, but over a week passes, so runs meet days off and move to workdays. It starts on Friday, January 1. */
export const DAILY: Tempo = {
  schedules: [
    '0 12 * * *',
    '0 12 * * *',
    '0 0,12 * * *',
    '0 12 * * SAT',
    '0 12 * * SUN',
    '0 12 * * FRI',
    '0 0 * * SUN',
    '0 12 3,6 * *',
  ],
  inheritingShare: 0.3,
  rounds: 12,
  roundMs: 4_000,
  actionsMax: 1,
  chainActionsMax: 3,
  lengthMs: 10 * 24 * HOUR_MS,
  jittersMs: [1_000, 2 * HOUR_MS],
  deadlinesMs: [HOUR_MS, 18 * HOUR_MS, 50 * HOUR_MS],
  drawOutageMs: (random, nowMs) => outageUntilStepMs(random.pick([1, 1, 2, 2, 3]), 12 * HOUR_MS, nowMs),
};

export function selectTempo(seed: number): Tempo {
  if ([1, 4, 7].includes(seed % 10)) return DAILY;
  if (seed % 10 === 0) return CATCH_UP;
  return seed % 3 === 0 ? SPARSE : DENSE;
}
