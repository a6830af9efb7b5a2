import { type Clock, resolveWithin } from '../../../lib/base/clock.ts';
import { compareTaskIds } from '../../../store/state/positions.ts';
import type { HealthProblem } from '../../../tasks/health/health.ts';
import type { AssessedTask } from '../../../tasks/health/incidents.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { getTaskKind } from '../../../tasks/task-kind.ts';
import { ResultCache } from './result-cache.ts';
import { METRIC_CACHE_MS, METRIC_WAIT_MS, type UnhealthyTasks } from './task-health.ts';

export interface UnhealthySchedule {
  readonly taskId: TaskId;
  /** Empty for a task without a namespace. */
  readonly namespace: string;
  /** The task's key, or else its name, or else its id. */
  readonly name: string;
  readonly state: HealthProblem['state'];
  /** The start of its oldest problem. */
  readonly sinceMs: number;
}

export interface ScheduleHealth {
  /** Whether a schedule that is not listed is healthy, unless its namespace is at `SCHEDULES_PER_NAMESPACE_MAX`. */
  readonly isKnown: boolean;
  readonly unhealthy: readonly UnhealthySchedule[];
}

interface ScheduleHealthOptions {
  readonly clock: Pick<Clock, 'monotonicMs' | 'setTimer'>;
  /** Returns the term in which this node leads, or null until it has applied the first entry of that term. */
  readonly leaderTerm: () => number | null;
  readonly scan: (signal: AbortSignal) => Promise<UnhealthyTasks>;
}

interface CompletedScan {
  readonly health: ScheduleHealth;
  readonly term: number | null;
  readonly endedAtMs: number;
}

export const UNKNOWN_SCHEDULE_HEALTH: ScheduleHealth = { isKnown: false, unhealthy: [] };

/** Limits cardinality. The rule `XcronScheduleUnhealthy` has the same number, and resolves nothing in a full namespace. */
export const SCHEDULES_PER_NAMESPACE_MAX = 100;
/** How long the previous result replaces scans that are slow or fail. */
export const SCAN_AGE_MAX_MS = 5 * 60_000;

/**
 * Reads the unhealthy schedules for the metrics. Only the leader reports them, because a node that is cut off would see
 * the due runs of every namespace as blocked.
 */
export class ScheduleHealthReader {
  readonly #options: ScheduleHealthOptions;
  readonly #scans: ResultCache<void>;
  #latest: CompletedScan | null = null;

  constructor(options: ScheduleHealthOptions) {
    this.#options = options;
    this.#scans = new ResultCache(
      options.clock,
      (signal) => this.#scan(signal),
      () => METRIC_CACHE_MS,
    );
  }

  /** If the scan fails or takes longer than a scrape waits, it returns the previous result of the same term. */
  async read(): Promise<ScheduleHealth> {
    const { clock, leaderTerm } = this.#options;
    const term = leaderTerm();
    if (term === null) return UNKNOWN_SCHEDULE_HEALTH;
    await resolveWithin(clock, METRIC_WAIT_MS, this.#scans.read()).catch(() => null);
    const latest = this.#latest;
    if (latest === null || latest.term !== term || leaderTerm() !== term) return UNKNOWN_SCHEDULE_HEALTH;
    return clock.monotonicMs() - latest.endedAtMs > SCAN_AGE_MAX_MS ? UNKNOWN_SCHEDULE_HEALTH : latest.health;
  }

  async #scan(signal: AbortSignal): Promise<void> {
    const { clock, leaderTerm, scan } = this.#options;
    const term = leaderTerm();
    const health = toScheduleHealth(await scan(signal));
    this.#latest = { health, term, endedAtMs: clock.monotonicMs() };
  }
}

function toScheduleHealth({ tasks, isTruncated }: UnhealthyTasks): ScheduleHealth {
  const schedules = tasks.filter(
    ({ task, health }) => getTaskKind(task) === 'schedule' && health.problems.some(({ isTolerated }) => !isTolerated),
  );
  const unhealthy = schedules.map(toUnhealthySchedule).filter((schedule) => schedule !== null);
  // The oldest problems come first, so that a new one does not displace a schedule that already alerts.
  unhealthy.sort((a, b) => a.sinceMs - b.sinceMs || compareTaskIds(a.taskId, b.taskId));
  const byNamespace = Map.groupBy(unhealthy, ({ namespace }) => namespace);
  return {
    isKnown: !isTruncated && unhealthy.length === schedules.length,
    unhealthy: [...byNamespace.values()].flatMap((own) => own.slice(0, SCHEDULES_PER_NAMESPACE_MAX)),
  };
}

/**
 * Returns null if only the state of the cluster blocks the schedule. That must not page every team, but it hides any
 * other cause, such as a missing worker, so the schedule's own health is unknown.
 */
function toUnhealthySchedule({ task: { taskId, definition }, health }: AssessedTask): UnhealthySchedule | null {
  const problems = health.problems.filter(
    ({ cause, isTolerated }) => !isTolerated && cause.kind !== 'scheduling_paused' && cause.kind !== 'no_leader',
  );
  const [worst] = problems;
  if (worst === undefined) return null;
  return {
    taskId,
    namespace: definition.namespace ?? '',
    name: definition.key ?? definition.name ?? taskId,
    state: worst.state,
    sinceMs: Math.min(...problems.map(({ sinceMs }) => sinceMs)),
  };
}
