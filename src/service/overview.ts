import { type Clock, createPeriodicYield } from '../base/clock.ts';
import type { ReadOutcome } from '../rpc/outcomes.ts';
import { countFiresByMinute } from '../schedule/fires-by-minute.ts';
import type { DuePosition, ProjectionPage, RunRef } from '../store/state/positions.ts';
import type { Projection } from '../store/state/projection.ts';
import type { DueCountByMinute, DueScheduleGroup } from '../store/state/queries/due.ts';
import type { DeadLetter, FailingTask, RunFailure } from '../store/state/queries/failures.ts';
import { createTaskPredicate, type TaskFilter } from '../store/state/task-filter.ts';
import { findQuota, type Quota } from '../tasks/cluster/quotas.ts';
import { type Execution, hasOpenAttempt } from '../tasks/execution.ts';
import { excludeNotifications } from '../tasks/notifications/notification.ts';
import type { SchedulePlanner } from '../tasks/occurrences/due-times.ts';
import { isVisibleToClients } from '../tasks/runs/preclaim.ts';
import type { Task, TaskId } from '../tasks/task.ts';
import type { Consistency, ExecutionWithTask } from './queries.ts';
import { ResultCache } from './result-cache.ts';
import { type InventoryScope, type TaskInventory, TaskInventoryCache } from './task-inventory.ts';

export interface FailingTaskRow extends FailingTask {
  readonly task: Task;
}

