import type { LogIndex, MemberId } from '../raft/types.ts';
import { resolveCallbackUrl } from '../tasks/callbacks/receiver.ts';
import type { TaskEvent } from '../tasks/evolve/event.ts';
import type { EntryContent } from '../tasks/log/entry.ts';
import type { TaskUrlLookup } from '../trace/trace-query.ts';
import { CalendarUsageTracker } from './observability/calendar-usage.ts';
import { AppliedEventFeed } from './observability/events/event-feed.ts';
import { JobStatistics } from './observability/jobs/job-statistics.ts';
import { PathLatencyCollector } from './observability/path-latency.ts';
import { PeerTraces } from './observability/peer-traces.ts';
import { StatisticsCollector } from './observability/statistics.ts';
import { TaskWatchers } from './observability/task-watchers.ts';
import type { Tracer } from './observability/tracer.ts';
import type { NodeContext } from './replication/node-context.ts';
import type { SizedRpcMessage } from './rpc/messages.ts';
import type { TargetHealthTracker } from './scheduler/breaker/target-health.ts';

interface ObservabilityOptions
  extends Pick<NodeContext, 'identity' | 'core' | 'log' | 'projection' | 'replica' | 'clock'> {
  readonly health: TargetHealthTracker;
  readonly tracer: Tracer;
  readonly send: (to: MemberId, message: SizedRpcMessage) => void;
}

/** The event feed, statistics and traces of a node. They only observe applied entries; no decision depends on them. */
export class Observability {
  readonly feed: AppliedEventFeed;
  readonly statistics: StatisticsCollector;
  readonly pathLatency: PathLatencyCollector;
  readonly jobs: JobStatistics;
  readonly calendarUsage: CalendarUsageTracker;
  readonly traces: PeerTraces;
  readonly taskWatchers = new TaskWatchers();

  constructor(options: ObservabilityOptions) {
    const { identity, clock, replica, projection, health } = options;
    const { clusterId, incarnation } = identity;
    this.feed = new AppliedEventFeed({ ...options, clusterId, appliedIndex: () => replica.appliedIndex });
    this.statistics = new StatisticsCollector(projection.entities, health);
    this.pathLatency = new PathLatencyCollector(projection.entities);
    this.jobs = new JobStatistics(projection.entities);
    const calendars = () => projection.entities.meta().calendars ?? {};
    this.calendarUsage = new CalendarUsageTracker({ projection, clock, calendars });
    const urlOf: TaskUrlLookup = (taskId) => {
      // Reading a task that is not in memory is an invariant violation.
      if (projection.findMissing([{ kind: 'task', taskId }]).length > 0) return undefined;
      const task = projection.entities.task(taskId);
      return task && resolveCallbackUrl(task.definition);
    };
    this.traces = new PeerTraces({ ...options, urlOf, incarnation });
  }

  applied(index: LogIndex, content: EntryContent, events: readonly TaskEvent[], isOwnEntry: boolean): void {
    this.statistics.applied(events, content.atMs);
    this.pathLatency.applied(events, content.atMs);
    this.jobs.applied(events, content.atMs, isOwnEntry);
    this.feed.applied(index, content);
    this.taskWatchers.applied(content);
  }

  onStateReplaced(): void {
    this.statistics.onStateReplaced();
    this.pathLatency.onStateReplaced();
    this.taskWatchers.onStateReplaced();
  }
}
