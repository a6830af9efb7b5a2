// Generated from the API schemas by ops/tools/manual/response-types.ts. Do not edit: run `npm run manual`.

import type { BulkActionResult, ClusterProblem, FailureCause, ItemError, NamedTask } from '../../client/responses.ts';

export interface BackfillResponse {
  /** Number of due times that have not run yet. */
  readonly matched: number;
  /** Number of runs that were requested; 0 with `dry_run`. */
  readonly done: number;
  /** Number of due times that are skipped because they have already run. */
  readonly ran_already: number;
  /**
   * Number of due times that are skipped because no record shows whether they have run. `again` runs them. Absent if
   * there are none.
   */
  readonly unknown?: number;
  /** The first due time to run. */
  readonly first: string | null;
  /** The last due time to run. */
  readonly last: string | null;
  /** Send it as `from` to continue. Null if the entire range was covered. */
  readonly next_from: string | null;
}

export interface BulkResponse extends BulkActionResult {
  /** Send it with the same filter to continue; null after the last task. */
  readonly next_cursor: string | null;
}

export interface RetryResponse {
  /** Number of runs that match. */
  readonly matched: number;
  /** Number of runs that were retried or discarded. */
  readonly done: number;
  /**
   * Tasks that the action could not change; it continued past them. A task that has finished, or is already in the
   * wanted state, is not listed. Absent if there are none.
   */
  readonly refused?: readonly {
    /** The id of the task. */
    readonly task_id: string;
    readonly error: ItemError;
  }[];
  /** One item for each other run that was left unchanged, with the reason. Absent if there are none. */
  readonly skipped?: readonly {
    /** The id of the task. */
    readonly task_id: string;
    readonly error: ItemError;
  }[];
  /** Send it with the same filter to continue; null after the last run. */
  readonly next_cursor: string | null;
}

export interface FailureCausesResponse {
  readonly items: readonly FailureCause[];
  /**
   * The runs that can be retried, grouped by the `delivery` of their tasks. Runs of paused and cancelled tasks are
   * excluded.
   */
  readonly retriable: {
    /** Runs of tasks with at-least-once delivery, which may be sent again. */
    readonly at_least_once: {
      /** The number of runs. */
      readonly runs: number;
      /** The number of tasks that these runs belong to. */
      readonly tasks: number;
    };
    /** Runs of tasks with at-most-once delivery, which must not be sent twice. */
    readonly at_most_once: {
      /** The number of runs. */
      readonly runs: number;
      /** The number of tasks that these runs belong to. */
      readonly tasks: number;
    };
  };
  /** Null on the last page. */
  readonly next_cursor: string | null;
}

export interface MemberResponse {
  /** The id of the member. */
  readonly node_id: string;
  /** The id of its data directory. */
  readonly instance: string;
  readonly kind: 'voter' | 'learner' | 'worker';
  /** Its Raft role, such as `leader`. Null if this node does not know it. */
  readonly role: string | null;
  /** Whether it is drained: it gets no new callbacks. */
  readonly drained: boolean;
  /** The address at which other nodes reach it. Null if it reports none. */
  readonly http_url: string | null;
  /** The index of the newest log entry that the member is known to have. */
  readonly match_index: number | null;
  /** The time since the last contact with the member, in milliseconds. */
  readonly lag_ms: number | null;
  /** Whether the member has responded recently. */
  readonly alive: boolean;
}