/** Aggregate queries across all tasks, for operators. Every result is bounded, regardless of the number of tasks. */
export interface OverviewService {
  /**
   * Lists failing tasks, starting with the one that began to fail most recently. This query and `soonest` scan `limit`
   * tasks and return the ones that match the filter.
   */
  failing(
    filter: TaskFilter,
    cursor: FailingTask | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<ProjectionPage<FailingTaskRow, FailingTask>>>;
  /** Scheduled tasks, in the order of their next due times. */
  soonest(
    filter: TaskFilter,
    after: DuePosition | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<ProjectionPage<Task, DuePosition>>>;
  /** Lists the causes of permanently failed runs, newest first. */
  failures(
    cursor: DeadLetter | null,
    limit: number,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<readonly RunFailure[]>>;
  /** Lists runs with an open attempt, longest-running first. */
  running(limit: number, consistency?: Consistency, signal?: AbortSignal): Promise<ReadOutcome<RunningExecutions>>;
  forecast(consistency?: Consistency, signal?: AbortSignal): Promise<ReadOutcome<RunForecast>>;
  /** Counts the unfinished tasks by namespace, target and limit. */
  inventory(
    scope: InventoryScope,
    consistency?: Consistency,
    signal?: AbortSignal,
  ): Promise<ReadOutcome<TaskInventory>>;
  /** Reads the quotas of a namespace. `unfinishedTasks` is null if it has no task quota. */
  quota(
    namespace: string,
    consistency?: Consistency,
  ): Promise<ReadOutcome<Quota & { readonly unfinishedTasks: number | null }>>;
  /** Lists the namespaces that have tasks in any state, sorted by name. */
  namespaces(limit: number, consistency?: Consistency): Promise<ReadOutcome<readonly string[]>>;
}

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

export interface RunningExecutions {
  readonly runs: readonly ExecutionWithTask[];
  /** True if more runs are in progress than were scanned or returned. */
  readonly isTruncated: boolean;
}

/** The maximum number of open attempts scanned to find the longest-running ones. */
const CLAIM_SCAN_MAX = 2_000;
const CLAIM_PAGE_SIZE = 500;

type ListReads = <T>(
  read: (projection: Projection) => Promise<T>,
  consistency?: Consistency,
  signal?: AbortSignal,
) => Promise<ReadOutcome<T>>;

export function createOverviewService(
  list: ListReads,
  projection: Projection,
  clock: Clock,
  planner: ForecastPlanner,
): OverviewService {
  const forecastCache = createForecastCache(projection, clock, planner);
  const inventoryCache = new TaskInventoryCache(projection, clock);
  return {
    failing: (filter, cursor, limit, consistency, signal) =>
      list(
        async (from) => {
          const found = await from.newestFailing(cursor, limit);
          const read = await Promise.all(found.map(async (one) => ({ ...one, task: await from.readTask(one.taskId) })));
          // Omit tasks that were removed in the meantime.
          const matches = createTaskPredicate(excludeNotifications(filter));
          const rows = read.filter((one): one is FailingTaskRow => one.task !== undefined && matches(one.task));
          return { rows, through: found.length < limit ? null : (found.at(-1) ?? null) };
        },
        consistency,
        signal,
      ),
    soonest: (filter, after, limit, consistency, signal) =>
      list(
        async (from) => {
          // Preclaimed runs are due first. In the due index, their tasks have a later position, or none.
          const { preclaimed } = after === null ? await scanOpenRuns(from, clock.nowMs(), signal) : { preclaimed: [] };
          const first = [...new Set(preclaimed.sort(byDueTime).map(({ taskId }) => taskId))].slice(0, limit);
          const rest = limit - first.length;
          const due = rest === 0 ? [] : await from.dueAfter(after, Number.MAX_SAFE_INTEGER, rest);
          // The due index also holds the attempts of started runs. Those are listed with their runs instead.
          const ids = new Set([...first, ...due.filter(({ run }) => run === 0).map(({ taskId }) => taskId)]);
          const read = await Promise.all([...ids].map((taskId) => from.readTask(taskId)));
          const rows = read
            .filter((task) => task !== undefined)
            .filter(createTaskPredicate(excludeNotifications(filter)));
          return { rows, through: due.length < rest ? null : (due.at(-1) ?? START_POSITION) };
        },
        consistency,
        signal,
      ),
    failures: (cursor, limit, ...args) => list((from) => from.newestFailures(cursor, limit), ...args),
    running: (limit, consistency, signal) =>
      list(
        async (from) => {
          const { running, isTruncated } = await scanOpenRuns(from, clock.nowMs(), signal);
          const oldest = running.sort((one, other) => startTimeOf(one) - startTimeOf(other)).slice(0, limit);
          const runs = await Promise.all(
            oldest.map(async (execution) => ({ execution, task: await from.readTask(execution.taskId) })),
          );
          return {
            runs: runs.filter((run): run is ExecutionWithTask => run.task !== undefined),
            isTruncated: isTruncated || running.length > limit,
          };
        },
        consistency,
        signal,
      ),
    inventory: (scope, consistency, signal) => list(() => inventoryCache.read(scope, signal), consistency, signal),
    quota: (namespace, consistency) => list((from) => readQuota(from, namespace), consistency),
    namespaces: (limit, consistency) => list((from) => from.listNamespaces(limit), consistency),
    async forecast(consistency, signal) {
      const allowed = await list(async () => null, consistency);
      return allowed.ok ? { ok: true, value: (await forecastCache.read(signal)).forecast } : allowed;
    },
  };
}

async function readQuota({ entities, taskUsage }: Projection, namespace: string) {
  for (;;) {
    const quota = findQuota(entities.meta().quotas, namespace);
    const unfinishedTasks = quota?.tasks === undefined ? null : taskUsage.get(namespace);
    if (quota?.tasks === undefined || unfinishedTasks !== null) return { ...quota, unfinishedTasks };
    await taskUsage.load(namespace);
  }
}

const START_POSITION = { dueAtMs: 0, taskId: '1' as TaskId, run: 0 };

/** Scans the runs with an open attempt, and separates running ones from preclaimed ones that are not due yet. */
async function scanOpenRuns(projection: Projection, nowMs: number, signal?: AbortSignal) {
  const running: Execution[] = [];
  const preclaimed: Execution[] = [];
  for (let after: RunRef | null = null, scanned = 0; ; scanned += CLAIM_PAGE_SIZE) {
    signal?.throwIfAborted();
    const claims: readonly RunRef[] = await projection.openClaims(after, CLAIM_PAGE_SIZE);
    const read = await Promise.all(claims.map(({ taskId, run }) => projection.readExecution(taskId, run)));
    for (const execution of read) {
      if (!hasOpenAttempt(execution) && execution?.state !== 'running') continue;
      (isVisibleToClients(execution, nowMs) ? running : preclaimed).push(execution);
    }
    after = claims.at(-1) ?? null;
    const isTruncated = scanned >= CLAIM_SCAN_MAX || running.length >= CLAIM_PAGE_SIZE;
    if (claims.length < CLAIM_PAGE_SIZE || isTruncated) return { running, preclaimed, isTruncated };
  }
}

const byDueTime = (one: Execution, other: Execution): number => one.scheduledAtMs - other.scheduledAtMs;
const startTimeOf = ({ attempts, scheduledAtMs, createdAtMs }: Execution): number =>
  Math.max(attempts.at(-1)?.claimedAtMs ?? createdAtMs, scheduledAtMs);

const MINUTE_MS = 60_000;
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

function createForecastCache(projection: ForecastSource, clock: Clock, planner: ForecastPlanner) {
  const compute = async (signal: AbortSignal) => {
    const startedAtMs = clock.monotonicMs();
    const forecast = await computeForecast(projection, clock.nowMs(), planner, signal);
    return { forecast, durationMs: clock.monotonicMs() - startedAtMs };
  };
  return new ResultCache(clock, compute, ({ durationMs }) =>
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
  let [expanded, steps] = [0, 0];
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
  for (let afterMs: number | null = lastMs - 1; afterMs !== null; ) {
    signal?.throwIfAborted();
    const page: ProjectionPage<DueCountByMinute, number> = await projection.dueMinutes(afterMs, untilMs - 1);
    for (const { atMs, tasks } of page.rows) count(atMs, tasks);
    afterMs = page.through;
  }
  return { fromMs, minutes, isComplete: false };
}
