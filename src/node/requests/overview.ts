import { type Clock, givingTurns } from '../../clock.ts';
import { countFiresByMinute } from '../../schedule/fires-by-minute.ts';
import type {
  DueMinute,
  DuePosition,
  DueSchedule,
  Projection,
  ProjectionPage,
  RunRef,
} from '../../store/state/projection.ts';
import { createTaskPredicate } from '../../store/state/projection-reads.ts';
import { isVisibleToClients } from '../../tasks/ahead.ts';
import type { SchedulePlanner } from '../../tasks/due-times.ts';
import { type Execution, hasOpenAttempt } from '../../tasks/execution.ts';
import { excludeNotifications } from '../../tasks/notice.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { Consistency, Failing, Forecast, Overview, ReadOutcome, RunOfTask } from '../api.ts';

/** The most open attempts that are looked at, to find those that have run for longest. */
const CLAIMS_LOOKED_AT = 2_000;
const CLAIMS_AT_ONCE = 500;

type ListReads = <T>(
  read: (projection: Projection) => Promise<T>,
  consistency?: Consistency,
) => Promise<ReadOutcome<T>>;

export function createOverview(list: ListReads, projection: Projection, clock: Clock, planner: Wholly): Overview {
  const forecasting = new Forecasting(projection, clock, planner);
  return {
    failing: (filter, below, limit, consistency) =>
      list(async (from) => {
        const found = await from.newestFailing(below, limit);
        const read = await Promise.all(found.map(async (one) => ({ ...one, task: await from.readTask(one.taskId) })));
        // Tasks that were removed in the meantime are left out.
        const matches = createTaskPredicate(excludeNotifications(filter));
        const rows = read.filter((one): one is Failing => one.task !== undefined && matches(one.task));
        return { rows, through: found.length < limit ? null : (found.at(-1) ?? null) };
      }, consistency),
    soonest: (filter, after, limit, consistency) =>
      list(async (from) => {
        // Runs that are claimed ahead of their time are due first. Their tasks have a later place in the state, or none.
        const { coming } = after === null ? await openRuns(from, clock.nowMs()) : { coming: [] };
        const first = [...new Set(coming.sort(byDueTime).map(({ taskId }) => taskId))].slice(0, limit);
        const rest = limit - first.length;
        const due = rest === 0 ? [] : await from.dueAfter(after, Number.MAX_SAFE_INTEGER, rest);
        // Attempts of runs that have begun are due, too. They are listed with their runs.
        const ids = new Set([...first, ...due.filter(({ run }) => run === 0).map(({ taskId }) => taskId)]);
        const read = await Promise.all([...ids].map((taskId) => from.readTask(taskId)));
        const rows = read
          .filter((task) => task !== undefined)
          .filter(createTaskPredicate(excludeNotifications(filter)));
        return { rows, through: due.length < rest ? null : (due.at(-1) ?? BEFORE_ALL) };
      }, consistency),
    failures: (below, limit, consistency) => list((from) => from.newestFailures(below, limit), consistency),
    running: (limit, consistency) =>
      list(async (from) => {
        const { running, isCut } = await openRuns(from, clock.nowMs());
        const oldest = running.sort((one, other) => begunAtMs(one) - begunAtMs(other)).slice(0, limit);
        const runs = await Promise.all(
          oldest.map(async (execution) => ({ execution, task: await from.readTask(execution.taskId) })),
        );
        return {
          runs: runs.filter((run): run is RunOfTask => run.task !== undefined),
          isCut: isCut || running.length > limit,
        };
      }, consistency),
    async forecast(consistency) {
      const allowed = await list(async () => null, consistency);
      return allowed.ok ? { ok: true, value: await forecasting.read() } : allowed;
    },
  };
}

const BEFORE_ALL = { dueAtMs: 0, taskId: '1' as TaskId, run: 0 };

/** Runs with an open attempt: those that have begun, and those that were claimed ahead and are still to come. */
async function openRuns(projection: Projection, nowMs: number) {
  const running: Execution[] = [];
  const coming: Execution[] = [];
  for (let after: RunRef | null = null, looked = 0; ; looked += CLAIMS_AT_ONCE) {
    const claims: readonly RunRef[] = await projection.openClaims(after, CLAIMS_AT_ONCE);
    const read = await Promise.all(claims.map(({ taskId, run }) => projection.readExecution(taskId, run)));
    for (const execution of read) {
      if (!hasOpenAttempt(execution) && execution?.state !== 'running') continue;
      (isVisibleToClients(execution, nowMs) ? running : coming).push(execution);
    }
    after = claims.at(-1) ?? null;
    const isCut = looked >= CLAIMS_LOOKED_AT || running.length >= CLAIMS_AT_ONCE;
    if (claims.length < CLAIMS_AT_ONCE || isCut) return { running, coming, isCut };
  }
}

