import { jobTypeUrlOf } from '../../../tasks/callbacks/destination.ts';
import type { EntityStore } from '../../../tasks/entities.ts';
import type { TaskEvent } from '../../../tasks/evolve/event.ts';
import { countAttempts, upstreamReadyAtMs } from '../../../tasks/execution.ts';
import { BacklogTrends } from './backlog-trends.ts';
import { ACTIVITY_STEP_MS, JobActivity } from './job-activity.ts';
import { JobMetrics } from './job-metrics.ts';

const OUTCOMES = {
  ExecutionSucceeded: 'succeeded',
  AttemptFailed: 'retried',
  ExecutionFailed: 'failed',
  ExecutionDoubted: 'unknown',
} as const;
type ResultEvent = Extract<TaskEvent, { type: keyof typeof OUTCOMES }>;
const isResult = (event: TaskEvent): event is ResultEvent => event.type in OUTCOMES;

/**
 * Counts the results of jobs in memory as the log is applied. Every node counts the activity, so that it survives a
 * failover. Only the leader that wrote an entry counts it in the metrics, so that they can be summed over nodes.
 */
export class JobStatistics {
  readonly activity = new JobActivity();
  readonly metrics = new JobMetrics();
  readonly backlogs = new BacklogTrends();
  readonly #entities: Pick<EntityStore, 'task' | 'execution'>;
  #evictedAtMs = 0;

  constructor(entities: Pick<EntityStore, 'task' | 'execution'>) {
    this.#entities = entities;
  }

  /** Called after the entry was applied to the state. */
  applied(events: readonly TaskEvent[], atMs: number, isOwnEntry: boolean): void {
    if (Math.abs(atMs - this.#evictedAtMs) >= ACTIVITY_STEP_MS) {
      this.#evictedAtMs = atMs;
      for (const { types } of [this.activity, this.metrics]) types.evictIdle(atMs);
    }
    for (const event of events) if (isResult(event)) this.#count(event, atMs, isOwnEntry);
  }

  #count(event: ResultEvent, atMs: number, isOwnEntry: boolean): void {
    const task = this.#entities.task(event.taskId);
    const url = task === undefined ? null : jobTypeUrlOf(task.definition);
    if (task === undefined || url === null) return;
    const namespace = task.definition.namespace ?? null;
    const outcome = OUTCOMES[event.type];
    const { startedAtMs, endedAtMs } = 'endedAtMs' in event ? event : { startedAtMs: null, endedAtMs: atMs };
    const durationMs = startedAtMs === null ? null : Math.max(0, endedAtMs - startedAtMs);
    this.activity.add(url, namespace, atMs, outcome, durationMs);
    // A follower exports zeros, so that Prometheus sees the first increase after its election.
    const series = this.metrics.seriesOf(url, namespace, atMs);
    if (!isOwnEntry) return;
    series.outcomes[outcome] += 1;
    if (startedAtMs === null || durationMs === null) return;
    series.durationSeconds.observe(durationMs / 1_000);
    const run = this.#entities.execution(event.taskId, event.run);
    if (run === undefined || countAttempts(run) > 1 || run.deferral !== undefined || run.trigger === 'backfill') return;
    const dueAtMs = upstreamReadyAtMs(run) ?? Math.max(run.scheduledAtMs, task.createdAtMs);
    series.waitSeconds.observe(Math.max(0, startedAtMs - dueAtMs) / 1_000);
  }
}