export interface ClusterResponse {
  /** The id that was assigned to the cluster at bootstrap. */
  readonly cluster_id: string;
  /** The node that sent this response. */
  readonly node_id: string;
  /** Its state, such as `recovering` or `serving`. */
  readonly state: string;
  /** Whether the node accepts requests. */
  readonly ready: boolean;
  /** Why the node does not accept requests. */
  readonly reason: string | null;
  /** Problems that an operator should know about, although the node works. */
  readonly warnings?: readonly string[];
  /** The cluster problems, oldest first. Absent for a scoped token, and below feature level 11. */
  readonly problems?: readonly ClusterProblem[];
  /** Its Raft role, such as `leader`. */
  readonly role: string;
  /** The current Raft term. Each election begins a new one. */
  readonly term: number;
  /** The id of the leader. Null while there is no leader. */
  readonly leader_id: string | null;
  /** The newest entry that is committed. */
  readonly commit_index: number;
  /** The newest entry that this node has applied. */
  readonly applied_index: number;
  readonly scheduling: 'running' | 'paused';
  /** The pauses set by `pause-jobs`. Absent if there are none. */
  readonly paused_jobs?: readonly {
    /** The worker name. */
    readonly app: string;
    /** Its namespace. */
    readonly namespace: string | null;
    /** The job type. Null if all jobs are paused. */
    readonly job: string | null;
  }[];
  /** Limits that tasks can share, by their names. */
  readonly limits: Readonly<
    Record<
      string,
      {
        readonly concurrency?: number | null;
        readonly rate?: string | null;
      }
    >
  >;
  /** The quotas by namespace. Null is unlimited. */
  readonly quotas: Readonly<Record<string, unknown>>;
  /** The retention settings in effect. */
  readonly retention: {
    /** How many finished runs each task retains. */
    readonly runs: number;
    /** How long a finished run is retained. Null if there is no limit. */
    readonly age: string | null;
    /** How long a dead letter is retained. */
    readonly dead_letters: string;
    /** How long a completed or cancelled task is retained. */
    readonly finished_tasks: string;
    /** How long a succeeded or cancelled job is retained. Absent if `finished_tasks` applies. */
    readonly finished_jobs?: string;
  };
  readonly members: readonly MemberResponse[];
  /**
   * The command that starts another node of this cluster; credentials are omitted. Null if this node runs without NATS.
   */
  readonly join_command: string | null;
}

export interface ClusterHistoryResponse {
  readonly items: readonly {
    /** When the event last occurred. */
    readonly at: string;
    /** How many times in a row the event occurred. */
    readonly times: number;
    /** When the first of these consecutive events occurred. */
    readonly first_at: string;
    readonly kind:
      | 'leader_elected'
      | 'node_started'
      | 'member_known'
      | 'member_joined'
      | 'member_returned'
      | 'member_promoted'
      | 'member_removed'
      | 'member_stopped'
      | 'member_silent'
      | 'member_answers'
      | 'operation';
    /** A human-readable description of the event. */
    readonly what: string;
    /** A human-readable cause of the event; for an operation, its outcome. */
    readonly why: string | null;
    /** The node that the event concerns, if any. */
    readonly node_id: string | null;
    /** Who requested the change, as shown in the audit log. Null if it was not requested. */
    readonly by: string | null;
    /** The term that a new leader began. */
    readonly term: number | null;
    /** The previous leader, if the new leader knew it. */
    readonly before: string | null;
    /**
     * Why there is a new leader. The previous leader transferred leadership (`handed_over`), was `drained`, `stopped`
     * or `removed`, its process had ended (`process_ended`), or it was `silent` for too long. `none_known`: the new
     * leader had not seen a leader since it started.
     */
    readonly cause:
      | 'handed_over'
      | 'drained'
      | 'stopped'
      | 'removed'
      | 'process_ended'
      | 'silent'
      | 'none_known'
      | null;
    /** The id of this operation in the audit log. */
    readonly request_id: string | null;
  }[];
}

export interface CountsResponse {
  /** Tasks created. */
  readonly created: number;
  /** Claimed due times and manual runs. */
  readonly fires: number;
  /** Runs that succeeded. */
  readonly succeeded: number;
  /** Attempts that failed. */
  readonly failed_attempts: number;
  /** Runs that failed permanently. */
  readonly dead_letters: number;
  /** At-most-once runs with an unknown outcome. */
  readonly unknown: number;
  /** Attempts that were lost because their node failed. */
  readonly lost_attempts: number;
  /** How often the misfire policy skipped due times. */
  readonly skips: number;
  /**
   * How late first attempts were sent. The percentiles are rounded up to the limit of a histogram bucket; the maximum
   * is exact. Null if there were no attempts.
   */
  readonly lateness: {
    /** The 50th percentile (median) of lateness. */
    readonly p50_ms: number;
    /** The 90th percentile of lateness. */
    readonly p90_ms: number;
    /** The 99th percentile of lateness. */
    readonly p99_ms: number;
    /** The maximum lateness. */
    readonly max_ms: number;
  } | null;
}