const byDueTime = (one: Execution, other: Execution): number => one.scheduledAtMs - other.scheduledAtMs;
const begunAtMs = ({ attempts, scheduledAtMs, createdAtMs }: Execution): number =>
  Math.max(attempts.at(-1)?.claimedAtMs ?? createdAtMs, scheduledAtMs);

const MINUTE_MS = 60_000;
const MINUTES = 1_440;
/** Within this time, the same answer is given to everybody. With many tasks, it is kept for longer. */
const FORECAST_KEPT_MS = 2_000;
const KEPT_FOR_TIMES = 20;
/** The most tasks whose schedules are followed, and the most minutes that are looked at for them. */
const FOLLOWED_TASKS_MAX = 10_000;
const STEPS_MAX = 200_000;
const TASKS_AT_ONCE = 1_000;
/** The event loop does other work after this time. */
const TURN_MS = 5;

type Source = Pick<Projection, 'dueSchedules' | 'dueMinutes'>;
type Wholly = Pick<SchedulePlanner, 'resolveCalendars'>;

class Forecasting {
  readonly #projection: Source;
  readonly #planner: Wholly;
  readonly #clock: Clock;
  #latest: { untilMs: number; readonly forecast: Promise<Forecast> } | null = null;

  constructor(projection: Source, clock: Clock, planner: Wholly) {
    this.#planner = planner;
    this.#projection = projection;
    this.#clock = clock;
  }

  read(): Promise<Forecast> {
    const beganMs = this.#clock.monotonicMs();
    if (this.#latest !== null && beganMs < this.#latest.untilMs) return this.#latest.forecast;
    const forecast = foresee(this.#projection, this.#clock.nowMs(), this.#planner);
    const latest = { untilMs: Number.POSITIVE_INFINITY, forecast };
    this.#latest = latest;
    forecast.then(
      () => {
        const nowMs = this.#clock.monotonicMs();
        latest.untilMs = nowMs + Math.max(FORECAST_KEPT_MS, KEPT_FOR_TIMES * (nowMs - beganMs));
      },
      () => {
        this.#latest = null;
      },
    );
    return forecast;
  }
}

export async function foresee(projection: Source, nowMs: number, planner: Wholly): Promise<Forecast> {
  const fromMs = Math.floor(nowMs / MINUTE_MS) * MINUTE_MS;
  const untilMs = fromMs + MINUTES * MINUTE_MS;
  const minutes = new Array<number>(MINUTES).fill(0);
  const count = (atMs: number, runs: number): void => {
    // Overdue runs are sent as soon as possible.
    const minute = Math.max(0, Math.floor((atMs - fromMs) / MINUTE_MS));
    if (minute < MINUTES) minutes[minute] = (minutes[minute] ?? 0) + runs;
  };
  const turn = givingTurns(TURN_MS);
  let after: DuePosition | null = null;
  let [followed, steps] = [0, 0];
  /** How many of the last ones are due at the same instant. */
  let atLast = 0;
  while (followed < FOLLOWED_TASKS_MAX && steps < STEPS_MAX) {
    const part: ProjectionPage<DueSchedule, DuePosition> = await projection.dueSchedules(
      after,
      untilMs - 1,
      TASKS_AT_ONCE,
    );
    for (const { schedule, dueAtMs, tasks } of part.rows) {
      followed += tasks;
      const firstMs = Math.max(dueAtMs, fromMs);
      steps += countFiresByMinute(planner.resolveCalendars(schedule), firstMs, untilMs, (atMs, fires) =>
        count(atMs, fires * tasks),
      );
      await turn();
    }
    if (part.through === null) return { fromMs, minutes, isComplete: true };
    const { dueAtMs: lastMs } = part.through;
    const before = after?.dueAtMs === lastMs ? atLast : 0;
    atLast = part.rows.reduce((sum, { dueAtMs, tasks }) => sum + (dueAtMs === lastMs ? tasks : 0), before);
    after = part.through;
  }
  const lastMs = after?.dueAtMs ?? fromMs;
  count(lastMs, -atLast);
  for (let afterMs: number | null = lastMs - 1; afterMs !== null; ) {
    const part: ProjectionPage<DueMinute, number> = await projection.dueMinutes(afterMs, untilMs - 1);
    for (const { atMs, tasks } of part.rows) count(atMs, tasks);
    afterMs = part.through;
  }
  return { fromMs, minutes, isComplete: false };
}
