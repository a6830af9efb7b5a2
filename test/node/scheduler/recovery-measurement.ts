import { createRandom } from '../../../src/sim/random.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { LONG_TICK_MS, SchedulerSimulator, type SimulatedResponse } from '../../support/scheduler-simulator.ts';
import { START_MS } from '../../tasks/scenario.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from './partial-failure-scenarios.ts';

/** Measures how soon waiting runs are delivered after an outage, on the real scheduler in virtual time. */

const ORIGIN = 'http://app.test';

interface Outage {
  readonly response: SimulatedResponse;
  readonly durationMs: number;
  readonly hasHealthCheck?: boolean;
}

export const createOneShotDraft = (path: string, dueMs: number): Partial<TaskDraft> => ({
  schedule: new Date(START_MS + Math.round(dueMs)).toISOString(),
  callback: { url: `${ORIGIN}${path}`, method: 'POST', headers: {}, body: null },
});

/** Creates a simulator in which the whole origin goes down at `fromMs`. */
export function createOutageSimulator(
  { response, durationMs, hasHealthCheck }: Outage,
  seed: number,
  fromMs = 0,
): SchedulerSimulator {
  const world = new SchedulerSimulator({
    seed,
    hasLocalQueues: true,
    tickMs: LONG_TICK_MS,
    respond: ({ atMs }) => (atMs >= fromMs && atMs < fromMs + durationMs ? response : 200),
    tookMs: () => 20,
  });
  if (hasHealthCheck) world.setHealthCheck(ORIGIN, `${ORIGIN}/health`);
  return world;
}

/** Advances the time until all tasks have finished, but not beyond `untilMs`. */
export function runUntilFinished(world: SchedulerSimulator, untilMs: number): void {
  const isPending = () => [...world.state.tasks.values()].some(({ state }) => state === 'scheduled');
  while (world.passedMs < untilMs && isPending()) world.advance(MINUTE_MS);
}

interface Recovery {
  /** The time from the target's recovery to the last delivery. */
  readonly tookMs: number;
  readonly lost: number;
}

/**
 * Measures one recovery. All runs become due in the first seconds of the outage, and the target has no other traffic.
 */
export function measureRecovery(outage: Outage, runs: number, seed: number): Recovery {
  // Add jitter, so that the recovery does not coincide with a periodic probe.
  const durationMs = outage.durationMs + createRandom(seed, 'recovery').between(0, 10 * SECOND_MS);
  const world = createOutageSimulator({ ...outage, durationMs }, seed);
  for (let run = 0; run < runs; run += 1)
    world.create(createOneShotDraft(`/remind/${run}`, SECOND_MS + (run * 10 * SECOND_MS) / runs));
  runUntilFinished(world, DAY_MS + HOUR_MS);
  const delivered = world.sent.filter(({ response }) => response === 200);
  return {
    tookMs: Math.max(durationMs, ...delivered.map(({ endedAtMs }) => endedAtMs)) - durationMs,
    lost: runs - new Set(delivered.map(({ taskId }) => taskId)).size,
  };
}

export const RUN_COUNTS = [1, 20, 300] as const;

export interface RecoveryRow extends Outage {
  readonly name: string;
  /** The goal for the median, for each of RUN_COUNTS. */
  readonly goalSeconds: readonly [number, number, number];
}

const PROBED = { goalSeconds: [10, 10, 15] } as const;
const REFUSED = { ...PROBED, response: 'refused' } as const;
const CHECKED = { ...PROBED, response: 502, hasHealthCheck: true } as const;

export const RECOVERY_ROWS: readonly RecoveryRow[] = [
  { name: 'connection refused for 1 min', ...REFUSED, durationMs: MINUTE_MS },
  { name: 'connection refused for 3 h', ...REFUSED, durationMs: 3 * HOUR_MS },
  { name: '502 for 1 min, with a health check', ...CHECKED, durationMs: MINUTE_MS },
  { name: '502 for 3 h, with a health check', ...CHECKED, durationMs: 3 * HOUR_MS },
  { name: '502 for 1 min', response: 502, durationMs: MINUTE_MS, goalSeconds: [10, 5, 5] },
  { name: '502 for 8 min', response: 502, durationMs: 8 * MINUTE_MS, goalSeconds: [60, 10, 5] },
  { name: '502 for 3 h', response: 502, durationMs: 3 * HOUR_MS, goalSeconds: [25 * 60, 90, 15] },
];

interface RecoveryCell {
  readonly medianMs: number;
  readonly goalMs: number;
  /** The number of lost runs, summed over all seeds. */
  readonly lost: number;
}

export function measureCell(row: RecoveryRow, column: number, seeds: number): RecoveryCell {
  const runs = RUN_COUNTS[column] as number;
  const results = Array.from({ length: seeds }, (_, at) => measureRecovery(row, runs, at + 1));
  return {
    medianMs: results.map(({ tookMs }) => tookMs).sort((a, b) => a - b)[seeds >> 1] as number,
    goalMs: (row.goalSeconds[column] as number) * SECOND_MS,
    lost: results.reduce((sum, { lost }) => sum + lost, 0),
  };
}
