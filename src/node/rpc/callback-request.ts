import type { TraceContext } from '../../tasks/callbacks/trace-context.ts';
import type { SuccessRule } from '../../tasks/fields/success-rule-field.ts';
import type { CallbackMethod } from '../../tasks/task.ts';

/** One attempt, ready to be sent. A node passes it to its own sender, or to a peer in the reply to a poll. */
export interface CallbackRequest {
  /** Unique for each attempt. */
  readonly key: string;
  /** The same for all attempts of a run (invariant I6), so that the target can recognise duplicates. */
  readonly executionId: string;
  readonly taskId: string;
  /** The task's namespace, whose secrets the request can use. */
  readonly namespace?: string;
  readonly scheduledAtMs: number;
  /** The scheduled time before jitter. Absent if no jitter has delayed the run. */
  readonly plannedAtMs?: number;
  /** The time that the schedule names, before a workday move and jitter. Absent if it equals `scheduledAtMs`. */
  readonly nominalAtMs?: number;
  /** When the last successful run was sent. Absent if there is none. */
  readonly lastSuccessMs?: number;
  /** For the headers `traceparent` and `tracestate`. */
  readonly trace?: TraceContext | undefined;
  readonly attempt: number;
  readonly term: number;
  readonly url: string;
  readonly method: CallbackMethod;
  /** The headers that the task defines. */
  readonly headers: Readonly<Record<string, string>>;
  /** The name of the secret that signs the request. Absent for an unsigned request. */
  readonly signature?: string;
  /** The task's named limit, if it has one. */
  readonly limit?: string;
  /** Absent if every 2xx response is a success, and no other. */
  readonly successIf?: SuccessRule;
  /** Where the target reports the end of a job. Absent if the response ends the run. */
  readonly report?: { readonly url: string | null; readonly token: string } | undefined;
  /** Sent as UTF-8, byte for byte. */
  readonly body: string | null;
  /**
   * The target must never get this request twice. So it is sent on a new connection, because the
   * target may be closing an idle one.
   */
  readonly atMostOnce: boolean;
  /** The deadline of the whole attempt, from connecting to the last byte that is read. */
  readonly timeoutMs: number;
  /**
   * For workers: the overall deadline, provided that the worker sends periodic heartbeats. `timeoutMs` then limits the
   * gap between them.
   */
  readonly deadlineMs?: number;
  /** Set if a worker that polls may take the request. `attempt` here also counts claims that were never handed out. */
  readonly lease?: {
    readonly id: string;
    readonly run: number;
    readonly attempt: number;
    readonly jobType?: string | null | undefined;
    readonly poll?: readonly string[] | undefined;
  };
}
