import { type Clock, createPeriodicYield } from '../../../lib/base/clock.ts';
import { MINUTE_MS } from '../../../lib/base/time-units.ts';
import { countFiresByMinute } from '../../../schedule/fires-by-minute.ts';
import type { DuePosition, ProjectionPage } from '../../../store/state/positions.ts';
import type { Projection } from '../../../store/state/projection.ts';
import type { DueCountByMinute, DueScheduleGroup } from '../../../store/state/queries/due.ts';
import type { SchedulePlanner } from '../../../tasks/occurrences/due-times.ts';
import { ResultCache } from './result-cache.ts';

/**
 * The number of runs due in each minute of the next 24 hours. The schedules of the tasks that are due soonest are
 * expanded over the whole day. If there are too many tasks, the rest count only with their next run, and `isComplete`
 * is false.
 */
export interface RunForecast {
  readonly fromMs: number;
  /** The number of runs in each minute from `fromMs` on. */
  readonly minutes: readonly number[];
  /** False if only the next run was counted for some tasks. */
  readonly isComplete: boolean;
}

const FORECAST_MINUTES = 1_440;
/** The minimum time that a forecast is cached. A forecast that was slow to compute is cached for longer. */
const FORECAST_TTL_MIN_MS = 2_000;
const FORECAST_TTL_FACTOR = 20;
/** The maximum number of tasks whose schedules are expanded, and of minutes that are evaluated for them. */
const EXPANDED_TASKS_MAX = 10_000;
const FORECAST_STEPS_MAX = 200_000;
const TASK_PAGE_SIZE = 1_000;
/** The forecast yields to the event loop after this time. */
const TIME_SLICE_MS = 5;

type ForecastSource = Pick<Projection, 'dueSchedules' | 'dueMinutes'>;
type ForecastPlanner = Pick<SchedulePlanner, 'resolveCalendars'>;

export type ForecastCache = ResultCache<RunForecast>;

export function createForecastCache(projection: ForecastSource, clock: Clock, planner: ForecastPlanner): ForecastCache {
  const compute = (signal: AbortSignal) => computeForecast(projection, clock.nowMs(), planner, signal);
  return new ResultCache(clock, compute, (_, durationMs) =>
    Math.max(FORECAST_TTL_MIN_MS, FORECAST_TTL_FACTOR * durationMs),
  );
}

export async function computeForecast(
  projection: ForecastSource,
  nowMs: number,
  planner: ForecastPlanner,
  signal?: AbortSignal,
): Promise<RunForecast> {
  const fromMs = Math.floor(nowMs / MINUTE_MS) * MINUTE_MS;
  const untilMs = fromMs + FORECAST_MINUTES * MINUTE_MS;
  const minutes = new Array<number>(FORECAST_MINUTES).fill(0);
  const count = (atMs: number, runs: number): void => {
    // Overdue runs are sent as soon as possible.
    const minute = Math.max(0, Math.floor((atMs - fromMs) / MINUTE_MS));
    if (minute < FORECAST_MINUTES) minutes[minute] = (minutes[minute] ?? 0) + runs;
  };
  const yieldIfNeeded = createPeriodicYield(TIME_SLICE_MS);
  let after: DuePosition | null = null;
  let expanded = 0;
  let steps = 0;
  /** The number of expanded tasks that are due at the last instant read. */
  let tasksAtLastInstant = 0;
  while (expanded < EXPANDED_TASKS_MAX && steps < FORECAST_STEPS_MAX) {
    signal?.throwIfAborted();
    const page: ProjectionPage<DueScheduleGroup, DuePosition> = await projection.dueSchedules(
      after,
      untilMs - 1,
      TASK_PAGE_SIZE,
    );
    for (const { schedule, dueAtMs, tasks } of page.rows) {
      expanded += tasks;
      const firstMs = Math.max(dueAtMs, fromMs);
      steps += countFiresByMinute(planner.resolveCalendars(schedule), firstMs, untilMs, (atMs, fires) =>
        count(atMs, fires * tasks),
      );
      await yieldIfNeeded();
    }
    if (page.through === null) return { fromMs, minutes, isComplete: true };
    const { dueAtMs: lastMs } = page.through;
    const before = after?.dueAtMs === lastMs ? tasksAtLastInstant : 0;
    tasksAtLastInstant = page.rows.reduce((sum, { dueAtMs, tasks }) => sum + (dueAtMs === lastMs ? tasks : 0), before);
    after = page.through;
  }
  const lastMs = after?.dueAtMs ?? fromMs;
  count(lastMs, -tasksAtLastInstant);
  for (let afterMs: number | null = lastMs - 1; afterMs !== null;) {
    signal?.throwIfAborted();
    const page: ProjectionPage<DueCountByMinute, number> = await projection.dueMinutes(afterMs, untilMs - 1);
    for (const { atMs, tasks } of page.rows) count(atMs, tasks);
    afterMs = page.through;
  }
  return { fromMs, minutes, isComplete: false };
}
