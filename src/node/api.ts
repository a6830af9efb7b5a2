import type { TargetRequestStats } from '../dispatch/busiest-targets.ts';
import type { RaftRole } from '../raft/role.ts';
import type { LogIndex, Term } from '../raft/types.ts';
import type { Result } from '../result.ts';
import type { Calendars } from '../schedule/types.ts';
import type {
  DeadLetter,
  DuePosition,
  FailingTask,
  MissedCursor,
  MissedDueTimes,
  ProjectionCounts,
  ProjectionPage,
  RunFailure,
  TaskFilter,
} from '../store/state/projection.ts';
import type { ClusterRecord } from '../tasks/cluster-history.ts';
import type { Command, CommandId, CreateTask, PutTask, Refusal } from '../tasks/command.ts';
import type { SchedulePlanner } from '../tasks/due-times.ts';
import type { Execution } from '../tasks/execution.ts';
import type { JobReport } from '../tasks/job.ts';
import type { TargetState } from '../tasks/lifecycle.ts';
import type { AdminOperationOutcome, ClusterOperation, NamedLimit, OperationRecord } from '../tasks/operation.ts';
import type { TaskField } from '../tasks/put.ts';
import type { Task, TaskId } from '../tasks/task.ts';
import type { TaskName } from '../tasks/task-name.ts';
import type { TransportCounts } from '../transport/counts.ts';
import type { QueueStats } from './due/queue-stats.ts';
import type { EventFeed, FeedCounters } from './events/event-feed.ts';
import type { TracePage, TracePlace, TraceSpan, Tracing } from './log/tracing.ts';
import type { BackupMade } from './state/online-backup.ts';
import type { TokenChecks } from './token-checks.ts';
import type { StatisticsSeen, StatisticsWindow } from './watching/statistics.ts';

export type { DeadLetter, DuePosition, FailingTask, MissedCursor, ProjectionPage, RunFailure, TaskFilter };