export interface StatisticsBucketResponse extends CountsResponse {
  /** When the bucket begins. */
  readonly at: string;
}

export interface StatisticsResponse {
  readonly window: 'hour' | 'day';
  /** The length of a bucket. */
  readonly bucket: string;
  /** Log time since which this node has counted: its start, or the last snapshot that it received. */
  readonly since: string;
  readonly total: CountsResponse;
  /** Oldest first; the last bucket is not complete. */
  readonly buckets: readonly StatisticsBucketResponse[];
  /**
   * The targets with slow responses, sorted by total duration, longest first. Tasks with completion `report` are not
   * counted.
   */
  readonly slow_targets: readonly {
    /** The origin of the callback URLs. */
    readonly target: string;
    /** The number of attempts that took a second or more, or timed out. */
    readonly answers: number;
    /** The mean duration of these slow attempts. */
    readonly mean_ms: number;
    /** The duration of the slowest attempt. */
    readonly max_ms: number;
  }[];
}

export interface QueueResponse {
  /** The namespace of its tasks. */
  readonly namespace: string | null;
  /** The target of its tasks. Null for an overflow queue. */
  readonly target: string | null;
  /** The limit of its tasks. */
  readonly limit: string | null;
  /** The number of due runs in it. */
  readonly depth: number;
  /** When its oldest run was due. */
  readonly oldest_scheduled_at: string;
  /** The job type of its runs. */
  readonly job?: string;
  /**
   * Why its jobs are on hold. `paused`: their type or worker name is paused. `undeclared`: no connected worker declares
   * their type.
   */
  readonly hold?: 'paused' | 'undeclared';
  /** What blocks the queue, as in `GET /v1/targets`. */
  readonly blocked_by:
    | 'target_concurrency'
    | 'task_concurrency'
    | 'limit_concurrency'
    | 'rate_limit'
    | 'namespace_quota'
    | 'node_concurrency'
    | 'target_down'
    | 'retry_budget'
    | 'no_sender'
    | null;
}

export interface PathLatencyResponse {
  /** The path without its query. `*` stands for an id. Null for all paths after the first 50 of a target. */
  readonly path: string | null;
  /** The number of attempts that ended in the window, on all nodes. */
  readonly requests: number;
  /** How many of them failed. */
  readonly failures: number;
  /**
   * The median latency, at most 9 % too high. Timeouts count, but failed connections and tasks with completion `report`
   * do not.
   */
  readonly p50_ms: number | null;
  /** The 99th percentile of the latency. */
  readonly p99_ms: number | null;
  /** The highest latency. */
  readonly max_ms: number | null;
}

export interface TargetUsageResponse {
  /** An origin, or a worker: `xcron://NAME`, or `xcron://NAME.NAMESPACE` in a namespace. */
  readonly target: string;
  /** The state as in `GET /v1/targets`. Null if the leader has not reported it. */
  readonly state: 'up' | 'down' | 'returning' | null;
  /** The parts of the target that are not up. */
  readonly outages: readonly {
    /** The target itself, or one of its routes or URL prefixes. */
    readonly target: string;
    readonly state: 'down' | 'returning';
    /** When the outage began. */
    readonly since: string | null;
    /** The last status or error. */
    readonly reason: string | null;
  }[];
  /** The number of scheduled and paused tasks that use it. */
  readonly tasks: number;
  /** The number of due runs that wait for it. Null if the leader has not reported it. */
  readonly queued: number | null;
  /** When the oldest of these runs was due. */
  readonly oldest_scheduled_at: string | null;
  /** The largest queues, largest first. */
  readonly queues: readonly QueueResponse[];
  /** The number of requests in flight. Null if the leader has not reported its queues. */
  readonly in_flight: number | null;
  /** The concurrency of the target, or the total of its connected workers. */
  readonly concurrency: number | null;
  /** Since when a worker has been connected. Null if none is. */
  readonly connected_since: string | null;
  /** The number of attempts that ended in the window, on all nodes. */
  readonly requests: number;
  /** How many of them failed. */
  readonly failures: number;
  /**
   * The median latency, at most 9 % too high. Timeouts count, but failed connections and tasks with completion `report`
   * do not.
   */
  readonly p50_ms: number | null;
  /** The 99th percentile of the latency. */
  readonly p99_ms: number | null;
  /** The highest latency. */
  readonly max_ms: number | null;
  /** The slowest paths by p99: up to 3, or 50 with `target`. */
  readonly paths: readonly PathLatencyResponse[];
}

