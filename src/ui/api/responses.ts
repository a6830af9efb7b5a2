import type { ResponseFields } from '../../tasks/fields/field-types.ts';
import { jsonMemberText } from './json-text.ts';

/**
 * The API response types below list only the fields that the dashboard reads. /openapi.json has the complete schemas.
 */

export type TaskState = 'scheduled' | 'paused' | 'completed' | 'cancelled';

/** A task as the API returns it. Older nodes may omit fields that are defined in task-fields.ts. */
export interface TaskResponse extends Partial<ResponseFields> {
  readonly id: string;
  readonly namespace?: string | null;
  readonly key: string | null;
  readonly name: string | null;
  readonly tags: readonly string[];
  readonly schedule: string;
  readonly timezone: string | null;
  readonly dst: string | null;
  readonly callback: {
    readonly url: string;
    readonly method: string;
    readonly headers: Readonly<Record<string, string>>;
  };
  readonly retry: { readonly attempts: number; readonly backoff: string; readonly backoff_max: string };
  readonly timeout: string;
  readonly delivery: ResponseFields['delivery'];
  readonly state: TaskState;
  readonly version: number;
  readonly next_at: string | null;
  readonly last_scheduled_at: string | null;
  readonly run_count: number;
  readonly open_executions: number;
  readonly backfills: readonly { readonly next: string; readonly through: string }[];
  readonly last_run: LastRunResponse | null;
  readonly created_at: string;
  readonly updated_at: string;
  readonly finished_at: string | null;
}

/** The state of a task's latest execution. */
export interface LastRunResponse {
  readonly id: string;
  readonly state: ExecutionState;
  readonly scheduled_at: string;
  readonly ended_at: string | null;
  readonly status: number | null;
  readonly error: string | null;
  readonly attempts: number;
}

/** A single task, with the exact text of its callback body. */
export interface TaskWithBody extends TaskResponse {
  /** The callback body exactly as the client sent it, or null if the callback has no body. */
  readonly bodyText: string | null;
}

export const parseTaskResponse = (text: string): TaskWithBody => ({
  ...(JSON.parse(text) as TaskResponse),
  bodyText: jsonMemberText(text, ['callback', 'body']) ?? null,
});

export interface PaginatedResponse<T> {
  readonly items: readonly T[];
  readonly next_cursor: string | null;
}

export type ExecutionState =
  | 'attempting'
  | 'running'
  | 'waiting'
  | 'succeeded'
  | 'failed'
  | 'skipped'
  | 'cancelled'
  | 'unknown';

export interface AttemptResponse {
  readonly number: number;
  readonly node_id: string;
  readonly result: 'open' | 'succeeded' | 'failed' | 'lost' | 'withheld';
  readonly claimed_at: string;
  readonly started_at: string | null;
  readonly ended_at: string | null;
  readonly status: number | null;
  readonly error: string | null;
  readonly excerpt: string | null;
  /** The latest progress report from a target that is still processing the run. Older nodes omit this field. */
  readonly report?: {
    readonly at: string;
    readonly progress: number | null;
    readonly message: string | null;
  } | null;
}

export interface ExecutionResponse {
  readonly id: string;
  readonly task_id: string;
  readonly run: number;
  readonly trigger: 'schedule' | 'manual' | 'backfill';
  readonly scheduled_at: string;
  readonly late: boolean;
  readonly state: ExecutionState;
  readonly failures: number;
  readonly next_attempt_at: string | null;
  readonly deadline_at?: string | null;
  readonly created_at: string;
  readonly ended_at: string | null;
  readonly attempts: readonly AttemptResponse[];
}

