// Generated from the API schemas by ops/manual/response-types.ts. Do not edit: run `npm run manual`.

import type { BulkActionResult, FailureCause, RunOfTask } from '../../client/responses.ts';

export interface ActiveRunsResponse {
  readonly items: readonly RunOfTask[];
  /** Whether more runs than these are in progress. */
  readonly more: boolean;
}

export interface BackfillResponse {
  /** Number of due times that have not run yet. */
  readonly matched: number;
  /** Number of runs that were requested; 0 with `dry_run`. */
  readonly done: number;
  /** Number of due times that are skipped because they have already run. */
  readonly ran_already: number;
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
  /** Number of runs that were retried. */
  readonly done: number;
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

export interface ForecastResponse {
  /** The first minute. */
  readonly from: string;
  /** One number for each minute of the next 24 hours; the first one includes overdue runs. */
  readonly minutes: readonly number[];
  /** False if there are too many tasks: for the tasks that are due later, only the next run is then counted. */
  readonly complete: boolean;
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

export interface SlowTargetResponse {
  /** The origin of the callback URLs. */
  readonly target: string;
  /** The number of attempts that took a second or more, or timed out. */
  readonly answers: number;
  /** The mean duration of these slow attempts. */
  readonly mean_ms: number;
  /** The duration of the slowest attempt. */
  readonly max_ms: number;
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
  readonly slow_targets: readonly SlowTargetResponse[];
}