export interface TargetStatsResponse {
  /** Up to 200 targets: first those with outages, then by `queued` and `tasks`. */
  readonly items: readonly TargetUsageResponse[];
  /** Up to 10 paths with a p99 of a second or more, slowest first. */
  readonly slow_paths: readonly {
    /** The origin or worker. */
    readonly target: string;
    /** The path without its query. `*` stands for an id. Null for all paths after the first 50 of a target. */
    readonly path: string | null;
    /** The number of attempts that ended in the window, on all nodes. */
    readonly requests: number;
    /** How many of them failed. */
    readonly failures: number;
    /**
     * The median latency, at most 9 % too high. Timeouts count, but failed connections and tasks with completion
     * `report` do not.
     */
    readonly p50_ms: number | null;
    /** The 99th percentile of the latency. */
    readonly p99_ms: number | null;
    /** The highest latency. */
    readonly max_ms: number | null;
  }[];
  /** Since when requests are counted. A node starts from zero after a restart. */
  readonly since: string;
  /** False if there is too much to list or count. The numbers are then lower bounds. */
  readonly complete: boolean;
}

export interface LimitResponse {
  /** The name of the limit. */
  readonly name: string;
  /** The maximum number of concurrent runs. */
  readonly concurrency: number | null;
  /** The maximum rate, such as `10/s`. */
  readonly rate: string | null;
  /** The number of runs that hold a slot, in all namespaces. */
  readonly in_use: number;
  /** The number of scheduled and paused tasks that use it. */
  readonly tasks: number;
  /** The number of due runs that wait for it. Null if the leader has not reported it. */
  readonly queued: number | null;
  /** When the oldest of these runs was due. */
  readonly oldest_scheduled_at: string | null;
  /** The largest queues, largest first. */
  readonly queues: readonly QueueResponse[];
  /** The runs that hold a slot, longest-running first: up to 3, or 50 with `name`. */
  readonly holders: readonly {
    readonly task: NamedTask;
    /** The number of the run. */
    readonly run: number;
    /** When the run took the slot. */
    readonly since: string;
  }[];
}

export interface LimitListResponse {
  readonly items: readonly LimitResponse[];
  /** False if there is too much to list or count. The numbers are then lower bounds. */
  readonly complete: boolean;
}

export interface CalendarListResponse {
  readonly items: readonly {
    /** The name of the calendar. */
    readonly name: string;
    /** The namespace whose tasks can use the calendar. Null if all tasks can use it. */
    readonly namespace: string | null;
    /** Days off such as `2027-01-01`, and ranges such as `2027-12-24/2027-12-26`. */
    readonly days: readonly string[];
    /** Extra workdays, such as a working Saturday. Absent if there are none. */
    readonly workdays?: readonly string[];
    /** The named and the omitted events. Absent if there are none. */
    readonly events?: readonly {
      /** The name in the uploaded file. */
      readonly name: string;
      /** An omitted event does not affect any task. */
      readonly kind: 'day_off' | 'workday' | 'omitted';
      /** Why the event was omitted. */
      readonly reason?: string;
      /** The days of all events with this name. */
      readonly days: readonly string[];
    }[];
    /** The last day off or extra workday in the calendar. */
    readonly last_day: string;
    /** The number of scheduled and paused tasks that use it. */
    readonly tasks?: number;
  }[];
  /** False if there are too many tasks to count. `tasks` is then a lower bound. */
  readonly complete?: boolean;
}