/** The request that the latest attempt of a run sent. Secrets appear by name, not by value. */
export interface SentRequestResponse {
  readonly task_version: number;
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** A single run, with the request that was sent for it. */
export interface RunWithBody extends ExecutionResponse {
  /**
   * The request that was sent, or null if the task has changed since and the request was not stored. Older nodes omit
   * this field.
   */
  readonly sent?: SentRequestResponse | null;
  /** The exact text of the body that was sent, or of the run's own body override. Null if no body is known. */
  readonly bodyText: string | null;
}

export const parseRunResponse = (text: string): RunWithBody => ({
  ...(JSON.parse(text) as ExecutionResponse),
  bodyText: jsonMemberText(text, ['sent', 'body']) ?? jsonMemberText(text, ['body']) ?? null,
});

/** One record of a task's history. */
export interface HistoryRecordResponse {
  readonly at: string;
  readonly type: string;
  readonly by: string;
  /** The range of due times that were skipped. */
  readonly from?: string;
  readonly through?: string;
  /** Why the due times were skipped (see `history-labels.ts`). */
  readonly reason?: string;
  /** The fields that an update set. */
  readonly changed?: readonly string[];
  /** The schedule and time zone that an update replaced. */
  readonly before?: { readonly schedule?: string; readonly timezone?: string };
}

export interface SchedulePreviewResponse {
  readonly next: readonly { readonly at: string; readonly local: string; readonly note?: string }[];
  readonly text: string;
  /** A remark on all listed times, or the reason why the list is empty. */
  readonly note?: string;
}

/** The due times that a backfill runs, or would run. */
export interface BackfillResponse {
  readonly matched: number;
  readonly ran_already: number;
  readonly next_from: string | null;
}

export interface TaskSummaryResponse {
  readonly id: string;
  readonly namespace?: string | null;
  readonly key: string | null;
  readonly name: string | null;
  readonly state: TaskState;
}

/** Due times of one task that were skipped. */
export interface MissedRunsResponse {
  readonly task: TaskSummaryResponse;
  readonly at: string;
  readonly from: string;
  readonly through: string;
  readonly reason?: string;
}

/** One of the recent runs that the task list shows for each task. */

export interface RecentRunResponse extends LastRunResponse {
  readonly run: number;
}

export interface TaskListItemResponse extends TaskResponse {
  /** Newest first. */
  readonly recent_runs: readonly RecentRunResponse[];
  readonly failing_since?: string;
}

interface TaskRunResponse {
  readonly task: TaskSummaryResponse;
  readonly execution: ExecutionResponse;
}

export interface ActiveRunsResponse {
  readonly items: readonly TaskRunResponse[];
  readonly more: boolean;
}

/** The number of runs that are due in each minute of the next 24 hours. */
export interface ForecastResponse {
  readonly from: string;
  readonly minutes: readonly number[];
  readonly complete: boolean;
}

/** Runs of one task that failed for the same reason. */
export interface FailureGroupResponse {
  readonly task: TaskSummaryResponse;
  readonly target: string;
  readonly reason: string;
  readonly count: number;
  readonly first_at: string;
  readonly last_at: string;
  readonly newest: ExecutionResponse | null;
}

/** One member of the cluster. */

export interface MemberResponse {
  readonly node_id: string;
  readonly instance: string;
  readonly kind: 'voter' | 'learner' | 'worker';
  readonly role: string | null;
  readonly drained: boolean;
  readonly http_url: string | null;
  readonly match_index: number | null;
  readonly lag_ms: number | null;
  readonly alive: boolean;
}

export interface ClusterResponse {
  readonly cluster_id: string;
  readonly node_id: string;
  readonly state: string;
  readonly ready: boolean;
  readonly reason: string | null;
  /** Problems that need an operator's attention but do not stop the node. */
  readonly warnings?: readonly string[];
  readonly role: string;
  readonly term: number;
  readonly leader_id: string | null;
  readonly commit_index: number;
  readonly applied_index: number;
  readonly scheduling: 'running' | 'paused';
  readonly members: readonly MemberResponse[];
  /** The command that starts another node, or null if this node runs without NATS. */
  readonly join_command: string | null;
}

/** A target that is down, has a backlog, or has its own concurrency limit. */
export interface TargetStatusResponse {
  readonly target: string;
  readonly state: 'up' | 'down' | 'returning';
  readonly since: string | null;
  readonly reason: string | null;
  readonly waiting: number;
  /** The connected workers, if the target is served over worker connections instead of a URL. */
  readonly connected?: { readonly places: number; readonly since: string };
}

export interface TargetListResponse {
  readonly items: readonly TargetStatusResponse[];
  readonly more: boolean;
}

export interface ClusterHistoryResponse {
  readonly items: readonly {
    readonly at: string;
    readonly times: number;
    readonly first_at: string;
    readonly kind: string;
    readonly what: string;
    readonly why: string | null;
  }[];
}

interface LatenessResponse {
  readonly p50_ms: number;
  readonly p90_ms: number;
  readonly p99_ms: number;
  readonly max_ms: number;
}

interface CountsResponse {
  readonly created: number;
  readonly fires: number;
  readonly succeeded: number;
  readonly failed_attempts: number;
  readonly dead_letters: number;
  readonly unknown: number;
  readonly lost_attempts: number;
  readonly skips: number;
  readonly lateness: LatenessResponse | null;
}

export interface StatisticsBucketResponse extends CountsResponse {
  readonly at: string;
}

export interface StatisticsResponse {
  readonly window: 'hour' | 'day';
  readonly bucket: string;
  readonly since: string;
  readonly total: CountsResponse;
  readonly buckets: readonly StatisticsBucketResponse[];
  /** The slow targets. Older nodes omit this field. */
  readonly slow_targets?: readonly SlowTargetResponse[];
}

export interface SlowTargetResponse {
  readonly target: string;
  readonly answers: number;
  readonly mean_ms: number;
  readonly max_ms: number;
}
