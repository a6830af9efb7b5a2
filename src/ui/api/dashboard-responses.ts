// Generated from the API schemas by ops/manual/response-types.ts. Do not edit: run `npm run manual`.

import type { BulkActionResult, FailureCause, RunOfTask } from '../../client/responses.ts';

export interface ActiveRunsResponse {
  readonly items: readonly RunOfTask[];
  /** Whether more runs than these are under way. */
  readonly more: boolean;
}

export interface BackfillResponse {
  /** Number of due times that have not run yet. */
  readonly matched: number;
  /** Number of runs that were requested; 0 with `dry_run`. */
  readonly done: number;
  /** Number of due times that are left out. */
  readonly ran_already: number;
  /** The first due time to run. */
  readonly first: string | null;
  /** The last one. */
  readonly last: string | null;
  /** Where to go on: send it as `from`. Null if this was the whole range. */
  readonly next_from: string | null;
}

export interface BulkResponse extends BulkActionResult {
  /** Send it with the same filter to continue; null after the last task. */
  readonly next_cursor: string | null;
}

export interface RetryResponse {
  /** Number of runs that match. */
  readonly matched: number;
  /** How many of them are tried again. */
  readonly done: number;
  /** Send it with the same filter to continue; null after the last run. */
  readonly next_cursor: string | null;
}

export interface FailureCausesResponse {
  readonly items: readonly FailureCause[];
  /**
   * What can be retried of all these runs, by the `delivery` of their tasks. Those of paused and cancelled tasks are
   * left out.
   */
  readonly retriable: {
    /** Of tasks whose runs may be sent again. */
    readonly at_least_once: {
      /** How many runs. */
      readonly runs: number;
      /** Of how many tasks. */
      readonly tasks: number;
    };
    /** Of tasks whose runs must not be sent twice. */
    readonly at_most_once: {
      /** How many runs. */
      readonly runs: number;
      /** Of how many tasks. */
      readonly tasks: number;
    };
  };
  /** Null on the last page. */
  readonly next_cursor: string | null;
}

export interface ForecastResponse {
  /** The first minute. */
  readonly from: string;
  /** One number for each minute of the next 24 hours; the first one contains what is overdue. */
  readonly minutes: readonly number[];
  /** False if there are too many tasks: then only the next run is counted of those that are due later. */
  readonly complete: boolean;
}

export interface MemberResponse {
  /** The id of the member. */
  readonly node_id: string;
  /** The id of its data directory. */
  readonly instance: string;
  readonly kind: 'voter' | 'learner' | 'worker';
  /** Its role in consensus, such as `leader`. Null if this node does not know it. */
  readonly role: string | null;
  /** Whether it is drained: it gets no new callbacks. */
  readonly drained: boolean;
  /** The address at which others reach it. Null if it reports none. */
  readonly http_url: string | null;
  /** The newest entry that it is known to have. */
  readonly match_index: number | null;
  /** How long ago it was last heard, in milliseconds. */
  readonly lag_ms: number | null;
  /** Whether it was heard lately. */
  readonly alive: boolean;
}

export interface ClusterResponse {
  /** The id that the cluster got when it was formed. */
  readonly cluster_id: string;
  /** The node that answers. */
  readonly node_id: string;
  /** Its state, such as `recovering` or `serving`. */
  readonly state: string;
  /** Whether it takes work. */
  readonly ready: boolean;
  /** Why it takes no work. */
  readonly reason: string | null;
  /** Problems that an operator should know about, although the node works. */
  readonly warnings?: readonly string[];
  /** Its role in consensus, such as `leader`. */
  readonly role: string;
  /** The term of consensus. Each election begins a new one. */
  readonly term: number;
  /** Null while nobody leads. */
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
  readonly members: readonly MemberResponse[];
  /** Starts another node of this cluster; credentials are left out. Null if this node runs without NATS. */
  readonly join_command: string | null;
}

export interface ClusterHistoryResponse {
  readonly items: readonly {
    /** When it happened, the last time. */
    readonly at: string;
    /** How often this happened with nothing else in between. */
    readonly times: number;
    /** When it happened for the first of these times. */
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
    /** What happened, in words. */
    readonly what: string;
    /** Why it happened, in words; for an operation, what came of it. */
    readonly why: string | null;
    /** The node that it is about, if it is about one. */
    readonly node_id: string | null;
    /** Who asked for it, as in the audit. Null if nobody did. */
    readonly by: string | null;
    /** The term that a new leader began. */
    readonly term: number | null;
    /** The leader before, as far as the new one knew it. */
    readonly before: string | null;
    /**
     * Why there is a new leader. The one before handed over (`handed_over`), was `drained`, `stopped` or `removed`, its
     * process had ended (`process_ended`), or it was `silent` for too long. `none_known`: the new leader had heard of
     * none since its start.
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
    /** The id under which the audit has this operation. */
    readonly request_id: string | null;
  }[];
}

export interface CountsResponse {
  /** Tasks created. */
  readonly created: number;
  /** Claimed due times and manual runs. */
  readonly fires: number;
  /** Executions that succeeded. */
  readonly succeeded: number;
  /** Attempts that failed. */
  readonly failed_attempts: number;
  /** Executions that failed for good. */
  readonly dead_letters: number;
  /** At-most-once executions with an unknown outcome. */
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
    /** Half of them were at most this late. */
    readonly p50_ms: number;
    /** 90 of 100 were at most this late. */
    readonly p90_ms: number;
    /** 99 of 100 were at most this late. */
    readonly p99_ms: number;
    /** None was later than this. */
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
  /** How many attempts it answered after a second or more, or let run into their time limit. */
  readonly answers: number;
  /** How long these took on average. */
  readonly mean_ms: number;
  /** How long the slowest took. */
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
   * The targets with slow answers. Those that took the most time together come first. Tasks that report their end do
   * not count.
   */
  readonly slow_targets: readonly SlowTargetResponse[];
}