export interface JobTypeResponse {
  /** The worker name. */
  readonly app: string;
  /** Its namespace. */
  readonly namespace: string | null;
  /** The name of the job. */
  readonly job: string;
  readonly counts: {
    /** Jobs and schedules that wait for their time or for a retry. */
    readonly scheduled: number;
    /** Runs that are due and wait for a worker or an endpoint. */
    readonly queued: number;
    /** Runs that a worker or an endpoint has or is about to get. */
    readonly running: number;
    /** Jobs and schedules that are paused individually. */
    readonly paused: number;
    /** Retained jobs that have ended, including failed ones. */
    readonly completed: number;
    /** Retained jobs and schedules that were cancelled. */
    readonly cancelled: number;
    /** Dead letters. */
    readonly failed: number;
  };
  /** When the oldest queued run was due. */
  readonly oldest_queued_at: string | null;
  /** Connected processes that poll and can run the job. */
  readonly workers: number;
  /** Some of its stored jobs go to an endpoint instead of a worker. */
  readonly has_endpoint: boolean;
  /** The job type or its worker name is paused. */
  readonly paused: boolean;
  /** Its worker name is paused, so it cannot be resumed separately. */
  readonly app_paused: boolean;
  /** Recent results. Null if there are too many job types, or the leader runs an older version. */
  readonly activity?: {
    /** The period that the figures cover. */
    readonly window_ms: number;
    /** The period of each number in `finished`. */
    readonly step_ms: number;
    /** Runs that ended per step, oldest first. The last is partial. */
    readonly finished: readonly number[];
    /** Runs that ended per minute, over the last five steps. */
    readonly rate_per_minute: number;
    /** The 95th percentile of the duration of attempts, up to 9 % too high. */
    readonly p95_ms: number | null;
    /** The same for the period before. */
    readonly previous_p95_ms: number | null;
    /** The share of attempts that failed, from 0 to 1. Null if none ended. */
    readonly failure_share: number | null;
    /** The estimated time until no run is queued. Null if the backlog is not shrinking. */
    readonly drain_ms: number | null;
  } | null;
}

export interface JobTypeListResponse {
  readonly items: readonly JobTypeResponse[];
  /** The list is incomplete. Select a namespace or an `app`. */
  readonly truncated: boolean;
  /** Counts may be too low: the node is still counting, or has hit a limit. */
  readonly partial: boolean;
}

export interface WorkerProcessResponse {
  /** The worker name. */
  readonly app: string;
  /** Its namespace. */
  readonly namespace: string | null;
  /** The `worker` field of its polls. */
  readonly id: string;
  /** From the `identity` field of its polls, like `pid` and `sdk`. */
  readonly host: string | null;
  /** The process id. */
  readonly pid: number | null;
  /** The library that polls. */
  readonly sdk: string | null;
  /** The job types that it declares. Null if it takes all. */
  readonly jobs: readonly string[] | null;
  /** How many jobs it can run at a time. */
  readonly slots: number;
  /** False if its polls have stopped. */
  readonly connected: boolean;
  /** When it last polled for jobs or renewed a lease. */
  readonly last_heartbeat_at: string;
  /** The number of its running jobs. For a token with tags, only those in `runs`. */
  readonly running: number;
  /** Up to 20 of them, oldest heartbeat first. */
  readonly runs: readonly {
    /** The id of the task. */
    readonly task_id: string;
    /** The number of the run. */
    readonly run: number;
    /** The job type, if the task has one. */
    readonly job: string | null;
    /** When the worker got the job, or last listed it as running. */
    readonly last_heartbeat_at: string;
  }[];
}

export interface WorkerListResponse {
  readonly items: readonly WorkerProcessResponse[];
  /** The list is incomplete. Select a namespace or an `app`. */
  readonly truncated: boolean;
}