/** One node, as HTTP, the command line and operations of the cluster see it. It does not matter whether it leads. */
export interface SchedulerNode {
  /** Resolves when the result is known. If that takes longer than SUBMIT_DEADLINE_MS, the result is `unknown`. */
  submit(command: Command, asked: Asked): Promise<SubmitOutcome>;
  /** The same for many tasks. Each has its own result, in the same order. */
  submitMany(commands: readonly WriteCommand[], asked: Asked): Promise<readonly OneOfMany[]>;
  /** Takes the report of a target about a run that it has accepted. `token` is the one that came with the callback. */
  report(executionId: string, token: string, report: Omit<JobReport, 'kind'>): Promise<ReportOutcome>;
  /** Returns what each of these writes would do now. Nothing is written. */
  rehearse(commands: readonly (CreateTask | PutTask)[], asked: Asked): Promise<ReadOutcome<readonly Rehearsed[]>>;
  /** Reads are linearizable unless `consistency` says something else. */
  readTask(name: TaskName, consistency?: Consistency): Promise<ReadOutcome<Task | undefined>>;
  listTasks(
    filter: TaskFilter,
    after: TaskId | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly Task[]>>;
  /**
   * Returns undefined if there is no such task. The newest execution comes first, and all are older than `beforeRun`.
   */
  listExecutions(
    taskId: TaskId,
    beforeRun: number | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly Execution[] | undefined>>;
  /** The same without those that were claimed ahead of their due time and have not begun. */
  seenExecutions: SchedulerNode['listExecutions'];
  readExecution(taskId: TaskId, run: number, consistency?: Consistency): Promise<ReadOutcome<Execution | undefined>>;
  /** Returns these tasks as clients see them, in the same order, each with up to `runs` of its newest runs. */
  seenTasks(tasks: readonly Task[], runs: number, consistency?: Consistency): Promise<ReadOutcome<readonly SeenTask[]>>;
  /**
   * Returns executions that failed for good, the last one first. `below` says where the list goes on. If most of them
   * are out of reach, there may be fewer than `limit` before the end. The same holds for the next list.
   */
  listDeadLetters(
    below: DeadLetter | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<ProjectionPage<RunOfTask, DeadLetter>>>;
  /** Returns due times that were passed over, the last ones first. `below` says where the list goes on. */
  listMissed(
    below: MissedCursor | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<ProjectionPage<MissedOfTask, MissedCursor>>>;
  /** Answers questions about all tasks at once. */
  readonly overview: Overview;
  /** A request with the same `requestId` is carried out only once. Null means that it gets an id here. */
  operate(operation: ClusterOperation, asked: Asked, requestId: CommandId | null): Promise<OperationOutcome>;
  /**
   * Does something that concerns only this node. If there is a leader, it is written to the audit. It is done in any
   * case.
   */
  operateHere<T>(
    operation: ClusterOperation,
    asked: Asked,
    requestId: CommandId | null,
    work: () => Promise<DoneHere<T>>,
  ): Promise<OperatedHere<T>>;
  /** Returns the targets that are down, have a backlog, or have their own concurrency. The leader provides the list. */
  targets(): Promise<ReadOutcome<SeenTargets>>;
  /** Has the targets tried now that this URL stands for. Returns those that were away. */
  retryTarget(url: string): Promise<ReadOutcome<SeenTargets>>;
  /** Makes the log of this node shorter. Resolves to null, or to the reason why that was not possible. */
  compactLog(): Promise<string | null>;
  /** Makes a backup file in the data directory of this node, or tells why that was not possible. */
  backUp(): Promise<Result<BackupMade, string>>;
  /** Records what consensus does, while it is switched on. */
  readonly tracing: Tracing;
  /** The events that this node has applied, for readers. */
  readonly feed: EventFeed;
  /** Returns what the whole cluster has done lately, as far as this node has applied it. */
  statistics(window: StatisticsWindow): StatisticsSeen;
  /**
   * Returns what a member has traced since, or null if it does not answer. This also keeps its trace on, unless it is
   * about a time in the past.
   */
  traceOf(nodeId: string, place: TracePlace | null, span?: TraceSpan): Promise<TracePage | null>;
  /** Returns the calendars that this node has applied, and those whose tasks may still be due by older days. */
  calendars(): SeenCalendars;
  /** Returns the health check URLs by URL prefix, as far as this node has applied them. */
  healthChecks(): Readonly<Record<string, string>>;
  /** Computes due times, with the calendars that this node has applied. */
  readonly planner: SchedulePlanner;
  /** Checks tokens of the API. */
  readonly tokens: TokenChecks;
  /** Returns the operations in the audit, as far as this node has applied it. The newest one is last. */
  operations(): readonly OperationRecord[];
  /** Returns who led the cluster, and which nodes were started. The newest record is last. */
  history(): readonly ClusterRecord[];
  health(): NodeHealth;
  status(): ClusterStatus;
  /** Returns the counters and gauges for /metrics. */
  metrics(): NodeMetrics;
  /** Returns the largest and the oldest queues; none on a follower. Unlike `metrics`, this visits every queue. */
  queueMetrics(): readonly QueueMetrics[];
  /**
   * For a clock that is moved by hand. Resolves when everything that is due now was sent and answered. Returns when
   * something is due next, or null if that is after `untilMs`.
   */
  settle(untilMs: number): Promise<number | null>;
  /**
   * Stops in order: the node gets no more claims, another one leads, callbacks in flight end, and the files are closed.
   * It may be called twice.
   */
  stop(): Promise<void>;
}

/**
 * `linearizable` sees every write that was acknowledged before, and needs a leader. `stale` sees what this node has
 * applied, even if it is cut off and behind.
 */
export type Consistency = 'linearizable' | 'stale';

/** A task as of now. What was claimed ahead of its due time has not begun. */
export interface SeenTask {
  readonly task: Task;
  /** Newest first, as far as they are kept. */
  readonly runs: readonly Execution[];
}

export interface RunOfTask {
  readonly task: Task;
  readonly execution: Execution;
}

/**
 * How many runs are due in each minute of the next day. The schedules of the tasks that are due first are followed
 * through the day. If there are too many of them, only the next run of the others is counted, and the answer says so.
 */
export interface Forecast {
  readonly fromMs: number;
  /** The number of runs in each minute from `fromMs` on. */
  readonly minutes: readonly number[];
  /** Whether all runs were counted, and not only the next one of some tasks. */
  readonly isComplete: boolean;
}

/** A summary of all tasks for an operator. Every answer is limited, however many tasks there are. */
export interface Overview {
  /**
   * Tasks that are failing. Those that began to fail last come first. In this list and the next
   * one, `limit` tasks are looked at, and those that fit the filter are returned.
   */
  failing(
    filter: TaskFilter,
    below: FailingTask | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<ProjectionPage<Failing, FailingTask>>>;
  /** Scheduled tasks, in the order of their next due times. */
  soonest(
    filter: TaskFilter,
    after: DuePosition | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<ProjectionPage<Task, DuePosition>>>;
  /** Why runs failed for good, newest first. */
  failures(
    below: DeadLetter | null,
    limit: number,
    consistency?: Consistency,
  ): Promise<ReadOutcome<readonly RunFailure[]>>;
  /** Runs with an open attempt. Those that have run for longest come first. */
  running(limit: number, consistency?: Consistency): Promise<ReadOutcome<Running>>;
  forecast(consistency?: Consistency): Promise<ReadOutcome<Forecast>>;
}

export interface Failing extends FailingTask {
  readonly task: Task;
}

export interface Running {
  readonly runs: readonly RunOfTask[];
  /** More are running than were looked at. */
  readonly isCut: boolean;
}

export interface MissedOfTask {
  readonly task: Task;
  readonly missed: MissedDueTimes;
}

/** The runs that are due and queued for one target, or in all overflow queues. */
export interface Backlog {
  /** The total depth of all queues, including those that `queues` omits. */
  readonly queued: number;
  /** The largest queues, largest first. */
  readonly queues: readonly Omit<QueueStats, 'target'>[];
}

export interface SeenTarget {
  /** As in `Outage`. */
  readonly target: string;
  readonly state: TargetState;
  /** Since when it has not answered, and its last answer or error. Null if it is up. */
  readonly sinceMs: number | null;
  readonly reason: string | null;
  /** How many runs wait for it, and when the first of them was due. */
  readonly waiting: number;
  readonly oldestDueAtMs: number | null;
  /** How many requests it gets at a time. Null for the usual number. */
  readonly concurrency: number | null;
  /** For programs without an address: how many callbacks those that are connected take at a time, and since when. */
  readonly connected?: { readonly places: number; readonly sinceMs: number };
  /** Absent in the response to a retry, and in the response of a leader that predates queues. */
  readonly backlog?: Backlog;
}

export interface SeenCalendars {
  readonly days: Calendars;
  readonly changing: readonly string[];
}

export interface SeenTargets {
  /** Targets that are not up come first. Within each group, those with the most runs come first. */
  readonly targets: readonly SeenTarget[];
  /** Absent if the overflow queues are empty. */
  readonly overflow?: Backlog;
  /** Whether there are more than these. */
  readonly isCut: boolean;
}

export interface Asked {
  /**
   * The caller, as the events of a task show it: `token`, or `anonymous` if no token is set. It is never the token
   * itself (I11).
   */
  readonly by: string;
  /** A request with the same id is carried out only once. */
  readonly requestId?: CommandId | null;
}

export type UnavailableReason =
  | 'starting'
  | 'no_leader'
  | 'stopping'
  | 'storage_failed'
  /** More than PROPOSALS_WAITING_MAX writes are waiting. */
  | 'overloaded';

export interface PutResult {
  readonly result: 'created' | 'changed' | 'unchanged';
  /**
   * The fields that were different before. There are none if the answer was lost and is repeated from what is
   * remembered.
   */
  readonly changed: readonly TaskField[];
  /** It was over long ago and is not kept any more, so nothing was created. */
  readonly isOver?: true;
}

export type Rehearsed = Result<PutResult, Refusal>;

export type SubmitOutcome =
  | {
      readonly outcome: 'committed';
      readonly task: Task /** False if the task was created before, with the same Idempotency-Key. */;
      readonly created: boolean;
      /** Only for a `PutTask`. */
      readonly put?: PutResult;
    }
  | { readonly outcome: 'refused'; readonly refusal: Refusal }
  /** It was certainly not done. */
  | { readonly outcome: 'unavailable'; readonly reason: UnavailableReason; readonly retryAfterMs: number }
  /** It may have been done. The answer did not come in time, or the disk has failed. */
  | { readonly outcome: 'unknown'; readonly taskId: TaskId | null };

export type WriteCommand = CreateTask | PutTask;

/** The outcome for one of many tasks. It names the task, because a thousand whole ones would fit no message. */
export type OneOfMany =
  | (Omit<Extract<SubmitOutcome, { outcome: 'committed' }>, 'task'> & { readonly taskId: TaskId })
  | Exclude<SubmitOutcome, { outcome: 'committed' }>;

export type ReportOutcome =
  /** Now or before. `execution` may still be as it was before the report. */
  | { readonly outcome: 'taken'; readonly execution: Execution }
  | { readonly outcome: 'forged' }
  | { readonly outcome: 'late'; readonly message: string }
  | { readonly outcome: 'unavailable'; readonly reason: UnavailableReason; readonly retryAfterMs: number }
  | { readonly outcome: 'unknown'; readonly taskId: TaskId };

export type OperationRefusalCode =
  | 'member_not_found'
  | 'would_lose_majority'
  | 'would_leave_no_sender'
  | 'feature_level_too_low'
  | 'token_exists'
  /** Consensus cannot do it now. The message says why. */
  | 'operation_refused';

export type OperationOutcome =
  /** `changed` is false if nothing had to be changed. `warning` says what is wrong although it was done. */
  | { readonly outcome: 'done'; readonly changed: boolean; readonly warning?: string }
  | { readonly outcome: 'refused'; readonly code: OperationRefusalCode; readonly message: string }
  /** It was certainly not done. */
  | { readonly outcome: 'unavailable'; readonly reason: UnavailableReason; readonly retryAfterMs: number }
  | { readonly outcome: 'unknown' };

/** The result of an operation that concerns only one node, and the outcome that is reported. */
export interface DoneHere<T> {
  readonly result: T;
  readonly end: AdminOperationOutcome;
}
export interface OperatedHere<T> {
  /** Whether it is in the audit. */
  readonly audited: boolean;
  readonly result: T;
}

export type ReadOutcome<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly reason: UnavailableReason; readonly retryAfterMs: number };

export interface NodeHealth {
  /** A state of machines/node.ts. */
  readonly state: 'booting' | 'recovering' | 'serving' | 'draining' | 'storageFailed' | 'halted' | 'stopped';
  readonly ready: boolean;
  /** Why the node is not ready, or null if it is. */
  readonly reason: string | null;
  /** Warnings for the operator of a node that works. Left out if there is nothing. */
  readonly warnings?: readonly string[];
}

export interface ClusterStatus {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly role: RaftRole;
  readonly term: Term;
  readonly leaderId: string | null;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /** Whether an operator has paused all scheduling. */
  readonly schedulingPaused: boolean;
  /** Absent if there are none. */
  readonly limits?: Readonly<Record<string, NamedLimit>>;
  readonly members: readonly {
    readonly nodeId: string;
    readonly instance: string;
    /** Whether an operator has drained this node. It gets no claims and does not lead. */
    readonly drained: boolean;
    readonly kind: 'voter' | 'learner' | 'worker';
    readonly role: RaftRole | null;
    readonly httpUrl: string | null;
    readonly matchIndex: LogIndex | null;
    readonly lagMs: number | null;
    readonly alive: boolean;
  }[];
}

export interface NodeMetrics {
  readonly proposals: number;
  readonly entries: number;
  readonly turns: number;
  readonly fsyncs: number;
  readonly elections: number;
  readonly fires: number;
  readonly attempts: Readonly<Record<'succeeded' | 'failed' | 'error' | 'withheld' | 'lost', number>>;
  /** The requests of this node to the targets that it called most lately. */
  readonly targets: readonly TargetRequestStats[];
  /** The targets that do not answer, and how many runs wait for each. Only the leader knows that. */
  readonly targetsDown: readonly { readonly target: string; readonly waiting: number }[];
  /** Executions that failed for good, as far as this node has applied them since its start. */
  readonly deadLetters: number;
  readonly claimsInHand: number;
  /** How many of the claims of this node wait for their due time. */
  readonly claimsHeldAhead: number;
  readonly requestsInFlight: number;
  readonly parked: number;
  readonly dueInMemory: number;
  readonly logBytes: number;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly durableIndex: LogIndex;
  readonly counts: ProjectionCounts;
  /** Id and name of tasks that were damaged in every copy and are not in the state any more. */
  readonly lostTasks: readonly string[];
  /** In seconds, with cumulative buckets as Prometheus wants them. */
  readonly fsyncSeconds: Histogram;
  /** How long after their due time attempts left, in seconds. */
  readonly latenessSeconds: Histogram;
  /** How late the event loop was, in seconds. */
  readonly loopLagSeconds: Histogram;
  readonly transport: Readonly<TransportCounts>;
  readonly feed: FeedCounters;
}

export interface QueueMetrics extends QueueStats {
  readonly oldestAgeMs: number;
}

export interface Histogram {
  readonly buckets: readonly { readonly le: number; readonly count: number }[];
  readonly sum: number;
  readonly count: number;
}
