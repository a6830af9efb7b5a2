import { INITIAL_STATE_META } from '../../../store/state/rows/rows.ts';
import type { StateMeta } from '../../../tasks/entities.ts';
import type { Execution } from '../../../tasks/execution.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { TraceCursor, TraceTimeRange } from '../../../trace/trace-page.ts';
import type { TraceQuery } from '../../../trace/trace-query.ts';
import { sumJobQueues } from '../../observability/jobs/backlog-trends.ts';
import { selectQueueMetrics } from '../../observability/queue-metrics.ts';
import { StatisticsCollector, type StatisticsWindow } from '../../observability/statistics.ts';
import { selectWorkerMetrics, sumWorkerBacklogs } from '../../observability/worker-backlog.ts';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../limits.ts';
import { defineView, type ReadSources, type ScopeRule, type View } from './definition.ts';
import { redactClusterHistory, scopeAuditLog } from './scoped-audit.ts';

interface StatisticsParams {
  readonly window: StatisticsWindow;
  readonly withNotifications?: boolean;
}

interface TraceParams {
  readonly nodeId: string;
  readonly cursor: TraceCursor | null;
  readonly span?: TraceTimeRange | undefined;
  readonly query?: TraceQuery | undefined;
}

const EMPTY_ENTITIES = { meta: () => INITIAL_STATE_META, task: () => undefined, execution: () => undefined };

export const STARTING_READ = { ok: false, reason: 'starting', retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS } as const;

/** Defines a view of the cluster's settings or history, as far as this node has applied them. */
const defineMetaView = <Value>(
  select: (meta: StateMeta) => Value,
  scope: NoInfer<ScopeRule<undefined, Value>>,
): View<undefined, Value> => ({
  query: (_, { projection }) => select(projection.entities.meta()),
  scope,
  beforeStart: () => select(INITIAL_STATE_META),
});

export const VIEWS = {
  /** The calendars, and the names of those whose tasks may still be scheduled by an older definition. */
  calendars: defineMetaView(
    ({ calendars = {}, calendarsChanged = {} }) => ({ days: calendars, changing: Object.keys(calendarsChanged) }),
    (params, { namespace }, query) => {
      const { days, changing } = query(params);
      const isVisible = (name: string): boolean =>
        namespace === undefined || !name.includes('/') || name.startsWith(`${namespace}/`);
      const visible = Object.entries(days).filter(([name]) => isVisible(name));
      return { days: Object.fromEntries(visible), changing: changing.filter(isVisible) };
    },
  ),

  /** The health check URLs by URL prefix. */
  healthChecks: defineMetaView(({ healthChecks = {} }) => healthChecks, 'all-tasks'),

  /** The audit log of admin operations, oldest first. */
  operations: defineMetaView(
    ({ operations = [] }) => operations,
    (params, { namespace }, query) => scopeAuditLog(query(params), namespace),
  ),

  /** Leader changes, node starts and membership changes, oldest first. */
  history: defineMetaView(
    ({ history = [] }) => history,
    (params, _scope, query) => redactClusterHistory(query(params)),
  ),

  /** Why the next occurrence of each task, and each run, is queued. Null if it is not due, or in flight. */
  queueStatus: defineView({
    query: (subjects: readonly (TaskSummary | Execution)[], { queues }: ReadSources) => queues.statusOf(subjects),
    scope: 'shared',
    beforeStart: async (subjects) => subjects.map(() => null),
  }),

  /** The runs with the newest progress of their open attempts. Without a leader, they keep the logged one. */
  withProgress: defineView({
    query: (runs: readonly Execution[], { queues }: ReadSources) => queues.addProgress(runs),
    scope: 'shared',
    beforeStart: async (runs) => runs,
  }),

  /** The number of due runs in the leader's queues, which have no claim yet. Null if it is not known. */
  queueDepth: defineView({
    query: (namespace: string | undefined, { queues }: ReadSources) => queues.depth(namespace),
    // The leader counts runs by namespace, but not by tag.
    async scope(wanted, { namespace, within }, query) {
      if (namespace !== undefined && (wanted ?? namespace) !== namespace) return 0;
      return within === undefined ? query(wanted ?? namespace) : null;
    },
    beforeStart: async () => null,
  }),

  /** The leader's list of the targets that are down, have a backlog, or have their own concurrency. */
  targets: defineView({
    query: (_: undefined, { targets }: ReadSources) => targets.query(null),
    scope: 'all-tasks',
    beforeStart: async () => STARTING_READ,
  }),

  /** Recent activity of the cluster, from the entries that this node has applied. */
  statistics: defineView({
    query: ({ window, withNotifications }: StatisticsParams, { statistics, clock }: ReadSources) =>
      statistics.read(window, clock.nowMs(), withNotifications),
    scope: 'all-tasks',
    beforeStart: ({ window }, clock) => new StatisticsCollector(EMPTY_ENTITIES).read(window, clock.nowMs()),
  }),

  /** A member's trace records, or null if it does not respond. Without `span`, this keeps its tracing enabled. */
  trace: defineView({
    query: ({ nodeId, cursor, span, query }: TraceParams, { traces }: ReadSources) =>
      traces.read(nodeId, cursor, span, query),
    scope: 'all-tasks',
    beforeStart: async () => null,
  }),

  /** A member's own actors or, with `attemptKey`, the actor of an attempt whose run the caller has read. */
  actors: defineView({
    query: (params: { readonly nodeId: string; readonly attemptKey: string | null }, { actors }: ReadSources) =>
      actors.read(params.nodeId, params.attemptKey),
    scope: 'shared',
    beforeStart: async () => ({ status: 'unreachable' as const }),
  }),

  /** The largest and the oldest queues; none on a follower. This visits every queue. */
  queueMetrics: defineView({
    query: (_: undefined, { scheduler, clock }: ReadSources) =>
      selectQueueMetrics(scheduler.status.queueStats(), clock.nowMs()),
    scope: 'all-tasks',
    beforeStart: () => [],
  }),

  /** The backlogs of a limited number of worker names; none on a follower. */
  workerMetrics: defineView({
    query(_: undefined, { scheduler, clock, isLeader }: ReadSources) {
      if (!isLeader()) return [];
      return selectWorkerMetrics(
        sumWorkerBacklogs(scheduler.status.queueStats(), scheduler.status.connectedWorkers),
        clock.nowMs(),
      );
    },
    scope: 'all-tasks',
    beforeStart: () => [],
  }),

  /** The counters of a limited number of job types, and on the leader their queue depths. */
  jobMetrics: defineView({
    query: (_: undefined, { jobs, scheduler, clock, isLeader }: ReadSources) =>
      jobs.metrics.read(isLeader() ? sumJobQueues(scheduler.status.queueStats()) : null, clock.nowMs()),
    scope: 'all-tasks',
    beforeStart: () => [],
  }),

  /** The calendars that unfinished tasks use. */
  calendarMetrics: defineView({
    query: (_: undefined, { calendarUsage }: ReadSources) => calendarUsage.listUsed(),
    scope: 'all-tasks',
    beforeStart: async () => [],
  }),
};
